//! Blocks in which text filters are fetched and cached.
//!
//! Different searches need different bytes of a section's filters, but these are usually in the same few blocks, or in
//! blocks fetched along with them.

use std::{collections::BTreeMap, ops::Range};

use bytes::{Bytes, BytesMut};

/// Size of a block. One key for all pages takes a few contiguous KB. Larger blocks would waste reads, and smaller ones
/// would number thousands per GB of lines.
const BLOCK_BYTES: u64 = 16 << 10;

/// The blocks of one section's filters.
pub(super) struct FilterBlocks {
    area: Range<u64>,
}

impl FilterBlocks {
    /// Creates the blocks for filters that occupy `area` of their object.
    pub(super) fn new(area: Range<u64>) -> Self {
        Self { area }
    }

    /// Returns the distinct blocks that cover `ranges`, which must be ascending.
    pub(super) fn of(&self, ranges: &[Range<u64>]) -> Vec<Range<u64>> {
        let mut numbers = Vec::new();
        for range in ranges.iter().filter(|range| !range.is_empty()) {
            numbers.extend(self.number_at(range.start)..=self.number_at(range.end - 1));
        }
        numbers.dedup();
        numbers.into_iter().map(|number| self.block(number)).collect()
    }

    /// Returns the number of the block that contains `offset`.
    fn number_at(&self, offset: u64) -> u64 {
        (offset - self.area.start) / BLOCK_BYTES
    }

    /// Returns the byte range of a block. The last block may be short.
    fn block(&self, number: u64) -> Range<u64> {
        let start = self.area.start + number * BLOCK_BYTES;
        start..(start + BLOCK_BYTES).min(self.area.end)
    }

    /// Extracts `range` from `blocks`, which are keyed by their start offset.
    pub(super) fn cut(&self, blocks: &BTreeMap<u64, Bytes>, range: &Range<u64>) -> Bytes {
        let mut parts = self.of(std::slice::from_ref(range)).into_iter().filter_map(|block| {
            let within = range.start.max(block.start) - block.start..range.end.min(block.end) - block.start;
            Some(blocks.get(&block.start)?.slice(within.start as usize..within.end as usize))
        });
        let first = parts.next().unwrap_or_default();
        if first.len() as u64 == range.end - range.start {
            return first;
        }
        let mut all = BytesMut::from(first);
        parts.for_each(|part| all.extend_from_slice(&part));
        all.freeze()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::single_range_in_vec_init)] // The tables need vectors of one range.
    use super::*;

    #[test]
    fn ranges_come_out_of_their_blocks() {
        const B: u64 = BLOCK_BYTES;
        let object: Bytes = (0..4 * B).map(|at| (at % 251) as u8).collect();
        let blocks = FilterBlocks::new(100..3 * B);
        let (first, second, last) = (100..100 + B, 100 + B..100 + 2 * B, 100 + 2 * B..3 * B);
        let table = [
            (vec![], vec![]),
            (vec![100..100], vec![]),
            (vec![100..101, 200..100 + B], vec![first.clone()]),
            (vec![200..300, 3 * B - 1..3 * B], vec![first.clone(), last.clone()]),
            (vec![99 + B..101 + B, 102 + B..103 + B], vec![first.clone(), second.clone()]),
            (vec![100..3 * B], vec![first, second, last]),
        ];
        let bytes = |range: &Range<u64>| object.slice(range.start as usize..range.end as usize);
        for (ranges, expect) in table {
            let covering = blocks.of(&ranges);
            assert_eq!(covering, expect, "{ranges:?}");
            let covering = covering.iter().map(|block| (block.start, bytes(block))).collect();
            for range in &ranges {
                assert_eq!(blocks.cut(&covering, range), bytes(range), "{range:?}");
            }
        }
    }
}
