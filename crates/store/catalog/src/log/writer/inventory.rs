//! Reads what the bucket has of a volume's logs.

use std::collections::BTreeSet;

use skald_model::Writer;

use crate::{
    client::Catalog, error::CatalogError, keys, log::watermark::WatermarkRecord, state::Root, view::LogObject,
};

/// Size of a SEAL with the longest writer id, rounded up. Larger objects need not be read to rule one out.
const SEAL_BYTES_MAX: u64 = 128;

/// The newest root and some logs.
pub(super) struct Inventory {
    pub(super) root: Root,
    /// Oldest first.
    pub(super) logs: Vec<StoredLog>,
}

/// One log in the bucket.
pub(super) struct StoredLog {
    pub(super) writer: Writer,
    /// The last commit according to the volume.
    pub(super) committed: u64,
    /// Position up to which the root has consumed flushed objects.
    pub(super) consumed: u64,
    /// Positions of the existing flushed objects.
    objects: BTreeSet<u64>,
    pub(super) watermark: Option<WatermarkRecord>,
    pub(super) is_sealed: bool,
    /// Position of the SEAL, if it is listed.
    pub(super) seal: Option<u64>,
    /// Flush id of the object after `committed`, if there is a readable one.
    pub(super) next_flush_id: Option<u128>,
}

impl Inventory {
    /// Reads the logs of these writers, which are given with their last commits.
    pub(super) async fn take(catalog: &Catalog, writers: &[(Writer, u64)]) -> Result<Self, CatalogError> {
        let mut logs = Vec::new();
        for (writer, committed) in writers {
            logs.push(StoredLog::list(catalog, writer, *committed).await?);
        }
        // Read the root after the listings, so that an object deleted meanwhile shows as consumed, not lost.
        let root = catalog.newest_root().await?.unwrap_or_else(|| Root::genesis(catalog.shard()));
        for log in &mut logs {
            let has_ended = root.ended.contains(&log.writer);
            log.consumed = root.consumed.get(&log.writer).saturating_sub(u64::from(has_ended));
            log.is_sealed |= has_ended;
            if has_ended {
                // A late upload can take the place of a retired log's SEAL, where no reader looks.
                log.objects.remove(&(log.consumed + 1));
            }
        }
        Ok(Self { root, logs })
    }

    /// The logs whose last commits are missing.
    pub(super) fn shortened(&self) -> impl Iterator<Item = &StoredLog> {
        self.logs.iter().filter(|log| log.last_kept() < log.committed)
    }

    /// Key of the last commit, or of the root if that object is gone.
    pub(super) fn newest_key(&self) -> Option<String> {
        match self.logs.iter().rfind(|log| log.committed > 0) {
            Some(log) if log.objects.contains(&log.committed) => Some(keys::log_key(&log.writer, log.committed)),
            _ => (self.root.generation > 0).then(|| keys::root_key(self.root.shard, self.root.generation)),
        }
    }
}

impl StoredLog {
    async fn list(catalog: &Catalog, writer: &Writer, committed: u64) -> Result<Self, CatalogError> {
        let watermark = catalog.watermark_record(writer).await?;
        let mut objects = BTreeSet::new();
        let mut seal = None;
        let mut next_flush_id = None;
        for meta in catalog.list_all(&format!("{}{writer}/", keys::LOGS_PREFIX)).await? {
            let Some((_, seq)) = keys::parse_log_key(&meta.key) else { continue };
            let is_next = seq == committed + 1;
            if is_next || meta.size <= SEAL_BYTES_MAX {
                match catalog.log_object(writer, seq).await {
                    Ok(Some(LogObject::Seal)) => {
                        seal = Some(seq);
                        continue;
                    }
                    Ok(Some(LogObject::Flushed(directory))) if is_next => {
                        next_flush_id = directory.commit.as_ref().map(|commit| commit.flush_id);
                    }
                    // A corrupt object occupies its position all the same.
                    Ok(_) | Err(CatalogError::Format { .. } | CatalogError::Segment { .. }) => {}
                    Err(error) if error.is_not_served() => {}
                    Err(error) => return Err(error),
                }
            }
            objects.insert(seq);
        }
        let is_sealed = seal.is_some();
        Ok(Self { writer: writer.clone(), committed, consumed: 0, objects, watermark, is_sealed, seal, next_flush_id })
    }

    /// Position of the last flushed object that is known to have existed.
    pub(super) fn last(&self) -> u64 {
        let recorded = self.watermark.map_or(0, |watermark| watermark.seq);
        self.objects.last().copied().unwrap_or(0).max(self.consumed).max(recorded)
    }

    /// Position of the last of the volume's commits that exists or is consumed.
    pub(super) fn last_kept(&self) -> u64 {
        let listed = self.objects.range(..=self.committed).next_back().copied().unwrap_or(0);
        listed.max(self.consumed.min(self.committed))
    }

    /// Whether the watermark record knows all commits, so that the bucket is not older than the volume.
    pub(super) fn has_current_watermark(&self) -> bool {
        self.watermark.is_some_and(|watermark| watermark.seq >= self.committed)
    }

    /// Whether the watermark record has gone back together with the objects. A copy of a running bucket may have one
    /// object more than its record. A record further behind is merely stale, because an older release wrote the log.
    pub(super) fn has_earlier_watermark(&self) -> bool {
        self.watermark.is_some_and(|watermark| watermark.seq < self.committed && watermark.seq + 1 >= self.last_kept())
    }

    /// Whether the object `seq` exists or is consumed.
    pub(super) fn has(&self, seq: u64) -> bool {
        seq <= self.consumed || self.objects.contains(&seq)
    }

    /// Whether each of the volume's commits exists or is consumed.
    pub(super) fn is_complete(&self) -> bool {
        (self.consumed + 1..=self.committed).all(|seq| self.objects.contains(&seq))
    }
}
