//! Damaged objects, and bad bytes in the cache.

use std::assert_matches;

use bytes::Bytes;
use skald_blob::BlobStore;

use super::*;

/// Flips a bit in every 50th byte of the first `1 / divisor` of the bucket's first object, which then has damaged pages
/// and, for a divisor of 1, damaged indexes. Returns its key and its intact bytes.
async fn damage(world: &World, divisor: usize) -> (String, Bytes) {
    let key = world.bucket.list("", None, 1).await.unwrap().remove(0).key;
    let intact = world.bucket.get(&key).await.unwrap();
    let mut body = intact.to_vec();
    body.iter_mut().take(intact.len() / divisor).step_by(50).for_each(|byte| *byte ^= 1);
    world.bucket.put(&key, body.into()).await.unwrap();
    (key, intact)
}

#[tokio::test]
async fn the_other_replica_answers_unless_an_ingester_is_silent() {
    for divisor in [1, 4] {
        let world = World::new(&rows(|_| vec![Location::Flushed(0), Location::Flushed(1)])).await;
        damage(&world, divisor).await;
        assert_eq!(lines(&world, log_task(false, 5_000)).await.len(), 1_400);
        assert_eq!(count(&world).await, 1_400.0);
        world.kill(2);
        assert_eq!(error(&world, Task::Log(log_task(false, 5_000))).await.0, 500);
    }
}

#[tokio::test]
async fn bad_bytes_leave_the_cache_when_the_object_is_intact() {
    for divisor in [1, 4] {
        let world = World::new(&rows(|_| vec![Location::Folded])).await;
        let (key, intact) = damage(&world, divisor).await;
        let (_, message) = error(&world, Task::Log(log_task(false, 5_000))).await;
        assert!(message.contains(&key), "{message}");
        world.bucket.put(&key, intact).await.unwrap();
        assert_eq!(lines(&world, log_task(false, 5_000)).await.len(), 1_400);
        world.bucket.reject_next(u64::MAX);
        assert_eq!(lines(&world, log_task(false, 5_000)).await.len(), 1_400, "from the cache alone");
    }
}

#[tokio::test]
async fn lost_rows_fail_the_query_and_bypass_the_results_cache() {
    let world = World::new(&rows(|_| vec![Location::Folded])).await;
    world.gateway_reports_lost_rows("gone");
    assert_eq!(error(&world, Task::Log(log_task(false, 10))).await, (500, "gone".to_owned()));
    let outcome = world
        .run(Task::Freshness(pb::FreshnessTask { from_ns: WINDOW, to_ns: WINDOW + SECOND, ..Default::default() }))
        .await;
    assert_matches!(outcome, Outcome::Freshness(pb::FreshnessOutcome { rows_in_memory: true, .. }));
}

#[tokio::test]
async fn an_object_that_is_not_served_is_avoided_or_named() {
    let refuse = async |world: &World| {
        let key = world.bucket.list("", None, 1).await.unwrap().remove(0).key;
        let error = skald_blob::BlobError::NotServed { key: key.clone(), reason: "500".to_owned() };
        world.bucket.set_read_error(&key, Some(error));
        key
    };
    let world = World::new(&rows(|_| vec![Location::Flushed(0), Location::Flushed(1)])).await;
    refuse(&world).await;
    assert_eq!(lines(&world, log_task(false, 5_000)).await.len(), 1_400);

    let world = World::new(&rows(|_| vec![Location::Folded])).await;
    let key = refuse(&world).await;
    let (_, message) = error(&world, Task::Log(log_task(false, 5_000))).await;
    assert!(message.contains(&key), "{message}");
}
