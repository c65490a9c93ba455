//! The units in which the bytes of pages are cached, and the requests that fetch them. Pure.

use std::ops::Range;

use bytes::{Bytes, BytesMut};
use skald_blob::{RANGE_JOIN_BYTES_MAX, RANGE_JOIN_GAP_BYTES, join_ranges};

/// Size of a block. Larger ones would waste more at the ends of each lane, and each is a file of the disk cache.
const BLOCK_BYTES: u64 = 32 << 10;

/// Gaps between blocks are fetched, the smallest first, up to one byte for this many bytes of blocks.
const BYTES_PER_GAP_BYTE: u64 = 2;

/// Widest gap that is fetched for the other tasks of a query. If they run elsewhere, it must cost no more than the requests
/// that it saves.
const SHARED_GAP_BYTES_MAX: u64 = 2 * RANGE_JOIN_GAP_BYTES;

/// The way in which ranges of a section are cached.
#[derive(Clone, Debug)]
pub(crate) enum Units {
    /// Each range by itself. For pages that lie one after the other, of which queries ask for the same few ranges.
    Ranges,
    /// Like `Ranges`, for the parts of an index. Pages cannot push them out of the cache.
    IndexParts,
    /// Equal blocks of this area of the object. For lanes, in which a page's part of a column may have a few bytes.
    Blocks(Range<u64>),
}

impl Units {
    /// Returns the units that cover `ranges`.
    pub(super) fn covering(&self, ranges: &[Range<u64>]) -> Vec<Range<u64>> {
        let Self::Blocks(area) = self else { return ranges.to_vec() };
        let mut starts: Vec<u64> = ranges.iter().flat_map(|range| block_starts(area, range)).collect();
        starts.sort_unstable();
        starts.dedup();
        starts.into_iter().map(|start| start..(start + BLOCK_BYTES).min(area.end)).collect()
    }

    /// Returns the ascending requests that fetch `units` from the bucket. No unit is divided.
    pub(super) fn requests(&self, units: &[Range<u64>]) -> Vec<Range<u64>> {
        let gap = match self {
            Self::Ranges | Self::IndexParts => RANGE_JOIN_GAP_BYTES,
            Self::Blocks(_) => widest_gap(units, RANGE_JOIN_GAP_BYTES, total_bytes(units) / BYTES_PER_GAP_BYTE),
        };
        join_ranges(units, gap, RANGE_JOIN_BYTES_MAX)
    }

    /// Returns the blocks in the smallest gaps between the ascending `units`, of up to `factor` times their bytes.
    pub(super) fn between(&self, units: &[Range<u64>], factor: u64) -> Vec<Range<u64>> {
        if factor == 0 || !matches!(self, Self::Blocks(_)) {
            return Vec::new();
        }
        let widest = widest_gap(units, SHARED_GAP_BYTES_MAX, total_bytes(units) * factor);
        let gaps = units.windows(2).map(|pair| pair[0].end..pair[1].start);
        self.covering(&gaps.filter(|gap| gap.end - gap.start <= widest).collect::<Vec<_>>())
    }

    /// Returns the bytes of `ranges`, from the `units` that cover them and their `values`. A range that leaves the area
    /// is cut short, which its decoder reports.
    pub(super) fn cut(&self, ranges: &[Range<u64>], units: &[Range<u64>], values: Vec<Bytes>) -> Vec<Bytes> {
        if !matches!(self, Self::Blocks(_)) {
            return values;
        }
        ranges.iter().map(|range| cut_from_blocks(range, units, &values)).collect()
    }
}

fn block_starts(area: &Range<u64>, range: &Range<u64>) -> impl Iterator<Item = u64> + use<> {
    let start = range.start.max(area.start);
    let end = range.end.min(area.end);
    let first = if start < end { start - (start - area.start) % BLOCK_BYTES } else { end };
    (first..end).step_by(BLOCK_BYTES as usize)
}

/// Returns the widest gap between the ascending `blocks`, up to `gap_max`, that fits into `room` with all narrower ones.
fn widest_gap(blocks: &[Range<u64>], gap_max: u64, mut room: u64) -> u64 {
    let mut gaps: Vec<u64> = blocks.windows(2).map(|pair| pair[1].start - pair[0].end).collect();
    gaps.retain(|gap| (1..=gap_max).contains(gap));
    gaps.sort_unstable();
    let mut widest = 0;
    for equal in gaps.chunk_by(|a, b| a == b) {
        let Some(left) = room.checked_sub(equal.iter().sum()) else { break };
        room = left;
        widest = equal[0];
    }
    widest
}

fn cut_from_blocks(range: &Range<u64>, blocks: &[Range<u64>], values: &[Bytes]) -> Bytes {
    let first = blocks.partition_point(|block| block.end <= range.start);
    let touched = blocks[first..].iter().zip(&values[first..]).take_while(|(block, _)| block.start < range.end);
    let mut parts = touched.map(|(block, value)| {
        // A cache may have returned a value of the wrong length.
        let within = |offset: u64| (offset.saturating_sub(block.start) as usize).min(value.len());
        value.slice(within(range.start)..within(range.end))
    });
    let head = parts.next().unwrap_or_default();
    let Some(second) = parts.next() else { return head };
    let mut joined = BytesMut::with_capacity((range.end - range.start) as usize);
    [head, second].into_iter().chain(parts).for_each(|part| joined.extend_from_slice(&part));
    joined.freeze()
}

/// Returns the sum of the lengths of `ranges`.
pub(crate) fn total_bytes(ranges: &[Range<u64>]) -> u64 {
    ranges.iter().map(|range| range.end - range.start).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    const B: u64 = BLOCK_BYTES;

    #[test]
    fn any_ranges_come_out_of_their_blocks() {
        let object: Bytes = (0..5 * B).map(|at| (at % 251) as u8).collect();
        let bytes = |range: &Range<u64>| object.slice(range.start as usize..range.end as usize);
        let units = Units::Blocks(100..4 * B);
        let offsets = [100, 101, B + 99, B + 100, B + 101, 3 * B, 3 * B + 100, 4 * B];
        let ranges = offsets.iter().flat_map(|&start| offsets.iter().map(move |&end| start..end.max(start)));
        let ranges: Vec<_> = ranges.collect();
        for (first, second) in ranges.iter().flat_map(|first| ranges.iter().map(move |second| (first, second))) {
            let pair = [first.clone(), second.clone()];
            let blocks = units.covering(&pair);
            assert!(blocks.iter().all(|block| pair.iter().any(|r| r.start < block.end && block.start < r.end)));
            assert_eq!(units.cut(&pair, &blocks, blocks.iter().map(bytes).collect()), pair.each_ref().map(bytes));
        }
    }

    #[test]
    fn blocks_for_other_tasks_fill_the_smallest_gaps() {
        // The numbers of the blocks, the factor, and the numbers of the further blocks.
        type Case<'a> = (&'a [u64], u64, &'a [u64]);
        let cases: [Case<'_>; 5] = [
            (&[0, 2], 0, &[]),
            (&[0, 1, 3], 1, &[2]),
            (&[0, 3, 10], 1, &[1, 2]),
            (&[0, 3, 10], 3, &[1, 2, 4, 5, 6, 7, 8, 9]),
            (&[0, 18], 15, &[]),
        ];
        let blocks = |numbers: &[u64]| numbers.iter().map(|number| number * B..(number + 1) * B).collect::<Vec<_>>();
        for (numbers, factor, expected) in cases {
            assert_eq!(Units::Blocks(0..u64::MAX).between(&blocks(numbers), factor), blocks(expected), "{numbers:?}");
            assert!(Units::Ranges.between(&blocks(numbers), factor).is_empty());
        }
    }

    #[test]
    fn the_smallest_gaps_are_fetched_while_they_add_little() {
        // The numbers of the blocks, and the first and the end of each request.
        type Case<'a> = (&'a [u64], &'a [(u64, u64)]);
        let cases: [Case<'_>; 5] = [
            (&[], &[]),
            (&[0, 1, 2], &[(0, 3)]),
            (&[0, 2], &[(0, 3)]),
            (&[0, 3], &[(0, 1), (3, 4)]),
            (&[0, 1, 3, 4, 7, 8, 12], &[(0, 9), (12, 13)]),
        ];
        for (numbers, expected) in cases {
            let blocks: Vec<_> = numbers.iter().map(|number| number * B..(number + 1) * B).collect();
            let requests = Units::Blocks(0..u64::MAX).requests(&blocks);
            assert!(requests.into_iter().eq(expected.iter().map(|(start, end)| start * B..end * B)), "{numbers:?}");
        }
    }
}
