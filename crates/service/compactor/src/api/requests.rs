//! Adds, lists and cancels delete requests. Each change is one root commit, and any compactor can make it.

use std::sync::Arc;

use skald_catalog::{
    Catalog, CatalogError, Change, CommitId, Content, DeleteChange, DeleteRequest, Root, RootCursor, RootOutcome,
};
use skald_model::{TenantId, Timestamp};
use tokio::sync::Mutex;

use crate::{error::CompactError, ids::RandomIds, notify::Notifier};

/// Commit attempts when others commit concurrently. Each attempt is quick.
const COMMITS_MAX: usize = 20;

/// Access to the delete requests in the catalog.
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

    /// The shard's catalog.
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

    /// Adds a request and returns its number. Queries that start afterwards hide its rows.
    pub(crate) async fn add(&self, request: DeleteRequest) -> Result<u64, CompactError> {
        let newest =
            self.commit(DeleteChange::Add(request.clone()), |root| stored_number(root, &request).is_none()).await?;
        Ok(stored_number(newest.root(), &request).expect("the commit added the request"))
    }

    /// Cancels a request: no more rows are removed for it, and the remaining ones become visible again. Returns `false`
    /// if rows were already removed and `forced` is not set.
    pub(crate) async fn cancel(&self, number: u64, forced: bool) -> Result<bool, CompactError> {
        let exists = |root: &Root| root.deletes.iter().any(|request| request.number == number);
        let may_cancel =
            |root: &Root| root.deletes.iter().any(|request| request.number == number && (forced || request.rows == 0));
        Ok(!exists(self.commit(DeleteChange::Forget(number), may_cancel).await?.root()))
    }

    /// Commits `change` until `is_needed` is false for the newest root, and returns that root's content.
    async fn commit(
        &self,
        change: DeleteChange,
        is_needed: impl Fn(&Root) -> bool,
    ) -> Result<Arc<Content>, CompactError> {
        let mut cursor = self.cursor.lock().await;
        for _ in 0..COMMITS_MAX {
            // Refresh after a commit too. After a long pause, it may have reused a garbage-collected generation that no
            // reader follows.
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

/// Returns the number of `request` if `root` has it.
fn stored_number(root: &Root, request: &DeleteRequest) -> Option<u64> {
    let stored = root.deletes.iter().find(|stored| {
        stored.tenant == request.tenant
            && stored.query == request.query
            && stored.from == request.from
            && stored.through == request.through
            && stored.created_at == request.created_at
    })?;
    Some(stored.number)
}
