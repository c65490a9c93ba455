//! Reads the runs of minutes of a page in place of its timestamps.

use std::ops::Range;

use bytes::Bytes;
use skald_model::Timestamp;

use super::{NO_TIMESTAMPS, PageRead, PlannedChunk, joined_ranges};
use crate::{
    error::{Fault, SegmentError},
    histogram::Histogram,
    minutes,
    page::Column,
};

impl PageRead {
    /// Reads the runs of minutes in place of the timestamps, and plans [`PageRead::ranges`] again. Each row then has some time
    /// within its minute, which includes its end and excludes its start. Call it after the last [`PageRead::narrow`].
    ///
    /// Returns false and changes nothing if the page has no runs, or if its time ranges cut through one of its minutes.
    pub fn count_by_minutes(&mut self) -> bool {
        if self.counts_by_minutes() {
            return true;
        }
        let position = self.chunks.iter().position(|planned| planned.chunk.column == Column::Timestamps);
        let is_exact = self.selects_whole_minutes();
        let Some((position, other)) = position.zip(self.other_times.as_mut()).filter(|_| is_exact) else {
            return false;
        };
        std::mem::swap(&mut self.chunks[position], other);
        self.ranges = joined_ranges(&self.chunks, 0);
        true
    }

    /// Returns whether the times of rows are right only to the minute.
    pub fn counts_by_minutes(&self) -> bool {
        self.other_times.as_ref().is_some_and(|other| other.chunk.column == Column::Timestamps)
    }

    /// Returns the chunk that gives the rows their times.
    pub(crate) fn time_chunk(&self) -> Option<&PlannedChunk> {
        self.chunk(if self.counts_by_minutes() { Column::MINUTES } else { Column::Timestamps })
    }

    /// Returns the chunk of the true timestamps. A read that counts by minutes does not plan to fetch it.
    pub(crate) fn exact_time_chunk(&self) -> Option<&PlannedChunk> {
        if self.counts_by_minutes() { self.other_times.as_ref() } else { self.chunk(Column::Timestamps) }
    }

    /// Returns the true timestamp of each row of the page.
    pub(crate) fn exact_timestamps(&self, fetched: &[Bytes]) -> Result<Vec<i64>, SegmentError> {
        self.numbers(self.exact_time_chunk().ok_or_else(|| self.fail_whole(NO_TIMESTAMPS))?, fetched)
    }

    /// Returns the time of each row of the page, from [`PageRead::time_chunk`].
    pub(super) fn times_of_rows(&self, fetched: &[Bytes]) -> Result<Vec<i64>, SegmentError> {
        if self.ignores_times() {
            return Ok(vec![self.span.0.0; self.rows]);
        }
        let Some(runs) = self.time_chunk().filter(|_| self.counts_by_minutes()) else {
            return self.exact_timestamps(fetched);
        };
        let raw = self.raw(runs, fetched)?;
        minutes::take(runs.chunk.encoding, &raw, self.rows, self.span).map_err(|fault| self.fail(fault, runs))
    }

    /// Checks that the runs of minutes, if the page has any, agree with its timestamps. The read must select every row.
    /// `fetch` returns the bytes of a range of the object.
    ///
    /// # Errors
    /// If they disagree, or either is corrupt.
    pub fn check_minutes(&self, fetch: impl Fn(&Range<u64>) -> Bytes) -> Result<(), SegmentError> {
        let mut counted = self.clone();
        if !counted.count_by_minutes() {
            return Ok(());
        }
        let minutes_of = |read: &Self| {
            let times = read.times_of_rows(&read.ranges.iter().map(&fetch).collect::<Vec<_>>())?;
            Ok::<Vec<_>, SegmentError>(times.into_iter().map(|time| Histogram::minute(Timestamp(time))).collect())
        };
        if minutes_of(&counted)? == minutes_of(self)? {
            Ok(())
        } else {
            Err(self.fail_whole(Fault::Malformed("minutes and timestamps disagree")))
        }
    }

    /// Returns whether each border of the time ranges lies between two minutes, or outside the selected rows.
    fn selects_whole_minutes(&self) -> bool {
        let mut borders = self.times.stretches().iter().flat_map(|&(from, to)| [from, to]);
        borders.all(|border| {
            let before = border.saturating_add(-1);
            border <= self.span.0 || self.span.1 < border || Histogram::minute(before) == before
        })
    }
}
