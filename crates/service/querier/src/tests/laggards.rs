//! Hung and slow ingesters. The clock is paused, so all measured time is spent waiting for them.

use std::{assert_matches, time::Duration};

use futures::future::join_all;
use skald_limits::{Limits, LimitsTable};
use skald_ring::{INGESTER_RING, RingView};
use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};
use tokio::time::{Instant, sleep};

use super::{
    count,
    fakes::{Location, Reads, SECOND, WINDOW, World},
    lines, log_task, rows,
};

const ROWS: usize = 1_400;
/// Timers round up to milliseconds.
const NOTHING: Duration = Duration::from_millis(10);
const ONE_SECOND: Duration = Duration::from_millis(1_050);

async fn replicated() -> World {
    World::new(&rows(|i| vec![Location::Memory(i % 3), Location::Memory((i + 1) % 3)])).await
}

/// Runs a log query, and returns its duration and the number of ingesters that it has heard.
async fn query(world: &World) -> (Duration, u64) {
    let start = Instant::now();
    let outcome = world.outcome(Task::Log(log_task(true, 5_000))).await;
    let took = start.elapsed();
    assert_eq!(super::fakes::shown_of(outcome.outcome.unwrap()).len(), ROWS);
    (took, outcome.stats.unwrap().ingesters)
}

/// Runs tasks with each kind of call to ingesters, and returns their duration.
async fn all_kinds(world: &World) -> Duration {
    let start = Instant::now();
    let (from_ns, to_ns) = (WINDOW, WINDOW + 14_400 * SECOND);
    assert_eq!(lines(world, log_task(true, 5_000)).await.len(), ROWS);
    assert_eq!(count(world).await, ROWS as f64);
    let streams = pb::Selection { matchers: "{app=~\".+\"}".into(), from_ns, to_ns, ..Default::default() };
    assert_matches!(world.run(Task::Streams(streams)).await, Outcome::Streams(_));
    let freshness = pb::FreshnessTask { from_ns, to_ns, ..Default::default() };
    assert_matches!(world.run(Task::Freshness(freshness)).await, Outcome::Freshness(_));
    start.elapsed()
}

#[tokio::test(start_paused = true)]
async fn a_slow_ingester_costs_one_second_in_all_and_is_heard_again_when_it_recovers() {
    for delay_ms in [150, 700, 3_000, 60_000] {
        let world = replicated().await;
        world.slow_down(1, Duration::from_millis(delay_ms));
        let at_first = all_kinds(&world).await + all_kinds(&world).await;
        assert!(at_first < ONE_SECOND, "{delay_ms}: {at_first:?}");
        for pause_secs in [0, 1, 600] {
            sleep(Duration::from_secs(pause_secs)).await;
            let later = all_kinds(&world).await;
            assert!(later < NOTHING, "{delay_ms}: {later:?} after {pause_secs} s");
        }

        // It is still the last to answer.
        world.slow_down(1, Duration::from_millis(20));
        let mut heard = Vec::new();
        for _ in 0..3 {
            sleep(Duration::from_secs(3)).await;
            heard.push(query(&world).await.1);
        }
        assert_eq!(heard, [2, 2, 3], "{delay_ms}");
    }
}

#[tokio::test(start_paused = true)]
async fn concurrent_tasks_share_the_first_second() {
    let world = &replicated().await;
    world.hang(1);
    let start = Instant::now();
    join_all([0, 400, 900].map(|delay_ms| async move {
        sleep(Duration::from_millis(delay_ms)).await;
        query(world).await
    }))
    .await;
    assert!(start.elapsed() < ONE_SECOND, "{:?}", start.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_laggard_is_waited_for_when_the_quorum_needs_it() {
    let world = replicated().await;
    world.slow_down(1, Duration::from_secs(3));
    query(&world).await;
    world.kill(0);
    let (took, heard) = query(&world).await;
    assert_eq!((took.as_secs(), heard), (3, 2));
}

#[tokio::test(start_paused = true)]
async fn an_ingester_that_hangs_within_a_response_costs_one_second() {
    for offers_sections in [false, true] {
        let world = replicated().await;
        if offers_sections {
            world.encode_memory(1, 7, Reads::Succeed);
        }
        world.hang_after_first_message(1);
        let took = query(&world).await.0 + all_kinds(&world).await;
        assert!(took < ONE_SECOND, "{offers_sections}: {took:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_ingester_that_works_in_silence_is_not_given_up() {
    let world = replicated().await;
    world.pause_after_first_message(1, Duration::from_secs(4));
    let (took, heard) = query(&world).await;
    assert_eq!((took.as_secs(), heard), (4, 3));
}

#[tokio::test(start_paused = true)]
async fn a_tenant_does_not_wait_for_an_ingester_outside_its_shard() {
    for delay_ms in [300, 60_000] {
        let mut world = World::new(&rows(|_| vec![Location::Folded])).await;
        world.add_ingester();
        let cluster = &world.executor.cluster;
        cluster.limits.replace(LimitsTable::new(Limits { ingestion_tenant_shard_size: 3, ..Limits::default() }));
        let ring = RingView::new(&cluster.rings.borrow(), INGESTER_RING, 1_000, &cluster.ring);
        let shard = ring.shuffle_shard("t", 3);
        let is_in_shard = |id: &str| shard.members().iter().any(|member| member.instance.id == id);
        let outsider = ring.members().iter().position(|member| !is_in_shard(&member.instance.id)).unwrap();
        assert_eq!(query(&world).await, (Duration::ZERO, 3));

        world.slow_down(outsider, Duration::from_millis(delay_ms));
        let mut took = Duration::ZERO;
        for _ in 0..10 {
            sleep(Duration::from_secs(1)).await;
            took += query(&world).await.0;
        }
        assert!(took < Duration::from_millis(70), "{delay_ms}: {took:?}");
    }
}
