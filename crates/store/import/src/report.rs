//! Output of an import: progress events and the report of each day.

use std::{ops::AddAssign, sync::Arc};

use skald_model::TenantId;

/// Receives the events of an import. Called from any thread.
pub type Observer = Arc<dyn Fn(Event) + Send + Sync>;

/// Progress of an import.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Work on a day starts.
    Planned {
        /// The day, counted from 1970.
        day: i64,
        /// Estimated uncompressed bytes that remain, in this day and all earlier ones.
        remaining_bytes: u64,
    },
    /// This many of the remaining bytes have been processed.
    Advanced(u64),
    /// An object of Loki's is missing or damaged, and its lines are not imported. The next run tries it again.
    Damaged {
        /// Key of the object.
        key: String,
        /// The damage.
        reason: String,
    },
    /// Something happened that costs time but no lines.
    Notice(String),
    /// A tenant's day is finished.
    Finished(Box<DayReport>),
}

/// Size of a tenant's day in one place.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Amount {
    /// Distinct streams.
    pub streams: u64,
    /// Lines.
    pub lines: u64,
    /// Uncompressed bytes of lines and metadata.
    pub bytes: u64,
}

/// Chunks that a day's index lists, by their fate in this run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ChunkCounts {
    /// Chunks to fetch. One that spans several days counts in the last.
    pub pending: u64,
    /// Estimated uncompressed bytes of this day in the chunks to fetch.
    pub pending_bytes: u64,
    /// Skipped, because an earlier run imported them.
    pub imported_before: u64,
    /// Skipped, because Loki's retention has expired them.
    pub expired: u64,
    /// Chunks with requested lines that Loki keeps, and that Skald's retention hides or removes whatever their
    /// metadata. Such a chunk may be pending or imported before as well.
    pub past_skald_retention: u64,
    /// Skipped, because they are outside the requested time.
    pub out_of_range: u64,
}

/// Lines that this run has read, by their fate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LineCounts {
    /// Written to Skald.
    pub written: u64,
    /// Dropped as duplicates of a line in another chunk.
    pub duplicates: u64,
    /// Dropped, because Skald stores them already.
    pub present: u64,
    /// Dropped by a delete request of Loki or Skald.
    pub deleted: u64,
    /// Those of `deleted` that only one of Loki 3.7 and 4.0 would delete. The other version still shows them.
    pub deleted_by_one_version: u64,
    /// Those of `written` and `present` that Skald's retention hides. Rules on metadata show only here.
    pub past_skald_retention: u64,
}

/// Report on one tenant's day.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DayReport {
    /// The day, counted from 1970.
    pub day: i64,
    /// The tenant.
    pub tenant: TenantId,
    /// Size according to Loki's index. A chunk that spans several days counts in the first.
    pub index: Amount,
    /// Size of the chunk contents that all runs so far have read, duplicates included.
    pub chunks: Amount,
    /// Size in Skald's catalog, pushed lines included.
    pub skald: Amount,
    /// Fate of the listed chunks.
    pub chunk_counts: ChunkCounts,
    /// Fate of the lines read.
    pub line_counts: LineCounts,
}

/// Requests that an import has made to Loki's bucket, without retries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Requests {
    /// Listings.
    pub lists: u64,
    /// Reads of index files and of the file of delete requests.
    pub index_reads: u64,
    /// Reads of chunks.
    pub chunk_reads: u64,
    /// Bytes read.
    pub bytes: u64,
}

impl AddAssign for Amount {
    fn add_assign(&mut self, other: Self) {
        self.streams += other.streams;
        self.lines += other.lines;
        self.bytes += other.bytes;
    }
}

impl AddAssign for ChunkCounts {
    fn add_assign(&mut self, other: Self) {
        self.pending += other.pending;
        self.pending_bytes += other.pending_bytes;
        self.imported_before += other.imported_before;
        self.expired += other.expired;
        self.past_skald_retention += other.past_skald_retention;
        self.out_of_range += other.out_of_range;
    }
}

impl AddAssign for LineCounts {
    fn add_assign(&mut self, other: Self) {
        self.written += other.written;
        self.duplicates += other.duplicates;
        self.present += other.present;
        self.deleted += other.deleted;
        self.deleted_by_one_version += other.deleted_by_one_version;
        self.past_skald_retention += other.past_skald_retention;
    }
}
