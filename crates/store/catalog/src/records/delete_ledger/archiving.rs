//! Replaces the records of settled requests with one archive, so that a start reads two objects instead of thousands.
//!
//! One call writes an archive, and a later one deletes what it includes. That call has read both copies, and no listing
//! that began before the archive is still running.

use std::time::Duration;

use skald_blob::BlobMeta;
use skald_model::Timestamp;

use super::{
    DeleteLedger,
    archive::{Archive, ArchiveId, COPIES},
    record::{self, Event},
};
use crate::{client::Catalog, error::CatalogError, state::age};

/// An archive is written once this many settled requests are outside of one, or one of them has reached [`LOOSE_AGE`].
const LOOSE_MAX: usize = 16;
const LOOSE_AGE: Duration = Duration::from_hours(30 * 24);

/// The outcome of [`DeleteLedger::archive`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Archived {
    /// Requests in the archive that was written, or 0.
    pub requests: usize,
    /// Objects that were deleted.
    pub deleted: usize,
}

impl DeleteLedger {
    /// Deletes what the latest archive includes, once that is older than `grace`, and writes the next one if it is due.
    /// `now` is the bucket's time. All readers of the ledger must know archives.
    ///
    /// # Errors
    /// If the bucket fails. The next call goes on.
    pub async fn archive(catalog: &Catalog, now: Timestamp, grace: Duration) -> Result<Archived, CatalogError> {
        let mut ledger = Self::default();
        let listed = ledger.read_new_records(catalog).await?;
        let mut archived = Archived::default();
        let latest = ledger.archives.values().max_by_key(|stored| stored.archive.rank()).cloned();
        if let Some(latest) = &latest {
            if latest.copies.len() < COPIES.len() {
                ledger.save_archives(catalog).await?;
                return Ok(archived);
            }
            let is_own =
                |meta: &&BlobMeta| ArchiveId::parse_key(&meta.key).is_some_and(|(id, _)| id == latest.archive.id);
            if listed.iter().filter(is_own).any(|meta| age(Timestamp::from_millis(meta.modified_ms), now) < grace) {
                return Ok(archived);
            }
            let mut keys: Vec<String> = listed.into_iter().map(|meta| meta.key).collect();
            keys.retain(|key| ledger.is_replaced(key, &latest.archive));
            archived.deleted = keys.len();
            // An earlier release would take a request of which only the first record is left for a cancelled one.
            let is_first = |key: &String| matches!(record::parse_key(key), Some((_, Event::Requested)));
            let (first, others): (Vec<String>, Vec<String>) = keys.into_iter().partition(is_first);
            catalog.delete_in_batches(&first).await?;
            catalog.delete_in_batches(&others).await?;
        }
        if let Some(next) = ledger.next_archive(latest.as_ref().map(|latest| &*latest.archive), now) {
            for copy in COPIES {
                catalog.store().put(&next.id.key(copy), next.bytes.clone()).await?;
            }
            archived.requests = next.requests.len();
        }
        Ok(archived)
    }

    /// Whether `latest` includes all of the record or the other archive at `key`.
    fn is_replaced(&self, key: &str, latest: &Archive) -> bool {
        if let Some(record) = record::parse_key(key) {
            return latest.records.contains(&record);
        }
        let other = ArchiveId::parse_key(key).and_then(|(id, _)| self.archives.get(&id));
        other.is_some_and(|other| other.archive.id != latest.id && other.archive.records.is_subset(&latest.records))
    }

    /// The archive of all settled requests, if it is due to follow `latest`.
    fn next_archive(&self, latest: Option<&Archive>, now: Timestamp) -> Option<Archive> {
        let mut settled = Vec::new();
        let mut loose = 0;
        let mut oldest_loose = Timestamp::MAX;
        for (&id, request) in &self.requests {
            let is_cancelled = self.is_cancelled(id);
            if request.is_pending() && !is_cancelled {
                continue;
            }
            let mut events = record::events(request, is_cancelled);
            if !latest.is_some_and(|latest| events.all(|event| latest.records.contains(&(id, event)))) {
                loose += 1;
                oldest_loose = oldest_loose.min(request.finished_at.unwrap_or(request.created_at));
            }
            settled.push((request.clone(), is_cancelled));
        }
        let is_due = loose >= LOOSE_MAX || oldest_loose <= now.earlier_by(LOOSE_AGE);
        is_due.then(|| Archive::new(settled))
    }
}
