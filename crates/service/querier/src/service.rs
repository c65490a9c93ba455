//! Assembly and lifecycle of the querier.

use std::{sync::Arc, time::Duration};

use axum::Router;
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_blob::BlobStore;
use skald_cache::Cache;
use skald_memory::Memory;
use skald_ring::HealthCheck;
use skald_runtime::restarting;
use skald_server::Workers;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::{
    cluster::Cluster,
    executor::Executor,
    fetcher::{FetchThresholds, Fetcher},
    prometheus::PrometheusMetrics,
    tail::{self, TailHub},
    worker::{self, Schedulers},
};

/// Settings and dependencies of a querier.
pub struct QuerierParts<'a> {
    /// The querier's name at the schedulers.
    pub id: String,
    /// Whether the bucket can be read. Schedulers give the tasks of a sick querier to well ones.
    pub health: HealthCheck,
    /// Ingesters, index gateways, limits and the clock.
    pub cluster: Cluster,
    /// The bucket.
    pub store: Arc<dyn BlobStore>,
    /// Cache in front of the bucket.
    pub cache: Arc<dyn Cache>,
    /// Sizes at which reads change their way of fetching.
    pub thresholds: FetchThresholds,
    /// Thread pool for CPU-bound query work.
    pub workers: Workers,
    /// Schedulers to take tasks from.
    pub schedulers: Schedulers,
    /// Whether lines are hidden once their tenant's retention period is over (`compactor.retention_enabled`).
    pub retention_enabled: bool,
    /// Maximum number of tasks that compute at once (`querier.max_concurrent`).
    pub max_concurrent: u32,
    /// Memory budget of the process, which queries and tails draw from.
    pub memory: Memory,
    /// Stops the background work immediately. [`Querier::shutdown`] stops it gracefully.
    pub shutdown: CancellationToken,
    /// Registry for the querier's metrics.
    pub registry: &'a mut Registry,
}

/// Maximum duration of a live tail, as in Loki. Clients then reconnect, possibly to a less loaded querier.
const TAIL_MAX: Duration = Duration::from_hours(1);

/// A running querier.
pub struct Querier {
    tails: Arc<TailHub>,
    /// Cancelled to stop accepting tasks.
    stop: CancellationToken,
    worker: Mutex<Option<JoinHandle<()>>>,
}

impl Querier {
    /// Assembles a querier and starts accepting tasks.
    pub fn start(parts: QuerierParts<'_>) -> Arc<Self> {
        let stop = parts.shutdown.child_token();
        let clock = parts.cluster.clock.clone();
        let mut fetcher = Fetcher::new(parts.store, parts.cache, parts.memory.limit(), parts.workers.clone());
        fetcher.thresholds = parts.thresholds;
        fetcher.memory = parts.memory.clone();
        let executor = Arc::new(Executor {
            id: parts.id,
            health: parts.health,
            cluster: Arc::new(parts.cluster),
            rule_fetcher: Arc::new(fetcher.with_own_requests()),
            fetcher: Arc::new(fetcher),
            workers: parts.workers,
            retention_enabled: parts.retention_enabled,
            deletions: Arc::default(),
            retentions: Mutex::default(),
            memory: parts.memory,
            metrics: PrometheusMetrics::new(parts.registry, parts.max_concurrent),
        });
        executor.memory.add_cache(&executor.fetcher.caches);
        let tails = Arc::new(TailHub::new(executor.clone(), TAIL_MAX, clock, stop.clone()));
        let (state, slots) = ((executor, parts.schedulers, stop.clone()), parts.max_concurrent);
        let work = restarting("querier", state, move |(executor, schedulers, stop)| {
            Box::pin(worker::run(executor.clone(), schedulers.clone(), slots, stop.clone()))
        });
        Arc::new(Self { tails, stop, worker: Mutex::new(Some(tokio::spawn(work))) })
    }

    /// Returns the routes for live tail.
    pub fn router(&self) -> Router {
        tail::router(self.tails.clone())
    }

    /// Ends the running tails, so that their clients reconnect to another querier.
    pub fn end_tails(&self) {
        self.tails.sent_away.notify_waiters();
    }

    /// Stops accepting tasks, ends live tails, and waits for the running tasks.
    pub async fn shutdown(&self) {
        self.stop.cancel();
        let worker = self.worker.lock().take();
        if let Some(worker) = worker
            && let Err(error) = worker.await
        {
            tracing::error!(%error, "the querier's worker ended abnormally; the shutdown continues");
        }
        self.tails.drain().await;
    }
}
