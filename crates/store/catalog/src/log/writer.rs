//! A writer's side of the protocol: checks that its volume agrees with the bucket, and that readers see its commits.
//!
//! A successful create proves little. The key is also free if its object was folded and garbage-collected, or if the
//! bucket was put back to an earlier state, and readers look at neither position. So a commit counts only if two things
//! hold after the create:
//!
//! - A check found the position unconsumed less than half the grace period ago, so it cannot have been collected.
//! - The previous object still exists, so the bucket was not put back.
//!
//! Otherwise the writer checks again. `inventory` reads a log, and `correction` compares it with the volume. `remedy`
//! is for objects that the bucket has lost after their commit.

mod correction;
mod inventory;
mod remedy;

use std::time::Duration;

use skald_blob::BlobError;
use skald_model::{LogPosition, SegmentFormat, Writer};
use skald_runtime::MonotonicClock;
use skald_segment::Directory;

pub use correction::{Bucket, Correction, Gap, LogEnd, Volume};
pub use remedy::Remedy;

use super::{FlushBody, FlushOutcome, outline::Registration, watermark::WatermarkRecord};
use crate::{client::Catalog, error::CatalogError, keys, records::ClusterId};
use inventory::{Inventory, StoredLog};

/// Shortest time between two writes of the watermark record for the WAL position alone.
const PROGRESS_INTERVAL: Duration = Duration::from_mins(1);

/// Outcome of [`LogWriter::commit`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CommitOutcome {
    /// Readers see the object, so the volume may drop its rows.
    Committed,
    /// Like `Committed`, but the object is that of an earlier attempt, and may have another directory.
    Found,
    /// The volume must keep the rows and apply the correction before the next attempt.
    Refused(Correction),
}

/// Commits the flushes of one volume, for the lifetime of one process.
pub struct LogWriter {
    catalog: Catalog,
    clock: MonotonicClock,
    grace: Duration,
    proposed: ClusterId,
    /// The format in the cluster id as last read, or else the one for a new id. The watermark record keeps a copy.
    default_format: SegmentFormat,
    agreement: Option<Agreement>,
    registration: Option<Registration>,
    /// See [`Self::with_directory_created_at`].
    directory_created_ms: i64,
    /// The newest root at the last check that found the end of every log.
    generation: Option<u64>,
    /// Whether the last check missed the end of a log. The bucket may be in the middle of a restore.
    lacks_objects: bool,
    /// Whether the bucket did not even know a writer that has commits.
    lacked_registration: bool,
    /// The highest WAL position that this volume can have written to a watermark record.
    wal_end: u64,
    /// Time before which a new WAL position is not worth a request.
    progress_due_at: Duration,
}

/// A check that found nothing to change.
struct Agreement {
    writer: Writer,
    checked_at: Duration,
    /// Key of a recent object, which a bucket would lack if it was put back to before the last commit.
    anchor: String,
    cluster: ClusterId,
    /// The watermark record as it is in the bucket.
    watermark: Option<WatermarkRecord>,
}

impl LogWriter {
    /// Creates a writer for a bucket that keeps consumed objects for `grace`. A new bucket gets the id `proposed`.
    pub fn new(catalog: Catalog, clock: MonotonicClock, grace: Duration, proposed: ClusterId) -> Self {
        Self {
            catalog,
            clock,
            grace,
            proposed,
            default_format: SegmentFormat::NEWEST,
            agreement: None,
            registration: None,
            directory_created_ms: 0,
            generation: None,
            lacks_objects: false,
            lacked_registration: false,
            wal_end: 0,
            progress_due_at: Duration::ZERO,
        }
    }

    /// States when the directory of a bucket on a file system was created. This shows a restore that has preserved the
    /// modification times.
    #[must_use]
    pub fn with_directory_created_at(self, directory_created_ms: i64) -> Self {
        Self { directory_created_ms, ..self }
    }

    /// States where the WAL ended at the start. A watermark record beyond that shows that the volume was rolled back.
    #[must_use]
    pub fn with_wal_end(self, wal_end: u64) -> Self {
        Self { wal_end, ..self }
    }

    /// Compares `volume` with the bucket, and registers its writer.
    ///
    /// # Errors
    /// [`CatalogError::ForeignVolume`], in which case nothing was written, or a failure of the bucket.
    pub async fn check(&mut self, volume: &Volume) -> Result<Correction, CatalogError> {
        self.agreement = None;
        self.registration = None;
        let checked_at = self.clock.now();
        let cluster = self.join_cluster(volume).await?;
        let inventory = Inventory::take(&self.catalog, &volume.logs()).await?;
        // The registration of a retired log is deleted on purpose.
        self.lacked_registration &= !inventory.root.is_retired(&volume.writer);
        let id_modified_ms = match self.catalog.store().head(keys::CLUSTER_KEY).await {
            // A listing may have a more precise time, which would look like a restore.
            Err(BlobError::NotServed { .. }) => volume.bucket.map_or(0, |known| known.placed_ms),
            meta => meta?.modified_ms,
        };
        let bucket = Bucket { cluster, placed_ms: id_modified_ms.max(self.directory_created_ms) };
        self.lacks_objects = inventory.shortened().next().is_some();
        let was_restored = self.lacks_objects && self.was_restored(volume, bucket, &inventory);
        if !self.lacks_objects {
            self.generation = Some(inventory.root.generation);
        }
        let correction = Correction::new(bucket, volume, self.wal_end, &inventory, was_restored);
        if !correction.changes(volume) {
            let anchor = inventory.newest_key().unwrap_or_else(|| keys::writer_key(&volume.writer));
            let watermark = inventory.logs.last().and_then(|log| log.watermark);
            self.agreement = Some(Agreement { writer: volume.writer.clone(), checked_at, anchor, cluster, watermark });
        }
        Ok(correction)
    }

    /// Creates the object after `volume.committed` from `body`, whose footer has `flush_id` and `directory`.
    ///
    /// # Errors
    /// As for [`Self::check`], or if the outcome stays unknown. The caller must retry with the same rows.
    pub async fn commit(
        &mut self,
        volume: &Volume,
        flush_id: u128,
        directory: &Directory,
        body: FlushBody<'_>,
    ) -> Result<CommitOutcome, CatalogError> {
        // Garbage collection deletes a log's objects in order, so only the previous one shows that it has not passed.
        let previous = keys::log_key(&volume.writer, volume.committed);
        if self.anchor(volume) != Some(previous.as_str())
            && let Some(correction) = self.changes(volume).await?
        {
            return Ok(CommitOutcome::Refused(correction));
        }
        let seq = volume.committed + 1;
        let key = keys::log_key(&volume.writer, seq);
        let position = LogPosition { writer: volume.writer.clone(), seq };
        let registered = self.catalog.register_flush(self.registration.take(), &position, directory).await;
        // The bucket may come back from an outage in another state.
        self.registration = Some(registered.inspect_err(|_| self.agreement = None)?);
        let created = self.catalog.commit_flush(&volume.writer, seq, flush_id, body).await;
        let created = created.inspect_err(|_| self.agreement = None)?;
        let is_own = created != FlushOutcome::Fenced;
        if !is_own || !self.still_agrees(volume).await? {
            if let Some(correction) = self.changes(volume).await? {
                return Ok(CommitOutcome::Refused(correction));
            }
            if !is_own || self.catalog.metadata(&key).await?.is_none() {
                return Err(CatalogError::Unsettled { key });
            }
        }
        // Before the volume notes the commit, so that only a restore leaves the record behind the volume.
        self.raise_watermark(seq, 0).await?;
        if let Some(agreement) = &mut self.agreement {
            agreement.anchor = key;
        }
        Ok(if created == FlushOutcome::Found { CommitOutcome::Found } else { CommitOutcome::Committed })
    }

    /// Checks an idle log, usually with one request. Returns a correction if the volume must change.
    ///
    /// # Errors
    /// As for [`Self::check`].
    pub async fn probe(&mut self, volume: &Volume) -> Result<Option<Correction>, CatalogError> {
        if !self.lacks_objects && self.still_agrees(volume).await? {
            return Ok(None);
        }
        self.changes(volume).await
    }

    /// Brings the watermark record up to date, after a probe without a correction. Writes a new `wal_position` at most
    /// once a minute.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn note_progress(&mut self, volume: &Volume, wal_position: u64) -> Result<(), CatalogError> {
        let now = self.clock.now();
        let due_position = if now >= self.progress_due_at { wal_position } else { 0 };
        if self.raise_watermark(volume.committed, due_position).await? {
            self.progress_due_at = now + PROGRESS_INTERVAL;
        }
        Ok(())
    }

    /// Makes the watermark record of the agreed log reach both positions. Returns whether that took a write.
    async fn raise_watermark(&mut self, seq: u64, wal_position: u64) -> Result<bool, CatalogError> {
        let Some(agreement) = &mut self.agreement else { return Ok(false) };
        let (cluster, default_format) = (agreement.cluster, self.default_format);
        let outline_seq = self.registration.as_ref().map_or(0, Registration::last_outline_seq);
        let mut watermark = WatermarkRecord { cluster, seq, wal_position, default_format, outline_seq };
        if let Some(stored) = agreement.watermark {
            watermark.seq = seq.max(stored.seq);
            watermark.outline_seq = outline_seq.max(stored.outline_seq);
            watermark.wal_position = wal_position.max(stored.wal_position);
        }
        if agreement.watermark == Some(watermark) {
            return Ok(false);
        }
        // A write that fails may arrive all the same.
        self.wal_end = self.wal_end.max(wal_position);
        self.catalog.store().put(&keys::watermark_key(&agreement.writer), watermark.encode()).await?;
        agreement.watermark = Some(watermark);
        Ok(true)
    }

    /// Like [`Self::check`], but returns a correction only if the volume must change.
    ///
    /// # Errors
    /// As for [`Self::check`].
    pub async fn changes(&mut self, volume: &Volume) -> Result<Option<Correction>, CatalogError> {
        let correction = self.check(volume).await?;
        Ok(correction.changes(volume).then_some(correction))
    }

    /// The anchor of the last agreement, unless that is too old or about another log.
    fn anchor(&self, volume: &Volume) -> Option<&str> {
        let agreement = self.agreement.as_ref()?;
        let is_fresh = self.clock.now().saturating_sub(agreement.checked_at) < self.grace / 2;
        (is_fresh && agreement.writer == volume.writer).then_some(agreement.anchor.as_str())
    }

    async fn still_agrees(&self, volume: &Volume) -> Result<bool, CatalogError> {
        let Some(anchor) = self.anchor(volume) else { return Ok(false) };
        match self.catalog.has_object(anchor).await {
            Err(error) if error.is_not_served() => Ok(false),
            found => found,
        }
    }

    /// The first step of a check: makes sure that the volume may use the bucket, and returns the bucket's cluster id.
    ///
    /// # Errors
    /// As for [`Self::check`].
    pub async fn join_cluster(&mut self, volume: &Volume) -> Result<ClusterId, CatalogError> {
        let own = volume.bucket.map(|bucket| bucket.cluster);
        let stored = self.catalog.read_cluster().await?;
        let bucket = stored.map(|(id, _)| id);
        // A registration identifies the bucket as well, so a lost or corrupt id locks nobody out.
        let is_registered = self.catalog.metadata(&keys::writer_key(&volume.writer)).await?.is_some();
        if let Some(own) = own
            && bucket != Some(own)
            && !is_registered
        {
            let bucket = bucket.map_or_else(|| "no cluster".to_owned(), |id| format!("cluster {id}"));
            return Err(CatalogError::ForeignVolume { volume: own.to_string(), bucket });
        }
        if !is_registered {
            self.lacked_registration |= volume.committed > 0;
            self.catalog.register_writer(&volume.writer).await?;
        }
        let (id, default_format) = match (stored, own) {
            (Some(stored), _) => stored,
            (None, Some(own)) => {
                let copy = self.catalog.watermark_record(&volume.writer).await?;
                self.catalog.name_cluster(own, copy.map_or(self.default_format, |copy| copy.default_format)).await?
            }
            (None, None) => self.catalog.name_cluster(self.proposed, self.default_format).await?,
        };
        self.default_format = default_format;
        Ok(id)
    }

    /// Whether there is proof that a bucket which lacks the end of a log was put back. Without it, readers must go on
    /// missing the objects.
    fn was_restored(&self, volume: &Volume, bucket: Bucket, inventory: &Inventory) -> bool {
        if inventory.shortened().all(StoredLog::has_current_watermark) {
            return false;
        }
        let was_created_anew = volume.bucket.is_some_and(|known| known != bucket);
        let has_earlier_root = self.generation.is_some_and(|known| inventory.root.generation < known);
        let predates_writer = self.lacked_registration && inventory.logs.last().is_some_and(|log| log.last() == 0);
        was_created_anew
            || has_earlier_root
            || predates_writer
            || inventory.shortened().any(StoredLog::has_earlier_watermark)
    }
}

#[cfg(test)]
mod tests;
