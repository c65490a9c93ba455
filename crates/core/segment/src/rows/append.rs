//! Appends ranges of rows to a buffer. Used to fill pages, gather sorted rows and collect the output of merges.

use std::ops::Range;

use skald_model::{ColumnBuilder, Labels, MetadataBuilder, Rows, StreamRun};

/// Collects ranges of rows, column by column. [`RowsAppender::clear`] keeps the allocations.
#[derive(Debug, Default)]
pub(crate) struct RowsAppender {
    pub(crate) runs: Vec<StreamRun>,
    pub(crate) timestamps: Vec<i64>,
    pub(crate) arrivals: Vec<u64>,
    pub(crate) lines: ColumnBuilder,
    pub(crate) metadata: MetadataBuilder,
}

impl RowsAppender {
    pub(crate) fn len(&self) -> usize {
        self.timestamps.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.timestamps.is_empty()
    }

    /// Appends `range` of `rows`, all of which belong to `labels`.
    pub(crate) fn append(&mut self, labels: &Labels, rows: &Rows, range: Range<usize>) {
        if range.is_empty() {
            return;
        }
        self.timestamps.extend_from_slice(&rows.timestamps[range.clone()]);
        self.arrivals.extend_from_slice(&rows.arrivals[range.clone()]);
        self.lines.append(&rows.lines, range.clone());
        self.metadata.append(&rows.metadata, range);
        let end = self.len() as u32;
        match self.runs.last_mut() {
            Some(run) if run.labels == *labels => run.end = end,
            _ => self.runs.push(StreamRun { labels: labels.clone(), end }),
        }
    }

    /// Returns the collected rows and leaves the appender empty.
    pub(crate) fn take(&mut self) -> Rows {
        let taken = std::mem::take(self);
        let RowsAppender { runs, timestamps, arrivals, lines, mut metadata } = taken;
        Rows { runs, timestamps, arrivals, lines: lines.finish(), metadata: metadata.take() }
    }

    /// Like [`RowsAppender::take`], but reserves the same capacity for the next batch. Growing step by step would copy
    /// the batch twice.
    pub(crate) fn take_batch(&mut self) -> Rows {
        let rows = self.len();
        let line_bytes = self.lines.bytes.len();
        let taken = self.take();
        self.timestamps.reserve(rows);
        self.arrivals.reserve(rows);
        self.lines.ends.reserve(rows);
        self.lines.bytes.reserve(line_bytes);
        taken
    }

    /// Removes the rows and keeps the allocations.
    pub(crate) fn clear(&mut self) {
        self.runs.clear();
        self.timestamps.clear();
        self.arrivals.clear();
        self.lines.clear();
        self.metadata.clear(usize::MAX);
    }
}
