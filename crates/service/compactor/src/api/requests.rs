//! Taking in, showing and cancelling delete requests: a root commit each, from any compactor.

use std::sync::Arc;

use skald_catalog::{
    Catalog, CatalogError, Change, CommitId, Content, DeleteChange, DeleteRequest, Root, RootCursor, RootOutcome,
};
use skald_model::{TenantId, Timestamp};
use tokio::sync::Mutex;

use crate::{error::CompactError, ids::RandomIds, notify::Notifier};

/// Commits tried while others commit: each of them takes a moment.
const COMMITS_MAX: usize = 20;

/// The door to the requests in the catalog.
pub(crate) struct RequestStore {
    catalog: Catalog,
    cursor: Mutex<RootCursor>,
    ids: RandomIds,
    notifier: Notifier,
}

impl RequestStore {
    pub(crate) fn new(catalog: Catalog, cursor: RootCursor, ids: RandomIds, notifier: Notifier) -> Self {
        Self { catalog, cursor: Mutex::new(cursor), ids, notifier }
    }

    /// The bucket's time.
    pub(crate) async fn now(&self) -> Result<Timestamp, CompactError> {
        Ok(Timestamp::from_millis(self.catalog.store_time_ms().await?))
    }

    /// The bucket.
    pub(crate) fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// The newest content of the catalog.
    pub(crate) async fn content(&self) -> Result<Arc<Content>, CompactError> {
        Ok(self.cursor.lock().await.refresh().await?.clone())
    }

    /// All requests of `tenant`, oldest first.
    pub(crate) async fn list(&self, tenant: &TenantId) -> Result<Vec<DeleteRequest>, CompactError> {
        let content = self.content().await?;
        Ok(content.root().deletes.iter().filter(|request| request.tenant == *tenant).cloned().collect())
    }

    /// Takes in a request; its number. Queries that begin afterwards show nothing of what it means.
    pub(crate) async fn add(&self, request: DeleteRequest) -> Result<u64, CompactError> {
        let identity = |stored: &DeleteRequest| {
            (stored.tenant.clone(), stored.query.clone(), stored.from, stored.through, stored.created_at)
        };
        let number = |root: &Root| {
            root.deletes.iter().find(|stored| identity(stored) == identity(&request)).map(|stored| stored.number)
        };
        let newest = self.commit(DeleteChange::Add(request.clone()), |root| number(root).is_none()).await?;
        Ok(number(newest.root()).expect("the commit has taken it in"))
    }

    /// Forgets a request, and what was not removed yet is seen again. `false`: rows were removed for it, and it is not
    /// `forced`. Once it is forgotten none will be.
    pub(crate) async fn cancel(&self, number: u64, forced: bool) -> Result<bool, CompactError> {
        let exists = |root: &Root| root.deletes.iter().any(|request| request.number == number);
        let may_cancel =
            |root: &Root| root.deletes.iter().any(|request| request.number == number && (forced || request.rows == 0));
        Ok(!exists(self.commit(DeleteChange::Forget(number), may_cancel).await?.root()))
    }

    /// Commits `change` for as long as the newest root is one that it `concerns`; the newest root after that.
    async fn commit(
        &self,
        change: DeleteChange,
        is_needed: impl Fn(&Root) -> bool,
    ) -> Result<Arc<Content>, CompactError> {
        let mut cursor = self.cursor.lock().await;
        for _ in 0..COMMITS_MAX {
            // Also after a commit: whoever stood still for long may have made it under a number that was collected
            // meanwhile, where nobody looks.
            let base = cursor.refresh().await?.clone();
            if !is_needed(base.root()) {
                return Ok(base);
            }
            let at = Timestamp(self.notifier.wall_clock.now_ns());
            let change = Change { deletes: vec![change.clone()], ..Change::default() };
            if let RootOutcome::Committed(content) =
                self.catalog.commit(&base, CommitId((self.ids)()), at, change).await?
            {
                cursor.committed(content.clone());
                self.notifier.notify(self.catalog.shard(), content.root().generation).await;
            }
        }
        Err(CatalogError::Moving { shard: self.catalog.shard() }.into())
    }
}
