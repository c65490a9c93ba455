//! Three equal processes on a bucket with faults, with the default timeouts and a paused clock.

use std::{
    assert_matches,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use skald_blob::{FaultPlan, FaultStore, MemoryStore};
use skald_gossip::Gossip;
use skald_health::Work;
use skald_ring::{Health, Incarnation, RingConfig};
use skald_runtime::Clock;
use tokio::time::sleep;

use super::{tests::start, *};
use crate::Membership;

/// A fault of one process's way to the bucket. It takes the store and a seed.
type Injection = fn(&FaultStore, u64);

/// Delays each request by one of the `seconds`, at random.
fn delay(store: &FaultStore, seed: u64, seconds: &'static [u64]) {
    let state = AtomicU64::new(seed);
    store.set_hook(move |_, _| {
        let random =
            state.load(Relaxed).wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        state.store(random, Relaxed);
        Box::pin(sleep(Duration::from_secs(seconds[(random >> 33) as usize % seconds.len()])))
    });
}

/// Runs for 150 seconds after the `faults`. Returns the second at which each process first gave up requests or rules.
async fn run(seed: u64, faults: [Injection; 3]) -> [Option<u64>; 3] {
    let (gossip, ring) = (Gossip::in_process(Clock::fixed(1_000_000_000)), RingConfig::default());
    let bucket = Arc::new(MemoryStore::new());
    bucket.put(&format!("{}1", roots_prefix(SHARD_ZERO)), "root".into()).await.unwrap();
    let (mut checks, mut tasks, mut monitors) = (Vec::new(), tokio::task::JoinSet::new(), Vec::new());
    for (random, fault) in (seed * 3..).zip(faults) {
        let (store, monitor) =
            (Arc::new(FaultStore::new(bucket.clone(), random)), Monitor::new(ring.heartbeat_timeout));
        monitor.add_work(Work::Flushes, &[Dependency::BucketWrites]);
        monitor.add_work(Work::Rules, &[Dependency::BucketReads]);
        let check = start(store.clone(), Pacer::default(), true, monitor.clone()).await.unwrap();
        let watched = check.watched.clone();
        checks.push(check);
        let checked = monitor.clone();
        let membership = Membership {
            identity: Default::default(),
            monitor: monitor.clone(),
            gossip: gossip.clone(),
            ring,
            incarnation: Incarnation { started_ms: 1, random },
            ingesters: Arc::new(|_| unreachable!("no work needs ingesters")),
            is_ready: Arc::new(move || checked.ready().is_ok()),
        };
        tasks.spawn(membership.run());
        fault(&store, random);
        tasks.spawn(async move {
            loop {
                let _ = watched.get("k").await;
                sleep(Duration::from_secs(1)).await;
            }
        });
        monitors.push(monitor);
    }
    let mut given_up = [None; 3];
    for second in 0..150 {
        sleep(Duration::from_secs(1)).await;
        for (monitor, at) in monitors.iter().zip(&mut given_up) {
            if monitor.ready().is_err() || monitor.health(Work::Rules)() == Health::Sick {
                at.get_or_insert(second);
            }
        }
    }
    given_up
}

#[tokio::test(start_paused = true)]
async fn a_fault_that_all_processes_share_moves_neither_requests_nor_rules() {
    let cases: [(&str, [Injection; 3]); 5] = [
        ("slower for two", [|it, _| delay(it, 0, &[2]), |it, _| delay(it, 0, &[7]), |it, _| delay(it, 0, &[7])]),
        ("1 to 4 s", [|it, seed| delay(it, seed, &[1, 2, 3, 4]); 3]),
        ("half after 8 s", [|it, seed| delay(it, seed, &[0, 8]); 3]),
        ("80 % fail", [|it, _| it.set_plan(FaultPlan { rejected: 800, ..FaultPlan::default() }); 3]),
        ("down", [|it, _| it.reject_next(u64::MAX); 3]),
    ];
    for (name, faults) in cases {
        for seed in skald_effort::seeds(20) {
            assert_eq!(run(seed, faults).await, [None; 3], "{name}, seed {seed}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_process_that_alone_has_no_bucket_gives_its_work_up() {
    let faults: [Injection; 2] = [|it, _| it.reject_next(u64::MAX), |it, _| delay(it, 0, &[600])];
    for fault in faults {
        let given_up = run(0, [fault, |_, _| (), |_, _| ()]).await;
        assert_matches!(given_up, [Some(..30), None, None]);
    }
}
