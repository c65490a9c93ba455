//! The read position in one source of a merge.

use std::{ops::Range, sync::Arc};

use skald_model::{Labels, Rows};

use super::{MergeStats, RowSource};

/// A source and the position in its current batch.
#[derive(Debug)]
pub(super) struct Cursor<S> {
    source: S,
    pub(super) rows: Arc<Rows>,
    /// The next row.
    pub(super) at: usize,
    /// The run of the next row, and the end of that run.
    pub(super) run: usize,
    pub(super) run_end: usize,
}

impl<S: RowSource> Cursor<S> {
    pub(super) fn new(source: S) -> Self {
        Self { source, rows: Arc::default(), at: 0, run: 0, run_end: 0 }
    }

    /// Returns the stream of the next row, or `None` at the end.
    pub(super) fn labels(&self) -> Option<&Labels> {
        self.rows.runs.get(self.run).map(|run| &run.labels)
    }

    pub(super) fn time(&self) -> i64 {
        self.rows.timestamps[self.at]
    }

    /// Loads the next non-empty batch. If there is none, the cursor is at the end.
    pub(super) fn fill(&mut self, stats: &mut MergeStats) -> Result<(), S::Error> {
        loop {
            let batch = self.source.next()?;
            let ended = batch.is_none();
            let rows = batch.unwrap_or_default();
            if ended || !rows.is_empty() {
                stats.rows_in += rows.len() as u64;
                self.run_end = rows.runs.first().map_or(0, |run| run.end as usize);
                self.rows = Arc::new(rows);
                self.at = 0;
                self.run = 0;
                return Ok(());
            }
        }
    }

    /// Moves to row `to`, at most the end of the run. Returns whether the stream continues.
    pub(super) fn advance(&mut self, to: usize, stats: &mut MergeStats) -> Result<bool, S::Error> {
        self.at = to;
        if to < self.run_end {
            return Ok(true);
        }
        if self.run + 1 < self.rows.runs.len() {
            self.run += 1;
            self.run_end = self.rows.runs[self.run].end as usize;
            return Ok(false);
        }
        let before = self.labels().cloned();
        self.fill(stats)?;
        Ok(before.as_ref() == self.labels())
    }

    /// Returns the remaining rows of the run that are before `time`.
    pub(super) fn until(&self, time: i64) -> Range<usize> {
        self.at..self.gallop(|t| t < time)
    }

    /// Returns the end of the rows with timestamp `time` that begin at the cursor.
    pub(super) fn until_past(&self, time: i64) -> usize {
        self.gallop(|t| t <= time)
    }

    /// Returns the first row of the run that is not `before`. Uses exponential search, because the row is usually near.
    fn gallop(&self, before: impl Fn(i64) -> bool) -> usize {
        let times = &self.rows.timestamps[self.at..self.run_end];
        let mut bound = 1;
        while bound < times.len() && before(times[bound - 1]) {
            bound *= 2;
        }
        let bound = bound.min(times.len());
        self.at + bound / 2 + times[bound / 2..bound].partition_point(|&t| before(t))
    }

    pub(super) fn line_bytes(&self, range: &Range<usize>) -> usize {
        if range.is_empty() {
            0
        } else {
            self.rows.lines.ends()[range.end - 1] as usize - self.rows.lines.start(range.start)
        }
    }

    /// Returns the rows in `range`, which begins at the cursor, sharing the buffers of the batch.
    pub(super) fn pass(&mut self, range: Range<usize>) -> Rows {
        if range.len() < self.rows.len() { self.rows.slice(range) } else { Rows::clone(&self.rows) }
    }
}
