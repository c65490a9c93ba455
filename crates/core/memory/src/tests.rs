use std::assert_matches;

use futures::{
    FutureExt,
    executor::{LocalPool, block_on},
    poll,
    task::LocalSpawnExt,
};

use super::*;

const MIB: u64 = 1 << 20;

/// 64 MiB to give out, of which the last eighth is for small shares.
fn memory() -> Memory {
    Memory::new(64 * MIB * 6 / 5 + 6)
}

fn sizes<const N: usize>(memory: &Memory, part: Part, sizes: [u64; N]) -> [Share; N] {
    sizes.map(|size| {
        let share = memory.share(part);
        share.hold(size * MIB).unwrap();
        share
    })
}

#[test]
fn the_largest_query_is_evicted_and_the_others_continue() {
    let memory = memory();
    let [small, large, middle] = sizes(&memory, Part::Queries, [5, 30, 15]);
    assert!(small.hold(12 * MIB).is_ok() && large.ended().now_or_never().is_some());
    let error = large.hold(1).unwrap_err();
    assert_eq!(error, Shortage::Largest { reserved: 30 * MIB, limit: memory.limit() });
    let text = error.to_string();
    assert!(text.contains("held the most, 30MB") && text.contains("raise common.memory_limit (76MB)"), "{text}");
    // Until the evicted query is dropped, others use the remaining memory without a further eviction.
    assert!(small.hold(15 * MIB).is_ok() && middle.hold(17 * MIB).is_ok());
    let full = Shortage::Full { part: Part::Queries, limit: memory.limit() };
    assert_eq!(memory.share(Part::Queries).hold(3 * MIB), Err(full));
    assert_eq!(
        (memory.queries_ended(), memory.reserved(Part::Queries)),
        (2, 62 * MIB),
        "there was no room left to wait in"
    );
    drop(large);
    drop(middle);
    assert!(small.hold(50 * MIB).is_ok());
    assert_matches!(small.hold(60 * MIB), Err(Shortage::Largest { .. }), "alone it may be too large");
    drop(small);
    assert_eq!(memory.reserved(Part::Queries), 0);
}

#[test]
fn pushes_wait_for_an_eviction() {
    let memory = memory();
    let [query] = sizes(&memory, Part::Queries, [50]);
    let (push, small) = (memory.share(Part::Pushes), memory.share(Part::Pushes));
    block_on(async {
        let mut room = Box::pin(push.wait_for(10 * MIB));
        let mut ended = Box::pin(query.ended());
        assert!(poll!(&mut ended).is_pending());
        assert!(poll!(&mut room).is_pending() && poll!(&mut ended).is_ready());
        assert!(small.wait_for(MIB).now_or_never().is_some(), "small ones have room that others have not");
        drop(ended);
        drop(query);
        room.await;
    });
    assert_eq!(memory.reserved(Part::Pushes), 11 * MIB);
    assert!(push.wait_for(40 * MIB).now_or_never().is_none());
    assert_eq!(push.reserved(), 10 * MIB, "who gives up has what it had");
}

#[test]
fn no_part_takes_all() {
    let memory = memory();
    let [first, _second] = sizes(&memory, Part::Rows, [10, 10]);
    assert_eq!(first.hold(20 * MIB), Err(Shortage::Full { part: Part::Rows, limit: memory.limit() }));
    assert!(memory.share(Part::Pushes).hold(20 * MIB).is_ok());
    first.force_hold(20 * MIB);
    assert_eq!(memory.reserved(Part::Rows), 30 * MIB, "what is there counts");
}

#[test]
fn queries_are_not_evicted_if_that_makes_no_room() {
    let memory = memory();
    let [large, small] = sizes(&memory, Part::Queries, [10, 5]);
    let [rows, _others] = sizes(&memory, Part::Rows, [10, 10]);
    assert!(rows.hold(20 * MIB).is_err(), "there are too many rows");
    assert!(rows.wait_for(20 * MIB).now_or_never().is_none());
    assert_eq!(memory.queries_ended(), 0);
    rows.force_hold(45 * MIB);
    assert!(large.ended().now_or_never().is_some() && small.ended().now_or_never().is_none());
    rows.force_hold(44 * MIB);
    assert!(small.ended().now_or_never().is_none(), "what is given back ends nobody");
}

#[test]
fn queries_are_evicted_one_by_one_until_there_is_room() {
    let memory = memory();
    let [small, large] = sizes(&memory, Part::Queries, [20, 25]);
    let push = memory.share(Part::Pushes);
    let mut pool = LocalPool::new();
    let waits = async move {
        push.wait_for(50 * MIB).await;
        push
    };
    let waiting = pool.spawner().spawn_local_with_handle(waits).unwrap();
    pool.run_until_stalled();
    assert!(large.ended().now_or_never().is_some() && small.ended().now_or_never().is_none());
    drop(large);
    pool.run_until_stalled();
    assert!(small.ended().now_or_never().is_some(), "the first one was not large enough");
    drop(small);
    pool.run_until_stalled();
    assert_eq!(waiting.now_or_never().map(|push| push.reserved()), Some(50 * MIB));
}

#[test]
fn untracked_memory_counts_as_used() {
    let memory = memory();
    let [small, large] = sizes(&memory, Part::Queries, [5, 8]);
    memory.observe(50 * MIB);
    assert_eq!((memory.uncounted(), memory.queries_ended()), (37 * MIB, 0));
    memory.observe(60 * MIB);
    assert!(large.hold(8 * MIB).is_err() && small.hold(5 * MIB).is_ok());
    memory.observe(10 * MIB);
    assert!(memory.share(Part::Queries).hold(40 * MIB).is_ok());
}

/// Returns a budget with 10 MiB of untracked memory, whose process still uses the 40 MiB of a query that has just ended.
fn after_a_large_query() -> Memory {
    let memory = memory();
    let large = sizes(&memory, Part::Queries, [40]);
    memory.observe(50 * MIB);
    drop(large);
    memory.observe(50 * MIB);
    memory
}

#[test]
fn a_query_is_not_evicted_for_the_memory_of_the_one_before() {
    let memory = after_a_large_query();
    let [next] = sizes(&memory, Part::Queries, [20]);
    memory.observe(60 * MIB);
    assert_eq!((memory.uncounted(), memory.queries_ended()), (10 * MIB, 0));
    // Beyond the 64 MiB that may be given out, all memory counts.
    memory.observe(65 * MIB);
    assert!(next.hold(20 * MIB).is_err());
}

#[test]
fn all_memory_counts_when_queries_hold_much_again() {
    let memory = after_a_large_query();
    let [small, large] = sizes(&memory, Part::Queries, [5, 16]);
    memory.observe(60 * MIB);
    assert_eq!((memory.in_grace_period(), memory.uncounted()), (false, 39 * MIB));
    assert!(large.hold(16 * MIB).is_err() && small.hold(5 * MIB).is_ok());
}

#[test]
fn released_memory_that_stays_in_use_counts_again() {
    let memory = after_a_large_query();
    for _ in 0..grace_period::OBSERVATIONS_MAX {
        assert_eq!((memory.in_grace_period(), memory.uncounted()), (true, 10 * MIB));
        memory.observe(50 * MIB);
    }
    assert_eq!((memory.in_grace_period(), memory.uncounted()), (false, 50 * MIB));
}

#[test]
fn only_large_releases_of_queries_begin_a_grace_period() {
    for (part, released, in_grace_period) in
        [(Part::Queries, 5, true), (Part::Queries, 3, false), (Part::Rows, 20, false)]
    {
        let memory = memory();
        drop(sizes(&memory, part, [released]));
        memory.observe(30 * MIB);
        assert_eq!(memory.in_grace_period(), in_grace_period, "{part:?} {released}");
        assert_eq!(memory.uncounted(), if in_grace_period { 0 } else { 30 * MIB });
    }
}

/// Shares are created, resized and dropped at random. The pool's totals match them, and only the largest queries are
/// evicted.
#[test]
fn sums_are_right_whatever_happens() {
    let mut random = 1u64;
    let mut below = |max: u64| {
        random = random.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(0x1405_7b7e_f767_814f);
        (random >> 33) % max
    };
    let memory = memory();
    let mut shares: Vec<(Part, Share)> = Vec::new();
    for step in 0..20_000 {
        let at = below(shares.len() as u64 + 1) as usize;
        match below(3) {
            0 if shares.len() < 30 => {
                let part = Part::ALL[below(Part::ALL.len() as u64) as usize];
                shares.push((part, memory.share(part)));
            }
            1 if at < shares.len() => _ = shares.swap_remove(at),
            _ if at < shares.len() => {
                let (requested, before) = (below(20 * MIB), memory.queries_ended());
                let result = shares[at].1.hold(requested);
                assert!(result.is_err() || shares[at].1.reserved() >= requested, "{step}");
                if memory.queries_ended() > before {
                    let queries = || shares.iter().filter(|(part, _)| *part == Part::Queries).map(|(_, share)| share);
                    let evicted =
                        queries().filter_map(|share| share.ended().now_or_never()).map(|shortage| match shortage {
                            Shortage::Largest { reserved, .. } => reserved,
                            Shortage::Full { .. } | Shortage::TooLarge { .. } => 0,
                        });
                    let left = queries().filter(|share| share.ended().now_or_never().is_none()).map(Share::reserved);
                    assert!(evicted.max() >= left.max(), "{step}");
                }
            }
            _ => {}
        }
        for part in Part::ALL {
            let reserved = shares.iter().filter(|(of, _)| *of == part).map(|(_, share)| share.reserved()).sum::<u64>();
            assert_eq!(memory.reserved(part), reserved, "{step} {part:?}");
        }
        assert!(Part::ALL.into_iter().map(|part| memory.reserved(part)).sum::<u64>() <= memory.limit(), "{step}");
    }
    assert!(memory.queries_ended() > 10);
}

/// Takes shares of 1 MiB for `owner` until there is no room.
fn fill(memory: &Memory, owner: &str) -> Vec<Share> {
    let shares = std::iter::repeat_with(|| memory.share_for(Part::Pushes, Owner::named(owner)));
    shares.take_while(|share| share.hold(MIB).is_ok()).collect()
}

#[test]
fn each_owner_leaves_room_for_the_next() {
    let memory = memory();
    let held = ["a", "b", "c"].map(|owner| fill(&memory, owner));
    assert_eq!(held.each_ref().map(Vec::len), [18, 4, 1]);
    drop(held);
    assert_eq!(fill(&memory, "c").len(), 18);
}

#[test]
fn one_large_share_at_a_time_exceeds_its_part_and_keeps_nobody_out() {
    let memory = memory();
    let [small, large, second] = ["a", "a", "b"].map(|owner| memory.share_for(Part::Pushes, Owner::named(owner)));
    assert_eq!((small.hold(MIB), large.hold(36 * MIB)), (Ok(()), Ok(())));
    assert_eq!(second.hold(13 * MIB), Err(Shortage::Full { part: Part::Pushes, limit: memory.limit() }));
    assert_eq!(second.hold(8 * MIB), Ok(()));
    assert_eq!(large.hold(39 * MIB), Err(Shortage::TooLarge { max: memory.limit() / 2, limit: memory.limit() }));
}

fn query_of(memory: &Memory, owner: &str, bytes: u64) -> Share {
    let share = memory.share_for(Part::Queries, Owner::named(owner));
    share.hold(bytes).unwrap();
    share
}

fn is_evicted(share: &Share) -> bool {
    share.ended().now_or_never().is_some()
}

#[test]
fn the_owner_that_holds_the_most_loses_as_many_queries_as_another_owner_needs() {
    for each in [MIB / 2, MIB, 3 * MIB, 5 * MIB, 25 * MIB] {
        for needed in [9 * MIB, 14 * MIB, 20 * MIB] {
            let memory = memory();
            let mut many: Vec<_> = (0..50 * MIB / each).map(|_| query_of(&memory, "a", each)).collect();
            let other = query_of(&memory, "b", needed);
            assert!(many.iter().any(is_evicted), "{each} {needed}");
            while many.iter().any(is_evicted) {
                many.retain(|share| !is_evicted(share));
                memory.observe(0);
            }
            assert!(!is_evicted(&other), "{each} {needed}");
            let held = memory.reserved(Part::Queries);
            assert!(held <= 56 * MIB && held + each > 56 * MIB, "no more than needed: {each} {needed} {held}");
        }
    }
}

#[test]
fn an_owner_pays_for_the_growth_of_its_own_queries() {
    let memory = memory();
    let other = query_of(&memory, "b", 20 * MIB);
    let own = [8, 9, 8, 8].map(|size| query_of(&memory, "a", size * MIB));
    assert_matches!(own[0].hold(12 * MIB), Err(Shortage::Largest { .. }));
    assert!(!is_evicted(&other) && memory.queries_ended() == 1);
}

#[test]
fn an_owner_may_use_all_memory_that_nobody_else_needs() {
    for sizes in [&[55][..], &[35, 20], &[5; 11]] {
        let memory = memory();
        let _queries: Vec<_> = sizes.iter().map(|size| query_of(&memory, "a", size * MIB)).collect();
        assert_eq!(memory.queries_ended(), 0, "{sizes:?}");
    }
}

#[test]
fn a_few_small_queries_are_not_evicted() {
    let memory = memory();
    let _queries = [2, 2, 3].map(|size| query_of(&memory, "a", size * MIB));
    memory.observe(60 * MIB);
    let _another = query_of(&memory, "a", MIB / 2);
    assert_eq!(memory.queries_ended(), 0);
}

#[test]
fn evicted_queries_that_still_hold_memory_never_let_the_process_exceed_its_limit() {
    let memory = memory();
    let _many = [5; 11].map(|size| query_of(&memory, "a", size * MIB));
    let other = memory.share_for(Part::Queries, Owner::named("b"));
    assert_matches!(other.hold(25 * MIB), Err(Shortage::Full { .. }));
}

#[test]
fn optional_memory_evicts_no_query() {
    let memory = memory();
    let _query = sizes(&memory, Part::Queries, [50]);
    let push = memory.share(Part::Pushes);
    assert!(push.hold_if_free(5 * MIB) && !push.hold_if_free(10 * MIB));
    assert_eq!((push.reserved(), memory.queries_ended()), (5 * MIB, 0));
}

#[test]
fn a_rest_begins_without_work_and_ends_with_it() {
    struct Count(std::sync::atomic::AtomicU32);
    impl std::task::Wake for Count {
        fn wake(self: std::sync::Arc<Self>) {
            self.0.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        }
    }
    let count = std::sync::Arc::new(Count(0.into()));
    let waker = std::task::Waker::from(count.clone());
    let wakes = || count.0.load(std::sync::atomic::Ordering::Relaxed);
    let memory = memory();
    let [rows] = sizes(&memory, Part::Rows, [1]);
    assert_eq!([memory.rest(&waker), memory.rest(&waker)], [false, true], "rows in memory are no work");
    rows.hold(2 * MIB).unwrap();
    rows.hold(3 * MIB).unwrap();
    assert_eq!(wakes(), 1);
    for part in [Part::Pushes, Part::Queries, Part::Folds] {
        let [share] = sizes(&memory, part, [1]);
        assert_eq!([memory.rest(&waker), memory.rest(&waker)], [false; 2], "{part:?}");
        drop(share);
    }
}
