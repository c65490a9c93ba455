//! State shared by all tasks of one request.

use std::{
    num::NonZeroU64,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Instant,
};

use parking_lot::Mutex;
use skald_limits::Limits;
use skald_logql::{Budget, Optimizations};
use skald_memory::{Memory, Owner, Part};
use skald_model::{ErrorCode, TenantId, TimeRange};
use skald_wire::pb;
use tokio::sync::Semaphore;

use super::{caller::Caller, omissions::Omissions, scope::Scope, ticket::Ticket};
use crate::error::QueryError;

/// The purpose of a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    Validators,
    Result,
}

/// A receiver of the states from which tasks were computed.
pub(crate) trait ReadStateSink: Send {
    /// Adds the state that one task has reported, if any.
    fn add(&mut self, tenant: &TenantId, purpose: Purpose, state: Option<&pb::Basis>);

    /// Adds times at which a result may lack an unacknowledged row that a sum includes.
    fn add_unsummed(&mut self, times: Vec<TimeRange>);
}

/// An attempt that may be given up takes at most one in this many bytes of the process's memory.
const ATTEMPT_MEMORY_DIVISOR: u64 = 16;

/// Returns a budget of `bytes_max` in the process's `memory`. The first tenant of `scope` owns it, as it owns the request's
/// body: otherwise each combination of tenants would count as a tenant of its own.
pub(crate) fn tenant_budget(memory: &Memory, scope: &Scope, bytes_max: u64) -> Budget {
    Budget::within(memory.share_for(Part::Queries, Owner::named(&scope.sources()[0].tenant)), bytes_max)
}

/// State shared by all tasks of one request.
#[derive(Clone)]
pub(crate) struct RequestContext {
    pub(crate) scope: Scope,
    pub(crate) caller: Arc<Caller>,
    pub(crate) limits: Arc<Limits>,
    /// For logs and traces.
    pub(crate) id: String,
    /// Time at which the request times out.
    pub(crate) deadline: Instant,
    /// `None` if its tasks need not wait for the query to begin.
    pub(crate) ticket: Option<Arc<Ticket>>,
    /// Length of the time range of a query that is split by time, or 0.
    pub(crate) query_ns: u64,
    /// Whether to bypass the results cache.
    pub(crate) no_cache: bool,
    /// Whether tasks may take fast paths. If not, `no_cache` is set too.
    pub(crate) optimizations: Optimizations,
    /// Collects the read states of the tasks, while their results may be cached. Those of partial aggregates follow
    /// those of their graph.
    pub(crate) read_states: Vec<Arc<Mutex<dyn ReadStateSink>>>,
    /// Whether tasks leave out the filters of matchers on metadata. Only for sizes, which the client is not told.
    pub(crate) sizes_whole_streams: bool,
    /// Whether exceeding the series limit returns the largest series instead of an error.
    pub(crate) wants_largest: bool,
    /// Series limit in place of `max_query_series`. Queriers do not know it, and are asked for one series more.
    pub(crate) own_series_max: Option<u32>,
    /// Memory budget for the outputs of the tasks, and then for the response.
    pub(crate) memory: Budget,
    pub(crate) process_memory: Memory,
    /// A limit on the memory of each task below the tenant's, or 0.
    pub(crate) task_memory_max: u64,
    /// Bytes that the tasks of the request have read so far.
    pub(crate) bytes_read: Arc<AtomicU64>,
    pub(crate) omissions: Omissions,
    /// Set if the request may be answered without the ingesters. See [`pb::ExecuteRequest::history_before_ns`].
    pub(crate) history_before_ns: Option<i64>,
    /// Maximum number of concurrent tasks (`max_query_parallelism`), and a permit for each.
    pub(crate) parallelism: usize,
    pub(crate) task_permits: Arc<Semaphore>,
}

impl RequestContext {
    /// Returns the series limit for merging; 0 means no limit.
    pub(crate) fn series_max(&self) -> u32 {
        if self.wants_largest { 0 } else { self.own_series_max.unwrap_or(self.limits.max_query_series) }
    }

    /// Returns the context for metric queries with at most `max` series.
    pub(crate) fn with_series_max(&self, max: u32) -> Self {
        Self { own_series_max: (max != self.limits.max_query_series).then_some(max), ..self.clone() }
    }

    /// Returns a context for an attempt that may be given up. Its tasks and their outputs get `bytes_max` each, or less in
    /// a small process, and do not use up the request's budget.
    pub(crate) fn with_own_memory(&self, bytes_max: u64) -> Self {
        let bytes_max = bytes_max.min(self.process_memory.limit() / ATTEMPT_MEMORY_DIVISOR);
        let memory = tenant_budget(&self.process_memory, &self.scope, bytes_max);
        Self { memory, task_memory_max: bytes_max, ..self.clone() }
    }

    /// Returns the context for a cheap check beside the query. Its tasks neither wait for the query to begin, nor begin it.
    pub(crate) fn without_ticket(&self) -> Self {
        Self { ticket: None, ..self.clone() }
    }

    /// Bytes that one task may read, if the tenant has such a limit.
    pub(crate) fn task_bytes_max(&self) -> Option<NonZeroU64> {
        NonZeroU64::new(self.limits.tsdb_max_bytes_per_shard.bytes())
    }

    /// Releases all but `kept` bytes of the memory charged since the usage was `before`. No other work of the request
    /// may have run in the meantime.
    ///
    /// # Errors
    /// If the process has no memory for the `kept` bytes.
    pub(crate) fn release_since(&self, before: u64, kept: usize) -> Result<(), QueryError> {
        self.memory.release(self.memory.used().saturating_sub(before) as usize);
        Ok(self.memory.charge(kept)?)
    }

    /// Adds the bytes that a task has read.
    ///
    /// # Errors
    /// If the total exceeds the tenant's read limit. The total depends on hidden streams, so a user with a bound is
    /// limited only by the size of the selected streams, before the query runs.
    pub(crate) fn count_bytes(&self, bytes: u64) -> Result<(), QueryError> {
        let sum = self.bytes_read.fetch_add(bytes, Ordering::Relaxed).saturating_add(bytes);
        if self.scope.hides_streams() {
            return Ok(());
        }
        self.limits.query_bytes_error(sum).map_or(Ok(()), |text| Err(QueryError::refused(ErrorCode::QueryLimit, text)))
    }
}
