//! Tests of startup, shutdown and the operator routes.

use axum::{
    body::Body,
    http::{Method, Request, StatusCode},
};
use skald_ring::State;
use tokio::sync::watch;
use tower::ServiceExt;

use super::*;

async fn call(ingester: &Arc<Ingester>, method: Method, uri: &str) -> (StatusCode, String) {
    let request = Request::builder().method(method).uri(uri).body(Body::empty()).unwrap();
    let response = ingester.router().oneshot(request).await.unwrap();
    let status = response.status();
    let body = axum::body::to_bytes(response.into_body(), 1 << 16).await.unwrap();
    (status, text(&body))
}

fn record(world: &World) -> (State, u64) {
    let gossip = world.gossip.lock().clone().unwrap();
    let snapshot = gossip.snapshot();
    let instance = &snapshot.get(INGESTER_RING, "ing-0").unwrap().instance;
    (instance.state, instance.last_seq)
}

#[tokio::test]
async fn a_stop_flushes_and_leaves_with_the_end_of_the_log() {
    let world = World::new(1);
    let ingester = world.start().await;
    assert_eq!(record(&world), (State::Active, 0));
    let row = push(&ingester, 1).await.unwrap();
    ingester.shutdown().await;
    assert_eq!(record(&world), (State::Left, 1));
    assert_eq!(world.bucket_rows().await, [row]);
    assert!(matches!(push(&ingester, 2).await, Err(RpcError::Unavailable(_))));
    // Shutdown is idempotent.
    ingester.shutdown().await;
    drop(ingester);
    let restarted = world.start().await;
    assert!(query(&restarted, all()).await.unwrap().1.is_empty());
}

/// An index gateway whose commit vector is set by the test.
#[derive(Default)]
struct SlowGateway {
    seen: Mutex<CommitVector>,
    /// Number of calls to `seen`.
    calls: watch::Sender<u32>,
}

#[async_trait::async_trait]
impl GatewayApi for SlowGateway {
    async fn view(&self, _: pb::ViewRequest) -> Result<pb::ViewResponse, RpcError> {
        unreachable!("ingesters ask for no views")
    }

    async fn committed(&self, _: pb::CommitNotice) -> Result<(), RpcError> {
        Ok(())
    }

    async fn rooted(&self, _: pb::RootNotice) -> Result<(), RpcError> {
        unreachable!("nothing is lost")
    }

    async fn seen(&self) -> Result<pb::CommitVector, RpcError> {
        self.calls.send_modify(|calls| *calls += 1);
        Ok((&*self.seen.lock()).into())
    }
}

#[tokio::test]
async fn a_stop_waits_until_a_gateway_has_seen_the_end_of_the_log() {
    let gateway = Arc::new(SlowGateway::default());
    let mut world = World::new(1);
    world.gateways.push(gateway.clone());
    let ingester = world.start().await;
    let row = push(&ingester, 1).await.unwrap();
    let mut calls = gateway.calls.subscribe();
    let stop = ingester.shutdown();
    tokio::pin!(stop);
    tokio::select! {
        () = &mut stop => panic!("it is gone, and no gateway knows its last object"),
        // A second call shows that the first response did not end the wait.
        _ = calls.wait_for(|calls| *calls >= 2) => {}
    }
    assert_eq!((record(&world), world.bucket_rows().await), ((State::Leaving, 1), vec![row]));
    *gateway.seen.lock() = ingester.shared().tables.snapshot().need.clone();
    stop.await;
    assert_eq!(record(&world), (State::Left, 1));
}

#[tokio::test]
async fn an_ingester_that_stops_without_a_flush_keeps_its_rows_in_the_wal() {
    let mut world = World::new(1);
    world.unregister = false;
    let ingester = world.start().await;
    let row = push(&ingester, 1).await.unwrap();
    world.stop(&ingester).await;
    assert_eq!(record(&world).0, State::Leaving);
    assert!(world.bucket_keys().await.is_empty());
    drop(ingester);
    let restarted = world.start().await;
    assert_eq!(query(&restarted, all()).await.unwrap().1, [row]);
    // A retry of a push from before the restart is recognised.
    push(&restarted, 1).await.unwrap();
    assert_eq!(restarted.shared().tables.active().stats().rows, 1);

    assert_eq!(call(&restarted, Method::GET, "/ingester/prepare_shutdown").await.1, "unset\n");
    assert_eq!(call(&restarted, Method::POST, "/ingester/prepare_shutdown").await.0, StatusCode::NO_CONTENT);
    assert_eq!(call(&restarted, Method::GET, "/ingester/prepare_shutdown").await.1, "set\n");
    restarted.shutdown().await;
    assert_eq!(world.bucket_keys().await.len(), 1);
    // After `prepare_shutdown` it leaves the ring, regardless of `unregister_on_shutdown`.
    assert_eq!(record(&world).0, State::Left);
    drop(restarted);
    let third = world.start().await;
    assert_eq!(call(&third, Method::GET, "/ingester/prepare_shutdown").await.1, "unset\n");
    assert_eq!(call(&third, Method::DELETE, "/ingester/prepare_shutdown").await.0, StatusCode::NO_CONTENT);
}

#[tokio::test]
async fn a_read_only_ingester_keeps_its_place_for_readers() {
    let world = World::new(1);
    let ingester = world.start().await;
    let since = || {
        let gossip = world.gossip.lock().clone().unwrap();
        gossip.snapshot().get(INGESTER_RING, "ing-0").unwrap().instance.read_only_since_ms
    };
    let path = "/ingester/read_only";
    assert_eq!((call(&ingester, Method::GET, path).await.1.as_str(), since()), ("unset\n", None));
    assert_eq!(call(&ingester, Method::POST, path).await.0, StatusCode::NO_CONTENT);
    assert_eq!((call(&ingester, Method::GET, path).await.1.as_str(), since().is_some()), ("set\n", true));
    assert_eq!(record(&world).0, State::Active);
    assert_eq!(call(&ingester, Method::DELETE, path).await.0, StatusCode::NO_CONTENT);
    assert_eq!(since(), None);
}

#[tokio::test]
async fn routes_flush_and_shut_down() {
    let world = World::new(1);
    let ingester = world.start().await;
    push(&ingester, 1).await.unwrap();
    assert_eq!(call(&ingester, Method::POST, "/flush").await.0, StatusCode::NO_CONTENT);
    let committed = |t: &Tables| !t.snapshot().need.is_empty();
    ingester.shared().tables.wait_until(committed).await;
    push(&ingester, 2).await.unwrap();
    let (status, _) = call(&ingester, Method::GET, "/ingester/shutdown?flush=true&terminate=true").await;
    assert_eq!(status, StatusCode::NO_CONTENT);
    assert!(world.terminate.is_cancelled());
    assert_eq!(world.bucket_rows().await.len(), 2);
    assert_eq!(call(&ingester, Method::POST, "/ingester/shutdown").await.0, StatusCode::SERVICE_UNAVAILABLE);
}

#[tokio::test]
async fn flush_tenant_returns_after_the_flush() {
    let world = World::new(1);
    let ingester = world.start().await;
    push(&ingester, 1).await.unwrap();
    for (tenant, matchers, objects) in
        [("u", "", 0), ("t", r#"{app="none"}"#, 0), ("t", r#"{app="app1"}"#, 1), ("t", "", 1)]
    {
        ingester.flush_tenant(tenant, matchers).await.unwrap();
        assert_eq!(world.bucket_keys().await.len(), objects, "{tenant} {matchers}");
    }
    assert!(matches!(ingester.flush_tenant("t", "{app").await, Err(RpcError::Invalid(_))));
    push(&ingester, 2).await.unwrap();
    ingester.flush_tenant("t", "").await.unwrap();
    assert_eq!(world.bucket_rows().await.len(), 2);
}

#[tokio::test]
async fn an_ingester_with_unflushed_rows_does_not_become_left() {
    for (flush, bucket_down) in [(false, false), (true, true)] {
        let mut world = World::new(1);
        world.shutdown_wait = Duration::from_millis(50);
        world.keeps_ring = true;
        let ingester = world.start().await;
        let row = push(&ingester, 1).await.unwrap();
        world.store.reject_next(if bucket_down { u64::MAX } else { 0 });
        let uri = format!("/ingester/shutdown?flush={flush}&terminate=false");
        assert_eq!(call(&ingester, Method::POST, &uri).await.0, StatusCode::NO_CONTENT);
        assert_eq!(record(&world).0, State::Leaving);
        assert!(!world.terminate.is_cancelled());
        drop(ingester);
        let restarted = world.start().await;
        assert_eq!(query(&restarted, all()).await.unwrap().1, [row]);
    }
    // An ingester without rows can leave without a flush.
    let world = World::new(1);
    let ingester = world.start().await;
    let uri = "/ingester/shutdown?flush=false&terminate=false";
    assert_eq!(call(&ingester, Method::GET, uri).await.0, StatusCode::NO_CONTENT);
    assert_eq!(record(&world).0, State::Left);
    assert_eq!(call(&ingester, Method::DELETE, uri).await.0, StatusCode::METHOD_NOT_ALLOWED);
}

#[tokio::test]
async fn a_data_directory_has_one_owner() {
    let world = World::new(1);
    let _first = world.start().await;
    assert!(matches!(world.try_start().await, Err(IngesterError::Wal(skald_wal::WalError::Locked(_)))));
}

#[tokio::test]
async fn a_long_log_is_replayed_in_little_memory() {
    let mut world = World::new(1);
    world.unregister = false;
    let ingester = world.start().await;
    let line = "x".repeat(200_000);
    let mut total = 0;
    // One memtable with several WAL files. The smaller size limit applies only after the restart.
    for number in 1..=120u64 {
        let lines = [(number as i64, format!("{number} {line}"))];
        ingester.push(push_of(number, vec![batch("a", number, &lines)])).await.unwrap();
        total += 1;
    }
    world.stop(&ingester).await;
    drop(ingester);
    world.memtable_bytes = 1 << 20;
    world.frozen_bytes_max = 1 << 20;
    let restarted = world.start().await;
    let (need, rows) = query(&restarted, all()).await.unwrap();
    assert!(need.iter().all(|(_, seq)| seq >= 1));
    assert!(read_everything(&world, &restarted).await.len() == total, "{}", rows.len());
}
