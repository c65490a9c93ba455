//! Reports, dismisses, stores and lists loss records.

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use skald_blob::BlobError;
use skald_model::{Timestamp, Writer};

use crate::{
    client::{Catalog, READS_MAX, RootOutcome},
    error::CatalogError,
    keys,
    state::{Change, CommitId, LossRecord, LossState, LossSubject, Root},
};

/// Commit attempts of a report while others commit too.
const COMMITS_MAX: usize = 8;

impl Catalog {
    /// Adds `record` to the root and stores its object, unless the root knows of the loss already. Returns a generation
    /// that has it, which the caller should announce. `id` must be random.
    ///
    /// # Errors
    /// If the bucket fails, or other commits keep winning. The call can be repeated.
    pub async fn report_loss(&self, record: &LossRecord, id: CommitId) -> Result<u64, CatalogError> {
        let changed = |root: &Root| {
            let is_known = root.loss(&record.subject).is_some_and(|known| known.state != LossState::Healed);
            if is_known { Vec::new() } else { vec![record.clone()] }
        };
        self.change_losses(id, record.changed_at, changed).await
    }

    /// Records that the volume with the log of `writer` is back, if its rows were given up.
    ///
    /// # Errors
    /// As [`Catalog::report_loss`].
    pub async fn heal_missing_log(&self, writer: &Writer, id: CommitId, now: Timestamp) -> Result<(), CatalogError> {
        let subject = LossSubject::missing_log(writer.clone());
        let changed = |root: &Root| {
            let given_up = root.loss(&subject).filter(|loss| loss.state == LossState::GivenUp);
            Vec::from_iter(given_up.map(|loss| loss.with_state(LossState::Healed, now)))
        };
        self.change_losses(id, now, changed).await.map(drop)
    }

    /// Dismisses those of the `losses` that the root still has as they are.
    ///
    /// # Errors
    /// As [`Catalog::report_loss`].
    pub async fn dismiss_losses(
        &self,
        losses: &[LossRecord],
        id: CommitId,
        now: Timestamp,
    ) -> Result<(), CatalogError> {
        let changed = |root: &Root| {
            let unchanged = root.losses.iter().filter(|loss| losses.contains(loss));
            unchanged.map(|loss| LossRecord { is_dismissed: true, ..loss.clone() }).collect()
        };
        self.change_losses(id, now, changed).await.map(drop)
    }

    /// Commits and stores the records that `changed` returns for the newest root. Returns a generation that has them.
    async fn change_losses(
        &self,
        id: CommitId,
        now: Timestamp,
        changed: impl Fn(&Root) -> Vec<LossRecord>,
    ) -> Result<u64, CatalogError> {
        // The commit changes no entries, so it needs no pages.
        let catalog = self.clone().with_memory_limit(0);
        for _ in 0..COMMITS_MAX {
            let root = catalog.newest_root().await?.unwrap_or_else(|| Root::genesis(self.shard()));
            let losses = changed(&root);
            if losses.is_empty() {
                return Ok(root.generation);
            }
            let base = catalog.content(Arc::new(root), None).await?;
            let change = Change { losses: losses.clone(), ..Change::default() };
            if let RootOutcome::Committed(content) = catalog.commit(&base, id, now, change).await? {
                for loss in &losses {
                    self.store_loss(loss).await?;
                }
                return Ok(content.root().generation);
            }
        }
        Err(CatalogError::Moving { shard: self.shard() })
    }

    /// Writes the object of a record that has been committed. Compactors make up for a write that fails.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn store_loss(&self, record: &LossRecord) -> Result<(), CatalogError> {
        Ok(self.store().put(&record.key(), record.encode()).await?)
    }

    /// Lists all losses ever recorded, oldest first. The records of `root` take precedence over their objects.
    /// Objects that cannot be decoded are left out.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn losses(&self, root: &Root) -> Result<Vec<LossRecord>, CatalogError> {
        let stored = self.stored_losses().await?;
        let mut records = root.losses.clone();
        records.extend(stored.into_iter().filter(|record| root.loss(&record.subject).is_none()));
        records.sort_by_key(|record| record.found_at);
        Ok(records)
    }

    /// Like [`Catalog::losses`], from the objects alone. These are written after the commit, and so may lag behind the root.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn stored_losses(&self) -> Result<Vec<LossRecord>, CatalogError> {
        let listed = self.list_all(keys::LOSSES_PREFIX).await?;
        let reads = stream::iter(listed).map(|meta| self.stored_loss(meta.key));
        let stored: Vec<_> = reads.buffered(READS_MAX).try_collect().await?;
        Ok(stored.into_iter().flatten().collect())
    }

    async fn stored_loss(&self, key: String) -> Result<Option<LossRecord>, CatalogError> {
        match self.store().get(&key).await {
            Ok(bytes) => Ok(LossRecord::decode(&bytes).ok()),
            Err(BlobError::NotFound { .. } | BlobError::NotServed { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }
}
