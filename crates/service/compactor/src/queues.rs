//! The queues of one compactor, and the work that it does on request: forced rounds, changes of format and of
//! retention, and parts for other compactors.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use futures::future::{join, join_all};
use skald_catalog::{Root, SHARD_ZERO};
use skald_model::{TenantId, TimeRange, Timestamp};
use skald_retention::Subject;
use skald_ring::Instance;
use skald_runtime::{blocking, restarting};
use skald_wire::{RpcError, api::CompactorApi, pb};
use tokio::{
    sync::{Mutex, Semaphore},
    time::timeout,
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    background,
    error::CompactError,
    jobs::{Context, DiskReclaimer, Progress, ReformatJob},
    notify::{Announcer, Notifier},
    pending,
    recorder::ApplyError,
    rewrite::GroupPart,
    round::{JobQueue, Round, Scope},
    rules::Rules,
    summary::FoldSummary,
    time::Now,
    worker::{Worker, WorkerHandle},
};

/// Parts of other compactors that run or wait here. The owners merge further ones themselves.
const PARTS_MAX: usize = 64;

/// Forced rounds and changes of format that run or wait. Further callers wait before theirs is accepted.
const ROUNDS_MAX: usize = 8;

/// Times that a forced round frees the disk and goes on, after it has filled it with replaced objects.
const RESUMPTIONS_MAX: usize = 16;

/// Time that another compactor has to apply a change of retention.
const APPLY_TIMEOUT: Duration = Duration::from_secs(10);

/// The running queues. Cheap to clone.
#[derive(Clone)]
pub(crate) struct JobQueues {
    fold: WorkerHandle,
    merge: WorkerHandle,
    collect: WorkerHandle,
    /// `None` unless the store is a directory.
    reclaimer: Option<DiskReclaimer>,
    reformat: Arc<Mutex<ReformatJob>>,
    /// Shares its rewriter with the queue of merges.
    context: Arc<Context>,
    notifier: Notifier,
    announcer: Announcer,
    parts: Arc<Semaphore>,
    rounds: Arc<Semaphore>,
    tasks: TaskTracker,
    shutdown: CancellationToken,
}

impl JobQueues {
    pub(crate) fn start(context: Context, notifier: Notifier, shutdown: CancellationToken) -> Self {
        let tasks = TaskTracker::new();
        let announcer = Announcer::default();
        let state = (announcer.clone(), notifier.clone());
        let announcing = restarting("announcer", state, |(it, notifier)| Box::pin(it.clone().run(notifier.clone())));
        tasks.spawn(shutdown.clone().run_until_cancelled_owned(announcing));
        let [fold, merge, collect] = [JobQueue::Fold, JobQueue::Merge, JobQueue::Collect].map(|queue| {
            let rewriter =
                if queue == JobQueue::Merge { context.rewriter.clone() } else { context.rewriter.with_own_permits() };
            let (worker, handle) =
                Worker::new(queue, Context { rewriter, ..context.clone() }, notifier.clone(), announcer.clone());
            // A dropped job leaves unreferenced objects, just as a crash would.
            let working = restarting("compactor queue", worker, |worker| Box::pin(worker.run()));
            tasks.spawn(shutdown.clone().run_until_cancelled_owned(working));
            handle
        });
        let reclaimer = DiskReclaimer::new(&context, notifier.clone());
        if let Some(reclaimer) = reclaimer.clone() {
            let watching = restarting("disk reclamation", reclaimer, |reclaimer| Box::pin(reclaimer.clone().watch()));
            tasks.spawn(shutdown.clone().run_until_cancelled_owned(watching));
        }
        let parts = Arc::new(Semaphore::new(PARTS_MAX));
        let rounds = Arc::new(Semaphore::new(ROUNDS_MAX));
        Self {
            fold,
            merge,
            collect,
            reclaimer,
            reformat: Arc::new(ReformatJob::new(context.clone(), notifier.clone()).into()),
            context: Arc::new(context),
            notifier,
            announcer,
            parts,
            rounds,
            tasks,
            shutdown,
        }
    }

    /// Stops all queues and waits for them.
    pub(crate) async fn shutdown(&self) {
        self.shutdown.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }

    /// Runs a forced round of each queue and waits for them. They go on if the caller stops waiting.
    pub(crate) async fn run_now(&self) -> Result<FoldSummary, CompactError> {
        let queues = self.clone();
        self.detached(async move { queues.run_with_room().await }).await
    }

    /// Runs the merges that wait for further folds, and then a forced round. Both go on if the caller stops waiting.
    pub(crate) async fn run_to_the_end(&self) -> Result<FoldSummary, CompactError> {
        let queues = self.clone();
        let run = async move {
            let mut total = queues.merge.run_now(Scope::Final).await?;
            total.add(&queues.run_with_room().await?);
            Ok(total)
        };
        self.detached(run).await
    }

    /// Counts the sections in `times` by their format.
    pub(crate) async fn survey_formats(&self, times: TimeRange) -> Result<Progress, CompactError> {
        let job = self.reformat.clone();
        self.detached(async move { job.lock().await.survey(times).await }).await
    }

    /// Rewrites some sections in `times` that have another format.
    pub(crate) async fn reformat(&self, times: TimeRange) -> Result<Progress, CompactError> {
        let job = self.reformat.clone();
        let step = Box::pin(async move { job.lock().await.step(times).await });
        self.detached(background::run(&self.context.workers, tokio::time::Instant::now(), step)).await
    }

    /// Applies the pending changes `ids` here and in all other compactors, since a full bucket cannot tell them. Returns
    /// the failures of the others.
    pub(crate) async fn apply_everywhere(&self, ids: Vec<String>) -> Result<Vec<String>, ApplyError> {
        let content = self.context.state.clone().refresh().await.map_err(CompactError::from)?;
        let tenants = blocking(move || content.entries().map(|entry| entry.tenant().clone()).collect());
        let tenants = tenants.await.map_err(CompactError::from_blocking)?;
        let subjects = self.context.recorder.apply(&ids, tenants).await?;
        tracing::info!(changes = ids.join(","), "pending changes of retention are applied on request");
        let tenant = |subject| if let Subject::Tenant(tenant) = subject { Some(tenant.to_string()) } else { None };
        let request = pb::ApplyRetentionRequest { ids, tenants: subjects.into_iter().filter_map(tenant).collect() };
        let peers = self.notifier.division().peers;
        let calls = peers.iter().map(|peer| {
            let (client, request) = ((self.context.compactors)(peer), request.clone());
            async move {
                match timeout(APPLY_TIMEOUT, client.apply_retention(request)).await {
                    Ok(Ok(())) => None,
                    Ok(Err(error)) => Some(format!("The compactor {} has failed: {error}", peer.id)),
                    Err(_) => Some(format!("The compactor {} does not answer in time", peer.id)),
                }
            }
        });
        Ok(join_all(calls).await.into_iter().flatten().collect())
    }

    /// Runs `work` and waits for it. It goes on if the caller stops waiting, until the shutdown.
    async fn detached<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, CompactError>> + Send + 'static,
    ) -> Result<T, CompactError> {
        let accepted = self.rounds.clone().acquire_owned().await;
        let work = self.shutdown.clone().run_until_cancelled_owned(Box::pin(work));
        let task = self.tasks.spawn(async move {
            let _accepted = accepted;
            work.await
        });
        task.await.ok().flatten().unwrap_or(Err(CompactError::Stopping))
    }

    async fn run_all(&self) -> Result<FoldSummary, CompactError> {
        let mut round = Round::default();
        round.add(self.run_everywhere(JobQueue::Fold).await);
        let (merged, collected) = join(self.run_everywhere(JobQueue::Merge), self.collect.run_now(Scope::All)).await;
        round.add(merged);
        round.add(collected);
        if self.context.state.has_losses().await {
            // The queue of merges may have healed or expired their rows. A review then frees their objects.
            round.add(self.fold.run_now(Scope::All).await);
            round.add(self.collect.run_now(Scope::All).await);
        }
        self.announcer.flush().await;
        round.finish()
    }

    /// Runs all queues, and frees the disk of a filesystem store before and after.
    async fn run_with_room(&self) -> Result<FoldSummary, CompactError> {
        let Some(reclaimer) = &self.reclaimer else { return self.run_all().await };
        let mut round = Round::default();
        round.add(reclaimer.run_now().await);
        for left in (0..=RESUMPTIONS_MAX).rev() {
            let before = self.announcer.newest();
            let outcome = self.run_all().await;
            let has_progressed = self.announcer.newest() > before;
            round.add(reclaimer.run_now().await);
            if left == 0 || !has_progressed || !outcome.as_ref().is_err_and(CompactError::is_full) {
                round.add(outcome);
                break;
            }
        }
        round.finish()
    }

    /// Has each compactor run its share of the folds or merges, and then does whatever they have left.
    async fn run_everywhere(&self, queue: JobQueue) -> Result<FoldSummary, CompactError> {
        let folds = queue == JobQueue::Fold;
        let worker = if folds { &self.fold } else { &self.merge };
        let mut total = FoldSummary::default();
        let peers = self.notifier.division().peers;
        if !peers.is_empty() {
            let request = pb::RunShareRequest { folds, generation: self.announcer.newest() };
            let calls: Vec<_> = peers.iter().map(|peer| self.ask(peer, request)).collect();
            let (own, others) = join(worker.run_now(Scope::Share), join_all(calls)).await;
            others.into_iter().flatten().chain(own).for_each(|summary| total.add(&summary));
            self.context.state.expect(total.generation).await;
        }
        total.add(&worker.run_now(Scope::All).await?);
        Ok(total)
    }

    /// Has `peer` run its share. Returns `None` if it fails.
    async fn ask(&self, peer: &Instance, request: pb::RunShareRequest) -> Option<FoldSummary> {
        let client = (self.context.compactors)(peer);
        let response = timeout(self.context.config.peer_timeout, client.run_share(request)).await;
        let response = response
            .ok()?
            .inspect_err(|error| tracing::info!(peer = peer.id, %error, "a compactor did not run its share"));
        serde_json::from_slice(&response.ok()?.summary).ok()
    }
}

#[async_trait]
impl CompactorApi for JobQueues {
    async fn merge_part(&self, request: pb::MergePartRequest) -> Result<pb::MergePartResponse, RpcError> {
        let _accepted =
            self.parts.try_acquire().map_err(|_| RpcError::Exhausted("too many parts are waiting".into()))?;
        let part = GroupPart::from_request(&request)?;
        let Context { rewriter, limits, rule_sets, config, deletions, metrics, .. } = &*self.context;
        self.context.recorder.tick().await;
        let root = Arc::new(Root::genesis(SHARD_ZERO));
        let now = Now::at(Timestamp(request.bucket_time_ns));
        let rules = Rules::new(limits, rule_sets, config, now, Vec::new(), root, deletions.clone());
        let merge = Box::pin(rewriter.merge_part(&part, &rules, Timestamp(request.created_ns)));
        let merge = background::run(&self.context.workers, tokio::time::Instant::now(), merge);
        let outcome = self.shutdown.run_until_cancelled(merge).await;
        let written = outcome.unwrap_or(Err(CompactError::Stopping)).map_err(rpc_error)?;
        metrics.helped_rows.inc_by(written.rows.read);
        Ok(written.into_response())
    }

    async fn run_share(&self, request: pb::RunShareRequest) -> Result<pb::RunShareResponse, RpcError> {
        self.context.state.expect(request.generation).await;
        let worker = if request.folds { &self.fold } else { &self.merge };
        let summary = worker.run_now(Scope::Share).await.map_err(rpc_error)?;
        Ok(pb::RunShareResponse { summary: serde_json::to_vec(&summary).map_err(rpc_error)?.into() })
    }

    async fn pending_retention(&self) -> Result<Vec<pb::PendingChange>, RpcError> {
        self.context.recorder.tick().await;
        let record = self.context.rule_sets.record();
        if record.next_end().is_none() {
            return Ok(Vec::new());
        }
        let content = self.context.state.clone().refresh().await.map_err(rpc_error)?;
        let pending_cutoffs = content.root().pending_cutoffs.clone();
        let changes = pending::find(&self.context.sizes.kept_rows, record, content, pending_cutoffs);
        Ok(changes.await.map_err(rpc_error)?.into_iter().map(Into::into).collect())
    }

    async fn apply_retention(&self, request: pb::ApplyRetentionRequest) -> Result<(), RpcError> {
        let tenants: Result<_, _> = request.tenants.iter().map(|name| TenantId::new(name)).collect();
        let tenants = tenants.map_err(|error| RpcError::Invalid(error.to_string()))?;
        self.context.recorder.apply(&request.ids, tenants).await.map(drop).map_err(rpc_error)
    }
}

fn rpc_error(error: impl ToString) -> RpcError {
    RpcError::Unavailable(error.to_string())
}
