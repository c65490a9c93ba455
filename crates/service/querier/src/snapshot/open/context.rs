//! The state of a snapshot that all jobs and fetches of its read share.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use skald_retention::{Deletion, Visible};
use skald_server::Workers;
use skald_wire::pb;

use super::{loki_imports::LokiImports, stream_blocks::StreamNeed, window_filters::Verdicts};
use crate::{
    cpu::Compute,
    snapshot::{attempt::Attempt, scope::Scope},
};

/// The state of a snapshot that all jobs and fetches of its read share.
pub(crate) struct ReadContext {
    pub(crate) attempt: Arc<Attempt>,
    pub(crate) scope: Arc<Scope>,
    pub(crate) stream_need: Arc<StreamNeed>,
    pub(crate) imports: LokiImports,
    pub(crate) verdicts: Verdicts,
    /// Estimated stored bytes of the sections that all tasks of the query open.
    pub(crate) searched_bytes: u64,
    /// Locked because the pipelines of delete requests have buffers. Only one job at a time runs them.
    visible: Mutex<Visible>,
    /// The delete requests that `visible` applies.
    applied: Vec<pb::Deletion>,
}

impl ReadContext {
    pub(crate) fn new(
        attempt: Arc<Attempt>,
        scope: Arc<Scope>,
        visible: Visible,
        applied: Vec<pb::Deletion>,
        imports: LokiImports,
        verdicts: Verdicts,
        searched_bytes: u64,
    ) -> Self {
        // Retention and delete requests test every row that is delivered.
        let hiding = || visible.names(scope.range).map(Arc::from);
        let labels = scope.labels.as_ref().map(|used| used.iter().cloned().chain(hiding()).collect());
        let stream_need = Arc::new(StreamNeed { matchers: scope.expr.matchers.clone(), labels });
        Self { attempt, scope, stream_need, imports, verdicts, searched_bytes, visible: Mutex::new(visible), applied }
    }

    /// Returns the filter for expired and deleted rows. Drop it before checking the time slice: the job that gets the
    /// worker next may wait for it.
    pub(crate) fn visible(&self) -> MutexGuard<'_, Visible> {
        self.visible.lock()
    }
}

impl Compute for ReadContext {
    fn workers(&self) -> &Workers {
        self.attempt.workers()
    }
}

impl Drop for ReadContext {
    fn drop(&mut self) {
        for problem in self.visible.get_mut().deletions().iter().filter_map(Deletion::problem) {
            tracing::warn!(
                tenant = %self.attempt.tenant, problem,
                "a delete request is too costly to evaluate, so a query withholds lines that it may match"
            );
        }
        let compiled = self.visible.get_mut().take_deletions();
        self.attempt.storage.fetcher.caches.deletions.put_back(std::mem::take(&mut self.applied), compiled);
    }
}
