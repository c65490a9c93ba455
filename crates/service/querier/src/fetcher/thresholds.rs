//! The sizes at which a read changes its way of fetching. They change its cost, and never its result.

use std::{ops::Range, time::Duration};

use skald_planner::StoreCost;
use skald_segment::SectionEntry;

/// Bounds of [`FetchThresholds::portion_bytes`]. Decoded, the indexes take about nine times as much.
const PORTION_BYTES: Range<u64> = 1 << 20..8 << 20;
/// Maximum of [`FetchThresholds::read_ahead_bytes`]. At 30 ms a round trip, it lets a task read 800 MB a second.
const READ_AHEAD_BYTES_MAX: u64 = 24 << 20;
/// A read holds at most this fraction of the process's memory in pages, and half as much in stored indexes.
const MEMORY_PART: u64 = 32;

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
    /// Bytes of pages that one read may fetch ahead.
    pub read_ahead_bytes: u64,
    /// Time that a task decodes pages on one worker before it takes others that are free.
    pub alone_for: Duration,
    /// The full-text index is used where a search would read at least this many times its bytes. 0 turns that estimate off.
    pub full_text_gain_min: u64,
    /// Bytes of lines in which a read looks for deleted rows, unless it would restore all of them anyway.
    pub delete_search_bytes: u64,
    /// The costs of the store.
    pub store: StoreCost,
}

impl FetchThresholds {
    /// Returns the thresholds for a process that may use `memory` bytes.
    pub fn new(memory: u64, store: StoreCost) -> Self {
        let index_bytes = memory / MEMORY_PART / 2;
        Self {
            portion_bytes: index_bytes.clamp(PORTION_BYTES.start, PORTION_BYTES.end),
            // The indexes of about 800 000 streams.
            undivided_bytes: index_bytes.min(4 * PORTION_BYTES.end),
            whole_streams_max: 4096,
            first_read_bytes: 256 << 10,
            read_ahead_bytes: (memory / MEMORY_PART).min(READ_AHEAD_BYTES_MAX),
            alone_for: Duration::from_millis(20),
            full_text_gain_min: 1,
            delete_search_bytes: 256 << 20,
            store,
        }
    }

    /// Returns the range that the first read of a section's index needs.
    pub(crate) fn first_read(&self, entry: &SectionEntry) -> Range<u64> {
        let Range { start, end } = entry.index;
        if entry.streams <= self.whole_streams_max { start..end } else { start..end.min(start + self.first_read_bytes) }
    }
}
