use std::{
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    task::{Wake, Waker},
};

use super::*;
use crate::{Memory, Part};

const MB: u64 = 1 << 20;
/// Size of the process without shares and caches.
const PROGRAM: u64 = 10 * MB;
const FULL: u64 = 64 * MB;

struct Fake {
    held: AtomicU64,
    capacity: AtomicU64,
}

impl Shrinkable for Fake {
    fn held_bytes(&self) -> u64 {
        self.held.load(Relaxed)
    }

    fn resize(&self, divisor: u64) {
        self.capacity.store(FULL / divisor, Relaxed);
        self.held.fetch_min(FULL / divisor, Relaxed);
    }

    fn clear(&self) {
        self.held.store(0, Relaxed);
    }
}

#[derive(Default)]
struct Wakes(AtomicU64);

impl Wake for Wakes {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Relaxed);
    }
}

/// A process at rest with a full cache. Caches may fill it to 120 MB, large shares to 140 MB, and small ones to 160 MB.
fn process() -> (Memory, Arc<Fake>) {
    let memory = Memory::new(192 * MB);
    let cache = Arc::new(Fake { held: AtomicU64::new(FULL), capacity: AtomicU64::new(FULL) });
    memory.add_cache(&cache);
    assert!(!memory.shrink_caches(PROGRAM + FULL));
    memory.observe(PROGRAM + FULL);
    (memory, cache)
}

#[test]
fn caches_shrink_by_what_a_share_needs() {
    // (size of the query, size of the cache afterwards)
    for (query, cached) in [(40, 64), (50, 32), (90, 16), (105, 4), (108, 0), (130, 0)] {
        let (memory, cache) = process();
        let wakes = Arc::new(Wakes::default());
        memory.watch_caches(&Waker::from(wakes.clone()));
        let share = memory.share(Part::Queries);
        assert_eq!(share.hold(query * MB), Ok(()), "{query}");
        assert_eq!(wakes.0.load(Relaxed), u64::from(cached < 64), "{query}");
        // The query has not filled its share yet.
        assert_eq!(memory.shrink_caches(PROGRAM + FULL), cached < 64, "{query}");
        assert_eq!(cache.held_bytes(), cached * MB, "{query}");
        memory.observe(PROGRAM + (query + cached) * MB);
        assert_eq!(memory.queries_ended(), 0, "{query}");
    }
}

#[test]
fn caches_make_no_more_room_than_they_take() {
    let (memory, _cache) = process();
    assert!(memory.share(Part::Queries).hold(131 * MB).is_err());
}

#[test]
fn a_refusal_empties_the_caches_since_they_may_pin_more_than_they_hold() {
    let (memory, cache) = process();
    let in_use = 115 * MB;
    memory.observe(in_use);
    assert!(!memory.shrink_caches(in_use));
    let share = memory.share(Part::Pushes);
    assert!(share.hold(100 * MB).is_err());
    assert!(memory.shrink_caches(in_use));
    assert_eq!(cache.held_bytes(), 0);
    memory.observe(PROGRAM);
    assert_eq!(share.hold(100 * MB), Ok(()));
}

#[test]
fn caches_shrink_for_untracked_memory_and_grow_again() {
    let (memory, cache) = process();
    assert!(memory.shrink_caches(108 * MB + FULL));
    assert_eq!(cache.capacity.load(Relaxed), 8 * MB);
    memory.observe(116 * MB);
    memory.grow_caches();
    assert_eq!(cache.capacity.load(Relaxed), 8 * MB);
    memory.observe(PROGRAM + 8 * MB);
    for capacity in [16, 32, 64, 64] {
        memory.grow_caches();
        assert_eq!(cache.capacity.load(Relaxed), capacity * MB);
    }
}
