//! Tasks beside ingesters and gateways that hang, die or lag.

use std::time::Duration;

use skald_outliers::probe;
use skald_wire::pb::query_task::Task;
use tokio::time::Instant;

use super::{
    count, error,
    fakes::{Location, World},
    lines, log_task, rows,
};

#[tokio::test(start_paused = true)]
async fn one_hanging_ingester_of_three_adds_little_delay() {
    let rows = rows(|i| vec![Location::Memory(i % 3), Location::Memory((i + 1) % 3)]);
    let world = World::new(&rows).await;
    world.hang(1);
    let start = Instant::now();
    assert_eq!(lines(&world, log_task(true, 5_000)).await.len(), 1_400);
    assert!(start.elapsed() < Duration::from_millis(1_100), "{:?}", start.elapsed());
    world.hang(2);
    assert_eq!(error(&world, Task::Log(log_task(true, 100))).await.0, 500);
}

#[tokio::test(start_paused = true)]
async fn hanging_gateway_adds_little_delay() {
    let world = World::new(&rows(|_| vec![Location::Folded])).await;
    world.gateway_hangs_once();
    let start = Instant::now();
    assert_eq!(lines(&world, log_task(true, 5_000)).await.len(), 1_400);
    assert!(start.elapsed() < Duration::from_millis(1_100), "{:?}", start.elapsed());
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_gateway_delays_only_the_first_task() {
    let mut delayed = 0;
    // The clock stands still, so the same one of them always comes first.
    for id in ["gateway-0", "gateway-1"] {
        let world = World::new(&rows(|_| vec![Location::Folded])).await;
        world.cut_off_gateway(id);
        for _ in 0..10 {
            let start = Instant::now();
            assert_eq!(lines(&world, log_task(true, 10)).await.len(), 10);
            delayed += usize::from(start.elapsed() >= Duration::from_secs(1));
            tokio::time::sleep(Duration::from_secs(20)).await;
        }
    }
    assert_eq!(delayed, 1);
}

#[tokio::test(start_paused = true)]
async fn a_probe_has_a_large_outcome_and_needs_a_quorum() {
    let world = World::new(&rows(|_| vec![Location::Folded])).await;
    let task = probe::task().task.unwrap().task.unwrap();
    let outcome = world.outcome(task.clone()).await;
    assert_eq!(probe::check(&outcome), Ok(()));
    let stats = outcome.stats.unwrap();
    assert!(stats.pipelines[0].selector.len() > 9_000 && stats.bucket_requests == 0);
    world.hang(1);
    world.hang(2);
    assert!(probe::check(&world.outcome(task).await).is_err());
}

#[tokio::test]
async fn one_dead_ingester_of_three_is_tolerated_but_not_two() {
    let rows = rows(|i| {
        let copies = [
            [Location::Memory(0), Location::Memory(1)],
            [Location::Memory(1), Location::Memory(2)],
            [Location::Memory(2), Location::Memory(0)],
        ];
        copies[i % 3].to_vec()
    });
    let world = World::new(&rows).await;
    world.kill(1);
    assert_eq!(count(&world).await, 1_400.0);
    assert_eq!(lines(&world, log_task(true, 5_000)).await.len(), 1_400);
    world.kill(2);
    let (status, message) = error(&world, Task::Log(log_task(true, 100))).await;
    assert_eq!(status, 500, "{message}");
    assert!(message.starts_with("too many ingesters failed to answer"), "{message}");
}

#[tokio::test]
async fn an_ingester_lost_in_the_middle_is_left_out_once() {
    let rows = rows(|_| vec![Location::Memory(0), Location::Memory(1), Location::Memory(2)]);
    let world = World::new(&rows).await;
    world.break_answers(1);
    assert_eq!(count(&world).await, 1_400.0);
    assert_eq!(lines(&world, log_task(false, 5_000)).await.len(), 1_400);
    world.break_answers(2);
    assert_eq!(error(&world, Task::Log(log_task(false, 5_000))).await.0, 500);
}

#[tokio::test]
async fn a_vanished_object_means_a_new_view() {
    let rows = rows(|_| vec![Location::Folded]);
    let world = World::new(&rows).await;
    world.answer_once_with_vanished_object();
    assert_eq!(count(&world).await, 1_400.0);
    world.answer_once_with_vanished_object();
    assert_eq!(lines(&world, log_task(false, 5_000)).await.len(), 1_400);
    world.answer_always_with_vanished_object();
    assert_eq!(error(&world, Task::Log(log_task(false, 100))).await.0, 500);
}

#[tokio::test]
async fn lagging_gateway_catches_up_to_the_commit_vector() {
    let rows = rows(|_| vec![Location::Flushed(0), Location::Flushed(1)]);
    let world = World::new(&rows).await;
    // A lagging gateway returns only the flushed objects that the commit vector requires.
    world.gateway_lags();
    assert_eq!(count(&world).await, 1_400.0);
    assert_eq!(lines(&world, log_task(false, 5_000)).await.len(), 1_400);
    world.gateway_cannot_catch_up();
    assert_eq!(error(&world, Task::Log(log_task(false, 100))).await.0, 500);
}
