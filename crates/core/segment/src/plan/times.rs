//! Chooses the cheapest chunk that gives the times of a page's rows precisely enough.

use std::ops::Range;

use crate::{
    error::SegmentError,
    indexes::histogram::Histogram,
    object::page::Column,
    select::{FetchedPage, PlannedChunk},
};

/// The precision that an operation needs of the times of rows. The answer may be more precise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Precision {
    /// Their timestamps.
    Exact,
    /// Some time within the minute of each, which includes its end and excludes its start.
    Minute,
    /// None. The rows of all times are selected, and get the first time of [`PageRead::span`](crate::PageRead::span).
    Ignored,
}

/// Adds the chunks that select the rows to `ranges`, and returns the precision of their times.
pub(super) fn plan(
    page: &FetchedPage<'_>,
    wanted: Precision,
    ranges: &mut Vec<Range<u64>>,
) -> Result<Precision, SegmentError> {
    let read = page.read;
    read.check_encoding()?;
    let (chunk, precision) = match (wanted, &read.minutes) {
        (Precision::Ignored, _) => (None, wanted),
        (Precision::Minute, Some(runs)) if prefers(runs, page) => (Some(runs), wanted),
        _ => (Some(read.timestamps_chunk()?), Precision::Exact),
    };
    ranges.extend(chunk.into_iter().chain(read.tested_chunks()).map(PlannedChunk::range));
    Ok(precision)
}

/// Returns whether the `runs` of minutes select the same rows as the timestamps, and cost no further fetch than the timestamps.
fn prefers(runs: &PlannedChunk, FetchedPage { read, fetched, .. }: &FetchedPage<'_>) -> bool {
    let has_timestamps = read.chunk(Column::Timestamps).is_some_and(|planned| fetched.has(&planned.range()));
    let (first, last) = read.span;
    let ranges = read.times.ranges();
    let reaching = &ranges[ranges.partition_point(|(_, to)| *to <= first)..];
    let borders = reaching.iter().flat_map(|&(from, to)| [from, to]).take_while(|border| *border <= last);
    let mut last_times = borders.filter(|border| first < *border).map(|border| border.saturating_add(-1));
    (fetched.has(&runs.range()) || !has_timestamps) && last_times.all(|time| Histogram::minute(time) == time)
}
