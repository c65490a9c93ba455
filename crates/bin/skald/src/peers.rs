//! Clients of services: direct calls within this process, gRPC to other processes.

use std::sync::{Arc, OnceLock};

use prometheus_client::metrics::{counter::Counter, family::Family, gauge::Gauge};
use skald_gossip::Gossip;
use skald_memory::Memory;
use skald_outliers::{Gateways, Outliers};
use skald_ring::{INDEX_GATEWAY_RING, Instance, RingConfig};
use skald_server::{GrpcPool, MetricRegistry, Metrics, ProcessIdentity, propagate_request};
use skald_wire::api::{
    ClientFactory, CompactorApi, CompactorGrpc, DistributorApi, DistributorGrpc, GatewayApi, GatewayGrpc, IngesterApi,
    IngesterGrpc, PeerChannel, ProcessApi, ProcessGrpc, SchedulerApi, SchedulerGrpc, Traffic, UsageApi, UsageGrpc,
};
use tonic::transport::Endpoint;

/// The services of this process, and connections to all others.
pub(crate) struct Peers {
    own: ProcessIdentity,
    pool: GrpcPool,
    /// The availability zone of this process, or empty.
    zone: String,
    cross_zone: Traffic,
    memory: Memory,
    pub(crate) ingester: OnceLock<Arc<dyn IngesterApi>>,
    pub(crate) gateway: OnceLock<Arc<dyn GatewayApi>>,
    pub(crate) usage: OnceLock<Arc<dyn UsageApi>>,
    pub(crate) compactor: OnceLock<Arc<dyn CompactorApi>>,
    pub(crate) scheduler: OnceLock<Arc<dyn SchedulerApi>>,
}

impl Peers {
    pub(crate) fn new(own: ProcessIdentity, pool: GrpcPool, zone: String, memory: Memory, metrics: &Metrics) -> Self {
        let help = "Bytes of the calls of this process to processes in other zones";
        let bytes: Family<[(&str, &str); 1], Counter> =
            metrics.register(|registry| registry.metric("skald_cross_zone_bytes", help));
        let sent = bytes.get_or_create(&[("direction", "sent")]).clone();
        let received = bytes.get_or_create(&[("direction", "received")]).clone();
        Self {
            own,
            pool,
            zone,
            memory,
            cross_zone: Traffic { sent, received },
            ingester: OnceLock::new(),
            gateway: OnceLock::new(),
            usage: OnceLock::new(),
            compactor: OnceLock::new(),
            scheduler: OnceLock::new(),
        }
    }

    /// Clients of ingesters.
    pub(crate) fn ingesters(self: &Arc<Self>) -> ClientFactory<dyn IngesterApi> {
        let this = Arc::clone(self);
        Arc::new(move |member| match this.ingester.get() {
            Some(own) if this.is_own(member) => Arc::clone(own),
            _ => Arc::new(IngesterGrpc::with_outgoing(this.channel(member), propagate_request)),
        })
    }

    /// Clients of index gateways.
    pub(crate) fn gateways(self: &Arc<Self>) -> ClientFactory<dyn GatewayApi> {
        let this = Arc::clone(self);
        Arc::new(move |member| match this.gateway.get() {
            Some(own) if this.is_own(member) => Arc::clone(own),
            _ => Arc::new(GatewayGrpc::with_outgoing(this.channel(member), propagate_request)),
        })
    }

    /// Creates the detector of failed index gateways.
    pub(crate) fn gateway_outliers(self: &Arc<Self>, gossip: Gossip, ring: RingConfig, metrics: &Metrics) -> Outliers {
        let help = "Index gateways that are avoided until they pass probes";
        let ejected: Gauge = metrics.register(|registry| registry.metric("skald_ejected_index_gateways", help));
        let ring = Box::new(move || gossip.view(INDEX_GATEWAY_RING, &ring));
        Outliers::new(Gateways { ring, clients: self.gateways() }, ejected)
    }

    /// Clients of compactors.
    pub(crate) fn compactors(self: &Arc<Self>) -> ClientFactory<dyn CompactorApi> {
        let this = Arc::clone(self);
        Arc::new(move |member| match this.compactor.get() {
            Some(own) if this.is_own(member) => Arc::clone(own),
            _ => Arc::new(CompactorGrpc::with_outgoing(this.channel(member), propagate_request)),
        })
    }

    /// Client of another distributor.
    pub(crate) fn distributor(&self, member: &Instance) -> Arc<dyn DistributorApi> {
        Arc::new(DistributorGrpc::with_outgoing(self.channel(member), propagate_request))
    }

    /// Client of another process, whatever its roles.
    pub(crate) fn process(&self, member: &Instance) -> impl ProcessApi + use<> {
        ProcessGrpc::with_outgoing(self.channel(member), propagate_request)
    }

    /// Client for the usage statistics of one index gateway.
    pub(crate) fn usage(&self, member: &Instance) -> Arc<dyn UsageApi> {
        match self.usage.get() {
            Some(own) if self.is_own(member) => Arc::clone(own),
            _ => Arc::new(UsageGrpc::with_outgoing(self.channel(member), propagate_request)),
        }
    }

    /// Client of one scheduler.
    pub(crate) fn scheduler(&self, member: &Instance) -> Arc<dyn SchedulerApi> {
        match self.scheduler.get() {
            Some(own) if self.is_own(member) => Arc::clone(own),
            _ => Arc::new(SchedulerGrpc::with_outgoing(self.channel(member), propagate_request)),
        }
    }

    /// The address does not tell, because this process may have that of a dead member.
    fn is_own(&self, member: &Instance) -> bool {
        member.incarnation == Some(self.own.incarnation())
    }

    /// The connection to `member`. An invalid address gets a connection that always fails, so that the caller sees an
    /// unavailable peer and continues with the others.
    fn channel(&self, member: &Instance) -> PeerChannel {
        let channel = self.pool.get(&member.addr).unwrap_or_else(|error| {
            tracing::warn!(
                %error,
                "a ring member advertises an invalid address, and counts as unavailable; check its common.instance_addr"
            );
            Endpoint::from_static("http://0.0.0.0:0").connect_lazy()
        });
        let channel = PeerChannel::new(channel, member.callee(self.own.cluster())).within(self.memory.clone());
        let crosses = !self.zone.is_empty() && !member.zone.is_empty() && member.zone != self.zone;
        if crosses { channel.metered(self.cross_zone.clone()) } else { channel }
    }
}
