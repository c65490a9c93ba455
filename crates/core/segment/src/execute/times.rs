//! Selects the rows of a page by stream and time.

use std::ops::Range;

use bytes::Bytes;
use skald_model::{TimeSet, Timestamp, coverage::Mark};

use super::selection::Selection;
use crate::{
    error::{Fault, SegmentError},
    indexes::{histogram::Histogram, minutes},
    object::entry::is_before,
    plan::Precision,
    select::{Fetched, PageRead, PlannedChunk, demoted::true_ranges},
};

impl PageRead {
    /// Returns the rows that the streams, the times and the tests of demoted labels select. Their times have the planned
    /// `precision`.
    pub(crate) fn select(&self, fetched: Fetched<'_>, precision: Precision) -> Result<Selection, SegmentError> {
        let (timestamps, times) = match (precision, &self.minutes) {
            (Precision::Ignored, _) => {
                (vec![self.span.0.0; self.rows], &TimeSet::from((Timestamp::MIN, Timestamp::MAX)))
            }
            (Precision::Minute, Some(runs)) => (self.minutes_of_rows(runs, fetched)?, &*self.times),
            _ => (self.timestamps(fetched)?, &*self.times),
        };
        let selected = self.selected_ranges(times, &timestamps, self.passing(fetched)?.as_deref());
        let selected: Vec<_> = selected.into_iter().map(|(_, rows)| rows).collect();
        Ok(Selection::of(timestamps, &selected))
    }

    /// Returns the timestamp of each row of the page.
    pub(crate) fn timestamps(&self, fetched: Fetched<'_>) -> Result<Vec<i64>, SegmentError> {
        self.numbers(self.timestamps_chunk()?, fetched)
    }

    /// Checks that the runs of minutes, if the page has any, agree with its timestamps. `fetch` returns the bytes of a range
    /// of the object.
    ///
    /// # Errors
    /// If they disagree, or either is corrupt.
    pub(crate) fn check_minutes(&self, fetch: impl Fn(&Range<u64>) -> Bytes) -> Result<(), SegmentError> {
        let Some(runs) = &self.minutes else { return Ok(()) };
        let mut ranges = [runs.range(), self.timestamps_chunk()?.range()];
        ranges.sort_unstable_by_key(|range| range.start);
        let bytes = ranges.each_ref().map(fetch);
        let fetched = Fetched::new(&ranges, &bytes);
        let minutes = |times: Vec<i64>| times.into_iter().map(|time| Histogram::minute(Timestamp(time)));
        if minutes(self.minutes_of_rows(runs, fetched)?).eq(minutes(self.timestamps(fetched)?)) {
            Ok(())
        } else {
            Err(self.fail_whole(Fault::Malformed("minutes and timestamps disagree")))
        }
    }

    fn minutes_of_rows(&self, runs: &PlannedChunk, fetched: Fetched<'_>) -> Result<Vec<i64>, SegmentError> {
        let raw = self.raw(runs, fetched)?;
        Mark::Minutes.hit();
        minutes::take(runs.chunk.encoding, &raw, self.rows, self.span).map_err(|fault| self.fail(fault, runs))
    }

    /// Returns the selected rows within `times`, given the page's `timestamps` and its `passing` rows. Each range
    /// comes with the position of its stream in the selection.
    pub(super) fn selected_ranges(
        &self,
        times: &TimeSet,
        timestamps: &[i64],
        passing: Option<&[bool]>,
    ) -> Vec<(usize, Range<usize>)> {
        let mut picked = Vec::with_capacity(self.selection.len());
        for (position, mut rest) in self.selection.rows().enumerate() {
            let mut ranges = times.ranges();
            while let Some(&next) = timestamps[rest.clone()].first() {
                // A metric query may have a time range for each step, of which a short stream meets one or two.
                ranges = &ranges[ranges.partition_point(|(_, to)| !is_before(next, *to))..];
                let Some((from, to)) = ranges.split_off_first() else { break };
                let start = rest.start + timestamps[rest.clone()].partition_point(|&t| t < from.0);
                let end = start + timestamps[start..rest.end].partition_point(|&t| is_before(t, *to));
                match passing {
                    None if start < end => picked.push((position, start..end)),
                    None => {}
                    Some(passing) => picked.extend(true_ranges(passing, start..end).map(|range| (position, range))),
                }
                rest.start = end;
            }
        }
        picked
    }
}
