//! One attempt at a task: its tenant, limits, memory budget and counters.

use std::{
    collections::HashSet,
    sync::{Arc, atomic::Ordering},
};

use skald_limits::Limits;
use skald_logql::{Budget, Matcher};
use skald_memory::{Memory, Part};
use skald_model::{CommitVector, TenantId, Timestamp};
use skald_retention::{Deletion, Retention, Visible};
use skald_server::Workers;
use skald_wire::pb;

use crate::{
    cluster::Cluster,
    counters::{Counters, add},
    error::Failure,
    fetch::Fetcher,
    view,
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
    pub(crate) fn reserve(&self, bytes: u64) -> Result<(), Failure> {
        let result = self.budget.share().map_or(Ok(()), |share| share.hold(self.budget.used() + bytes));
        result.map_err(|shortage| Failure::busy(shortage.to_string()))
    }

    /// Waits until the process has no memory for the attempt beside others, and says so.
    pub(crate) async fn out_of_memory(&self) -> Failure {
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
        let deletion = |deletion: &pb::Deletion| {
            Deletion::new(&deletion.query, Timestamp(deletion.from_ns), Timestamp(deletion.through_ns))
        };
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
        let view = view::fetch(&self.cluster, &self.counters, &self.tenant, (from, to), matchers, need).await?;
        if view.deletions != *self.deletions {
            return Err(Failure::Deleted(view.deletions));
        }
        add(&self.counters.sections_skipped, view.skipped);
        Ok(view)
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
