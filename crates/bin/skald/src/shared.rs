//! Resources shared by the roles of a process. Each is created once, here.

mod contact;
mod health;
mod old_members;
mod ring_stores;

use std::{
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::{Arc, OnceLock},
    time::Duration,
};

use anyhow::{Context, Result};
use skald_blob::BlobStore;
use skald_cache::Cache;
use skald_config::{Config, LimitsHandle};
use skald_gossip::{Gossip, GossipConfig, Lifecycler, LifecyclerConfig, Roster, register_metrics};
use skald_memory::Memory;
use skald_monitor::{Monitor, Operations};
use skald_outliers::Outliers;
use skald_ring::{
    AutoForget, COMPACTOR_RING, DISTRIBUTOR_RING, FORGET_AFTER_TIMEOUTS, INDEX_GATEWAY_RING, INGESTER_RING, RULER_RING,
    RingConfig, RingView, SCHEDULER_RING, State,
};
use skald_ring_store::{RingStores, SyncConfig};
use skald_runtime::{Clock, MonotonicClock, blocking};
use skald_server::{Dialer, Lifecycle, Metrics, Rulers, Server, SyslogTls, Workers};
use tokio::sync::OnceCell;

use crate::{
    bucket_metrics,
    cache::{self, MemcachedTls},
    identity::Identity,
    pace_metrics,
    peers::Peers,
    secrets,
    store_check::{self, FatalError},
};

/// Names of all rings.
pub(crate) const RINGS: [&str; 6] =
    [INGESTER_RING, DISTRIBUTOR_RING, INDEX_GATEWAY_RING, COMPACTOR_RING, SCHEDULER_RING, RULER_RING];

/// Time that a starting process waits to meet a peer, from which it learns its previous ring record.
const JOIN_WAIT: Duration = Duration::from_secs(2);

/// Missed heartbeats after which a member counts as failed. Lost packets or a busy process cause fewer.
const HEARTBEATS_PER_TIMEOUT: u32 = 12;

/// Maximum gossip interval. A short heartbeat timeout shortens it, since a heartbeat needs a few rounds to spread.
const GOSSIP_INTERVAL_MAX: Duration = Duration::from_millis(200);
const GOSSIP_ROUNDS_PER_TIMEOUT: u32 = 100;

/// Resources shared by the roles.
pub(crate) struct Shared {
    pub(crate) config: Arc<Config>,
    pub(crate) limits: LimitsHandle,
    /// The memory budget of the process, shared by all roles.
    pub(crate) memory: Memory,
    pub(crate) clock: Clock,
    pub(crate) monotonic: MonotonicClock,
    pub(crate) identity: Identity,
    pub(crate) gossip: Gossip,
    /// The links of the rings to Consul or etcd, if any.
    pub(crate) ring_stores: Arc<RingStores>,
    pub(crate) ring: RingConfig,
    pub(crate) peers: Arc<Peers>,
    /// The index gateways that have failed this process.
    pub(crate) gateway_outliers: Outliers,
    pub(crate) rulers: Rulers,
    /// Connects to the HTTP ports of other processes.
    pub(crate) dialer: Dialer,
    /// Loads the certificates of syslog listeners.
    pub(crate) syslog_tls: SyslogTls,
    /// Threads for the work of queries, shared by all roles.
    pub(crate) workers: Workers,
    /// The error that stops the process, if any.
    pub(crate) fatal_error: FatalError,
    /// The health of this process.
    pub(crate) monitor: Monitor,
    /// Set once the bucket is open, unless the process has no peers.
    pub(crate) roster: OnceLock<Roster>,
    metrics: Metrics,
    store: OnceCell<Arc<dyn BlobStore>>,
    memcached_tls: MemcachedTls,
    cache: OnceCell<Arc<dyn Cache>>,
}

impl Shared {
    /// Connects to the ring. The bucket and the cache are opened on first use.
    pub(crate) async fn new(
        config: Arc<Config>,
        limits: LimitsHandle,
        memory: Memory,
        server: &Server,
        lifecycle: &Lifecycle,
        metrics: &Metrics,
    ) -> Result<Self> {
        let identity = Identity::new(&config, server).await?;
        let clock = Clock::system();
        let gossip = gossip(&config, server, &identity, &clock).await?;
        server.identity().follow_cluster(gossip.subscribe_cluster());
        let sync = SyncConfig {
            instance: identity.id.clone(),
            heartbeat_period: heartbeat_period(&config),
            left_timeout: GossipConfig::default().left_timeout,
        };
        let ring_stores = ring_stores::start(&config, server.tls(), &gossip, &sync, lifecycle, metrics).await?;
        let memcached_tls = MemcachedTls::load(&config.cache, server.tls()).await;
        let settings = &config.common.ring;
        let ring = RingConfig {
            replication_factor: config.common.replication_factor as usize,
            heartbeat_timeout: settings.heartbeat_timeout.0,
            zone_awareness: settings.zone_awareness_enabled,
        };
        metrics.register(|registry| register_metrics(registry, &gossip, &RINGS.map(|name| (name, ring))));
        let monitor = Monitor::new(ring.heartbeat_timeout);
        metrics.register(|registry| registry.register_collector(Box::new(monitor.clone())));
        let watched = gossip.clone();
        lifecycle.add_ready_check(move || {
            // Without ingesters a process can neither write nor read.
            let has_ingester = watched.snapshot().records(INGESTER_RING).next().is_some();
            has_ingester.then_some(()).ok_or_else(|| "no ingester in the ring yet".to_owned())
        });
        let rulers = rulers(gossip.clone());
        if let Some(logins) = server.logins() {
            logins.admit_rulers(rulers.clone());
        }
        let zone = config.ingester.lifecycler.availability_zone.clone();
        let peers =
            Arc::new(Peers::new(server.identity().clone(), server.tls().grpc_pool(), zone, memory.clone(), metrics));
        Ok(Self {
            config,
            limits,
            workers: Workers::for_each_core().with_memory(memory.clone()),
            memory,
            clock,
            monotonic: MonotonicClock::system(),
            identity,
            gateway_outliers: peers.gateway_outliers(gossip.clone(), ring, metrics),
            gossip,
            ring_stores,
            ring,
            peers,
            rulers,
            dialer: server.dialer(),
            syslog_tls: server.tls().syslog(),
            fatal_error: FatalError::default(),
            monitor,
            roster: OnceLock::new(),
            metrics: metrics.clone(),
            store: OnceCell::new(),
            memcached_tls,
            cache: OnceCell::new(),
        })
    }

    /// Keeps the process unready until it first sees a quorum of live ingesters. With fewer, pushes are rejected and
    /// results could miss rows. The monitor judges later failures of ingesters.
    pub(crate) fn await_quorum(self: &Arc<Self>, lifecycle: &Lifecycle) {
        let shared = Arc::clone(self);
        lifecycle.add_start_check(move || {
            let (live, quorum) = (shared.view(INGESTER_RING).healthy_count(), shared.ring.quorum());
            if live < quorum {
                return Err(format!("{live} live ingesters in the ring, {quorum} are needed"));
            }
            Ok(())
        });
        self.await_contact(lifecycle);
    }

    /// The bucket. The first call opens and checks it; see `store_check`.
    pub(crate) async fn store(
        self: &Arc<Self>,
        needs: Operations,
        lifecycle: &Lifecycle,
    ) -> Result<Arc<dyn BlobStore>> {
        let open = || async {
            let config = Arc::clone(&self.config);
            let pacer = self.metrics.register(|registry| pace_metrics::pacer(&config.storage_config, registry));
            let own_pacer = pacer.clone();
            let store = blocking(move || skald_storage::open_paced(&config.storage_config, own_pacer))
                .await
                .context("opening the object store")??;
            let store = Arc::new(bucket_metrics::metered(store, &self.metrics));
            let store = store_check::check(store, pacer, needs, self.monitor.clone(), lifecycle, &self.fatal_error)
                .await
                .context("storage_config")?;
            self.start_roster(store.clone(), lifecycle).await;
            self.await_own_bucket(lifecycle).await?;
            Ok::<Arc<dyn BlobStore>, anyhow::Error>(store)
        };
        self.store.get_or_try_init(open).await.cloned()
    }

    /// The bucket, if a role has opened it. Unlike [`Shared::store`], it links no code of the bucket into a program.
    pub(crate) fn opened_store(&self) -> Option<Arc<dyn BlobStore>> {
        self.store.get().cloned()
    }

    /// The cache of stored bytes and of results.
    pub(crate) async fn cache(&self, lifecycle: &Lifecycle, metrics: &Metrics) -> Result<Arc<dyn Cache>> {
        let open = || async {
            let (config, memory) = (Arc::clone(&self.config), self.memory.clone());
            let (tls, lifecycle, metrics) = (self.memcached_tls.clone(), lifecycle.clone(), metrics.clone());
            let clock = self.clock.clone();
            blocking(move || cache::open(&config, tls, clock, &memory, &lifecycle, &metrics))
                .await
                .context("opening the cache")?
        };
        self.cache.get_or_try_init(open).await.cloned()
    }

    /// The current view of a ring.
    pub(crate) fn view(&self, ring: &str) -> RingView {
        self.gossip.view(ring, &self.ring)
    }

    /// Interval between this process's heartbeats.
    pub(crate) fn heartbeat_period(&self) -> Duration {
        heartbeat_period(&self.config)
    }

    /// Time from the start of gossip for which this process waits to meet a peer.
    fn join_wait(&self) -> Duration {
        if self.config.gossips() { JOIN_WAIT } else { Duration::ZERO }
    }

    /// Membership settings for a ring of stateless services, in which silent members are forgotten.
    pub(crate) fn member(&self, ring: &str) -> LifecyclerConfig {
        LifecyclerConfig {
            incarnation: Some(self.identity.incarnation),
            http_addr: self.identity.http.clone(),
            zone: self.config.ingester.lifecycler.availability_zone.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            heartbeat_period: self.heartbeat_period(),
            join_wait: self.join_wait(),
            auto_forget: Some(AutoForget {
                silent_for: self.ring.heartbeat_timeout * FORGET_AFTER_TIMEOUTS,
                heartbeat_timeout: self.ring.heartbeat_timeout,
                replication_factor: self.ring.replication_factor,
            }),
            ..LifecyclerConfig::new(ring, &self.identity.id, &self.identity.grpc)
        }
    }

    /// Joins a ring of stateless services, and leaves it at shutdown.
    pub(crate) async fn join(&self, ring: &str, lifecycle: &Lifecycle) -> Result<()> {
        self.join_as(self.member(ring), lifecycle).await
    }

    /// Like [`Shared::join`], with changes to the settings of [`Shared::member`].
    pub(crate) async fn join_as(&self, config: LifecyclerConfig, lifecycle: &Lifecycle) -> Result<()> {
        self.refuse_old_members().await?;
        let ring = config.ring.clone();
        let member = Lifecycler::start(self.gossip.clone(), config).await?;
        member.activate();
        lifecycle.add_drain_step(format!("leave the {ring} ring"), move || async move { member.leave(0).await });
        Ok(())
    }
}

/// Recognises the rulers in the ring.
fn rulers(gossip: Gossip) -> Rulers {
    Rulers::new(move |hash| {
        let rings = gossip.snapshot();
        let mut rulers = rings.records(RULER_RING).map(|record| &record.instance);
        rulers.any(|ruler| ruler.state != State::Left && ruler.login.as_ref() == Some(hash))
    })
}

/// Interval between heartbeats.
fn heartbeat_period(config: &Config) -> Duration {
    config.common.ring.heartbeat_timeout.0 / HEARTBEATS_PER_TIMEOUT
}

/// Starts gossip over the network, or within the process if there are no members to join.
async fn gossip(config: &Config, server: &Server, identity: &Identity, clock: &Clock) -> Result<Gossip> {
    let settings = &config.memberlist;
    if !config.gossips() {
        return Ok(Gossip::in_process(clock.clone()));
    }
    let advertise = identity.gossip;
    let bind = match server.addresses().gossip {
        // Gossip has one socket, which can send only to its own address family.
        bind if bind.is_unspecified() && advertise.is_ipv4() => Ipv4Addr::UNSPECIFIED.into(),
        bind if bind.is_unspecified() => Ipv6Addr::UNSPECIFIED.into(),
        bind => bind,
    };
    let timeout = config.common.ring.heartbeat_timeout.0;
    let settings = GossipConfig {
        instance: identity.id.clone(),
        bind_addr: SocketAddr::new(bind, settings.bind_port),
        advertise_addr: (settings.bind_port != 0).then(|| SocketAddr::new(advertise, settings.bind_port)),
        join_members: settings.join_members.clone(),
        cluster_label: settings.cluster_label.clone(),
        gossip_interval: (timeout / GOSSIP_ROUNDS_PER_TIMEOUT).min(GOSSIP_INTERVAL_MAX),
        heartbeat_timeout: timeout,
        encryption: secrets::gossip_encryption(config, server.tls()).await?,
        ..GossipConfig::default()
    };
    Gossip::start(settings, clock.clone()).await.context("memberlist")
}
