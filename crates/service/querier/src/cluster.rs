//! Whom to ask: the ingesters that may hold rows of a tenant, and the index gateways.

use std::{sync::Arc, time::Duration};

use skald_config::LimitsHandle;
use skald_model::{CommitVector, TenantId};
use skald_ring::{INDEX_GATEWAY_RING, INGESTER_RING, ReadSet, RingConfig, RingView, Rings};
use skald_runtime::Clock;
use skald_wire::api::{ClientFactory, GatewayApi, IngesterApi};
use tokio::sync::watch;

/// The other services as the querier sees them.
pub struct Cluster {
    /// Gossip's state of all rings.
    pub rings: watch::Receiver<Arc<Rings>>,
    /// The ingesters' replication, heartbeats and zones.
    pub ring: RingConfig,
    /// How long a row may stay in an ingester's memory: the longest life of a memtable, the delay of a
    /// flush, and a margin. Ingesters that held the tenant's streams within that time are asked as well.
    pub lookback: Duration,
    /// Makes clients of ingesters.
    pub ingesters: ClientFactory<dyn IngesterApi>,
    /// Makes clients of index gateways.
    pub gateways: ClientFactory<dyn GatewayApi>,
    /// The tenants' limits.
    pub limits: LimitsHandle,
    /// The wall clock.
    pub clock: Clock,
}

impl Cluster {
    fn now_ms(&self) -> u64 {
        u64::try_from(self.clock.now_ms()).unwrap_or(0)
    }

    /// Every ingester that may hold rows of `tenant` in memory, and what ingesters that have left say
    /// must be read from the bucket.
    pub(crate) fn read_set(&self, tenant: &TenantId) -> (ReadSet, CommitVector) {
        let now_ms = self.now_ms();
        let rings = self.rings.borrow().clone();
        let view = RingView::new(&rings, INGESTER_RING, now_ms, &self.ring);
        let leaving = view.leaving_positions().clone();
        let size = self.limits.for_tenant(tenant).ingestion_tenant_shard_size as usize;
        let shard = view.shuffle_shard_with_lookback(tenant.as_str(), size, self.lookback, now_ms);
        (shard.read_set(), leaving)
    }

    /// The index gateways in the order in which to try them. Each can answer everything, so the moment decides which
    /// healthy one comes first, and those that are leaving or silent are only asked when nobody else is left.
    pub(crate) fn gateways(&self) -> Vec<Arc<dyn GatewayApi>> {
        let (rings, now_ns) = (self.rings.borrow().clone(), self.clock.now_ns());
        let view = RingView::new(&rings, INDEX_GATEWAY_RING, self.now_ms(), &self.ring);
        let healthy = view.owners(now_ns as u32, view.members().len());
        let others = view.members().iter().filter(|m| !m.takes_writes()).map(|m| &m.instance);
        healthy.iter().chain(others).map(|instance| (self.gateways)(&instance.addr)).collect()
    }
}
