//! Sending of tasks to schedulers, with retries and the request's deadline.

use std::{
    num::NonZeroUsize,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::{Duration, Instant},
};

use futures::future::try_join_all;
use skald_logql::CHANGED_QUERIES_VERSION;
use skald_model::{ErrorCode, TenantId};
use skald_server::{TimeSlice, Workers, query_text};
use skald_usage::Meter;
use skald_wire::{
    RpcError,
    pb::{self, task_outcome::Outcome},
    task::Task,
};

use super::{
    old_queriers::{OTHER_MEANING, QUERIERS_FROM_VERSION, TOO_OLD, UNKNOWN_TASK, has_changed_meaning},
    output::TaskOutput,
    schedulers::{Balancer, Named, Schedulers, Turn},
    task_kind::TaskKind,
};
use crate::{
    error::{QueryError, unexpected_outcome},
    merge::Stats,
    metrics::Metrics,
    request::{Purpose, RequestContext, Rewritten, TenantScope},
};

/// Time that a task waits if no scheduler is available. It outlasts a rollout, and is short enough for the client to
/// still receive the error.
const SCHEDULER_TIMEOUT: Duration = Duration::from_secs(30);

/// Error message after that timeout.
const NO_SCHEDULER: &str = "no query scheduler is connected; is one running, and does it see this ring?";

/// Interval for polling the list of schedulers.
const SCHEDULER_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Delay before a task's first retry. It grows linearly, so that the usual five retries outlast the time it takes to
/// notice a process that has just stopped.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Retries end this long before the deadline. Otherwise a timeout would take the place of the error that names the cause.
const DEADLINE_MARGIN: Duration = Duration::from_millis(300);

/// Time for which a task that may do without the ingesters is retried with them. Another querier may well reach them.
const INGESTERS_RETRIED_FOR: Duration = Duration::from_secs(1);

/// Output and cost of a task.
type Done<T> = (<T as TaskKind>::Output, pb::TaskStats);

/// Sends tasks to the schedulers, and local work to the query workers.
pub(crate) struct Dispatcher {
    pub(crate) balancer: Balancer,
    retries_max: u32,
    /// See [`pb::TaskOutcome::slots`], of the latest outcome.
    querier_slots: AtomicU32,
    /// Thread pool for work that grows with the size of queries and results.
    pub(crate) workers: Workers,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) meter: Arc<Meter>,
}

impl Dispatcher {
    /// Creates a dispatcher that retries server errors up to `retries_max` times.
    pub(crate) fn new(
        schedulers: Schedulers,
        spare_schedulers: Schedulers,
        retries_max: u32,
        workers: Workers,
        metrics: Arc<Metrics>,
        meter: Arc<Meter>,
    ) -> Self {
        Self {
            balancer: Balancer::new(schedulers, spare_schedulers, metrics.ejected_schedulers.clone()),
            retries_max,
            querier_slots: AtomicU32::new(0),
            workers,
            metrics,
            meter,
        }
    }

    /// Returns the number of the request's tasks that can run at once, if a scheduler has told it.
    pub(crate) fn concurrency(&self, request: &RequestContext) -> Option<NonZeroUsize> {
        NonZeroUsize::new(request.parallelism.min(self.querier_slots.load(Ordering::Relaxed) as usize))
    }

    /// Runs a task within the request's scope. Dropping the future cancels it.
    ///
    /// # Errors
    /// If the task fails or cannot be run.
    pub(crate) async fn run<T: TaskKind>(&self, request: &RequestContext, task: T) -> Result<Done<T>, QueryError> {
        if !request.scope.is_multi_tenant() {
            return self.run_for(request, 0, task).await?.map(|(_, done)| done).ok_or_else(unexpected_outcome);
        }
        let (sources, per_tenant) = (request.scope.sources(), task.per_tenant());
        let parts =
            try_join_all((0..sources.len()).map(|source| self.run_for(request, source, per_tenant.clone()))).await?;
        let (mut stats, mut charged, mut outcomes) = (Stats::default(), 0, Vec::new());
        for (query, (outcome, cost)) in parts.into_iter().flatten() {
            stats.add(&cost);
            charged += outcome.memory_bytes();
            outcomes.push((query, outcome));
        }
        let outcome = self.work(move || task.join(outcomes)).await?;
        request.memory.release(charged);
        request.memory.charge(outcome.memory_bytes())?;
        Ok((outcome, stats.tasks))
    }

    /// Runs a task for the tenant at index `number`, within its bound. Returns `None` if the query excludes the tenant.
    async fn run_for<T: TaskKind>(
        &self,
        request: &RequestContext,
        number: usize,
        mut task: T,
    ) -> Result<Option<(Option<Arc<Rewritten>>, Done<T>)>, QueryError> {
        let (source, mut query) = (&request.scope.sources()[number], None);
        if let Some(text) = task.query_mut()
            && request.scope.may_rewrite(text)
        {
            let (scope, original) = (request.scope.clone(), std::mem::take(text));
            let rewritten = match source.rewritten(&original) {
                Some(known) => known,
                None => self.work(move || scope.rewrite(number, &original)).await?,
            };
            let Some(rewritten) = rewritten else { return Ok(None) };
            let streams = rewritten.streams.as_ref().filter(|_| request.sizes_whole_streams);
            text.clone_from(streams.unwrap_or(&rewritten.text));
            query = Some(rewritten);
        }
        source.bound.on_metadata(source.settings()).for_each(|filter| task.restrict_context(filter));
        let (outcome, mut stats) = self.send(request, source, task).await?;
        query.iter().for_each(|query| query.restore(&mut stats));
        Ok(Some((query, (outcome, stats))))
    }

    /// Runs `work` on the query workers, because queries and results can be large.
    pub(crate) async fn work<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, QueryError> + Send + 'static,
    ) -> Result<T, QueryError> {
        self.work_cancellable(move |_| work()).await
    }

    /// Like [`Self::work`], for work whose time is proportional to its input of `bytes`. Small inputs are handled on
    /// the calling thread, because the switch to a worker and back would take longer than the work.
    pub(crate) async fn work_on<T: Send + 'static>(
        &self,
        bytes: usize,
        work: impl FnOnce() -> Result<T, QueryError> + Send + 'static,
    ) -> Result<T, QueryError> {
        const INLINE_BYTES_MAX: usize = 8 << 10;
        if bytes <= INLINE_BYTES_MAX { work() } else { self.work(work).await }
    }

    /// Like [`Self::work`], for work longer than a few milliseconds, which must check for cancellation.
    pub(crate) async fn work_cancellable<T: Send + 'static>(
        &self,
        work: impl FnOnce(&TimeSlice) -> Result<T, QueryError> + Send + 'static,
    ) -> Result<T, QueryError> {
        self.workers.run(work).await?
    }

    /// Records the duration of a finished query, and the time that its tasks were queued.
    pub(crate) fn close(&self, stats: &mut Stats, started: Instant) {
        stats.elapsed = started.elapsed();
        self.metrics.queue_seconds.observe(stats.tasks.queue_ns as f64 / 1e9);
    }

    /// Sends a task unchanged, with retries, and converts its outcome.
    async fn send<T: TaskKind>(
        &self,
        request: &RequestContext,
        source: &TenantScope,
        mut task: T,
    ) -> Result<Done<T>, QueryError> {
        let _permit = request.task_permits.acquire().await.map_err(|error| QueryError::internal(error.to_string()))?;
        let (outcome, stats) = self.execute_with_retries(request, &source.tenant, &task).await?;
        if let Some(query) = task.query_mut() {
            self.meter.read(&source.tenant, query, stats.bytes);
        }
        source.bytes_read.fetch_add(stats.bytes, Ordering::Relaxed);
        request.count_bytes(stats.bytes)?;
        let output = T::Output::from_outcome(outcome)?;
        request.memory.charge(output.memory_bytes())?;
        Ok((output, stats))
    }

    /// Has a task run. After a server error it is tried again, at another querier if there is one.
    async fn execute_with_retries<T: TaskKind>(
        &self,
        request: &RequestContext,
        tenant: &TenantId,
        task: &T,
    ) -> Result<(Outcome, pb::TaskStats), QueryError> {
        let mut avoided = Vec::new();
        let mut querier_error = None;
        let mut attempt = 0;
        let began = tokio::time::Instant::now();
        loop {
            // The spares may be dead, so they get only every other attempt.
            let wants_spare = querier_error.is_some() && attempt % 2 == 1;
            let scheduler = match wants_spare.then(|| self.balancer.pick_spare()).flatten() {
                Some(spare) => spare,
                None => self.scheduler(request, attempt).await?,
            };
            let is_last_resort = attempt == self.retries_max
                || (attempt > 0 && began.elapsed() >= INGESTERS_RETRIED_FOR)
                || request.omissions.lack_ingesters();
            let history_before_ns = if is_last_resort { request.history_before_ns } else { None };
            let message = || to_message(request, tenant, task.clone().into_task(), avoided.clone(), history_before_ns);
            // Boxed, because the futures of queries contain this one many times over.
            let call = Box::pin(self.balancer.execute(&scheduler, message()?, move || message().ok()));
            let response = tokio::select! {
                biased;
                response = call => response,
                error = out_of_time(request, querier_error.as_ref()) => return Err(error),
            };
            if let Ok(outcome) = &response {
                self.querier_slots.store(outcome.slots, Ordering::Relaxed);
                if let (Some(ticket), true) = (&request.ticket, outcome.has_begun) {
                    ticket.begin();
                }
            }
            let querier = response.as_ref().ok().map(|outcome| outcome.querier.clone());
            let version = response.as_ref().ok().map(|outcome| outcome.semantics_version);
            let checked = self.check_meaning(task, version).await;
            let error = match checked.and_then(|()| check_response(request, tenant, response)) {
                Ok(done) => return Ok(done),
                Err(error) if !error.is_transient() => return Err(error),
                Err(error) => error,
            };
            if let Some(querier) = querier {
                avoided.push(querier);
                querier_error = Some(error.clone());
            }
            attempt += 1;
            let delay = RETRY_DELAY * attempt;
            let remaining = request.deadline.saturating_duration_since(Instant::now());
            if attempt > self.retries_max || remaining < delay + DEADLINE_MARGIN {
                // A querier knows the cause better than a scheduler that has gone since.
                return Err(querier_error.unwrap_or(error));
            }
            self.metrics.retries.inc();
            tracing::debug!(request_id = %request.id, %tenant, attempt, error = query_text(&error), "task is tried again");
            tokio::time::sleep(delay).await;
        }
    }

    /// Fails if a querier with this semantics `version` gives `task` another meaning, so that another querier is tried.
    async fn check_meaning<T: TaskKind>(&self, task: &T, version: Option<u32>) -> Result<(), QueryError> {
        if !version.is_some_and(|version| (QUERIERS_FROM_VERSION..CHANGED_QUERIES_VERSION).contains(&version)) {
            return Ok(());
        }
        let task = task.clone();
        let has_changed = Box::pin(self.work(move || Ok(has_changed_meaning(task)))).await?;
        if has_changed { Err(QueryError::new(503, OTHER_MEANING)) } else { Ok(()) }
    }

    /// Returns the scheduler of all queries, or the next one for a retry. Waits for one if necessary.
    async fn scheduler(&self, request: &RequestContext, attempt: u32) -> Result<Named, QueryError> {
        let turn = if request.ticket.is_some() && attempt == 0 { Turn::First } else { Turn::Next };
        // Wait at most half of the remaining time, so that this error arrives before the request times out.
        let remaining = request.deadline.saturating_duration_since(Instant::now()) / 2;
        let give_up_at = Instant::now() + remaining.min(SCHEDULER_TIMEOUT);
        loop {
            if let Some(next) = self.balancer.pick(turn) {
                return Ok(next);
            }
            if Instant::now() >= give_up_at {
                return Err(QueryError::new(503, NO_SCHEDULER));
            }
            tokio::time::sleep(SCHEDULER_POLL_INTERVAL).await;
        }
    }
}

/// Waits until a retry is about to time out, and returns the `cause` of that retry. Without one it never returns.
async fn out_of_time(request: &RequestContext, cause: Option<&QueryError>) -> QueryError {
    let Some(cause) = cause else { return std::future::pending().await };
    let remaining = request.deadline.saturating_duration_since(Instant::now());
    tokio::time::sleep(remaining.saturating_sub(DEADLINE_MARGIN)).await;
    let message = format!("{cause}; a retry did not finish within limits_config.query_timeout");
    QueryError { status: cause.status, code: ErrorCode::Timeout, message }
}

/// Builds the message for one attempt at a task.
fn to_message(
    request: &RequestContext,
    tenant: &TenantId,
    task: Task,
    avoided_queriers: Vec<String>,
    history_before_ns: Option<i64>,
) -> Result<pb::ExecuteRequest, QueryError> {
    let remaining = request.deadline.saturating_duration_since(Instant::now());
    if remaining.is_zero() {
        return Err(QueryError::timed_out());
    }
    Ok(pb::ExecuteRequest {
        tenant: tenant.as_str().to_owned(),
        task: Some(task.into()),
        request_id: request.id.clone(),
        timeout_ms: (remaining.as_millis() as u64).max(1),
        traceparent: skald_server::current_traceparent().map_or_else(String::new, |t| t.to_string()),
        without_read_limit: request.scope.hides_streams(),
        actors: request.caller.actors.clone(),
        avoided_queriers,
        query_ns: request.query_ns,
        is_rule: request.caller.has_ruler_token,
        memory_max: request.task_memory_max,
        no_optimizations: request.optimizations.are_off(),
        history_before_ns,
        ticket: request.ticket.as_ref().map(|ticket| ticket.to_message()),
    })
}

/// Separates a successful outcome from transport and task errors, and notes the state that it has read.
fn check_response(
    request: &RequestContext,
    tenant: &TenantId,
    response: Result<pb::TaskOutcome, RpcError>,
) -> Result<(Outcome, pb::TaskStats), QueryError> {
    let pb::TaskOutcome { outcome, stats, basis, semantics_version, omissions, .. } = response?;
    let outcome = outcome.ok_or_else(|| QueryError::internal("a task ended without an outcome"))?;
    let purpose = match outcome {
        // Another querier may know the task.
        Outcome::Error(error) if error.code == ErrorCode::UnknownTask.name() => {
            return Err(QueryError { code: ErrorCode::UnknownTask, ..QueryError::new(503, UNKNOWN_TASK) });
        }
        Outcome::Error(error) => return Err(error.into()),
        _ if semantics_version < QUERIERS_FROM_VERSION => return Err(QueryError::new(503, TOO_OLD)),
        Outcome::Shards(_) => None,
        Outcome::Freshness(_) => Some(Purpose::Validators),
        _ => Some(Purpose::Result),
    };
    request.omissions.add(omissions, purpose == Some(Purpose::Result));
    if let Some(((own, outer), purpose)) = request.read_states.split_last().zip(purpose) {
        own.lock().add(tenant, purpose, basis.as_ref());
        // The validators of partial aggregates vouch for cached results, which go into a result of the graph.
        outer.iter().for_each(|read_states| read_states.lock().add(tenant, Purpose::Result, basis.as_ref()));
    }
    Ok((outcome, stats.unwrap_or_default()))
}
