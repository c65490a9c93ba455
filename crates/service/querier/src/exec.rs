//! What a task does, one file per kind.

mod fields;
mod freshness;
mod log;
mod metric;
mod range;
mod scan;
mod shards;
mod streams;
mod survey;

pub(crate) use freshness::freshness;
pub(crate) use log::log;
pub(crate) use metric::{leaf, metric};
pub(crate) use streams::streams;
pub(crate) use survey::survey;

use std::{
    collections::HashSet,
    sync::{Arc, atomic::Ordering},
};

use skald_limits::Limits;
use skald_logql::{Budget, LogExpr, Matcher, ParseError, QueryError, StatusClass};
use skald_memory::{Memory, Part};
use skald_model::{CommitVector, Rows, TenantId, Timestamp};
use skald_retention::{Deletion, Retention, Visible};
use skald_server::{GivenUp, Turn, Workers};
use skald_wire::pb;

use crate::{
    ask,
    cluster::Cluster,
    counters::{Counters, add},
    error::Failure,
    fetch::Fetcher,
};

/// What one attempt at a task works with.
#[derive(Clone)]
pub(crate) struct Attempt {
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) fetcher: Arc<Fetcher>,
    /// Threads for the work of queries.
    pub(crate) workers: Workers,
    pub(crate) tenant: TenantId,
    pub(crate) limits: Arc<Limits>,
    pub(crate) counters: Arc<Counters>,
    /// Ingesters that went away during an earlier attempt.
    pub(crate) excluded: Arc<HashSet<String>>,
    /// Memory that the attempt may use.
    pub(crate) budget: Budget,
    /// How long the tenant's rows are kept, and the moment for which that is asked.
    pub(crate) retention: Retention,
    pub(crate) now: Timestamp,
    /// What of the tenant's rows was deleted by request: what views said before this attempt.
    pub(crate) deletions: Arc<Vec<pb::Deletion>>,
    /// Ingesters send every row of a log query: what an earlier attempt got by its limit was hidden in part.
    pub(crate) unlimited: bool,
}

impl Attempt {
    /// Makes room for so many bytes for a moment, beside all that is charged; the tenant's limit does not count them.
    ///
    /// # Errors
    /// When the process has no memory for them.
    pub(crate) fn room_for(&self, bytes: u64) -> Result<(), Failure> {
        let held = self.budget.share().map_or(Ok(()), |share| share.hold(self.budget.used() + bytes));
        held.map_err(|shortage| Failure::busy(shortage.to_string()))
    }

    /// Waits until the process has no memory for the attempt beside others, and says so.
    pub(crate) async fn memory_ran_out(&self) -> Failure {
        match self.budget.share() {
            Some(share) => Failure::busy(share.ended().await.to_string()),
            None => std::future::pending().await,
        }
    }

    /// What of the tenant's rows may be seen.
    ///
    /// # Errors
    /// When a delete request cannot be understood: what it means must not be shown.
    pub(crate) fn visible(&self) -> Result<Visible, Failure> {
        let deletion = |d: &pb::Deletion| Deletion::new(&d.query, Timestamp(d.from_ns), Timestamp(d.through_ns));
        let deletions = self.deletions.iter().map(deletion).collect::<Result<_, _>>();
        let deletions = deletions.map_err(|error| Failure::internal(format!("delete request: {error}")))?;
        Ok(Visible::new(self.retention.clone(), self.now, deletions))
    }

    /// What the catalog says of the range and of streams that pass `matchers`, in a view that covers `need`.
    ///
    /// # Errors
    /// When no gateway can give such a view, and when it knows of other deletions than this attempt began
    /// with: by these rows were asked for.
    pub(crate) async fn view(
        &self,
        (from, to): (i64, i64),
        matchers: &[Matcher],
        need: &CommitVector,
    ) -> Result<pb::ViewAnswer, Failure> {
        let answer = ask::view(&self.cluster, &self.counters, &self.tenant, (from, to), matchers, need).await?;
        if answer.deletions != *self.deletions {
            return Err(Failure::Deleted(answer.deletions));
        }
        add(&self.counters.sections_skipped, answer.skipped);
        Ok(answer)
    }
}

/// The memory that one attempt at a task may use, some of the process's.
pub(crate) fn budget(limits: &Limits, memory: &Memory) -> Budget {
    let max = match limits.max_query_memory.bytes() {
        0 => u64::MAX,
        max => max,
    };
    Budget::within(memory.share(Part::Queries), max)
}

/// Runs CPU work off the runtime's threads, when its turn comes; dropping the future tells the work to stop.
pub(crate) async fn on_thread<T: Send + 'static>(
    workers: &Workers,
    work: impl FnOnce(&Turn) -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    workers.run(work).await.map_err(|error| Failure::internal(error.to_string()))?
}

/// Rows that are evaluated between two looks at whether the task was given up: with expensive stages some hundred
/// milliseconds of work.
const ROWS_AT_ONCE: usize = 8192;

/// Gives `rows` to `push` in pieces that take no long time.
///
/// # Errors
/// Those of `push`, and when the task was given up.
pub(crate) fn in_pieces(
    rows: &Rows,
    turn: &Turn,
    mut push: impl FnMut(&Rows) -> Result<(), QueryError>,
) -> Result<(), Failure> {
    if rows.len() <= ROWS_AT_ONCE {
        return Ok(push(rows)?);
    }
    for start in (0..rows.len()).step_by(ROWS_AT_ONCE) {
        turn.check()?;
        push(&rows.slice(start..rows.len().min(start + ROWS_AT_ONCE)))?;
    }
    Ok(())
}

/// A selector as the text that travels in requests.
pub(crate) fn selector(matchers: &[Matcher]) -> String {
    let matchers: Vec<String> = matchers.iter().map(Matcher::to_string).collect();
    format!("{{{}}}", matchers.join(","))
}

/// True when every row of the selection is part of the answer.
pub(crate) fn takes_every_row(expr: &LogExpr) -> bool {
    expr.stages.is_empty()
}

impl From<GivenUp> for Failure {
    fn from(_: GivenUp) -> Self {
        Self::Cancelled
    }
}

impl From<ParseError> for Failure {
    fn from(error: ParseError) -> Self {
        Self::bad_request(error.to_string())
    }
}

impl From<QueryError> for Failure {
    fn from(error: QueryError) -> Self {
        match error.status_class() {
            StatusClass::BadRequest | StatusClass::Limit => Self::bad_request(error.to_string()),
            StatusClass::Busy => Self::busy(error.to_string()),
            StatusClass::Internal => Self::internal(error.to_string()),
        }
    }
}

/// Counts rows that were merged, and refuses to read on beyond what the tenant may read. The frontend adds
/// up tasks; this bounds one.
///
/// # Errors
/// When the task has read more than that.
pub(crate) fn count(counters: &Counters, limits: &Limits, rows: u64, bytes: u64, metadata: u64) -> Result<(), Failure> {
    add(&counters.rows, rows);
    add(&counters.bytes, bytes);
    add(&counters.metadata_bytes, metadata);
    limits
        .refuses_query_bytes(counters.bytes.load(Ordering::Relaxed))
        .map_or(Ok(()), |text| Err(Failure::bad_request(text)))
}
