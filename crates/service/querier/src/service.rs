//! The querier put together.

use std::{sync::Arc, time::Duration};

use axum::Router;
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_blob::BlobStore;
use skald_cache::Cache;
use skald_memory::Memory;
use skald_server::Workers;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::{
    cluster::Cluster,
    executor::Executor,
    fetch::Fetcher,
    metrics::Metrics,
    tail::{self, TailHub},
    worker::{self, Schedulers},
};

/// What a querier is made of.
pub struct QuerierParts<'a> {
    /// Its name in logs of schedulers.
    pub id: String,
    /// Whom it asks, and what holds for all of them: limits and the clock.
    pub cluster: Cluster,
    /// The bucket.
    pub store: Arc<dyn BlobStore>,
    /// What it remembers of the bucket.
    pub cache: Arc<dyn Cache>,
    /// Threads for the work of queries.
    pub workers: Workers,
    /// Where it takes tasks from.
    pub schedulers: Schedulers,
    /// Whether lines are hidden once their tenant's retention period is over (`compactor.retention_enabled`).
    pub retention_enabled: bool,
    /// Tasks at work at once for each scheduler (`querier.max_concurrent`).
    pub max_concurrent: u32,
    /// The memory budget of the process, from which queries and tails take theirs.
    pub memory: Memory,
    /// Ends the background work at once; [`Querier::shutdown`] ends it in order.
    pub shutdown: CancellationToken,
    /// Where its metrics go.
    pub registry: &'a mut Registry,
}

/// A live tail ends after this long, as in Loki; clients open it again, perhaps at a querier with less to do.
const TAIL_MAX: Duration = Duration::from_secs(3600);

/// A running querier.
pub struct Querier {
    tails: Arc<TailHub>,
    /// Told to take no more tasks.
    stop: CancellationToken,
    worker: Mutex<Option<JoinHandle<()>>>,
}

impl Querier {
    /// Puts it together and begins to take tasks.
    pub fn start(parts: QuerierParts<'_>) -> Arc<Self> {
        let stop = parts.shutdown.child_token();
        let clock = parts.cluster.clock.clone();
        let executor = Arc::new(Executor {
            id: parts.id,
            cluster: Arc::new(parts.cluster),
            fetcher: Arc::new(Fetcher::new(parts.store, parts.cache, parts.memory.limit(), parts.workers.clone())),
            workers: parts.workers,
            retention_enabled: parts.retention_enabled,
            deletions: Mutex::default(),
            retentions: Mutex::default(),
            memory: parts.memory,
            metrics: Metrics::new(parts.registry, parts.max_concurrent),
        });
        let tails = Arc::new(TailHub::new(executor.clone(), TAIL_MAX, clock, stop.clone()));
        let work = worker::run(executor, parts.schedulers, parts.max_concurrent, stop.clone());
        Arc::new(Self { tails, stop, worker: Mutex::new(Some(tokio::spawn(work))) })
    }

    /// Live tail.
    pub fn router(&self) -> Router {
        tail::router(self.tails.clone())
    }

    /// Takes no more tasks, ends tails, and waits for the tasks under way.
    pub async fn shutdown(&self) {
        self.stop.cancel();
        let worker = self.worker.lock().take();
        if let Some(worker) = worker
            && let Err(error) = worker.await
        {
            tracing::error!(%error, "the querier's worker failed");
        }
        self.tails.drain().await;
    }
}
