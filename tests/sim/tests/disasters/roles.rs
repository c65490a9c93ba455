//! Assembles the services of each role, as the program `skald` does.

use std::{future::pending, path::Path, sync::Arc, time::Duration};

use anyhow::Result;
use axum::Router;
use prometheus_client::registry::Registry;
use skald_blob::{BlobStore, FaultStore};
use skald_cache::{MemoryCache, MemoryConfig};
use skald_catalog::FoldPolicy;
use skald_compactor::{Compactor, CompactorConfig, CompactorParts};
use skald_config::{IngesterConfig, LimitsHandle};
use skald_disk::{RealDisk, SimDisk};
use skald_distributor::{Distributor, DistributorParts};
use skald_gossip::{Lifecycler, LifecyclerConfig, Roster};
use skald_index_gateway::{GatewayConfig, GatewayParts, IndexGateway};
use skald_ingester::{Ingester, IngesterParts, Settings};
use skald_limits::{Limits, LimitsTable, Period};
use skald_memory::Memory;
use skald_querier::{Querier, QuerierParts, Schedulers};
use skald_query_frontend::{QueryFrontend, QueryFrontendParts};
use skald_query_scheduler::{QueryScheduler, QuerySchedulerParts};
use skald_ring::{COMPACTOR_RING, INDEX_GATEWAY_RING, INGESTER_RING, Incarnation};
use skald_server::{Dialer, Workers};
use skald_wire::api::SchedulerApi;
use tokio_util::sync::CancellationToken;

use crate::{
    environment::{Environment, GRACE, HEARTBEAT, MEMTABLE_AGE, Role},
    storage::WAL_DIR,
};

/// Lets a kill fall between two requests to the bucket.
const BUCKET_LATENCY: Duration = Duration::from_millis(15);

/// More than ever run at once, so that no inline job waits for another.
const WORKERS: usize = 64;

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
        let limits = Limits { reject_old_samples: false, split_queries_by_interval: Period::ZERO, ..Limits::default() };
        Self { environment, role, incarnation, limits: LimitsHandle::new(LimitsTable::new(limits)) }
    }

    pub(crate) async fn distributor(self) -> Result<Router> {
        let Environment { gossip, ring, network, clock, .. } = self.environment;
        let distributor = Distributor::new(DistributorParts {
            id: self.role.id(),
            limits: self.limits,
            ingester_ring: Arc::new(move || Arc::new(gossip.view(INGESTER_RING, &ring))),
            place: Arc::new(Default::default),
            healthy_distributors: Arc::new(|| 1),
            ingesters: network.ingester_clients(),
            may_send_frames: Arc::new(|| true),
            remote_timeout: Duration::from_secs(1),
            body_bytes_max: 1 << 20,
            elasticsearch_labels: Vec::new(),
            replication_factor: ring.replication_factor,
            memory: Memory::unlimited(),
            clock,
            registry: &mut Registry::default(),
        });
        Ok(distributor.router())
    }

    pub(crate) async fn ingester(self, disk: SimDisk) -> Result<Router> {
        let environment = &self.environment;
        let folder = tempfile::tempdir()?;
        let config = IngesterConfig { memtable_age: Period(MEMTABLE_AGE), ..IngesterConfig::default() };
        let settings = Settings {
            flush_dir: folder.path().join("flush"),
            marker: folder.path().join("marker"),
            ..Settings::from_config(&config, Path::new(WAL_DIR))
        };
        let entropy = environment.clone();
        let mut registry = Registry::default();
        let parts = IngesterParts {
            settings,
            disk: Arc::new(disk),
            flush_disk: Arc::new(RealDisk),
            store: self.store(),
            limits: self.limits.clone(),
            memory: Memory::unlimited(),
            gossip: environment.gossip.clone(),
            lifecycler: LifecyclerConfig { roster: Some(self.roster().await?), ..self.member(INGESTER_RING) },
            ring: environment.ring,
            gateways: self.all_gateways(),
            ingesters: environment.network.ingester_clients(),
            workers: Workers::new(WORKERS),
            clock: environment.clock.clone(),
            monotonic: environment.monotonic(),
            entropy: Arc::new(move || entropy.random()),
            disk_usage: Arc::new(|| None),
            terminate: CancellationToken::new(),
            registry: &mut registry,
        };
        let ingester = Ingester::start(parts).await?;
        keep(folder);
        environment.network.ingesters.listen(self.role.address(), self.incarnation, ingester.clone());
        Ok(ingester.router())
    }

    pub(crate) async fn index_gateway(self) -> Result<Router> {
        let parts = GatewayParts {
            config: GatewayConfig { root_probe: GRACE / 4, log_probe: GRACE, grace: GRACE, ..GatewayConfig::default() },
            store: self.store(),
            clock: self.environment.monotonic(),
            rings: self.environment.gossip.subscribe(),
            shutdown: CancellationToken::new(),
        };
        let gateway = IndexGateway::start(parts, &mut Registry::default());
        gateway.opened().await;
        self.environment.network.gateways.listen(self.role.address(), self.incarnation, gateway);
        self.join(INDEX_GATEWAY_RING).await?;
        Ok(Router::new())
    }

    pub(crate) async fn compactor(self) -> Result<Router> {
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
                interval: Duration::from_secs(1),
                writers_probe: GRACE,
                grace: GRACE,
                gc_interval: GRACE / 2,
                seal_after: GRACE * 2,
                ..CompactorConfig::default()
            },
            instance_id: self.role.id(),
            store: self.store(),
            wall_clock: environment.clock.clone(),
            clock: environment.monotonic(),
            ids: Arc::new(move || u128::from(entropy.random())),
            rings: environment.gossip.subscribe(),
            ring_config: environment.ring,
            limits: Arc::new(move |tenant| limits.for_tenant(tenant)),
            announce: Arc::new(move |name, generation| announcing.raise_generation(name, generation)),
            mark_sealed: Arc::new(move |id, stamp| marking.mark_sealed(INGESTER_RING, id, stamp)),
            gateways: environment.network.gateway_clients(),
            compactors: Arc::new(|_| unreachable!("the cluster has one compactor")),
            measure_disk: None,
            memory: Memory::unlimited(),
            shutdown: CancellationToken::new(),
        };
        let compactor = Compactor::start(parts, &mut Registry::default());
        keep(Arc::clone(&compactor));
        Ok(compactor.router())
    }

    pub(crate) async fn querier(self) -> Result<Router> {
        self.roster().await?;
        let environment = &self.environment;
        let registry = &mut Registry::default();
        let scheduler: Arc<dyn SchedulerApi> =
            QueryScheduler::start(QuerySchedulerParts { max_outstanding_requests_per_tenant: 1000, registry });
        let schedulers: Schedulers = Arc::new(move || vec![("scheduler".to_owned(), Arc::clone(&scheduler))]);
        keep(Querier::start(QuerierParts {
            id: self.role.id(),
            health: Arc::new(|| skald_ring::Health::Well),
            cluster: skald_querier::Cluster {
                rings: environment.gossip.subscribe(),
                ring: environment.ring,
                zone: String::new(),
                tenant_lists: Default::default(),
                laggards: Default::default(),
                lookback: Duration::from_secs(3600),
                ingesters: environment.network.ingester_clients(),
                gateways: environment.network.gateway_clients(),
                limits: self.limits.clone(),
                clock: environment.clock.clone(),
            },
            // No latency: the clock stands still while a worker waits for a page.
            store: environment.bucket.0.clone(),
            cache: Arc::new(MemoryCache::new(MemoryConfig::default())),
            workers: Workers::new(WORKERS),
            schedulers: Arc::clone(&schedulers),
            retention_enabled: false,
            max_concurrent: 4,
            memory: Memory::unlimited(),
            shutdown: CancellationToken::new(),
            registry,
        }));
        let frontend = QueryFrontend::start(QueryFrontendParts {
            gateways: Arc::new(Vec::new),
            spare_schedulers: Arc::new(Vec::new),
            schedulers,
            limits: self.limits.clone(),
            cache: None,
            workers: Workers::new(WORKERS),
            max_retries: 1,
            align_queries_with_step: false,
            log_queries_longer_than: Duration::ZERO,
            tail_proxy_url: String::new(),
            dialer: Dialer::default(),
            memory: Memory::unlimited(),
            clock: environment.clock.clone(),
            registry,
        });
        Ok(frontend.router())
    }

    fn store(&self) -> Arc<dyn BlobStore> {
        let store = FaultStore::new(self.environment.bucket.0.clone(), 0);
        store.set_hook(|_, _| Box::pin(tokio::time::sleep(BUCKET_LATENCY)));
        Arc::new(store)
    }

    fn all_gateways(&self) -> skald_ingester::Gateways {
        let Environment { gossip, ring, network, .. } = self.environment.clone();
        let clients = network.gateway_clients();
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
            heartbeat_period: HEARTBEAT,
            join_wait: Duration::ZERO,
            ..LifecyclerConfig::new(ring, &self.role.id(), &self.role.address())
        }
    }

    async fn join(&self, ring: &str) -> Result<()> {
        let lifecycler = Lifecycler::start(self.environment.gossip.clone(), self.member(ring)).await?;
        lifecycler.activate();
        keep(lifecycler);
        Ok(())
    }
}

/// Keeps `value` until the process dies.
fn keep(value: impl Send + 'static) {
    tokio::spawn(async move {
        let _kept = value;
        pending::<()>().await;
    });
}
