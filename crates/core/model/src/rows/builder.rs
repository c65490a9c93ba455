//! Incremental construction of [`Rows`].

use super::{Rows, StreamRun};
use crate::{Labels, LineColumn, MetadataBuilder, StreamBatch, Timestamp};

/// Collects rows one by one; consecutive rows of one stream share a run.
#[derive(Debug, Default)]
pub struct RowsBuilder {
    runs: Vec<StreamRun>,
    timestamps: Vec<i64>,
    arrivals: Vec<u64>,
    line_bytes: Vec<u8>,
    line_ends: Vec<u32>,
    metadata: MetadataBuilder,
}

impl RowsBuilder {
    /// Creates an empty builder.
    pub fn new() -> Self {
        Self::default()
    }

    /// Number of rows pushed.
    pub fn len(&self) -> usize {
        self.timestamps.len()
    }

    /// True before the first row.
    pub fn is_empty(&self) -> bool {
        self.timestamps.is_empty()
    }

    /// Bytes of lines pushed so far.
    pub fn line_bytes(&self) -> usize {
        self.line_bytes.len()
    }

    /// Adds a row.
    pub fn push<'a>(
        &mut self,
        labels: &Labels,
        timestamp: Timestamp,
        arrival: u64,
        line: &[u8],
        metadata: impl IntoIterator<Item = (&'a str, &'a [u8])>,
    ) {
        self.timestamps.push(timestamp.0);
        self.arrivals.push(arrival);
        self.line_bytes.extend_from_slice(line);
        self.line_ends.push(self.line_bytes.len() as u32);
        for (name, value) in metadata {
            self.metadata.push(name, value);
        }
        self.metadata.end_row();
        let end = self.timestamps.len() as u32;
        match self.runs.last_mut() {
            Some(run) if run.labels == *labels => run.end = end,
            _ => self.runs.push(StreamRun { labels: labels.clone(), end }),
        }
    }

    /// Adds row `i` of `rows`, whose stream is `labels`.
    pub fn push_row(&mut self, labels: &Labels, rows: &Rows, i: usize) {
        self.push(labels, Timestamp(rows.timestamps[i]), rows.arrivals[i], rows.lines.get(i), rows.metadata.row(i));
    }

    /// Adds all rows of `batch` column by column. This is cheaper than row by row and, for small batches, than
    /// [`StreamBatch::rows`].
    ///
    /// # Panics
    /// When lines or values of one key add up to more than 4 GiB.
    pub fn push_batch(&mut self, batch: &StreamBatch) {
        let mut columns = batch.columns();
        let count = batch.len();
        let pushed = columns
            .push_timestamps(count, &mut self.timestamps)
            .and_then(|()| columns.push_line_ends(count, self.line_bytes.len() as u32, &mut self.line_ends))
            .and_then(|()| self.metadata.append_encoded(count, &mut columns.metadata));
        pushed.expect("a batch is checked when it is made, and columns stay below 4 GiB");
        self.arrivals.extend(batch.arrivals());
        self.line_bytes.extend_from_slice(columns.lines);
        let end = self.timestamps.len() as u32;
        match self.runs.last_mut() {
            Some(run) if run.labels == *batch.labels() => run.end = end,
            _ => self.runs.push(StreamRun { labels: batch.labels().clone(), end }),
        }
    }

    /// Returns the collected rows.
    pub fn finish(mut self) -> Rows {
        self.take()
    }

    /// Returns the collected rows and resets the builder.
    pub fn take(&mut self) -> Rows {
        let lines = std::mem::take(&mut self.line_bytes);
        Rows {
            runs: std::mem::take(&mut self.runs),
            timestamps: std::mem::take(&mut self.timestamps),
            arrivals: std::mem::take(&mut self.arrivals),
            lines: LineColumn::new(lines.into(), std::mem::take(&mut self.line_ends))
                .expect("ends are pushed in step with bytes"),
            metadata: self.metadata.take(),
        }
    }

    /// Like [`RowsBuilder::take`], but reserves the same capacity for the next batch. Growing incrementally would copy
    /// it twice.
    pub fn take_batch(&mut self) -> Rows {
        let (rows, line_bytes) = (self.len(), self.line_bytes());
        let taken = self.take();
        self.timestamps.reserve(rows);
        self.arrivals.reserve(rows);
        self.line_ends.reserve(rows);
        self.line_bytes.reserve(line_bytes);
        taken
    }
}
