//! The sizes at which a read changes its way of fetching. They change its cost, and never its result.

use std::ops::Range;

use skald_segment::SectionEntry;

/// Bounds of [`FetchThresholds::portion_bytes`]. Decoded, the indexes take about nine times as much.
const PORTION_BYTES_MIN: u64 = 1 << 20;
const PORTION_BYTES_MAX: u64 = 8 << 20;
/// Upper bound of [`FetchThresholds::undivided_bytes`]: the indexes of about 800 000 streams.
const UNDIVIDED_BYTES_MAX: u64 = 32 << 20;
/// A portion is at most this fraction of the process's memory.
const PORTION_PART: u64 = 64;

/// Maximum of [`FetchThresholds::window_bytes`]. At 30 ms a round trip, it lets a task read 800 MB a second.
const WINDOW_BYTES_MAX: u64 = 24 << 20;
/// A window is at most this fraction of the process's memory.
const WINDOW_PART: u64 = 32;

/// The thresholds of a querier. A simulation lowers them, so that its few rows take the ways of many.
#[derive(Clone, Copy, Debug)]
pub struct FetchThresholds {
    /// Stored bytes of the indexes that one task loads at a time.
    pub portion_bytes: u64,
    /// Stored bytes of indexes up to which a read that groups many streams by their codes stays one portion.
    pub undivided_bytes: u64,
    /// An index of up to this many streams is read whole. Their blocks cost less than a further request.
    pub whole_streams_max: u64,
    /// Length of the first read of any other index, above zero. It has the list of blocks, and mostly the head.
    pub first_read_bytes: u64,
    /// Pages of up to this many bytes in all are fetched whole. They arrive in less time than another stage takes.
    pub staged_bytes_min: u64,
    /// In a section with no more selected pages, a scan chooses the columns while it plans. Two more jobs for the
    /// stages would cost as much as reading them.
    pub unstaged_pages_max: usize,
    /// Bytes of pages that one read may fetch ahead.
    pub window_bytes: u64,
}

impl FetchThresholds {
    /// Returns the thresholds for a process that may use `memory` bytes.
    pub fn for_memory(memory: u64) -> Self {
        Self {
            portion_bytes: (memory / PORTION_PART).clamp(PORTION_BYTES_MIN, PORTION_BYTES_MAX),
            undivided_bytes: (memory / PORTION_PART).min(UNDIVIDED_BYTES_MAX),
            whole_streams_max: 4096,
            first_read_bytes: 256 << 10,
            staged_bytes_min: 2 << 20,
            unstaged_pages_max: 16,
            window_bytes: (memory / WINDOW_PART).min(WINDOW_BYTES_MAX),
        }
    }

    /// Returns the range that the first read of a section's index needs.
    pub(crate) fn first_read(&self, entry: &SectionEntry) -> Range<u64> {
        let Range { start, end } = entry.index;
        if entry.streams <= self.whole_streams_max { start..end } else { start..end.min(start + self.first_read_bytes) }
    }
}
