//! Clients of ingesters that raise a suspicion when a call fails or hangs.

use std::sync::Arc;

use async_trait::async_trait;
use skald_health::Dependency;
use skald_outliers::{SLOW_CALL, probe};
use skald_wire::{
    RpcError,
    api::{ClientFactory, IngesterApi, RpcStream},
    pb,
};

use crate::monitor::Monitor;

/// Returns clients like `clients`, whose calls `monitor` watches.
pub fn watched_ingesters(monitor: Monitor, clients: ClientFactory<dyn IngesterApi>) -> ClientFactory<dyn IngesterApi> {
    Arc::new(move |member| Arc::new(Watched { inner: clients(member), monitor: monitor.clone() }))
}

struct Watched {
    inner: Arc<dyn IngesterApi>,
    monitor: Monitor,
}

impl Watched {
    async fn watch<T>(&self, call: impl Future<Output = Result<T, RpcError>>) -> Result<T, RpcError> {
        let result = probe::while_slow(call, SLOW_CALL, || self.monitor.suspect(Dependency::Ingesters)).await;
        if result.as_ref().is_err_and(probe::is_fault) {
            self.monitor.suspect(Dependency::Ingesters);
        }
        result
    }
}

#[async_trait]
impl IngesterApi for Watched {
    async fn push(&self, request: pb::PushBatches) -> Result<pb::PushOutcome, RpcError> {
        self.watch(self.inner.push(request)).await
    }

    async fn push_frames(&self, request: pb::FramePush) -> Result<pb::PushOutcome, RpcError> {
        self.watch(self.inner.push_frames(request)).await
    }

    async fn confirm(&self, request: pb::ConfirmRequest) -> Result<pb::ConfirmResponse, RpcError> {
        self.watch(self.inner.confirm(request)).await
    }

    async fn query(&self, request: pb::QueryRows) -> Result<RpcStream<pb::QueryRowsPart>, RpcError> {
        self.watch(self.inner.query(request)).await
    }

    async fn read_section(&self, request: pb::SectionRanges) -> Result<pb::SectionBytes, RpcError> {
        self.watch(self.inner.read_section(request)).await
    }

    async fn streams(&self, request: pb::Selection) -> Result<pb::StreamsResponse, RpcError> {
        self.watch(self.inner.streams(request)).await
    }

    async fn bounds(&self, request: pb::BoundsRequest) -> Result<pb::BoundsResponse, RpcError> {
        self.watch(self.inner.bounds(request)).await
    }

    async fn tenants(&self, request: pb::TenantsRequest) -> Result<pb::TenantList, RpcError> {
        self.watch(self.inner.tenants(request)).await
    }

    async fn tail(&self, request: pb::TailRequest) -> Result<RpcStream<pb::TailPart>, RpcError> {
        self.watch(self.inner.tail(request)).await
    }

    async fn probe(&self, request: pb::Padding) -> Result<pb::Padding, RpcError> {
        self.watch(self.inner.probe(request)).await
    }
}
