//! The compactor's task: runs the jobs in rounds, on a timer or on request.

use tokio::{
    sync::{mpsc, oneshot},
    time::{MissedTickBehavior, interval},
};

use crate::{
    error::CompactError,
    jobs::{Context, DeleteJob, ExpireJob, FoldJob, GcJob, MergeJob, SealJob},
    notify::Notifier,
    summary::FoldSummary,
};

/// Capacity of the queue of run requests. Each request is served by a whole round, so a few are enough.
const RUNS_WAITING_MAX: usize = 8;

/// Jobs that a round may lose to other compactors before it leaves the shard to them until the next round.
const LOST_MAX: u64 = 4;

/// A request for a forced round: the channel for its result.
type RunRequest = oneshot::Sender<Result<FoldSummary, CompactError>>;

/// Sends run requests to a [`Worker`].
#[derive(Clone)]
pub(crate) struct WorkerHandle(mpsc::Sender<RunRequest>);

impl WorkerHandle {
    /// Requests a forced round and waits for its result.
    pub(crate) async fn run_now(&self) -> Result<FoldSummary, CompactError> {
        let (request, response) = oneshot::channel();
        self.0.send(request).await.map_err(|_| CompactError::Stopping)?;
        response.await.map_err(|_| CompactError::Stopping)?
    }
}

/// Owner of the jobs and their shared context. Runs one job at a time.
pub(crate) struct Worker {
    context: Context,
    notifier: Notifier,
    requests: mpsc::Receiver<RunRequest>,
    seal: SealJob,
    fold: FoldJob,
    expire: ExpireJob,
    delete: DeleteJob,
    merge: MergeJob,
    gc: GcJob,
}

impl Worker {
    pub(crate) fn new(context: Context, notifier: Notifier) -> (Self, WorkerHandle) {
        let (sender, requests) = mpsc::channel(RUNS_WAITING_MAX);
        let config = &context.config;
        let worker = Self {
            seal: SealJob::default(),
            fold: FoldJob::new(config),
            expire: ExpireJob::new(config),
            delete: DeleteJob::new(config),
            merge: MergeJob::default(),
            gc: GcJob::new(config),
            context,
            notifier,
            requests,
        };
        (worker, WorkerHandle(sender))
    }

    /// Runs until the future or the last handle is dropped.
    pub(crate) async fn run(mut self) {
        let mut ticks = interval(self.context.config.interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            // Biased, so that simulations are deterministic: requests go first.
            tokio::select! {
                biased;
                request = self.requests.recv() => {
                    let Some(request) = request else { return };
                    // The caller may have stopped waiting. The round has run regardless.
                    let _ = request.send(self.round(true).await);
                }
                _ = ticks.tick() => {
                    if self.notifier.neighbours.owns(self.context.state.catalog().shard(), self.notifier.now_ms())
                        && let Err(error) = self.round(false).await
                    {
                        tracing::warn!(%error, "fold failed, the next round tries again");
                    }
                }
            }
        }
    }

    /// Runs one round and counts its failure. A `forced` round does not wait for work to become due.
    async fn round(&mut self, forced: bool) -> Result<FoldSummary, CompactError> {
        let outcome = self.run_jobs(forced).await;
        if outcome.is_err() {
            self.context.metrics.failures.inc();
        }
        outcome
    }

    /// Observes and seals; folds, expires, deletes and merges until no work is left; then collects garbage.
    async fn run_jobs(&mut self, forced: bool) -> Result<FoldSummary, CompactError> {
        let (context, neighbours) = (&mut self.context, &self.notifier.neighbours);
        context.state.observe(&neighbours.heads(), forced).await?;
        if let Some(present) = neighbours.writers() {
            self.seal.run(context, &present).await?;
        }
        for (id, stamp) in self.seal.sealed_while_absent(context, neighbours.missed()) {
            (self.notifier.mark_sealed)(&id, stamp);
        }
        let mut total = FoldSummary::default();
        let mut expiry_ran = false;
        // The time limit keeps endless work from starving sealing and garbage collection. The next round follows at
        // once.
        let (started, time_limit) = (context.clock.now(), context.config.gc_interval);
        while total.lost < LOST_MAX && (forced || context.clock.now().saturating_sub(started) < time_limit) {
            // Duplicates cost queries the most, so folds come first.
            let mut summary = self.fold.run(context, forced).await?;
            if summary.is_none() && !expiry_ran {
                expiry_ran = true;
                summary = self.expire.run(context, forced).await?;
            }
            if summary.is_none() {
                summary = self.delete.run(context, forced).await?;
            }
            if summary.is_none() {
                summary = self.merge.run(context, forced).await?;
            }
            let Some(summary) = summary else { break };
            total.add(&summary);
            if summary.lost == 0 && !summary.is_idle() {
                self.notifier.notify(context.state.catalog().shard(), summary.generation).await;
            }
            if summary.lost > 0 || !forced {
                // Another compactor is active, or time has passed, so the view may be stale.
                context.state.observe(&neighbours.heads(), false).await?;
            }
        }
        // Last, so that failing deletes never block folding.
        self.gc.run(context, forced).await?;
        total.generation = context.state.generation();
        Ok(total)
    }
}
