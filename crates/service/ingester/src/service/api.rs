//! The [`IngesterApi`] that distributors and queriers call.

use async_trait::async_trait;
use skald_model::Timestamp;
use skald_server::TimeSlice;
use skald_wire::{
    RpcError,
    api::{IngesterApi, RpcStream},
    pb,
};

use super::Ingester;
use crate::{
    push::{push, push_frames},
    read::{self, RowSelector},
    replication::StandbyRead,
    tail::tail,
};

#[async_trait]
impl IngesterApi for Ingester {
    async fn push(&self, request: pb::PushBatches) -> Result<pb::PushOutcome, RpcError> {
        push(&self.shared, request).await
    }

    async fn push_frames(&self, request: pb::FramePush) -> Result<pb::PushOutcome, RpcError> {
        push_frames(&self.shared, request).await
    }

    async fn confirm(&self, request: pb::ConfirmRequest) -> Result<pb::ConfirmResponse, RpcError> {
        self.shared.replication.confirm(request).await
    }

    async fn query(&self, request: pb::QueryRows) -> Result<RpcStream<pb::QueryRowsPart>, RpcError> {
        read::query(&self.shared, &self.workers, request).await
    }

    async fn read_section(&self, request: pb::SectionRanges) -> Result<pb::SectionBytes, RpcError> {
        self.shared.sections.read(request).await
    }

    async fn streams(&self, request: pb::Selection) -> Result<pb::StreamsResponse, RpcError> {
        let _permit = self.shared.query_permit().await?;
        let standby = StandbyRead::begin(&self.shared.replication, &request)?;
        let shared = self.shared.clone();
        let find = move |_: &TimeSlice| {
            let snapshot = standby.snapshot(&shared.replication, &request)?;
            let selector = RowSelector::parse(&request)?;
            let found = match &request.labels {
                Some(labels) => read::labels(&snapshot, selector, labels),
                None => read::streams(&snapshot, &selector)
                    .map(|streams| pb::StreamsResponse { streams, ..Default::default() }),
            };
            let found = found.map_err(|e| RpcError::Internal(e.to_string()))?;
            let reliance = Some((&snapshot.reliance).into());
            Ok(pb::StreamsResponse { need: Some((&snapshot.need).into()), reliance, ..found })
        };
        read::on_worker(&self.workers, find).await
    }

    async fn bounds(&self, request: pb::BoundsRequest) -> Result<pb::BoundsResponse, RpcError> {
        self.shared.integrity.admit_read().await?;
        let (snapshot, standby) = self.shared.replication.snapshot_with_times(&request)?;
        let bounds = standby.iter().copied().chain(read::bounds(&snapshot, &request.tenant));
        let bounds = bounds.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)));
        let (min_ns, max_ns) = bounds.map_or((0, 0), |(min, max)| (min.0, max.0));
        let arrivals = Some(self.shared.arrivals.of(&request.tenant));
        let (need, reliance) = (Some((&snapshot.need).into()), Some((&snapshot.reliance).into()));
        let sum = move |_: &TimeSlice| Ok(read::sums(&snapshot, &request.tenant, standby));
        let sums = if bounds.is_some() { read::on_worker(&self.workers, sum).await? } else { Default::default() };
        Ok(pb::BoundsResponse { need, reliance, sums: Some(sums), any: bounds.is_some(), min_ns, max_ns, arrivals })
    }

    async fn tenants(&self, request: pb::TenantsRequest) -> Result<pb::TenantList, RpcError> {
        self.shared.integrity.admit_read().await?;
        let tenants = &self.shared.tenant_list;
        let list = if request.wants_names { tenants.names() } else { tenants.lease(request.known_version) };
        let mut need = self.shared.replication.need();
        need.merge(&self.shared.tables.snapshot().need);
        Ok(pb::TenantList { need: Some((&need).into()), ..list })
    }

    async fn tail(&self, request: pb::TailRequest) -> Result<RpcStream<pb::TailPart>, RpcError> {
        let (shared, workers) = (self.shared.clone(), self.workers.clone());
        let listen = move |_: &TimeSlice| tail(&shared.tails, &request, Timestamp(shared.clock.now_ns()), workers);
        read::on_worker(&self.workers, listen).await
    }
}
