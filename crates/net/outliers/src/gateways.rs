//! Index gateways as peers. All roles of a process that call them share one detector.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use async_trait::async_trait;
use skald_ring::RingView;
use skald_wire::{
    RpcError,
    api::{ClientFactory, GatewayApi, UsageApi},
    pb,
};

use crate::{
    detector::{Outliers, Peers},
    probe,
};

/// TCP's shortest retransmission timeout. Most views take far less.
const SLOW_CALL: Duration = Duration::from_millis(200);

/// Each takes little more than a round trip.
const REQUESTS_PER_PROBE: u32 = 16;

/// The live index gateways, named by their instance IDs.
pub struct Gateways {
    /// Returns their ring.
    pub ring: Box<dyn Fn() -> RingView + Send + Sync>,
    /// Factory for their clients.
    pub clients: ClientFactory<dyn GatewayApi>,
}

#[async_trait]
impl Peers for Gateways {
    fn role(&self) -> &'static str {
        "index gateway"
    }

    fn names(&self) -> BTreeSet<String> {
        let ring = (self.ring)();
        ring.members().iter().filter(|member| member.takes_writes()).map(|member| member.instance.id.clone()).collect()
    }

    fn slow_call(&self) -> Duration {
        SLOW_CALL
    }

    fn requests_per_probe(&self) -> u32 {
        REQUESTS_PER_PROBE
    }

    async fn probe(&self, name: &str) -> Result<(), RpcError> {
        let ring = (self.ring)();
        let member = ring.members().iter().find(|member| member.instance.id == name);
        let member = member.ok_or_else(|| RpcError::Unavailable("it has left the ring".into()))?;
        (self.clients)(&member.instance).view(probe::view()).await.map(drop)
    }
}

/// A client for usage whose calls are [watched](Outliers::watch).
pub struct WatchedUsage {
    /// The detector of [`Gateways`].
    pub outliers: Outliers,
    /// The gateway's instance ID.
    pub id: String,
    /// The client that makes the calls.
    pub client: Arc<dyn UsageApi>,
}

#[async_trait]
impl UsageApi for WatchedUsage {
    async fn stored(&self, request: pb::StoredRequest) -> Result<Vec<pb::TenantStored>, RpcError> {
        self.outliers.watch(&self.id, self.client.stored(request)).await
    }

    async fn record(&self, batch: pb::UsageBatch) -> Result<(), RpcError> {
        self.outliers.watch(&self.id, self.client.record(batch)).await
    }

    async fn list(&self, days: pb::UsageDays) -> Result<Vec<pb::UsageObject>, RpcError> {
        self.outliers.watch(&self.id, self.client.list(days)).await
    }

    async fn read(&self, object: pb::UsageObject) -> Result<pb::UsageTable, RpcError> {
        self.outliers.watch(&self.id, self.client.read(object)).await
    }

    async fn refusals(&self, request: pb::RefusalsRequest) -> Result<pb::RefusalTables, RpcError> {
        self.outliers.watch(&self.id, self.client.refusals(request)).await
    }
}
