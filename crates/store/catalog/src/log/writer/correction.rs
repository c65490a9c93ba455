//! Decides how a volume must change to agree with the bucket. No I/O.

use std::{fmt, ops::RangeInclusive};

use skald_model::Writer;

use super::inventory::{Inventory, StoredLog};
use crate::records::ClusterId;

/// Identifies a bucket, and tells it from its copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bucket {
    /// Its cluster.
    pub cluster: ClusterId,
    /// Time at which it was created or last put back, in milliseconds since the epoch.
    pub placed_ms: i64,
}

/// What an ingester's volume says about the bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Volume {
    /// Its bucket. A volume without one is claimed.
    pub bucket: Option<Bucket>,
    /// The current log.
    pub writer: Writer,
    /// The last commit in that log.
    pub committed: u64,
    /// Flush id of the next object, if it may have been uploaded.
    pub pending: Option<u128>,
    /// Earlier logs, oldest first, with the positions that readers must cover.
    pub former: Vec<(Writer, u64)>,
}

impl Volume {
    /// All logs with their last commits, oldest first.
    pub fn logs(&self) -> Vec<(Writer, u64)> {
        let mut logs = self.former.clone();
        logs.push((self.writer.clone(), self.committed));
        logs
    }
}

/// The state that a volume must take.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Correction {
    /// Its bucket.
    pub bucket: Bucket,
    /// If set, the volume must flush the rows that it holds under a new writer id.
    pub end: Option<LogEnd>,
    /// Replaces [`Volume::former`]. Includes the current log if that ends.
    pub former: Vec<(Writer, u64)>,
    /// Positions that `former` no longer demands. They must be reported before it is applied.
    pub gaps: Vec<Gap>,
}

/// Commits at the end of a log that a restored bucket lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The log.
    pub writer: Writer,
    /// The missing positions.
    pub seqs: RangeInclusive<u64>,
}

/// The reason why a log cannot be continued.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogEnd {
    /// A compactor has sealed it.
    Sealed,
    /// The position of an upload is consumed or unreadable, and nothing proves that readers got its rows.
    Consumed,
    /// It has objects, or a WAL position, that the volume knows nothing of. The volume may lack acknowledged rows.
    Overtaken,
    /// The next object would lie behind a gap.
    Broken,
}

impl fmt::Display for LogEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Sealed => "a compactor has closed this ingester's sequence of flushed objects",
            Self::Consumed => "the last upload cannot be confirmed",
            Self::Overtaken => "the WAL is older than the bucket, or a copy of it is in use",
            Self::Broken => "the bucket lacks objects that this ingester has flushed",
        })
    }
}

impl Correction {
    /// `wal_end` is the highest WAL position that the volume is known to have had.
    pub(super) fn new(
        bucket: Bucket,
        volume: &Volume,
        wal_end: u64,
        inventory: &Inventory,
        was_restored: bool,
    ) -> Self {
        let mut correction = Self { bucket, end: None, former: Vec::new(), gaps: Vec::new() };
        for log in &inventory.logs {
            let mut need = log.committed;
            if log.writer == volume.writer {
                correction.end = end_of(log, volume.pending, wal_end);
                match correction.end {
                    None => continue,
                    Some(LogEnd::Overtaken) => need = need.max(log.last()),
                    Some(_) => {}
                }
            }
            if was_restored && need == log.committed && log.last_kept() < need {
                need = log.last_kept();
                correction.gaps.push(Gap { writer: log.writer.clone(), seqs: need + 1..=log.committed });
            }
            // Every view in use covers what is collected.
            if need > inventory.root.collected.get(&log.writer) {
                correction.former.push((log.writer.clone(), need));
            }
        }
        correction
    }

    /// Whether `volume` is in another state.
    pub fn changes(&self, volume: &Volume) -> bool {
        self.end.is_some() || volume.bucket != Some(self.bucket) || volume.former != self.former
    }
}

fn end_of(log: &StoredLog, pending: Option<u128>, wal_end: u64) -> Option<LogEnd> {
    let next = log.committed + 1;
    let is_taken = log.last() >= next;
    let may_be_own = pending.is_some_and(|own| log.next_flush_id.is_none_or(|found| found == own));
    let wal_went_on = log.watermark.is_some_and(|watermark| watermark.wal_position > wal_end);
    if wal_went_on || log.last() > next || (is_taken && !may_be_own) {
        return Some(LogEnd::Overtaken);
    }
    if !log.is_complete() {
        return Some(LogEnd::Broken);
    }
    if is_taken {
        // Even with its own flush id, the object may have been created after another one was folded and collected.
        return (log.consumed >= next || log.next_flush_id.is_none()).then_some(LogEnd::Consumed);
    }
    log.is_sealed.then_some(LogEnd::Sealed)
}
