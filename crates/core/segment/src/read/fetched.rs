//! The bytes of a page that one run of an operation has at hand.

use std::{cell::RefCell, ops::Range};

use bytes::Bytes;

use super::PlannedChunk;

/// Some ranges of an object, with their bytes.
#[derive(Clone, Copy)]
pub(super) struct Fetched<'a> {
    /// Their starts and their ends both ascend.
    pub(super) ranges: &'a [Range<u64>],
    pub(super) bytes: &'a [Bytes],
    /// In a dry run, the ranges that the operation would have read so far.
    pub(super) noted: Option<&'a RefCell<Vec<Range<u64>>>>,
}

impl<'a> Fetched<'a> {
    pub(super) fn new(ranges: &'a [Range<u64>], bytes: &'a [Bytes]) -> Self {
        Self { ranges, bytes, noted: None }
    }

    pub(super) fn is_dry_run(self) -> bool {
        self.noted.is_some()
    }

    /// Notes that the operation reads `ranges`, if this is a dry run.
    pub(super) fn note(self, ranges: impl IntoIterator<Item = Range<u64>>) {
        if let Some(noted) = self.noted {
            noted.borrow_mut().extend(ranges);
        }
    }

    /// Returns whether all of `range` was supplied.
    pub(super) fn has(self, range: &Range<u64>) -> bool {
        range.is_empty() || self.position(range).is_some()
    }

    /// Returns the stored bytes of a chunk, if they are at hand.
    pub(super) fn get(self, planned: &PlannedChunk) -> Option<Bytes> {
        let range = planned.range();
        // No range is fetched for the chunk of lines that are all empty.
        if range.is_empty() {
            return Some(Bytes::new());
        }
        let position = self.position(&range)?;
        let offset = self.ranges[position].start;
        let within = (range.start - offset) as usize..(range.end - offset) as usize;
        self.bytes.get(position).filter(|bytes| within.end <= bytes.len()).map(|bytes| bytes.slice(within))
    }

    /// Returns the parts of a chunk that are at hand, each with its offset in the chunk.
    pub(super) fn parts(self, planned: &PlannedChunk) -> Vec<(usize, Bytes)> {
        let reaching = self.ranges.iter().zip(self.bytes).filter(|(range, _)| range.end > planned.offset);
        let parts = reaching.map(|(range, bytes)| {
            let before = bytes.len().min(planned.offset.saturating_sub(range.start) as usize);
            (range.start.saturating_sub(planned.offset) as usize, bytes.slice(before..))
        });
        parts.collect()
    }

    fn position(self, range: &Range<u64>) -> Option<usize> {
        let position = self.ranges.partition_point(|held| held.start <= range.start).checked_sub(1)?;
        (range.end <= self.ranges[position].end).then_some(position)
    }
}
