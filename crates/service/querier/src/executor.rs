//! Runs a task from request to outcome, with retries.

use std::{
    collections::{HashMap, HashSet},
    mem::DropGuard,
    sync::Arc,
};

use parking_lot::Mutex;
use skald_limits::Limits;
use skald_logql::Budget;
use skald_memory::{Memory, Owner, Part};
use skald_model::{TenantId, Timestamp};
use skald_retention::Retention;
use skald_ring::HealthCheck;
use skald_segment::Fault;
use skald_server::{Jobs, Workers, query_text};
use skald_wire::{
    pb::{self, task_outcome::Outcome},
    task::{self, Task},
};

use crate::{
    cluster::Cluster,
    cost::TaskCost,
    cpu::Compute,
    error::Failure,
    exec,
    fetcher::Fetcher,
    prometheus::PrometheusMetrics,
    snapshot::{self, Attempt, KnownDeletions, Storage},
};

/// Maximum number of attempts at a task. Retries cover bad bytes in a cache and ingesters that failed during a
/// response. Both are rare, so repeated failures have another cause.
const ATTEMPTS_MAX: u32 = 4;

/// Maximum number of unreadable objects that a task goes around. Each costs an attempt beyond [`ATTEMPTS_MAX`].
const UNREADABLE_MAX: usize = 64;

/// Number of attempts that may fail on a memory section before a task asks for rows only. They are beyond
/// [`ATTEMPTS_MAX`] too.
const SECTION_ATTEMPTS: u32 = 2;

/// Runs query tasks for schedulers, and for live tails that replay stored lines.
pub(crate) struct Executor {
    /// The querier's name in the schedulers' logs.
    pub(crate) id: String,
    /// Whether the bucket can be read.
    pub(crate) health: HealthCheck,
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) fetcher: Arc<Fetcher>,
    /// See [`Fetcher::with_own_requests`].
    pub(crate) rule_fetcher: Arc<Fetcher>,
    pub(crate) workers: Workers,
    /// Whether the tenants' retention periods are enforced.
    pub(crate) retention_enabled: bool,
    pub(crate) deletions: Arc<KnownDeletions>,
    /// Compiled retention of the tenants with stream rules, and the limits it was built from. Compiling a thousand
    /// rules takes longer than most queries.
    pub(crate) retentions: Mutex<HashMap<TenantId, (Arc<Limits>, Retention)>>,
    /// The memory budget of the process.
    pub(crate) memory: Memory,
    pub(crate) metrics: PrometheusMetrics,
}

impl Compute for Executor {
    fn workers(&self) -> &Workers {
        &self.workers
    }
}

impl Executor {
    /// Decodes and runs the task of a request. Failures are part of the outcome. Dropping the future cancels the task.
    pub(crate) async fn execute(&self, request: pb::ExecuteRequest, jobs: Jobs) -> pb::TaskOutcome {
        let cost = TaskCost::of(&request, jobs);
        let (result, stats) = match task::decode(request) {
            Ok((tenant, task)) => self.run_with_cost(&tenant, cost, |attempt| run_once(attempt, &task)).await,
            Err(error) => (Err(error.into()), cost.to_stats()),
        };
        let done = result.unwrap_or_else(Failure::into_outcome);
        pb::TaskOutcome { stats: Some(stats), semantics_version: skald_logql::SEMANTICS_VERSION, ..done }
    }

    /// Runs a task and records its metrics. `task` makes one attempt. Returns its result and the cost of all attempts.
    pub(crate) async fn run<T, F: Future<Output = Result<T, Failure>>>(
        &self,
        tenant: &TenantId,
        task: impl Fn(Arc<Attempt>) -> F,
    ) -> (Result<T, Failure>, pb::TaskStats) {
        self.run_with_cost(tenant, TaskCost::unscheduled(tenant), task).await
    }

    async fn run_with_cost<T, F: Future<Output = Result<T, Failure>>>(
        &self,
        tenant: &TenantId,
        cost: TaskCost,
        task: impl Fn(Arc<Attempt>) -> F,
    ) -> (Result<T, Failure>, pb::TaskStats) {
        let cost = Arc::new(cost);
        self.metrics.inflight.inc();
        let _inflight = DropGuard::new(&self.metrics.inflight, |gauge| _ = gauge.dec());
        let result = self.run_with_retries(tenant, task, &cost).await;
        let stats = cost.to_stats();
        self.metrics.observe(&cost, &stats);
        if let Err(error) = &result
            && error.is_server_error()
        {
            tracing::warn!(
                %tenant, error = query_text(&error),
                "a query task failed on this querier; the query fails unless the query frontend's retry succeeds"
            );
        }
        (result, stats)
    }

    /// Attempts a task until it succeeds, fails permanently or runs out of attempts.
    async fn run_with_retries<T, F: Future<Output = Result<T, Failure>>>(
        &self,
        tenant: &TenantId,
        task: impl Fn(Arc<Attempt>) -> F,
        cost: &Arc<TaskCost>,
    ) -> Result<T, Failure> {
        // Each attempt leaves here what it has found out.
        let mut storage = Storage {
            cluster: self.cluster.clone(),
            fetcher: if cost.is_rule() { self.rule_fetcher.clone() } else { self.fetcher.clone() },
            retention: Retention::forever(),
            deletions: self.deletions.clone(),
            excluded: HashSet::new(),
            takes_sections: true,
            trusts_plans: true,
            unreadable: Vec::new(),
        };
        let mut section_attempts = SECTION_ATTEMPTS;
        let mut attempt = 1;
        loop {
            let current =
                self.attempt(tenant, cost, Storage { takes_sections: section_attempts > 0, ..storage.clone() })?;
            let result = tokio::select! {
                result = task(current.clone()) => result,
                failure = current.out_of_memory() => Err(failure),
            };
            let failure = match result {
                Ok(value) => return Ok(value),
                Err(Failure::Undecodable(error)) if error.fault == Fault::NotFetched && storage.trusts_plans => {
                    tracing::warn!(
                        %tenant, %error,
                        "a query task did not fetch a column that it needs; retrying with all columns, which is \
                         slower but gives the same result"
                    );
                    self.metrics.missed_columns.inc();
                    storage.trusts_plans = false;
                    cost.forget_rows();
                    continue;
                }
                Err(Failure::Undecodable(error)) => snapshot::diagnose(&current, error).await,
                Err(failure) => failure,
            };
            match &failure {
                Failure::Unreadable(found) if can_avoid(found, &storage.unreadable) => {
                    storage.unreadable.push(found.clone());
                    cost.forget_rows();
                }
                Failure::SectionGone(_) if section_attempts > 0 => {
                    section_attempts -= 1;
                    cost.forget_rows();
                }
                _ if attempt < ATTEMPTS_MAX => attempt += 1,
                _ => return Err(failure),
            }
            let reason = failure.to_string();
            match failure {
                Failure::IngesterLost { id, .. } => _ = storage.excluded.insert(id),
                Failure::Unreadable(_) | Failure::SectionGone(_) => {}
                Failure::Undecodable(_) => {
                    storage.fetcher = Arc::new(self.fetcher.refreshing());
                    // The bad bytes may be those of a memory section.
                    section_attempts = 0;
                }
                Failure::Final { .. }
                | Failure::LostRows(_)
                | Failure::TooLarge(_)
                | Failure::Enough
                | Failure::Cancelled => {
                    return Err(failure);
                }
            }
            tracing::info!(%tenant, attempt, reason = query_text(&reason), "task is tried again");
            self.metrics.redone.inc();
        }
    }

    fn attempt(&self, tenant: &TenantId, cost: &Arc<TaskCost>, mut storage: Storage) -> Result<Arc<Attempt>, Failure> {
        let limits = self.cluster.limits.for_tenant(tenant);
        storage.retention = self.retention(tenant, &limits)?;
        let budget = self.budget_below(tenant, [limits.max_query_memory.bytes(), cost.memory_max]);
        let now = Timestamp(self.cluster.clock.now_ns());
        let workers = self.workers.for_jobs(cost.jobs.clone());
        Ok(Attempt::new(tenant.clone(), limits, cost.clone(), budget, now, workers, storage))
    }

    /// Returns the memory budget for one task of `tenant` under `limits`.
    pub(crate) fn budget(&self, tenant: &TenantId, limits: &Limits) -> Budget {
        self.budget_below(tenant, [limits.max_query_memory.bytes()])
    }

    /// Returns a budget within all `limits`, of which 0 is none.
    fn budget_below(&self, tenant: &TenantId, limits: impl IntoIterator<Item = u64>) -> Budget {
        let memory_max = limits.into_iter().filter(|&limit| limit > 0).min().unwrap_or(u64::MAX);
        Budget::within(self.memory.share_for(Part::Queries, Owner::named(tenant)), memory_max)
    }

    /// Returns the tenant's retention rules for `limits`.
    pub(crate) fn retention(&self, tenant: &TenantId, limits: &Arc<Limits>) -> Result<Retention, Failure> {
        if !self.retention_enabled {
            return Ok(Retention::forever());
        }
        let mut cache = self.retentions.lock();
        if let Some((cached_limits, retention)) = cache.get(tenant)
            && Arc::ptr_eq(cached_limits, limits)
        {
            return Ok(retention.clone());
        }
        let retention = Retention::new(limits).map_err(|error| Failure::internal(error.to_string()))?;
        if !limits.retention_stream.is_empty() {
            cache.insert(tenant.clone(), (limits.clone(), retention.clone()));
        }
        Ok(retention)
    }
}

/// Returns whether another attempt can do without the object `found`, besides those that are `known`.
fn can_avoid(found: &pb::UnreadableObject, known: &[pb::UnreadableObject]) -> bool {
    known.len() < UNREADABLE_MAX && known.iter().all(|known| known.object != found.object)
}

async fn run_once(attempt: Arc<Attempt>, task: &Task) -> Result<pb::TaskOutcome, Failure> {
    let outcome = match task {
        Task::Log(task) => exec::log(&attempt, task).await.map(Outcome::Log),
        Task::Pick(task) => exec::pick(&attempt, task).await.map(Outcome::Log),
        Task::Metric(task) => exec::metric(&attempt, task).await.map(Outcome::Metric),
        Task::Leaf(task) => exec::leaf(&attempt, task).await.map(Outcome::Metric),
        Task::Survey(task) => exec::survey(&attempt, task).await.map(Outcome::Survey),
        Task::Streams(task) => exec::streams(&attempt, task).await.map(Outcome::Streams),
        Task::Freshness(task) => snapshot::cache_validators(&attempt, task).await.map(Outcome::Freshness),
    }?;
    let (basis, omissions) = (attempt.basis(), attempt.omissions());
    Ok(pb::TaskOutcome { outcome: Some(outcome), basis, omissions, ..pb::TaskOutcome::default() })
}
