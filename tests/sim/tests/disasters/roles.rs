//! Assembles the services of each role, as the program `skald` does.

mod health;
mod ruler;

use std::{path::Path, sync::Arc, time::Duration};

use anyhow::{Context, Result, ensure};
use axum::{Router, body::Body, http::Request};
use prometheus_client::registry::Registry;
use skald_blob::{BlobStore, DiagnosingStore};
use skald_cache::{Cache, MemoryCache, MemoryConfig};
use skald_catalog::FoldPolicy;
use skald_compactor::{Compactor, CompactorConfig, CompactorParts};
use skald_config::{IngesterConfig, LimitsHandle};
use skald_disk::{RealDisk, SimDisk};
use skald_distributor::{Distributor, DistributorParts};
use skald_gossip::{Lifecycler, LifecyclerConfig, Roster};
use skald_index_gateway::{GatewayConfig, GatewayParts, IndexGateway};
use skald_ingester::{DiskSpace, Ingester, IngesterParts, Settings};
use skald_limits::{LimitsTable, Period};
use skald_memory::Memory;
use skald_monitor::{Dependency, Monitor, Work};
use skald_outliers::{Gateways, Outliers};
use skald_querier::{Querier, QuerierParts, Schedulers};
use skald_query_frontend::{QueryFrontend, QueryFrontendParts};
use skald_query_scheduler::{QueryScheduler, QuerySchedulerParts};
use skald_ring::{COMPACTOR_RING, INDEX_GATEWAY_RING, INGESTER_RING, Incarnation, SCHEDULER_RING};
use skald_server::{Dialer, Workers};
use skald_wire::api::SchedulerApi;
use tokio::{runtime::Handle, task::JoinHandle};
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use crate::{
    alerting::Alerting,
    environment::{Environment, FLUSHED_AFTER, GRACE, HEARTBEAT, MEMTABLE_AGE, Role},
    fault::Fault,
    http::Server,
    process::keep,
    storage::WAL_DIR,
};

/// Retries of a task, as in the program.
const RETRIES_MAX: u32 = 5;

/// More than ever run at once, so that no inline job waits for another.
const WORKERS: usize = 64;

/// A process that has finished starting.
pub(crate) struct Started {
    pub(crate) server: Server,
    ingester: Option<Arc<Ingester>>,
    monitor: Option<Monitor>,
}

impl Started {
    fn serving(routes: Router) -> Self {
        let server = Server { process: Handle::current(), routes, header: None, warning: Arc::default() };
        Self { server, ingester: None, monitor: None }
    }

    pub(crate) fn is_ready(&self) -> bool {
        let _process = self.server.process.enter();
        self.ingester.as_ref().is_none_or(|ingester| ingester.readiness().is_ok())
            && self.monitor.as_ref().is_none_or(|monitor| monitor.ready().is_ok())
    }

    /// Takes an ingester out of the ring for good, as a scale-down does.
    pub(crate) fn leave(&self) -> JoinHandle<Result<()>> {
        let ingester = self.ingester.clone();
        self.server.process.spawn(async move {
            let ingester = ingester.context("an ingester")?;
            let prepare = Request::post("/ingester/prepare_shutdown").body(Body::empty())?;
            ensure!(ingester.router().oneshot(prepare).await?.status().is_success());
            ingester.shutdown().await;
            Ok(())
        })
    }

    /// Does what SIGTERM does.
    pub(crate) fn terminate(&self) -> JoinHandle<()> {
        let ingester = self.ingester.clone();
        self.server.process.spawn(async move {
            if let Some(ingester) = ingester {
                ingester.shutdown().await;
            }
        })
    }
}

/// One start of a process.
pub(crate) struct Start {
    environment: Environment,
    role: Role,
    incarnation: Incarnation,
    limits: LimitsHandle,
}

impl Start {
    pub(crate) fn new(environment: Environment, role: Role) -> Self {
        let incarnation = Incarnation { started_ms: environment.gossip.now_ms(), random: environment.random() };
        let coin = environment.one_in(2);
        let limits = environment.scenario.limits(coin);
        Self { environment, role, incarnation, limits: LimitsHandle::new(LimitsTable::new(limits)) }
    }

    pub(crate) async fn distributor(self) -> Result<Started> {
        let Environment { gossip, ring, clock, .. } = self.environment.clone();
        let monitor = self.monitor(Work::Pushes, &[Dependency::Gossip, Dependency::Ingesters]);
        let mut registry = Registry::default();
        let distributor = Distributor::new(DistributorParts {
            workers: Workers::new(WORKERS),
            id: self.role.id(),
            limits: self.limits.clone(),
            ingester_ring: Arc::new(move || Arc::new(gossip.view(INGESTER_RING, &ring))),
            ring_position: Arc::new(Default::default),
            healthy_distributors: Arc::new(|| 1),
            ingesters: self.watched_ingesters(monitor.as_ref()),
            remote_timeout: Duration::from_secs(1),
            quorum_only_zone: self.environment.scenario.sends_quorum_only.then(|| self.role.ring_zone().to_owned()),
            body_bytes_max: 1 << 20,
            elasticsearch_labels: Vec::new(),
            retention_enabled: true,
            replication_factor: ring.replication_factor,
            memory: Memory::unlimited(),
            clock,
            registry: &mut registry,
        });
        self.environment.coverage.watch(registry);
        Ok(Started { monitor, ..Started::serving(distributor.router()) })
    }

    pub(crate) async fn ingester(self, disk: SimDisk) -> Result<Started> {
        let environment = &self.environment;
        let folder = tempfile::tempdir()?;
        let config = IngesterConfig { memtable_age: Period(MEMTABLE_AGE), ..IngesterConfig::default() };
        let settings = Settings {
            flush_dir: folder.path().join("flush"),
            marker: folder.path().join("marker"),
            unsynced_for: environment.scenario.grace * 5 / 6,
            // As in the chart.
            unregister_on_shutdown: false,
            ..Settings::from_config(&config, Path::new(WAL_DIR))
        };
        let entropy = environment.clone();
        let (faults, full_disk) = (environment.clone(), Fault::FullDisk(self.role));
        let mut registry = Registry::default();
        let (monitor, store) = self.probed_store(Work::Flushes, Dependency::BucketWrites).await?;
        let parts = IngesterParts {
            settings,
            disk: Arc::new(disk),
            flush_disk: Arc::new(RealDisk),
            store,
            limits: self.limits.clone(),
            memory: Memory::unlimited(),
            gossip: environment.gossip.clone(),
            lifecycler: LifecyclerConfig { roster: Some(self.roster().await?), ..self.member(INGESTER_RING) },
            ring: environment.ring,
            gateways: self.all_gateways(),
            ingesters: environment.network.ingester_clients(self.role),
            workers: Workers::new(WORKERS),
            clock: environment.clock.clone(),
            monotonic: environment.monotonic(),
            entropy: Arc::new(move || entropy.random()),
            disk_usage: Arc::new(move || match faults.has(full_disk) {
                true => Some(DiskSpace { used: 1.0, free_bytes: 0 }),
                false => Some(DiskSpace { used: 0.0, free_bytes: 1 << 40 }),
            }),
            terminate: CancellationToken::new(),
            registry: &mut registry,
        };
        let ingester = Ingester::start(parts).await?;
        keep(folder);
        environment.network.ingesters.listen(self.role, self.incarnation, ingester.clone());
        Ok(Started { monitor, ingester: Some(Arc::clone(&ingester)), ..Started::serving(ingester.router()) })
    }

    pub(crate) async fn index_gateway(self) -> Result<Started> {
        let (monitor, store) = self.probed_store(Work::Views, Dependency::BucketReads).await?;
        let parts = GatewayParts {
            config: GatewayConfig { root_probe: GRACE / 4, log_probe: GRACE, grace: GRACE, ..GatewayConfig::default() },
            store,
            clock: self.environment.monotonic(),
            rings: self.environment.gossip.subscribe(),
            shutdown: CancellationToken::new(),
        };
        let gateway = IndexGateway::start(parts, &mut Registry::default());
        gateway.opened().await;
        self.environment.network.gateways.listen(self.role, self.incarnation, gateway);
        let health = monitor.as_ref().map_or_else(|| self.health(), |monitor| monitor.health(Work::Views));
        self.join_as(LifecyclerConfig { health, ..self.member(INDEX_GATEWAY_RING) }).await?;
        Ok(Started { monitor, ..Started::serving(Router::new()) })
    }

    pub(crate) async fn compactor(self) -> Result<Started> {
        self.roster().await?;
        self.join(COMPACTOR_RING).await?;
        let environment = &self.environment;
        let entropy = environment.clone();
        let announcing = environment.gossip.clone();
        let marking = environment.gossip.clone();
        let limits = self.limits.clone();
        let parts = CompactorParts {
            config: CompactorConfig {
                policy: FoldPolicy { fold_age: MEMTABLE_AGE, ..FoldPolicy::default() },
                merge: environment.scenario.merge_policy(),
                retention_enabled: true,
                retention_interval: GRACE / 2,
                retention_delay: environment.scenario.retention_delay,
                delete_cancel_period: GRACE / 2,
                delete_settle: FLUSHED_AFTER,
                interval: Duration::from_secs(environment.scenario.zones as u64),
                writers_probe: GRACE,
                grace: environment.scenario.grace,
                gc_interval: GRACE / 2,
                // No partition lasts as long as the hour of the program.
                seal_after: if environment.scenario.has_zones() { GRACE * 100 } else { GRACE * 2 },
                ..CompactorConfig::default()
            },
            instance_id: self.role.id(),
            store: self.store(),
            wall_clock: environment.store_clock.clone(),
            clock: environment.monotonic(),
            ids: Arc::new(move || u128::from(entropy.random())),
            rings: environment.gossip.subscribe(),
            ring_config: environment.ring,
            limits: Arc::new(move || limits.current()),
            announce: Arc::new(move |name, generation| announcing.raise_generation(name, generation)),
            mark_sealed: Arc::new(move |id, stamp| marking.mark_sealed(INGESTER_RING, id, stamp)),
            gateways: environment.network.gateway_clients(self.role),
            compactors: environment.network.compactor_clients(self.role),
            measure_disk: None,
            workers: Workers::new(WORKERS),
            memory: Memory::unlimited(),
            shutdown: CancellationToken::new(),
        };
        let mut registry = Registry::default();
        let compactor = Compactor::start(parts, &mut registry);
        environment.coverage.watch(registry);
        environment.network.compactors.listen(self.role, self.incarnation, compactor.peer_api());
        keep(Arc::clone(&compactor));
        Ok(Started::serving(compactor.router()))
    }

    pub(crate) async fn querier(self) -> Result<Started> {
        self.roster().await?;
        let environment = &self.environment;
        let mut registry = Registry::default();
        let monitor =
            self.monitor(Work::Tasks, &[Dependency::Gossip, Dependency::Ingesters, Dependency::IndexGateways]);
        let gateway_outliers = self.gateway_outliers();
        health::follow(monitor.clone(), Dependency::IndexGateways, gateway_outliers.clone());
        let querier = Querier::start(QuerierParts {
            id: self.role.id(),
            health: monitor.as_ref().map_or_else(|| self.health(), |monitor| monitor.health(Work::Tasks)),
            cluster: skald_querier::Cluster {
                rings: environment.gossip.subscribe(),
                ring: environment.ring,
                zone: String::new(),
                tenant_lists: Default::default(),
                laggards: Default::default(),
                lookback: Duration::from_secs(3600),
                ingesters: self.watched_ingesters(monitor.as_ref()),
                gateways: environment.network.gateway_clients(self.role),
                gateway_outliers,
                limits: self.limits.clone(),
                clock: environment.clock.clone(),
            },
            store: self.store(),
            cache: Arc::new(MemoryCache::new(MemoryConfig::default())),
            thresholds: environment.scenario.thresholds,
            workers: Workers::new(WORKERS),
            schedulers: self.schedulers(),
            retention_enabled: true,
            max_concurrent: 4,
            memory: Memory::unlimited(),
            shutdown: CancellationToken::new(),
            registry: &mut registry,
        });
        environment.coverage.watch(registry);
        keep(Arc::clone(&querier));
        Ok(Started { monitor, ..Started::serving(querier.router()) })
    }

    pub(crate) async fn frontend(self, alerting: Alerting) -> Result<Started> {
        let environment = &self.environment;
        let mut registry = Registry::default();
        let parts = QuerySchedulerParts { max_outstanding_requests_per_tenant: 1000, registry: &mut registry };
        let scheduler: Arc<dyn SchedulerApi> = QueryScheduler::start(parts);
        environment.network.schedulers.listen(self.role, self.incarnation, Arc::clone(&scheduler));
        self.join(SCHEDULER_RING).await?;
        let results: Arc<dyn Cache> = environment.results.clone();
        let frontend = QueryFrontend::start(QueryFrontendParts {
            gateways: Arc::new(Vec::new),
            spare_schedulers: Arc::new(Vec::new),
            rulers: skald_server::Rulers::new(|_| true),
            schedulers: match environment.scenario.has_zones() {
                true => self.schedulers(),
                false => Arc::new(move || vec![("scheduler".to_owned(), Arc::clone(&scheduler))]),
            },
            limits: self.limits.clone(),
            cache: environment.scenario.caches_results.then_some(results),
            workers: Workers::new(WORKERS),
            max_retries: RETRIES_MAX,
            history_age: environment.scenario.history_age,
            align_queries_with_step: false,
            log_queries_longer_than: Duration::ZERO,
            tail_proxy_url: String::new(),
            dialer: Dialer::default(),
            memory: Memory::unlimited(),
            clock: environment.clock.clone(),
            registry: &mut registry,
        });
        environment.coverage.watch(registry);
        let monitor = self.monitor(Work::Queries, &[Dependency::Gossip, Dependency::Schedulers]);
        health::follow(monitor.clone(), Dependency::Schedulers, frontend.scheduler_outliers());
        let started = Started { monitor, ..Started::serving(frontend.router()) };
        if let Some(monitor) = &started.monitor {
            alerting.add_frontend(self.role, started.server.clone(), monitor.clone());
        }
        Ok(started)
    }

    fn store(&self) -> Arc<dyn BlobStore> {
        let store = self.environment.store(self.role);
        match self.role {
            // See `Environment::make_unreadable`.
            Role::Querier(_) => store,
            _ => Arc::new(DiagnosingStore::new(store, "cluster/")),
        }
    }

    fn schedulers(&self) -> Schedulers {
        let Environment { gossip, ring, network, .. } = self.environment.clone();
        let clients = network.scheduler_clients(self.role);
        Arc::new(move || {
            let view = gossip.view(SCHEDULER_RING, &ring);
            let members = view.members().iter().filter(|member| member.healthy).map(|member| &member.instance);
            members.map(|member| (format!("{:?}", member.incarnation), clients(member))).collect()
        })
    }

    fn gateway_outliers(&self) -> Outliers {
        let Environment { gossip, ring, network, .. } = self.environment.clone();
        let ring = Box::new(move || gossip.view(INDEX_GATEWAY_RING, &ring));
        Outliers::new(Gateways { ring, clients: network.gateway_clients(self.role) }, Default::default())
    }

    fn all_gateways(&self) -> skald_ingester::Gateways {
        let Environment { gossip, ring, network, .. } = self.environment.clone();
        let clients = network.gateway_clients(self.role);
        Arc::new(move || {
            let view = gossip.view(INDEX_GATEWAY_RING, &ring);
            view.members().iter().map(|member| clients(&member.instance)).collect()
        })
    }

    async fn roster(&self) -> Result<Roster> {
        let roster = Roster::new(self.store(), self.environment.gossip.clone(), self.environment.ring);
        roster.restore().await?;
        Ok(roster)
    }

    fn member(&self, ring: &str) -> LifecyclerConfig {
        LifecyclerConfig {
            incarnation: Some(self.incarnation),
            heartbeat_period: HEARTBEAT.max(self.environment.ring.heartbeat_timeout / 12),
            join_wait: Duration::ZERO,
            // As in the chart.
            unregister_on_shutdown: ring != INGESTER_RING,
            zone: if self.environment.ring.zone_awareness { self.role.ring_zone() } else { "" }.to_owned(),
            ..LifecyclerConfig::new(ring, &self.role.id(), &self.role.address())
        }
    }

    async fn join(&self, ring: &str) -> Result<()> {
        self.join_as(LifecyclerConfig { health: self.health(), ..self.member(ring) }).await
    }

    async fn join_as(&self, member: LifecyclerConfig) -> Result<()> {
        let lifecycler = Lifecycler::start(self.environment.gossip.clone(), member).await?;
        lifecycler.activate();
        keep(lifecycler);
        Ok(())
    }
}
