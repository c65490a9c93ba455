//! Adds rows to the catalog of a running cluster from outside it. Imports and restores from a backup share these steps.
//!
//! [`Existing`] drops the rows that the cluster has, and [`Appender`] commits the others: steps I3 and I4 of
//! `docs/format/import.md`.

mod existing;

use std::sync::Arc;

use bytes::Bytes;
use skald_catalog::{Change, CommitId, Content, Entry, GRACE, Root, RootCursor, RootOutcome, keys};
use skald_model::{TenantId, Timestamp};
use xxhash_rust::xxh3::xxh3_128_with_seed;

pub use self::existing::Existing;
pub(crate) use self::existing::read_index;
use crate::{
    error::{ImportError, Result},
    retry::retry,
    settings::Destination,
};

/// Uploads of one pack. Each round of garbage collection during an upload costs one, and rounds are an hour apart.
const UPLOADS_MAX: usize = 4;

/// Attempts to create a root. One is lost only if another process has committed.
const COMMITS_MAX: usize = 64;

/// Follows the newest root of a cluster and commits on it.
pub struct Appender {
    destination: Destination,
    cursor: RootCursor,
    ids_drawn: u64,
}

impl Appender {
    /// Creates the only appender of a process, without reading the bucket.
    pub fn new(destination: Destination) -> Self {
        let cursor = RootCursor::new(destination.catalog.clone(), destination.monotonic.clone(), GRACE);
        Self { destination, cursor, ids_drawn: 0 }
    }

    /// The content of the newest root.
    ///
    /// # Errors
    /// If the catalog cannot be read.
    pub async fn refresh(&mut self) -> Result<Arc<Content>> {
        Ok(retry(async || self.cursor.refresh().await.cloned()).await?)
    }

    /// A number that no other call or process returns.
    pub fn new_id(&mut self) -> u128 {
        self.ids_drawn += 1;
        // Inverted, because an import counts its own ids up from the same seed.
        xxh3_128_with_seed(&self.destination.seed.to_le_bytes(), !self.ids_drawn)
    }

    /// Uploads `pack` and commits its `entries`, on a root that passes `check`.
    ///
    /// # Errors
    /// Those of `check` and of the bucket. After [`ImportError::Stale`], the rows must be compared again.
    pub async fn publish(
        &mut self,
        pack: &Bytes,
        entries: impl Fn(&Arc<str>) -> Vec<Entry>,
        check: impl Fn(&Content) -> Result<()>,
    ) -> Result<()> {
        let catalog = self.destination.catalog.clone();
        for _ in 0..UPLOADS_MAX {
            // The root is read before the object exists, so a garbage collection that lists the object raises the floor
            // after this root.
            let prepared = self.refresh().await?;
            check(&prepared)?;
            let key: Arc<str> = keys::segment_key(catalog.shard(), self.now(), self.new_id()).into();
            retry(async || catalog.store().put_long_lived(&key, pack.clone()).await)
                .await
                .map_err(ImportError::destination)?;
            if self.commit(prepared.root(), Change { added: entries(&key), ..Change::default() }, &check).await? {
                return Ok(());
            }
        }
        Err(ImportError::Stale("the compactor's garbage collection ran during every attempt to upload a segment"))
    }

    /// Commits `change` on the newest root. Returns false if it no longer [fits](Change::still_fits).
    ///
    /// # Errors
    /// See [`Self::publish`].
    pub async fn commit(
        &mut self,
        prepared: &Root,
        change: Change,
        check: impl Fn(&Content) -> Result<()>,
    ) -> Result<bool> {
        for _ in 0..COMMITS_MAX {
            let newest = self.refresh().await?;
            if !change.still_fits(prepared, &newest) {
                return Ok(false);
            }
            check(&newest)?;
            // Retries use the same base and commit id, so they recognise a root that an earlier attempt created.
            let id = CommitId(self.new_id());
            let now = self.now();
            let outcome =
                retry(async || self.destination.catalog.commit(&newest, id, now, change.clone()).await).await?;
            if let RootOutcome::Committed(content) = outcome {
                // After a long pause, the create may have reused a generation that was collected meanwhile.
                if !self.cursor.is_fresh() {
                    return Err(ImportError::Stale("a commit to the catalog took too long to be confirmed"));
                }
                self.cursor.committed(content);
                return Ok(true);
            }
        }
        Err(ImportError::Stale("every commit to the catalog conflicted with another process"))
    }

    fn now(&self) -> Timestamp {
        Timestamp(self.destination.clock.now_ns())
    }
}

/// The [`Entry::deletes`] of rows to which only the finished requests of `root` were applied. Pending ones are left to
/// the compactors, because they can still be cancelled.
pub fn deletes_applied(root: &Root, tenant: &TenantId) -> u64 {
    let pending = root.deletes.iter().filter(|request| request.tenant == *tenant && request.is_pending());
    pending.map(|request| request.number - 1).min().unwrap_or(root.generation)
}
