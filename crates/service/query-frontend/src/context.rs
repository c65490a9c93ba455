//! State shared by all tasks of one request.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Instant,
};

use skald_limits::Limits;
use skald_logql::Budget;
use tokio::sync::Semaphore;

use crate::{error::QueryError, scope::Scope};

/// What all tasks of one request have in common.
#[derive(Clone)]
pub(crate) struct RequestContext {
    pub(crate) scope: Scope,
    pub(crate) limits: Arc<Limits>,
    /// For logs and traces.
    pub(crate) id: String,
    /// When the client's patience ends.
    pub(crate) deadline: Instant,
    /// The client wants no cached result.
    pub(crate) no_cache: bool,
    /// True when the largest series are wanted, rather than an error, of more than the tenant's queries may have.
    pub(crate) wants_largest: bool,
    /// The memory that the outcomes of the tasks take, and then the answer made of them.
    pub(crate) memory: Budget,
    /// Bytes that the tasks of the request have read so far.
    pub(crate) bytes_read: Arc<AtomicU64>,
    /// Tasks that may be at work at once (`max_query_parallelism`), and a slot for each.
    pub(crate) parallelism: usize,
    pub(crate) slots: Arc<Semaphore>,
}

impl RequestContext {
    /// Series that an answer may be made of; 0: any number.
    pub(crate) fn series_max(&self) -> u32 {
        if self.wants_largest { 0 } else { self.limits.max_query_series }
    }

    /// Bytes that one task may read; 0 means no limit.
    pub(crate) fn task_bytes_max(&self) -> u64 {
        self.limits.tsdb_max_bytes_per_shard.bytes()
    }

    /// Says that of what was charged since `before` bytes were in use only `kept` bytes are left. Nothing else of the
    /// request may have run meanwhile.
    ///
    /// # Errors
    /// The process has no memory for these.
    pub(crate) fn release_since(&self, before: u64, kept: usize) -> Result<(), QueryError> {
        self.memory.release(self.memory.used().saturating_sub(before) as usize);
        Ok(self.memory.charge(kept)?)
    }

    /// Adds what a task has read.
    ///
    /// # Errors
    /// When all tasks together have read more than the tenant's queries may.
    pub(crate) fn count_bytes(&self, bytes: u64) -> Result<(), QueryError> {
        let sum = self.bytes_read.fetch_add(bytes, Ordering::Relaxed).saturating_add(bytes);
        self.limits.refuses_query_bytes(sum).map_or(Ok(()), |text| Err(QueryError::bad_request(text)))
    }
}
