//! One attempt at a task: its tenant, limits, memory budget and counters.

use std::{
    collections::HashSet,
    sync::{Arc, atomic::Ordering},
};

use skald_limits::Limits;
use skald_logql::{Budget, Matcher};
use skald_memory::{Memory, Part};
use skald_model::{CommitVector, StreamRange, TenantId, Timestamp};
use skald_retention::{Deletion, Retention, Visible};
use skald_server::Workers;
use skald_wire::pb;

use crate::{
    cluster::Cluster,
    counters::{Counters, add},
    error::Failure,
    fetch::Fetcher,
    ingesters::{self, IngesterRows, Responses},
    section::{self, Listed, Section},
    view,
};

/// Context of one attempt at a task.
#[derive(Clone)]
pub(crate) struct Attempt {
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) fetcher: Arc<Fetcher>,
    /// Thread pool for CPU-bound query work.
    pub(crate) workers: Workers,
    pub(crate) tenant: TenantId,
    pub(crate) limits: Arc<Limits>,
    pub(crate) counters: Arc<Counters>,
    /// Ingesters that failed during an earlier attempt.
    pub(crate) excluded: Arc<HashSet<String>>,
    /// Memory budget of the attempt.
    pub(crate) budget: Budget,
    /// The tenant's retention rules, and the time at which they are evaluated.
    pub(crate) retention: Retention,
    pub(crate) now: Timestamp,
    /// The tenant's pending delete requests, according to the last view before this attempt.
    pub(crate) deletions: Arc<Vec<pb::Deletion>>,
    /// Whether to request a log query's rows from ingesters without a limit. Set after [`Failure::Hidden`].
    pub(crate) unlimited: bool,
}

impl Attempt {
    /// Temporarily reserves `bytes` on top of the charged memory. They do not count towards the tenant's limit.
    ///
    /// # Errors
    /// If the process is out of memory.
    pub(crate) fn reserve(&self, bytes: u64) -> Result<(), Failure> {
        let result = self.budget.share().map_or(Ok(()), |share| share.hold(self.budget.used() + bytes));
        result.map_err(|shortage| Failure::busy(shortage.to_string()))
    }

    /// Waits until the attempt is evicted because the process is out of memory, and returns that failure.
    pub(crate) async fn out_of_memory(&self) -> Failure {
        match self.budget.share() {
            Some(share) => Failure::busy(share.ended().await.to_string()),
            None => std::future::pending().await,
        }
    }

    /// Returns the filter that hides the tenant's expired and deleted rows.
    ///
    /// # Errors
    /// If a delete request cannot be parsed. Ignoring it would expose deleted rows.
    pub(crate) fn visible(&self) -> Result<Visible, Failure> {
        let deletions: Result<_, _> = self
            .deletions
            .iter()
            .map(|deletion| Deletion::new(&deletion.query, Timestamp(deletion.from_ns), Timestamp(deletion.through_ns)))
            .collect();
        let deletions = deletions.map_err(|error| Failure::internal(format!("delete request: {error}")))?;
        Ok(Visible::new(self.retention.clone(), self.now, deletions))
    }

    /// Requests the rows in memory from the tenant's ingesters.
    pub(crate) async fn ingester_rows(&self, request: &pb::QueryRows) -> Result<Responses<IngesterRows>, Failure> {
        ingesters::rows(&self.cluster, &self.counters, &self.tenant, &self.excluded, request).await
    }

    /// Loads the indexes of the `listed` sections, see [`section::load`].
    pub(crate) async fn load_sections(
        &self,
        listed: Vec<Listed>,
        matchers: &[Matcher],
        streams: &StreamRange,
    ) -> Result<Vec<Section>, Failure> {
        section::load(&self.fetcher, &self.counters, &self.tenant, listed, matchers, streams).await
    }

    /// Fetches a view of the time range and the streams that match `matchers`. The view covers `need`.
    ///
    /// # Errors
    /// If no gateway can provide such a view. Also if its delete requests differ from the attempt's, because the
    /// requests to the ingesters depended on those.
    pub(crate) async fn view(
        &self,
        (from, to): (i64, i64),
        matchers: &[Matcher],
        need: &CommitVector,
    ) -> Result<pb::ViewResponse, Failure> {
        let view = view::fetch(&self.cluster, &self.counters, &self.tenant, (from, to), matchers, need).await?;
        if view.deletions != *self.deletions {
            return Err(Failure::Deleted(view.deletions));
        }
        add(&self.counters.sections_skipped, view.skipped);
        Ok(view)
    }
}

/// Creates the memory budget of one attempt, as a share of the process's memory.
pub(crate) fn budget(limits: &Limits, memory: &Memory) -> Budget {
    let max = match limits.max_query_memory.bytes() {
        0 => u64::MAX,
        max => max,
    };
    Budget::within(memory.share(Part::Queries), max)
}

/// Counts processed rows and enforces the tenant's read limit for this task. The frontend enforces it for the sum of
/// all tasks.
///
/// # Errors
/// If the task has exceeded the limit.
pub(crate) fn count(counters: &Counters, limits: &Limits, rows: u64, bytes: u64, metadata: u64) -> Result<(), Failure> {
    add(&counters.rows, rows);
    add(&counters.bytes, bytes);
    add(&counters.metadata_bytes, metadata);
    limits
        .query_bytes_error(counters.bytes.load(Ordering::Relaxed))
        .map_or(Ok(()), |text| Err(Failure::bad_request(text)))
}
