//! The service: one task that owns the worker, and a door to it.

use std::{sync::Arc, time::Duration};

use axum::Router;
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_blob::BlobStore;
use skald_catalog::{Catalog, RootCursor, SHARD_ZERO, Shard};
use skald_memory::Memory;
use skald_ring::{RingConfig, Rings};
use skald_runtime::{Clock, MonotonicClock};
use skald_wire::api::{ClientFactory, GatewayApi};
use tokio::{
    sync::{mpsc, oneshot, watch},
    task::JoinHandle,
    time::{MissedTickBehavior, interval},
};
use tokio_util::sync::CancellationToken;

use crate::{
    api::requests::Requests,
    api::{self, Api},
    config::CompactorConfig,
    error::CompactError,
    metrics::CompactorMetrics,
    neighbours::Neighbours,
    notify::Notifier,
    rules::LimitsOf,
    summary::FoldSummary,
    worker::Worker,
};

/// Draws the next random number: names of objects and commits.
pub type RandomIds = Arc<dyn Fn() -> u128 + Send + Sync>;

/// Notes in the ring that the log of a forgotten ingester was sealed while it was gone: its name, and the stamp of the
/// record that the note is for.
pub type MarkSealed = Arc<dyn Fn(&str, u64) + Send + Sync>;

/// Requests to fold now that wait at once: each is answered by the next fold, so a few are enough.
const RUNS_WAITING_MAX: usize = 8;

/// Folds lost to other compactors in one round before it leaves the shard to them until the next.
const LOST_MAX: u64 = 4;

/// The operating system's random numbers.
pub fn random_ids() -> RandomIds {
    Arc::new(rand::random)
}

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
    /// Random numbers, see [`random_ids`].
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
    runs: mpsc::Sender<oneshot::Sender<Result<FoldSummary, CompactError>>>,
    api: Arc<Api>,
    shutdown: CancellationToken,
    task: Mutex<Option<JoinHandle<()>>>,
}

impl Compactor {
    /// Begins to work. Reads nothing before it returns.
    pub fn start(parts: CompactorParts, registry: &mut Registry) -> Arc<Self> {
        let metrics = CompactorMetrics::register(registry);
        let catalog = Catalog::new(parts.store, SHARD_ZERO);
        let CompactorConfig { interval, grace, retention_enabled, delete_cancel_period, .. } = parts.config;
        let notifier = Notifier {
            neighbours: Neighbours { rings: parts.rings, config: parts.ring_config, instance_id: parts.instance_id },
            announce: parts.announce,
            mark_sealed: parts.mark_sealed,
            gateways: parts.gateways,
            wall_clock: parts.wall_clock.clone(),
        };
        let cursor = RootCursor::new(catalog.clone(), parts.clock.clone(), grace);
        let api = Arc::new(Api {
            requests: Requests::new(catalog.clone(), cursor, parts.ids.clone(), notifier.clone()),
            limits: parts.limits.clone(),
            retention_enabled,
            cancel_period: delete_cancel_period,
        });
        let mut worker =
            Worker::new(catalog, parts.config, parts.wall_clock, parts.clock, parts.ids, metrics, parts.limits);
        worker.memory = parts.memory;
        let (runs, waiting) = mpsc::channel(RUNS_WAITING_MAX);
        let work = Loop { worker, notifier, waiting };
        let shutdown = parts.shutdown.clone();
        let task = tokio::spawn(async move {
            // Dropping a fold in the middle leaves objects that no root names, as a crash would.
            shutdown.run_until_cancelled(work.run(interval)).await;
        });
        Arc::new(Self { runs, api, shutdown: parts.shutdown, task: Mutex::new(Some(task)) })
    }

    /// Folds and merges everything that is in the bucket by now, takes out what has expired, and waits for
    /// all of it, whoever owns the shard.
    ///
    /// # Errors
    /// When the fold failed or the compactor is stopping.
    pub async fn run_now(&self) -> Result<FoldSummary, CompactError> {
        let (answer, outcome) = oneshot::channel();
        self.runs.send(answer).await.map_err(|_| CompactError::Stopping)?;
        outcome.await.map_err(|_| CompactError::Stopping)?
    }

    /// Its routes, see `http`.
    pub fn router(self: &Arc<Self>) -> Router {
        api::router(self, &self.api)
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

/// The task behind the service.
struct Loop {
    worker: Worker,
    notifier: Notifier,
    waiting: mpsc::Receiver<oneshot::Sender<Result<FoldSummary, CompactError>>>,
}

impl Loop {
    /// Runs until dropped, or until nobody holds the service any more.
    async fn run(mut self, period: Duration) {
        let mut ticks = interval(period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            // In this order, so that simulations repeat: whoever asks goes first.
            tokio::select! {
                biased;
                answer = self.waiting.recv() => {
                    let Some(answer) = answer else { return };
                    // Whoever asked may be gone; the fold was done all the same.
                    let _ = answer.send(self.round(true).await);
                }
                _ = ticks.tick() => {
                    if self.notifier.neighbours.owns(self.worker.catalog.shard(), self.notifier.now_ms())
                        && let Err(error) = self.round(false).await
                    {
                        tracing::warn!(%error, "fold failed, the next round tries again");
                    }
                }
            }
        }
    }

    /// Observes, seals, folds, expires and merges until there is nothing left to do.
    async fn round(&mut self, now: bool) -> Result<FoldSummary, CompactError> {
        let outcome = self.steps(now).await;
        if outcome.is_err() {
            self.worker.metrics.failures.inc();
        }
        outcome
    }

    async fn steps(&mut self, now: bool) -> Result<FoldSummary, CompactError> {
        let mut total = FoldSummary::default();
        self.worker.observe(&self.notifier.neighbours.heads(), now).await?;
        if let Some(present) = self.notifier.neighbours.writers() {
            self.worker.seal(&present).await?;
        }
        for (id, stamp) in self.worker.sealed_while_gone(self.notifier.neighbours.missed()) {
            (self.notifier.mark_sealed)(&id, stamp);
        }
        let mut expired = false;
        let begun = Some(self.worker.clock.now());
        // Where there is always more to do, sealing and collecting must have their turn all the same. The next round
        // follows at once.
        while total.lost < LOST_MAX && (now || !self.worker.is_due(begun, self.worker.config.collect_interval)) {
            // Copies cost queries most, so folds come before everything else.
            let mut done = self.worker.fold(now).await?;
            if done.is_none() && !expired {
                expired = true;
                done = self.worker.expire(now).await?;
            }
            if done.is_none() {
                done = self.worker.purge(now).await?;
            }
            if done.is_none() {
                done = self.worker.merge(now).await?;
            }
            let Some(done) = done else { break };
            total.add(&done);
            if done.lost == 0 && !done.is_idle() {
                self.notifier.tell(self.worker.catalog.shard(), done.generation).await;
            }
            if done.lost > 0 || !now {
                // Somebody else is at work, or time has passed: see what there is to do now.
                self.worker.observe(&self.notifier.neighbours.heads(), false).await?;
            }
        }
        // Last, so that trouble with deleting never keeps copies from being folded.
        self.worker.collect(now).await?;
        total.generation = self.worker.generation();
        Ok(total)
    }
}
