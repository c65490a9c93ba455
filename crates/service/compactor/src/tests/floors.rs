//! Delete requests and cutoffs reach gossip and the gateways as floors.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use axum::{body::Body, http::Request};
use parking_lot::Mutex;
use skald_limits::ByteSize;
use skald_ring::{INDEX_GATEWAY_RING, Instance, State, floor_slot};
use skald_wire::{RpcError, api::GatewayApi, pb};
use tokio::time::Instant;
use tower::ServiceExt;

use super::cluster::Cluster;

/// A gateway that keeps the last notice, and cannot read the bucket.
#[derive(Default)]
pub(super) struct SickGateway(Mutex<pb::RootNotice>);

#[async_trait]
impl GatewayApi for SickGateway {
    async fn view(&self, _: pb::ViewRequest) -> Result<pb::ViewResponse, RpcError> {
        Err(RpcError::Cancelled)
    }

    async fn committed(&self, _: pb::CommitNotice) -> Result<(), RpcError> {
        Err(RpcError::Cancelled)
    }

    async fn rooted(&self, notice: pb::RootNotice) -> Result<(), RpcError> {
        *self.0.lock() = notice;
        Err(RpcError::Unavailable("no bucket".into()))
    }

    async fn seen(&self) -> Result<pb::CommitVector, RpcError> {
        Err(RpcError::Cancelled)
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_is_acknowledged_once_its_floor_has_spread() {
    let mut cluster = Cluster::new();
    let gateway = Arc::new(SickGateway::default());
    cluster.gateway = Some(gateway.clone());
    // The compactor has not heard from it for a long time.
    let silent = Instance { state: State::Active, ..Instance::new(INDEX_GATEWAY_RING, "g", "g:1") };
    cluster.rings.send_modify(|rings| _ = Arc::make_mut(rings).update(INDEX_GATEWAY_RING, silent, 1));
    let request = Request::post("/loki/api/v1/delete?query={app=%22x%22}&start=1600000000");
    let request = request.header("x-scope-orgid", "t").body(Body::empty()).unwrap();
    let started = Instant::now();
    assert_eq!(cluster.compactor().router().oneshot(request).await.unwrap().status(), 204);
    assert!(started.elapsed() >= Duration::from_secs(2));
    assert_eq!(gateway.0.lock().floors, [pb::Floor { slot: floor_slot("t"), generation: 1 }]);
    assert_eq!(["t", "u"].map(|tenant| cluster.announced.lock().floor(tenant)), [1, 0]);
}

#[tokio::test]
async fn a_cutoff_raises_the_floor() {
    let cluster = Cluster::new();
    cluster.flush("a", 1, &[("t", "x", 10, 1, "old".into()), ("t", "x", 5000, 2, "new".into())]).await;
    let compactor = cluster.compactor();
    let folded = compactor.run_now().await.unwrap().generation;
    assert_eq!(cluster.announced.lock().floor("t"), 0);
    cluster.limits.lock().retention_size = ByteSize(1);
    compactor.run_now().await.unwrap();
    assert!(cluster.announced.lock().floor("t") > folded);
}
