//! Adds, lists and cancels delete requests. Each change is one root commit and one record in the ledger, and any
//! compactor can make it.

use std::sync::Arc;

use skald_catalog::{
    Catalog, CatalogError, Change, CommitId, Content, DeleteChange, DeleteId, DeleteLedger, DeleteRequest,
    DeleteStatus, Root, RootCursor, RootOutcome,
};
use skald_model::{TenantId, Timestamp};
use tokio::sync::Mutex;

use crate::{
    error::CompactError,
    ids::RandomIds,
    notify::Notifier,
    time::{Now, TrustedClock},
};

/// Commit attempts when others commit concurrently. Each attempt is quick.
const COMMITS_MAX: usize = 20;

/// Access to the delete requests in the catalog.
pub(crate) struct RequestStore {
    catalog: Catalog,
    cursor: Arc<Mutex<RootCursor>>,
    ledger: Mutex<DeleteLedger>,
    time: TrustedClock,
    ids: RandomIds,
    notifier: Notifier,
}

impl RequestStore {
    pub(crate) fn new(
        catalog: Catalog,
        cursor: Arc<Mutex<RootCursor>>,
        time: TrustedClock,
        ids: RandomIds,
        notifier: Notifier,
    ) -> Self {
        Self { catalog, cursor, ledger: Mutex::default(), time, ids, notifier }
    }

    /// The bucket's time.
    pub(crate) async fn now(&self) -> Result<Timestamp, CompactError> {
        Ok(self.time().await?.reading)
    }

    /// The bucket's time, and the trusted one.
    pub(crate) async fn time(&self) -> Result<Now, CompactError> {
        self.time.read().await
    }

    /// The shard's catalog.
    pub(crate) fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// The newest content of the catalog.
    pub(crate) async fn content(&self) -> Result<Arc<Content>, CompactError> {
        Ok(self.cursor.lock().await.refresh().await?.clone())
    }

    /// The requests of `tenant` that the root lists, oldest first, followed by those that it has yet to get back.
    pub(crate) async fn list(&self, tenant: &TenantId) -> Result<Vec<DeleteRequest>, CompactError> {
        let content = self.content().await?;
        let root = content.root();
        let mut ledger = self.ledger.lock().await;
        ledger.follow(&self.catalog, root).await?;
        let listed = root.deletes.iter().map(|request| ledger.with_first_finish(request));
        let missing = ledger.in_force(root).into_iter().filter(|delete| delete.status == DeleteStatus::Missing);
        Ok(listed.chain(missing.map(|delete| delete.request)).filter(|request| request.tenant == *tenant).collect())
    }

    /// Adds a request and returns it with its number. Queries that start afterwards hide its rows.
    pub(crate) async fn add(&self, mut request: DeleteRequest) -> Result<DeleteRequest, CompactError> {
        let content = self.content().await?;
        let now = self.time.last();
        if now.is_ahead(now.peak) {
            // If the clock is wrong to have gone back, its correction must not end the cancel period.
            request.created_at = now.peak;
        }
        // The bucket's clock may count whole seconds. A repetition must not inherit a cancellation or a finish.
        while is_settled(content.root(), request.id()) {
            request.created_at = request.created_at.saturating_add(1);
        }
        let id = request.id();
        let newest = self.commit(DeleteChange::Add(request), |root| find(root, id).is_none()).await?;
        let added = find(newest.root(), id).expect("the commit added the request");
        let mut records = DeleteLedger::default();
        records.insert(added);
        records.save(&self.catalog).await?;
        Ok(added.clone())
    }

    /// Cancels a request: no more rows are removed for it, and the remaining ones become visible again. Returns `false`
    /// if rows were already removed and `forced` is not set.
    pub(crate) async fn cancel(&self, request: &DeleteRequest, forced: bool) -> Result<bool, CompactError> {
        let id = request.id();
        if !forced && find(self.content().await?.root(), id).is_some_and(|listed| listed.rows > 0) {
            return Ok(false);
        }
        // The record comes first, so that the readers of the new root find it.
        let mut records = DeleteLedger::default();
        records.cancel(request);
        records.save(&self.catalog).await?;
        self.commit(DeleteChange::Cancel(id), |root| find(root, id).is_some() || !root.delete_history.knows(id))
            .await?;
        Ok(true)
    }

    /// Commits `change` until `is_needed` is false for the newest root, announces that root, and returns its content.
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
                drop(cursor);
                // Also if another process has committed the change, because it may not have announced it.
                self.notifier.publish(base.root()).await;
                return Ok(base);
            }
            let at = Timestamp(self.notifier.wall_clock.now_ns());
            let change = Change { deletes: vec![change.clone()], ..Change::default() };
            if let RootOutcome::Committed(content) =
                self.catalog.commit(&base, CommitId((self.ids)()), at, change).await?
            {
                cursor.committed(content);
            }
        }
        Err(CatalogError::Moving { shard: self.catalog.shard() }.into())
    }
}

fn find(root: &Root, id: DeleteId) -> Option<&DeleteRequest> {
    root.deletes.iter().find(|listed| listed.id() == id)
}

/// Whether a request with this id has finished or was cancelled.
fn is_settled(root: &Root, id: DeleteId) -> bool {
    root.delete_history.knows(id) && !find(root, id).is_some_and(DeleteRequest::is_pending)
}
