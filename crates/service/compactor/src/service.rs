//! The service: wires the worker and the HTTP API together, and shuts them down.

use std::sync::Arc;

use axum::Router;
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_blob::BlobStore;
use skald_catalog::{Catalog, RootCursor, SHARD_ZERO, Shard};
use skald_memory::Memory;
use skald_model::Timestamp;
use skald_ring::{RingConfig, Rings};
use skald_runtime::{Clock, MonotonicClock};
use skald_wire::api::{ClientFactory, GatewayApi};
use tokio::{sync::watch, task::JoinHandle};
use tokio_util::sync::CancellationToken;

use crate::{
    api::{self, Api, RequestStore},
    config::CompactorConfig,
    error::CompactError,
    ids::RandomIds,
    jobs::Context,
    metrics::CompactorMetrics,
    neighbours::Neighbours,
    notify::{MarkSealed, Notifier},
    rewrite::Rewriter,
    rules::LimitsOf,
    state::CatalogState,
    summary::FoldSummary,
    worker::{Worker, WorkerHandle},
};

/// What a compactor is made of.
pub struct CompactorParts {
    /// Its settings.
    pub config: CompactorConfig,
    /// Its name in the compactor ring.
    pub instance_id: String,
    /// The bucket.
    pub store: Arc<dyn BlobStore>,
    /// The wall clock, in nanoseconds since the epoch. Names objects; decides nothing.
    pub wall_clock: Clock,
    /// A clock that is never set back and goes on while the machine is suspended.
    pub clock: MonotonicClock,
    /// Random numbers, see [`random_ids`](crate::random_ids).
    pub ids: RandomIds,
    /// The cluster's gossip.
    pub rings: watch::Receiver<Arc<Rings>>,
    /// How to read the rings.
    pub ring_config: RingConfig,
    /// The tenants' limits: how long rows are kept, and whether they may be deleted by request.
    pub limits: LimitsOf,
    /// Tells gossip of a new root generation.
    pub announce: Arc<dyn Fn(Shard, u64) + Send + Sync>,
    /// Tells the ring which forgotten ingesters need not be missed.
    pub mark_sealed: MarkSealed,
    /// Clients of the index gateways, by address.
    pub gateways: ClientFactory<dyn GatewayApi>,
    /// The memory budget of the process, from which folds take theirs.
    pub memory: Memory,
    /// Ends the work; a fold under way is dropped.
    pub shutdown: CancellationToken,
}

/// The running service.
pub struct Compactor {
    worker: WorkerHandle,
    api: Arc<Api>,
    shutdown: CancellationToken,
    task: Mutex<Option<JoinHandle<()>>>,
}

impl Compactor {
    /// Begins to work. Reads nothing before it returns.
    pub fn start(parts: CompactorParts, registry: &mut Registry) -> Arc<Self> {
        let metrics = CompactorMetrics::register(registry);
        let catalog = Catalog::new(parts.store, SHARD_ZERO);
        let CompactorConfig { grace, retention_enabled, delete_cancel_period, .. } = parts.config;
        let notifier = Notifier {
            neighbours: Neighbours { rings: parts.rings, config: parts.ring_config, instance_id: parts.instance_id },
            announce: parts.announce,
            mark_sealed: parts.mark_sealed,
            gateways: parts.gateways,
            wall_clock: parts.wall_clock.clone(),
        };
        let cursor = RootCursor::new(catalog.clone(), parts.clock.clone(), grace);
        let api = Arc::new(Api {
            requests: RequestStore::new(catalog.clone(), cursor, parts.ids.clone(), notifier.clone()),
            limits: parts.limits.clone(),
            retention_enabled,
            cancel_period: delete_cancel_period,
        });
        let rewriter = Rewriter::new(&catalog, &parts.config, parts.ids.clone(), parts.limits.clone(), parts.memory);
        let (wall_clock, clock) = (parts.wall_clock, parts.clock);
        let state =
            CatalogState::new(catalog, &parts.config, wall_clock.clone(), clock.clone(), parts.ids, metrics.clone());
        let context = Context {
            state,
            rewriter,
            config: parts.config,
            limits: parts.limits,
            metrics,
            wall_clock,
            clock,
            bucket_time: Timestamp::MIN,
        };
        let (worker, handle) = Worker::new(context, notifier);
        let shutdown = parts.shutdown.clone();
        let task = tokio::spawn(async move {
            // Dropping a fold in the middle leaves objects that no root names, as a crash would.
            shutdown.run_until_cancelled(worker.run()).await;
        });
        Arc::new(Self { worker: handle, api, shutdown: parts.shutdown, task: Mutex::new(Some(task)) })
    }

    /// Folds and merges everything that is in the bucket by now, takes out what has expired, and waits for
    /// all of it, whoever owns the shard.
    ///
    /// # Errors
    /// When the fold failed or the compactor is stopping.
    pub async fn run_now(&self) -> Result<FoldSummary, CompactError> {
        self.worker.run_now().await
    }

    /// Its routes, see `http`.
    pub fn router(&self) -> Router {
        api::router(self.worker.clone(), self.api.clone())
    }

    /// Ends the work and waits for that.
    pub async fn shutdown(&self) {
        self.shutdown.cancel();
        let task = self.task.lock().take();
        if let Some(task) = task
            && let Err(error) = task.await
        {
            tracing::error!(%error, "compactor failed");
        }
    }
}
