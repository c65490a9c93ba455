//! The service: wires the queues and the HTTP API together, and shuts them down.

use std::{sync::Arc, time::Duration};

use axum::Router;
use prometheus_client::registry::Registry;
use skald_blob::BlobStore;
use skald_catalog::{Catalog, DeleteLedger, RootCursor, SHARD_ZERO};
use skald_memory::Memory;
use skald_model::Timestamp;
use skald_ring::{RingConfig, Rings};
use skald_runtime::{Clock, MonotonicClock};
use skald_server::Workers;
use skald_wire::api::{ClientFactory, CompactorApi, GatewayApi};
use tokio::{sync::watch, time::timeout};
use tokio_util::sync::CancellationToken;

use crate::{
    api::{self, Api, RequestStore},
    config::CompactorConfig,
    deletions::Deletions,
    disk::DiskPolicy,
    division::Division,
    error::CompactError,
    ids::RandomIds,
    jobs::Context,
    kept_rows::KeptRows,
    metrics::CompactorMetrics,
    neighbours::Neighbours,
    notify::{Announce, MarkSealed, Notifier},
    queues::JobQueues,
    recorder::Recorder,
    rewrite::Rewriter,
    rule_sets::{CurrentLimits, RuleSets},
    rules::LimitsOf,
    sizes::{MeasureDisk, Sizes},
    state::CatalogState,
    summary::FoldSummary,
    time::TrustedClock,
};

/// Time for which a start or a shutdown waits for the time record.
const RECORD_TIMEOUT: Duration = Duration::from_secs(2);

/// Dependencies and settings of a [`Compactor`].
pub struct CompactorParts {
    /// Settings.
    pub config: CompactorConfig,
    /// Instance id in the compactor ring.
    pub instance_id: String,
    /// The bucket.
    pub store: Arc<dyn BlobStore>,
    /// The wall clock. Dates objects and roots; expiry and garbage collection use the bucket's time instead.
    pub wall_clock: Clock,
    /// A monotonic clock that keeps running while the machine is suspended.
    pub clock: MonotonicClock,
    /// Random numbers, see [`random_ids`](crate::random_ids).
    pub ids: RandomIds,
    /// The rings, as updated by gossip.
    pub rings: watch::Receiver<Arc<Rings>>,
    /// Settings for reading the rings.
    pub ring_config: RingConfig,
    /// Per-tenant limits, including retention periods and the deletion mode.
    pub limits: CurrentLimits,
    /// Announces new root generations and floors through gossip.
    pub announce: Announce,
    /// Marks a forgotten ingester as sealed in the ring, so that it no longer counts as missing.
    pub mark_sealed: MarkSealed,
    /// Clients of the index gateways, by address.
    pub gateways: ClientFactory<dyn GatewayApi>,
    /// Clients of the other compactors.
    pub compactors: ClientFactory<dyn CompactorApi>,
    /// Measures the disk, if the store is a directory.
    pub measure_disk: Option<MeasureDisk>,
    /// Memory budget of the process. Jobs reserve from it.
    pub memory: Memory,
    /// The process's workers, on which jobs give way to queries.
    pub workers: Workers,
    /// Stops the queues. Jobs in progress are dropped.
    pub shutdown: CancellationToken,
}

/// The running service.
pub struct Compactor {
    queues: JobQueues,
    api: Arc<Api>,
    time: TrustedClock,
}

impl Compactor {
    /// Starts the queues. Returns without reading the bucket.
    pub fn start(parts: CompactorParts, registry: &mut Registry) -> Arc<Self> {
        let metrics = CompactorMetrics::register(registry);
        let catalog = Catalog::new(parts.store, SHARD_ZERO).with_capacity(parts.config.catalog_bytes_max);
        let CompactorConfig { grace, retention_enabled, delete_cancel_period, disk_percent, .. } = parts.config;
        let local_clock = parts.measure_disk.is_some().then(|| parts.wall_clock.clone());
        let time = TrustedClock::new(catalog.clone(), parts.clock.clone(), local_clock, metrics.clock_doubt.clone());
        let rule_sets = RuleSets::new(parts.limits.clone());
        let recorder =
            Recorder::new(rule_sets.clone(), &parts.config, catalog.clone(), time.clone(), parts.clock.clone());
        let recorder = Arc::new(recorder);
        let limits: LimitsOf = Arc::new(move |tenant| (parts.limits)().for_tenant(tenant).clone());
        let sizes = Sizes {
            limits: limits.clone(),
            rule_sets: rule_sets.clone(),
            kept_rows: KeptRows::new(catalog.store().clone(), parts.memory.clone()),
            measure_disk: parts.measure_disk,
            other_files: Arc::default(),
            started: tokio::time::Instant::now(),
            disk_policy: DiskPolicy { limit: disk_percent, refusal: parts.config.refusal_percent },
            merge: parts.config.merge.clone(),
        };
        let notifier = Notifier {
            neighbours: Neighbours { rings: parts.rings, config: parts.ring_config, instance_id: parts.instance_id },
            announce: parts.announce,
            floors: Arc::default(),
            mark_sealed: parts.mark_sealed,
            gateways: parts.gateways,
            wall_clock: parts.wall_clock.clone(),
        };
        // The API and the queues share one cursor, so that the catalog is in memory once.
        let cursor = Arc::new(tokio::sync::Mutex::new(RootCursor::new(catalog.clone(), parts.clock.clone(), grace)));
        let workers = Workers::for_each_core().with_memory(parts.memory.clone());
        let deletions = Deletions::new(workers, metrics.failed_delete_requests.clone());
        let api = Arc::new(Api {
            requests: RequestStore::new(
                catalog.clone(),
                cursor.clone(),
                time.clone(),
                parts.ids.clone(),
                notifier.clone(),
            ),
            limits: limits.clone(),
            deletions: deletions.clone(),
            sizes: sizes.clone(),
            recorder: recorder.clone(),
            memory: parts.memory.clone(),
            retention_enabled,
            cancel_period: delete_cancel_period,
        });
        let rewriter = Rewriter::new(&catalog, &parts.config, parts.ids.clone(), limits.clone(), parts.memory);
        let (wall_clock, clock) = (parts.wall_clock, parts.clock);
        let state = CatalogState::new(
            catalog,
            cursor,
            &parts.config,
            wall_clock.clone(),
            clock.clone(),
            parts.ids,
            metrics.clone(),
        );
        let context = Context {
            state,
            division: Division::default(),
            compactors: parts.compactors,
            sizes,
            deletes: DeleteLedger::default(),
            deletions,
            rewriter,
            workers: parts.workers,
            rewriting: Arc::default(),
            configured: Arc::new(parts.config.clone()),
            config: parts.config,
            limits,
            rule_sets,
            recorder,
            metrics,
            wall_clock,
            clock,
            bucket_time: Timestamp::MIN,
            time: time.clone(),
        };
        Arc::new(Self { queues: JobQueues::start(context, notifier, parts.shutdown), api, time })
    }

    /// Returns a source of the trusted time that costs no request. Waits briefly until it has one.
    pub async fn trusted_time(&self) -> Arc<dyn Fn() -> Option<Timestamp> + Send + Sync> {
        // The queues load it later if this fails.
        let _ = timeout(RECORD_TIMEOUT, self.time.prepare()).await;
        let time = self.time.clone();
        Arc::new(move || time.estimate())
    }

    /// Runs all jobs on everything now in the bucket and waits for them. The other compactors do their shares, and this
    /// one whatever they leave.
    ///
    /// # Errors
    /// If a job fails or the compactor is shutting down.
    pub async fn run_now(&self) -> Result<FoldSummary, CompactError> {
        self.queues.run_now().await
    }

    /// The HTTP routes: `/compactor/run`, `/compactor/rewrite`, `/compactor/retention` and Loki's delete API.
    pub fn router(&self) -> Router {
        api::router(self.queues.clone(), self.api.clone())
    }

    /// The interface for other compactors.
    pub fn peer_api(&self) -> Arc<dyn CompactorApi> {
        Arc::new(self.queues.clone())
    }

    /// Stops the queues and waits for them.
    pub async fn shutdown(&self) {
        self.queues.shutdown().await;
        // Without it, the next start takes the last minutes of this run for a jump.
        let _ = timeout(RECORD_TIMEOUT, self.time.save()).await;
    }
}
