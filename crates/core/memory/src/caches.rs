//! Caches, which use the memory that shares do not need.

use std::sync::{
    Arc, Weak,
    atomic::{AtomicBool, Ordering::Relaxed},
};

use parking_lot::Mutex;

/// Caches shrink to one part in this many of their size. If that is not enough, they are emptied.
const DIVISOR_MAX: u64 = 16;

/// A cache in memory that can shrink; see [`Memory::add_cache`](crate::Memory::add_cache).
pub trait Shrinkable: Send + Sync {
    /// Bytes of its entries.
    fn held_bytes(&self) -> u64;

    /// Limits it to one part in `divisor` of its full size, and evicts the excess.
    fn resize(&self, divisor: u64);

    /// Evicts all entries.
    fn clear(&self);

    /// Evicts the entries that were neither added nor used since the last call. A small cache may keep them.
    fn evict_unused(&self) {}
}

/// Tells [`Shrinkable::evict_unused`] whether an entry is in use. A new entry is.
#[derive(Debug, Default)]
pub struct UseMark {
    is_unused: AtomicBool,
}

impl UseMark {
    /// Records a use.
    pub fn set(&self) {
        self.is_unused.store(false, Relaxed);
    }

    /// Returns whether the entry was used since the last call.
    pub fn take(&self) -> bool {
        !self.is_unused.swap(true, Relaxed)
    }
}

/// The caches of a process. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Caches(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    caches: Vec<Weak<dyn Shrinkable>>,
    /// Number of times that all caches are halved.
    halvings: u32,
}

impl Caches {
    pub(crate) fn add(&self, cache: Weak<dyn Shrinkable>) {
        let mut state = self.0.lock();
        state.caches.retain(|cache| cache.strong_count() > 0);
        state.caches.push(cache);
    }

    pub(crate) fn held_bytes(&self) -> u64 {
        self.0.lock().held_bytes()
    }

    /// Shrinks all caches alike, until they hold at most `room` bytes.
    pub(crate) fn shrink_to(&self, room: u64) {
        let mut state = self.0.lock();
        while state.held_bytes() > room {
            if state.divisor() == DIVISOR_MAX {
                return state.alive().for_each(|cache| cache.clear());
            }
            state.halvings += 1;
            state.resize();
        }
    }

    pub(crate) fn evict_unused(&self) {
        self.0.lock().alive().for_each(|cache| cache.evict_unused());
    }

    /// Doubles the size of shrunk caches, if `room` is enough for twice their content.
    pub(crate) fn grow_within(&self, room: u64) {
        let mut state = self.0.lock();
        if state.halvings > 0 && state.held_bytes() < room / 2 {
            state.halvings -= 1;
            state.resize();
        }
    }
}

impl State {
    fn alive(&self) -> impl Iterator<Item = Arc<dyn Shrinkable>> {
        self.caches.iter().filter_map(Weak::upgrade)
    }

    fn held_bytes(&self) -> u64 {
        self.alive().map(|cache| cache.held_bytes()).sum()
    }

    fn divisor(&self) -> u64 {
        1 << self.halvings
    }

    fn resize(&self) {
        self.alive().for_each(|cache| cache.resize(self.divisor()));
    }
}

#[cfg(test)]
mod tests;
