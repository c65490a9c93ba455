//! Queriers that are too old for a rolling upgrade.

use super::*;

#[tokio::test]
async fn the_result_of_a_querier_of_1_3_is_never_returned() {
    let world = World::new(Limits::default(), hourly);
    let uri = "/loki/api/v1/query_range?query={app=%22x%22}";
    world.scheduler.old_queriers.store(1, Ordering::Relaxed);
    assert_eq!(world.get(uri, &[]).await.0, 200);
    assert_eq!(*world.scheduler.last_avoided.lock(), ["q0"]);
    world.scheduler.old_queriers.store(usize::MAX, Ordering::Relaxed);
    let (status, body) = world.get(&uri.replace("%22x", "%22y"), &[]).await;
    assert!(status == 503 && body.contains("older than Skald 1.4.0"), "{status} {body}");
}
