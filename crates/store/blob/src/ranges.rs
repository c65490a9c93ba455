//! Joining of nearby ranges of an object into fewer, larger requests.

use std::ops::Range;

use bytes::Bytes;

/// Maximum gap between joined ranges. Reading the unused bytes (about 3 ms at 100 MB/s) costs less time and money than
/// another request.
pub const RANGE_JOIN_GAP_BYTES: u64 = 256 << 10;

/// Maximum size of a joined request, so that large reads still run in parallel.
pub const RANGE_JOIN_BYTES_MAX: u64 = 8 << 20;

/// The sorted requests that cover `ranges`. Ranges are joined if their gap is at most `gap` and the result is at most
/// `max`. Overlapping ranges are always joined, and empty ones need no request.
pub fn join_ranges(ranges: &[Range<u64>], gap: u64, max: u64) -> Vec<Range<u64>> {
    let mut sorted: Vec<Range<u64>> = ranges.iter().filter(|r| r.start < r.end).cloned().collect();
    sorted.sort_unstable_by_key(|r| (r.start, r.end));
    let mut joined: Vec<Range<u64>> = Vec::with_capacity(sorted.len());
    for range in sorted {
        if let Some(last) = joined.last_mut() {
            let end = last.end.max(range.end);
            let near = range.start <= last.end.saturating_add(gap) && end - last.start <= max;
            if range.start < last.end || near {
                last.end = end;
                continue;
            }
        }
        joined.push(range);
    }
    joined
}

/// Slices `ranges` out of `parts`, the responses for the requests `joined` from [`join_ranges`].
pub fn slice_joined(ranges: &[Range<u64>], joined: &[Range<u64>], parts: &[Bytes]) -> Vec<Bytes> {
    ranges
        .iter()
        .map(|range| {
            if range.start >= range.end {
                return Bytes::new();
            }
            let at = joined.partition_point(|j| j.start <= range.start) - 1;
            let offset = |byte: u64| usize::try_from(byte - joined[at].start).expect("an object fits in memory");
            parts[at].slice(offset(range.start)..offset(range.end))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::single_range_in_vec_init)] // The vectors really hold single ranges.
    use super::*;

    #[test]
    fn joining() {
        // (ranges, gap, max, requests)
        type Case<'a> = (&'a [Range<u64>], u64, u64, &'a [Range<u64>]);
        let table: &[Case<'_>] = &[
            (&[], 5, 100, &[]),
            (&[3..3], 5, 100, &[]),
            (&[0..10, 10..20], 0, 100, &[0..20]),
            (&[0..10, 15..20], 5, 100, &[0..20]),
            (&[0..10, 16..20], 5, 100, &[0..10, 16..20]),
            (&[16..20, 0..10], 6, 100, &[0..20]),
            (&[0..60, 60..120], 5, 100, &[0..60, 60..120]),
            (&[0..60, 59..120], 5, 100, &[0..120]),
            (&[0..50, 10..20, 30..40], 0, 10, &[0..50]),
        ];
        let object = Bytes::from((0..=255u8).collect::<Vec<_>>());
        for (ranges, gap, max, requests) in table {
            let joined = join_ranges(ranges, *gap, *max);
            assert_eq!(&joined, requests, "{ranges:?}");
            let parts: Vec<Bytes> = joined.iter().map(|r| object.slice(r.start as usize..r.end as usize)).collect();
            for (range, got) in ranges.iter().zip(slice_joined(ranges, &joined, &parts)) {
                assert_eq!(got, object.slice(range.start as usize..range.end as usize));
            }
        }
    }
}
