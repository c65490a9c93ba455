//! Discovery of a tenant's ingesters and of the index gateways.

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use skald_config::LimitsHandle;
use skald_model::{CommitVector, TenantId};
use skald_outliers::Outliers;
use skald_ring::{
    Health, INDEX_GATEWAY_RING, INGESTER_RING, Instance, Member, ReadSet, RingConfig, RingView, Rings, tenant_key,
};
use skald_runtime::Clock;
use skald_wire::{
    api::{ClientFactory, GatewayApi, IngesterApi},
    pb,
};
use tokio::sync::watch;

use crate::{
    laggards::Laggards,
    tenant_lists::{Holding, TenantLists},
};

/// The querier's view of the other services.
pub struct Cluster {
    /// Gossip's state of all rings.
    pub rings: watch::Receiver<Arc<Rings>>,
    /// Replication, heartbeat and zone settings of the ingester ring.
    pub ring: RingConfig,
    /// Maximum time that a row stays in an ingester's memory: the lifetime of a memtable, the flush delay and a margin.
    pub lookback: Duration,
    /// The querier's availability zone, or empty.
    pub zone: String,
    /// Starts empty.
    pub tenant_lists: TenantLists,
    /// Starts empty.
    pub laggards: Laggards,
    /// Factory for ingester clients.
    pub ingesters: ClientFactory<dyn IngesterApi>,
    /// Factory for index gateway clients.
    pub gateways: ClientFactory<dyn GatewayApi>,
    /// The index gateways that have failed this process.
    pub gateway_outliers: Outliers,
    /// The tenants' limits.
    pub limits: LimitsHandle,
    /// The wall clock.
    pub clock: Clock,
}

/// The ingesters that a read asks.
pub(crate) struct Targets {
    /// Those that may have rows of the tenant.
    pub(crate) set: ReadSet,
    /// Ids of the members that are outside its shard, and in `set` only for lack of a current list of their tenants.
    pub(crate) bystanders: Vec<String>,
    /// Log positions that cover its rows from all others.
    pub(crate) need: CommitVector,
}

impl Cluster {
    fn now_ms(&self) -> u64 {
        u64::try_from(self.clock.now_ms()).unwrap_or(0)
    }

    fn ingester_ring(&self) -> RingView {
        let rings = self.rings.borrow().clone();
        RingView::new(&rings, INGESTER_RING, self.now_ms(), &self.ring)
    }

    fn shard_size(&self, tenant: &TenantId) -> usize {
        self.limits.for_tenant(tenant).ingestion_tenant_shard_size as usize
    }

    /// Returns the ingesters that the ring has given rows of `tenant` within the lookback.
    pub(crate) fn recent_shard(&self, tenant: &TenantId) -> ReadSet {
        let size = self.shard_size(tenant);
        self.ingester_ring().shuffle_shard_with_lookback(tenant.as_str(), size, self.lookback, self.now_ms()).read_set()
    }

    /// Returns the ingesters that may have rows of `tenant`.
    /// `wants_kept` includes those that may keep frames of flushed rows, which their lists do not show.
    pub(crate) async fn read_set(&self, tenant: &TenantId, wants_kept: bool) -> Targets {
        let view = self.ingester_ring();
        let mut need = view.leaving_positions().clone();
        let mut set = view.shuffle_shard(tenant.as_str(), self.shard_size(tenant)).read_set();
        let others: Vec<&Member> = view.members().iter().filter(|member| !includes(&set, member)).collect();
        let mut bystanders = Vec::new();
        if others.is_empty() {
            return Targets { set, bystanders, need };
        }
        let may_have_left_rows = |member: &Member| {
            let (size, sizes) = (self.shard_size(tenant), self.limits.current().shard_sizes_hash());
            view.may_have_left_rows(&member.instance, tenant.as_str(), size, sizes, self.lookback)
        };
        let key = tenant_key(tenant.as_str());
        let calls: Vec<_> =
            others.iter().map(|member| self.tenant_lists.holding(&self.ingesters, member, key)).collect();
        let holdings = join_all(calls).await;
        for (member, holding) in others.into_iter().zip(holdings) {
            match holding {
                Holding::Nothing(flushed) if !wants_kept && !member.lost_rows => need.merge(&flushed),
                // Otherwise any two dead ingesters would fail the queries of all tenants.
                Holding::Unknown if !member.healthy && !may_have_left_rows(member) => {}
                Holding::Unknown => {
                    bystanders.push(member.instance.id.clone());
                    set.members.push(member.clone());
                }
                _ => set.members.push(member.clone()),
            }
        }
        Targets { set, bystanders, need }
    }

    /// Returns [`Rings::missing_logs`] of a read that the `silent` ingesters have not answered.
    pub(crate) fn missing_logs(&self, silent: &[String]) -> Vec<pb::MissingLog> {
        let logs = self.rings.borrow().missing_logs(self.now_ms(), &self.ring, |it| silent.contains(&it.id));
        logs.iter().map(|log| pb::MissingLog { writer: log.writer.to_string(), until_ms: log.until_ms }).collect()
    }

    /// Returns whether the lost volumes in the catalog count as lost at once, if they are more than replication tolerates.
    /// Only the ring can show that they were lost in turn, and a cold start wipes that out.
    pub(crate) fn were_volumes_lost_at_once(&self) -> bool {
        self.rings.borrow().volumes_lost_in_turn(0, &self.ring).is_none_or(|lost| lost < self.ring.quorum())
    }

    /// Returns the oldest root generation that hides all deleted rows of `tenant`, according to gossip.
    pub(crate) fn floor(&self, tenant: &TenantId) -> u64 {
        self.rings.borrow().floor(tenant.as_str())
    }

    /// Returns whether there are live index gateways, and all of them are sick.
    pub(crate) fn has_only_sick_gateways(&self) -> bool {
        let view = RingView::new(&self.rings.borrow(), INDEX_GATEWAY_RING, self.now_ms(), &self.ring);
        let mut live = view.members().iter().filter(|member| member.takes_writes()).peekable();
        live.peek().is_some() && live.all(|member| member.instance.health == Health::Sick)
    }

    /// Returns the index gateways in the order in which to try them. Any gateway can serve any request, so the current
    /// time picks the first healthy one, if possible in this zone. Sick gateways come next, because they can serve
    /// what they have in memory, then ejected ones, and leaving and unhealthy ones last.
    pub(crate) fn gateways(&self) -> Vec<Arc<Instance>> {
        let rings = self.rings.borrow().clone();
        let now_ns = self.clock.now_ns();
        let view = RingView::new(&rings, INDEX_GATEWAY_RING, self.now_ms(), &self.ring);
        let mut healthy = view.owners(now_ns as u32, view.members().len()).into_vec();
        healthy.sort_by_key(|instance| (instance.health == Health::Sick, instance.zone != self.zone));
        let ejected = self.gateway_outliers.remove_ejected(&mut healthy, |instance| &instance.id);
        let others = view.members().iter().filter(|m| !m.takes_writes()).map(|m| &m.instance);
        healthy.into_iter().chain(ejected).chain(others.cloned()).collect()
    }
}

fn includes(set: &ReadSet, member: &Member) -> bool {
    set.members.iter().any(|included| included.instance.id == member.instance.id)
}
