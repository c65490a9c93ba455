//! Tests of limits: pushes that are rejected, and pushes that are only delayed.

use std::assert_matches;

use skald_memory::Part;

use super::*;

#[tokio::test]
async fn streams_beyond_the_limit_are_rejected_by_name() {
    let mut world = World::new(1);
    world.limits.max_global_streams_per_user = 2;
    let ingester = world.start().await;
    let batches: Vec<Bytes> = (1..=3).map(|i| batch(&format!("app{i}"), i, &[(1, "x".to_owned())])).collect();
    let outcome = ingester.push(push_of(1, batches.clone())).await.unwrap();
    let refused = &outcome.refused[0];
    assert_eq!(
        (outcome.refused.len(), refused.batch, refused.reason.as_str(), refused.status),
        (1, 2, "stream_limit", 429)
    );
    assert_eq!(
        refused.message,
        "maximum active stream limit exceeded when trying to create stream {app=\"app3\"}, reduce the number of active \
         streams (reduce labels or reduce label values), or contact your Skald administrator to see if the limit can be \
         increased, user: 't' (active on this ingester: 2, its share of \
         limits_config.max_global_streams_per_user: 2)"
    );
    // A retry of the push is checked again and stores no row twice.
    assert_eq!(ingester.push(push_of(1, batches)).await.unwrap().refused.len(), 1);
    assert_eq!(query(&ingester, all()).await.unwrap().1.len(), 2);
    // The limit is per tenant.
    let other = pb::PushBatches { tenant: "u".to_owned(), ..push_of(2, vec![batch("z", 1, &[(1, "x".to_owned())])]) };
    assert!(ingester.push(other).await.unwrap().refused.is_empty());
}

#[tokio::test]
async fn streams_in_the_log_count_after_a_restart() {
    let mut world = World::new(1);
    world.unregister = false;
    world.limits.max_global_streams_per_user = 2;
    let ingester = world.start().await;
    // The first stream stays in a frozen memtable that cannot be flushed, the second in the active one.
    world.store.reject_next(u64::MAX);
    push(&ingester, 1).await.unwrap();
    ingester.freeze().await;
    push(&ingester, 2).await.unwrap();
    world.stop(&ingester).await;
    drop(ingester);
    let restarted = world.start().await;
    assert!(world.metrics().contains("loki_ingester_memory_streams{tenant=\"t\"} 2\n"));
    let third = restarted.push(push_of(3, vec![batch("app3", 3, &[(3, "x".to_owned())])])).await.unwrap();
    assert_eq!(third.refused.len(), 1);
}

#[tokio::test]
async fn a_retried_push_is_acknowledged_and_not_logged_again() {
    let world = World::new(1);
    let ingester = world.start().await;
    for _ in 0..3 {
        push(&ingester, 1).await.unwrap();
    }
    push(&ingester, 2).await.unwrap();
    assert_eq!(ingester.shared().tables.active().stats().rows, 2);
    assert!(world.metrics().contains("skald_ingester_repeated_pushes_total 2"));
}

#[tokio::test]
async fn malformed_pushes_get_an_error_and_change_nothing() {
    let world = World::new(1);
    let ingester = world.start().await;
    let good = batch("a", 1, &[(1, "x".to_owned())]);
    for request in [
        push_of(1, vec![good.clone(), Bytes::from_static(b"no batch")]),
        pb::PushBatches { tenant: "a/b".to_owned(), ..push_of(1, vec![good.clone()]) },
        push_of(1, vec![good.slice(..good.len() - 1)]),
    ] {
        assert_matches!(ingester.push(request).await, Err(RpcError::Invalid(_)));
    }
    assert!(query(&ingester, all()).await.unwrap().1.is_empty());
    assert_matches!(
        query(&ingester, pb::QueryRows { query: "{a=".to_owned(), ..all() }).await,
        Err(RpcError::Invalid(_))
    );
}

#[tokio::test]
async fn a_full_disk_rejects_pushes_and_recovers() {
    let world = World::new(1);
    let ingester = world.start().await;
    let first = push(&ingester, 1).await.unwrap();
    world.disk.set_capacity(Some(world.disk.used_bytes() + 10));
    assert_matches!(push(&ingester, 2).await, Err(RpcError::Unavailable(_)));
    world.disk.set_capacity(None);
    let third = push(&ingester, 3).await.unwrap();
    assert_eq!(read_everything(&world, &ingester).await, BTreeSet::from([first, third]));

    *world.disk_space.lock() = DiskSpace { used: 0.95, free_bytes: 999 };
    let refused = async {
        while push(&ingester, 4).await.is_ok() {
            tokio::task::yield_now().await;
        }
    };
    refused.await;
    // The same fraction is used, but the disk is large enough to leave sufficient free bytes.
    *world.disk_space.lock() = DiskSpace { used: 0.95, free_bytes: 1000 };
    while push(&ingester, 5).await.is_err() {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn rows_are_flushed_early_where_the_process_has_no_memory() {
    const LINE: usize = 600 << 10;
    let mut world = World::new(1);
    world.process = Memory::new(8 << 20);
    let ingester = world.start().await;
    let line = |number: u64| batch("a", number, &[(number as i64, "x".repeat(LINE))]);
    // The pushes exceed the memory available for rows, but are far below the memtable's size limit.
    for number in 1..=8 {
        ingester.push(push_of(number, vec![line(number)])).await.unwrap();
        assert!(world.process.reserved(Part::Rows) <= 4 << 20, "{number}");
    }
    ingester.shared().tables.wait_until(|t| t.frozen().is_empty()).await;
    assert!(!world.bucket_keys().await.is_empty());

    // Another component uses all the memory. The push fails with a retryable error that gives the reason.
    let others = world.process.share(Part::Folds);
    others.force_hold(8 << 20);
    tokio::time::pause();
    let refused = ingester.push(push_of(9, vec![line(9)])).await;
    let Err(RpcError::Unavailable(text)) = refused else { panic!("{refused:?}") };
    assert!(text.starts_with("no memory for more rows") && text.contains("common.memory_limit (8MB)"), "{text}");
    tokio::time::resume();
    drop(others);
    ingester.push(push_of(9, vec![line(9)])).await.unwrap();
}

#[tokio::test]
async fn pushes_succeed_with_little_memory_while_the_bucket_is_down() {
    let mut world = World::new(1);
    world.process = Memory::new(8 << 20);
    let ingester = world.start().await;
    world.store.reject_next(u64::MAX);
    for number in 1..=12 {
        let line = batch("a", number, &[(number as i64, "x".repeat(600 << 10))]);
        ingester.push(push_of(number, vec![line])).await.unwrap();
    }
    assert!(ingester.shared().tables.frozen().len() > 1);
    world.store.reject_next(0);
    ingester.flush().await;
    assert_eq!(world.bucket_rows().await.len(), 12);
}
