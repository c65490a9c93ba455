//! The state of a snapshot that all jobs and fetches of its read share.

use std::sync::{Arc, atomic::AtomicU64};

use parking_lot::{Mutex, MutexGuard};
use skald_retention::{Deletion, Visible};
use skald_server::Workers;
use skald_wire::pb;

use super::{delete_keys::DeleteKeys, loki_imports::LokiImports, stream_blocks::StreamNeed, window_filters::Verdicts};
use crate::{
    cpu::Compute,
    error::Failure,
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
    /// `None` unless the read may use what is known of the matches of delete requests.
    pub(crate) delete_keys: Option<DeleteKeys>,
    /// The bytes that the read has charged to its bounded searches for deleted rows.
    pub(crate) delete_search_bytes: AtomicU64,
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
        Self {
            delete_keys: DeleteKeys::new(&attempt, &scope, &applied),
            delete_search_bytes: AtomicU64::new(0),
            attempt,
            scope,
            stream_need,
            imports,
            verdicts,
            searched_bytes,
            visible: Mutex::new(visible),
            applied,
        }
    }

    /// Returns a context with its own copy of the delete requests. A request that fails in it stays intact for the query.
    pub(crate) async fn with_own_requests(&self) -> Result<Arc<Self>, Failure> {
        let visible = self.attempt.visible_rows(self.applied.clone()).await?;
        Ok(self.beside(self.scope.clone(), visible, self.applied.clone()))
    }

    /// Returns a context that prunes pages by the query of another `scope`.
    pub(crate) fn pruning_by(&self, scope: Scope) -> Arc<Self> {
        self.beside(Arc::new(scope), self.attempt.retained_rows(), Vec::new())
    }

    fn beside(&self, scope: Arc<Scope>, visible: Visible, applied: Vec<pb::Deletion>) -> Arc<Self> {
        let (imports, verdicts) = (LokiImports::default(), Verdicts::default());
        Arc::new(Self::new(self.attempt.clone(), scope, visible, applied, imports, verdicts, self.searched_bytes))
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
