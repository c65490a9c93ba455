//! The task of a queue: runs its jobs in rounds, on a timer or on request.

use std::time::Duration;

use tokio::{
    sync::{mpsc, oneshot},
    time::{Instant, MissedTickBehavior, interval},
};

use crate::{
    background,
    error::CompactError,
    jobs::{
        Context, CutJob, DeleteJob, ExpireJob, FixJob, FoldJob, GcJob, HealJob, MergeJob, ReviewJob, SealJob,
        SummariseJob, TidyJob, UsageJob, WindowFiltersJob, doubt,
    },
    notify::{Announcer, Notifier},
    observation::{Findings, Observation},
    round::{Job, JobQueue, Round, Scope},
    summary::FoldSummary,
};

/// Capacity of the queue of run requests. Each request is served by a whole round, so a few are enough.
const RUNS_WAITING_MAX: usize = 8;

/// Jobs that a round may lose to other compactors before it leaves the shard to them until the next round.
const LOST_MAX: u64 = 4;

/// Time after which a forced round leaves the remaining work to ordinary ones.
const FORCED_ROUND_MAX: Duration = Duration::from_hours(1);

/// A request for a forced round, with the channel for its result.
type RunRequest = (Scope, oneshot::Sender<Result<FoldSummary, CompactError>>);

/// Sends run requests to a [`Worker`].
#[derive(Clone)]
pub(crate) struct WorkerHandle(mpsc::Sender<RunRequest>);

impl WorkerHandle {
    /// Requests a round and waits for its result.
    pub(crate) async fn run_now(&self, scope: Scope) -> Result<FoldSummary, CompactError> {
        let (request, response) = oneshot::channel();
        self.0.send((scope, request)).await.map_err(|_| CompactError::Stopping)?;
        response.await.map_err(|_| CompactError::Stopping)?
    }
}

/// Runs the jobs of one queue, one at a time.
pub(crate) struct Worker {
    queue: JobQueue,
    /// The start of the first of the rounds that have ended with work left.
    busy_since: Option<Instant>,
    context: Context,
    notifier: Notifier,
    requests: mpsc::Receiver<RunRequest>,
    announcer: Announcer,
    fix: FixJob,
    seal: SealJob,
    heal: HealJob,
    fold: FoldJob,
    cut: CutJob,
    expire: ExpireJob,
    delete: DeleteJob,
    review: ReviewJob,
    merge: MergeJob,
    summarise: SummariseJob,
    window_filters: WindowFiltersJob,
    gc: GcJob,
    tidy: TidyJob,
    usage: UsageJob,
}

impl Worker {
    pub(crate) fn new(
        queue: JobQueue,
        context: Context,
        notifier: Notifier,
        announcer: Announcer,
    ) -> (Self, WorkerHandle) {
        let (sender, requests) = mpsc::channel(RUNS_WAITING_MAX);
        let config = &context.config;
        let worker = Self {
            fix: FixJob::new(config),
            seal: SealJob::default(),
            heal: HealJob::new(notifier.neighbours.spare_replicas()),
            fold: FoldJob::new(config),
            cut: CutJob::new(config),
            expire: ExpireJob::new(config),
            delete: DeleteJob::new(config),
            review: ReviewJob::default(),
            merge: MergeJob::default(),
            summarise: SummariseJob::new(),
            window_filters: WindowFiltersJob::new(),
            gc: GcJob::new(config),
            tidy: TidyJob::new(config),
            usage: UsageJob::new(),
            queue,
            busy_since: None,
            context,
            notifier,
            requests,
            announcer,
        };
        (worker, WorkerHandle(sender))
    }

    /// Runs until the future or the last handle is dropped.
    pub(crate) async fn run(&mut self) {
        let mut ticks = interval(self.context.config.interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            // Biased, so that simulations are deterministic: requests go first.
            tokio::select! {
                biased;
                request = self.requests.recv() => {
                    let Some((scope, response)) = request else { return };
                    // The caller may have stopped waiting. The round has run regardless.
                    let _ = response.send(self.round(scope).await);
                }
                _ = ticks.tick() => {
                    if let Err(error) = self.round(Scope::Due).await {
                        tracing::warn!(
                            %error,
                            "a compaction job failed; it will be retried in a later compaction cycle"
                        );
                    }
                }
            }
        }
    }

    /// Runs one round, unless this compactor has no share in the queue, and counts its failure.
    async fn round(&mut self, scope: Scope) -> Result<FoldSummary, CompactError> {
        self.divide(scope);
        let Context { division, metrics, .. } = &self.context;
        if !division.is_leader {
            metrics.stop_leading();
        }
        if !division.has_share() {
            metrics.stop_working();
            return Ok(FoldSummary::default());
        }
        Box::pin(self.context.time.prepare()).await;
        self.context.recorder.tick().await;
        let busy_since = self.busy_since.take().unwrap_or_else(Instant::now);
        let workers = self.context.workers.clone();
        let outcome = background::run(&workers, busy_since, Box::pin(self.run_jobs(scope, busy_since))).await;
        if self.queue == JobQueue::Fold {
            self.context.state.report_unfolded();
            self.context.metrics.catalog(self.context.state.catalog().capacity(), self.context.state.view().root());
            // After a failure, the view may lack rows.
            let is_harmless = outcome.is_ok() && Box::pin(doubt::is_harmless(&self.context)).await;
            self.context.metrics.clock_harmless.set(is_harmless.into());
            if self.context.division.is_leader {
                self.context.metrics.losses(&self.context.state.view().root().losses);
            }
        }
        if outcome.is_err() {
            self.context.metrics.failures.inc();
        }
        outcome
    }

    /// Takes this compactor's share from the ring as it is now.
    fn divide(&mut self, scope: Scope) {
        let division = self.notifier.division();
        self.context.division =
            if matches!(scope, Scope::All | Scope::Final) { division.undivided() } else { division };
    }

    /// Runs the queue's [`Job`]s until no work is left. Only a root that cannot be read ends the round early. Any other
    /// error is returned at its end.
    async fn run_jobs(&mut self, scope: Scope, busy_since: Instant) -> Result<FoldSummary, CompactError> {
        let forced = scope.is_forced();
        let mut round = Round::default();
        self.heal.begin_round();
        match self.queue {
            JobQueue::Fold if self.context.division.is_leader => {
                Box::pin(self.lead(&mut round, scope == Scope::All)).await?
            }
            JobQueue::Fold => Box::pin(self.observe(&mut round)).await?,
            // The queue of folds polls the root. The others need it fresher only to plan among other compactors.
            JobQueue::Merge if !self.context.division.peers.is_empty() => _ = self.context.state.refresh().await?,
            JobQueue::Merge | JobQueue::Collect => self.context.state.follow(self.context.config.interval).await?,
        }
        if self.queue == JobQueue::Collect {
            Box::pin(self.context.time.tick()).await;
        }
        if self.queue == JobQueue::Collect && self.context.division.is_leader {
            Box::pin(self.collect(&mut round, forced)).await;
        }
        self.merge.begin_round(&self.context, scope);
        // An ordinary round needs no second pass, since the next one follows at once.
        let end = self.context.clock.now().saturating_add(FORCED_ROUND_MAX);
        while Box::pin(self.take_turns(&mut round, scope)).await? {
            if !forced || self.context.clock.now() >= end {
                self.busy_since = Some(busy_since);
                break;
            }
            round.resume();
        }
        if round.found_bucket_full() {
            round.check(Box::pin(self.gc.free_space(&mut self.context)).await);
        }
        self.announce();
        round.total.generation = self.context.state.generation();
        round.finish()
    }

    /// Gives the jobs turns until none has work, or `retention_interval` is over. That limit keeps endless work from
    /// starving what a round does once. Returns whether work may be left.
    async fn take_turns(&mut self, round: &mut Round, scope: Scope) -> Result<bool, CompactError> {
        let deadline = self.context.clock.now().saturating_add(self.context.config.retention_interval);
        let mut is_work_left = false;
        while round.total.lost < LOST_MAX {
            // A forced round need not wait behind an ordinary one, whose work it includes.
            let gives_way = !scope.is_forced() && !self.requests.is_empty();
            let is_late = gives_way || self.context.clock.now() > deadline;
            if is_late {
                round.begin_last_turns();
            }
            let Some(summary) = self.run_next(round, scope.is_forced()).await else { break };
            is_work_left = is_late;
            round.total.add(&summary);
            self.announce();
            if summary.lost > 0 || !scope.is_forced() {
                // Another compactor is active, or time has passed, so the view may be stale.
                self.divide(scope);
                if self.queue == JobQueue::Fold {
                    Box::pin(self.observe(round)).await?;
                } else {
                    self.context.state.refresh().await?;
                }
            }
        }
        Ok(is_work_left)
    }

    /// The leader's work in the queue that collects. Usage is independent of the catalog, so its job runs meanwhile.
    async fn collect(&mut self, round: &mut Round, forced: bool) {
        let mut usage_context = self.context.clone();
        let garbage = async {
            round.check(Box::pin(self.gc.run(&mut self.context, forced)).await);
            let tidy = self.tidy.run(&mut self.context, &self.notifier.neighbours, self.gc.deleted(), forced);
            round.check(Box::pin(tidy).await);
        };
        let ((), usage) = futures::future::join(garbage, Box::pin(self.usage.run(&mut usage_context, forced))).await;
        round.check(usage);
    }

    /// The leader's steps before its folds: reads all logs, fixes, seals, and looks for damage.
    async fn lead(&mut self, round: &mut Round, forced: bool) -> Result<(), CompactError> {
        let now = self.context.clock.now();
        let search = self.fix.due(now, forced);
        let observation =
            Observation { watermarks: self.notifier.neighbours.watermarks(), lists_writers: forced, search };
        let mut findings = self.read_findings(round, &observation).await?;
        let context = &mut self.context;
        if let Some(search) = search {
            self.fix.searched(search, now, findings.flaws.is_ok());
            match findings.flaws {
                Ok(flaws) if !flaws.is_empty() => {
                    round.check(FixJob::fix(context, &findings.base, flaws).await);
                    // The root may be another one now, and a registration may be back.
                    findings = Box::pin(observation.read(context)).await;
                }
                flaws => _ = round.check(flaws),
            }
            self.heal.recheck(context, findings.incomplete.as_deref().unwrap_or_default());
            round.check(findings.incomplete);
        }
        if round.check(findings.logs) {
            round.check(self.seal().await);
        }
        Ok(())
    }

    /// Reads the root and the logs.
    async fn observe(&mut self, round: &mut Round) -> Result<(), CompactError> {
        let observation =
            Observation { watermarks: self.notifier.neighbours.watermarks(), lists_writers: false, search: None };
        let findings = self.read_findings(round, &observation).await?;
        round.check(findings.logs);
        Ok(())
    }

    async fn read_findings(&mut self, round: &mut Round, observation: &Observation) -> Result<Findings, CompactError> {
        let context = &mut self.context;
        let early = observation.refresh_and_read(context).await?;
        if context.division.is_leader {
            round.check(FixJob::commit_recovered_root(context).await);
        }
        let findings = match early {
            Some(findings) => findings,
            None => Box::pin(observation.read(context)).await,
        };
        context.state.report_unfolded();
        Ok(findings)
    }

    /// Announces the newest root, if it is news. That includes the roots of tools, which cannot reach the gateways.
    fn announce(&self) {
        self.notifier.raise_floors(self.context.state.view().root());
        self.announcer.raise(self.context.state.generation());
    }

    async fn seal(&mut self) -> Result<(), CompactError> {
        let neighbours = &self.notifier.neighbours;
        Box::pin(self.seal.run(&mut self.context, neighbours)).await?;
        for (id, stamp) in self.seal.sealed_while_absent(&mut self.context, neighbours.missed()) {
            (self.notifier.mark_sealed)(&id, stamp);
        }
        Ok(())
    }

    /// Runs the most urgent job that has work. Returns `None` if none has, and an empty summary if it fails.
    async fn run_next(&mut self, round: &mut Round, forced: bool) -> Option<FoldSummary> {
        let context = &mut self.context;
        context.begin_job().await;
        for &job in self.queue.jobs() {
            if !round.may_run(job) {
                continue;
            }
            round.begin_turn(job);
            let outcome = match job {
                Job::Cut | Job::Review if !context.division.is_leader => continue,
                Job::Heal => Box::pin(self.heal.run(context, self.queue)).await,
                Job::Fold => self.fold.run(context, forced).await,
                // Rows expire all the time, so once per round is enough.
                Job::Cut => Box::pin(self.cut.run(context, forced)).await.inspect(|_| round.stop(job)),
                Job::Expire => self.expire.run(context, forced).await.inspect(|_| round.stop(job)),
                Job::Delete => self.delete.run(context, &self.notifier.neighbours, forced).await,
                Job::Review => self.review.run(context, &self.notifier.neighbours).await,
                Job::Merge => self.merge.run(context, forced).await,
                Job::Summarise => Box::pin(self.summarise.run(context, forced)).await,
                Job::WindowFilters => Box::pin(self.window_filters.run(context, forced)).await,
            };
            match outcome {
                Ok(None) => {}
                Ok(summary) => return summary,
                Err(error) => {
                    if let Some(object) = round.fail(job, error) {
                        context.state.suspect(object);
                    }
                    return Some(FoldSummary::default());
                }
            }
        }
        None
    }
}
