//! Chooses the requests for the pages of one input. No I/O.
//!
//! In segment format 2, a few pages have a piece in every lane of their group. Bridging all gaps between these would fetch the
//! whole group, of every input and for every slice.

use std::ops::Range;

use skald_blob::{RANGE_JOIN_BYTES_MAX, RANGE_JOIN_GAP_BYTES, join_ranges};

/// Returns the requests for `ranges`. They bridge the widest gaps with which they return at most `allowance` bytes, or twice
/// the bytes of `ranges`.
pub(super) fn requests(ranges: &[Range<u64>], allowance: u64) -> Vec<Range<u64>> {
    let needed = join_ranges(ranges, 0, RANGE_JOIN_BYTES_MAX);
    let bytes_max = allowance.max(2 * bytes(&needed));
    let gaps = std::iter::successors(Some(RANGE_JOIN_GAP_BYTES), |gap| (*gap > 1).then_some(gap / 2));
    let mut joined = gaps.map(|gap| join_ranges(&needed, gap, RANGE_JOIN_BYTES_MAX));
    let fitting = joined.find(|requests| bytes(requests) <= bytes_max);
    fitting.unwrap_or_else(|| needed.clone())
}

/// Returns the total length of `ranges`.
pub(super) fn bytes(ranges: &[Range<u64>]) -> u64 {
    ranges.iter().map(|range| range.end - range.start).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_are_bridged_as_far_as_the_memory_allows() {
        // Twenty narrow lanes of 100 pages, then ten wide ones, with this many bytes a page.
        let widths = [100; 20].into_iter().chain([2000; 10]);
        let lanes: Vec<(u64, u64)> =
            widths.scan(0, |start, width| Some((std::mem::replace(start, *start + 100 * width), width))).collect();
        // pages, allowance, requests
        for (pages, allowance, count) in [(100, 0, 1), (60, 0, 1), (5, 4 << 20, 1), (5, 1 << 20, 10), (5, 0, 30)] {
            let pieces =
                |page: u64| lanes.iter().map(move |(start, width)| start + page * width..start + (page + 1) * width);
            let ranges: Vec<_> = (0..pages).flat_map(pieces).collect();
            let requests = requests(&ranges, allowance);
            assert_eq!(requests.len(), count, "{pages} pages, {allowance} bytes");
            assert!(bytes(&requests) <= allowance.max(2 * bytes(&ranges)));
            assert!(
                ranges.iter().all(|range| requests.iter().any(|it| it.start <= range.start && range.end <= it.end))
            );
        }
    }
}
