//! Produces the sorted rows of selected streams.
//!
//! Agents send lines in the order they are written, so the batches of a stream are usually sorted and consecutive. Such
//! batches are concatenated column by column, or passed through if they are large. Only the others are sorted row by
//! row.

use std::{convert::Infallible, vec};

use skald_model::{Rows, RowsBuilder, StreamBatch, Timestamp, prefetch};
use skald_segment::{RowSource, SortedRows, sort_rows};

use crate::{
    Batches, StreamRows,
    select::{overlaps, within},
};

/// Encoded bytes that are decoded and sorted at a time. Streams are never split.
const SORT_BYTES: usize = 4 << 20;
/// Bytes of lines at which joined batches are emitted by default.
const JOINED_BYTES: usize = 1 << 20;
/// Rows at which joined batches are emitted.
const JOINED_ROWS: usize = 1 << 16;
/// A batch with this many bytes of lines is emitted on its own, sharing its memory. Copying it would cost more than the
/// overhead of a separate batch.
const PASS_BYTES: usize = 16 << 10;
/// A batch with this many rows is also emitted on its own.
const PASS_ROWS: usize = 4096;

/// The rows of streams, sorted by (stream, timestamp, arrival) and deduplicated, in batches of up to about 1 MB.
/// Decodes a few streams at a time, so it needs little memory beyond the selection.
#[derive(Debug)]
pub struct SortedBatches {
    streams: vec::IntoIter<StreamRows>,
    from: Timestamp,
    to: Timestamp,
    /// The remaining batches of the current stream, if they only need joining.
    joining: smallvec::IntoIter<StreamBatch, 1>,
    joined: RowsBuilder,
    joined_bytes: usize,
    /// A batch to emit unchanged, after the rows in `joined`.
    passing: Option<Rows>,
    /// A stream taken from `streams` that must be sorted.
    unordered: Option<StreamRows>,
    sorting: Option<SortedRows>,
}

impl SortedBatches {
    /// Creates an iterator over the rows of `streams` in `from..to`. The streams must be sorted by labels.
    pub fn new(streams: Vec<StreamRows>, from: Timestamp, to: Timestamp) -> Self {
        Self {
            streams: streams.into_iter(),
            from,
            to,
            joining: Batches::new().into_iter(),
            joined: RowsBuilder::new(),
            joined_bytes: JOINED_BYTES,
            passing: None,
            unordered: None,
            sorting: None,
        }
    }

    /// Emits joined batches as soon as they have `bytes` of lines.
    #[must_use]
    pub fn joined_up_to(self, bytes: usize) -> Self {
        Self { joined_bytes: bytes.max(1), ..self }
    }

    /// Does one step of work, and returns rows if any are ready.
    fn step(&mut self) -> Step {
        if let Some(rows) = self.sorting.as_mut().and_then(Iterator::next) {
            return Step::Ready(rows);
        }
        self.sorting = None;
        let full = self.joined.line_bytes() >= self.joined_bytes || self.joined.len() >= JOINED_ROWS;
        let waiting = self.passing.is_some() || self.unordered.is_some();
        if full || (waiting && !self.joined.is_empty()) {
            return Step::Ready(self.joined.take_batch());
        }
        if let Some(rows) = self.passing.take() {
            return Step::Ready(rows);
        }
        if let Some(batch) = self.joining.next() {
            match batch.line_bytes() >= PASS_BYTES || batch.len() >= PASS_ROWS {
                true => self.passing = Some(batch.rows()),
                false => {
                    // The batches were pushed long ago, so they are in no cache.
                    if let Some(next) = self.joining.as_slice().first().filter(|next| next.line_bytes() < PASS_BYTES) {
                        prefetch(next.bytes());
                    }
                    self.joined.push_batch(&batch);
                }
            }
            return Step::Again;
        }
        match self.unordered.take().or_else(|| self.streams.next()) {
            Some(stream) => self.begin(stream),
            None if self.joined.is_empty() => return Step::End,
            None => return Step::Ready(self.joined.take()),
        }
        Step::Again
    }

    fn begin(&mut self, mut stream: StreamRows) {
        if order_if_consecutive(&mut stream.batches, self.from, self.to) {
            self.joining = stream.batches.into_iter();
        } else if self.joined.is_empty() {
            self.sorting = Some(self.sort_from(stream));
        } else {
            self.unordered = Some(stream);
        }
    }

    /// Sorts `stream`, together with the following streams that need sorting, up to `SORT_BYTES`.
    fn sort_from(&mut self, stream: StreamRows) -> SortedRows {
        let (mut parts, mut bytes) = (Vec::new(), 0);
        let mut next = Some(stream);
        while let Some(mut stream) = next.take() {
            if !parts.is_empty() && order_if_consecutive(&mut stream.batches, self.from, self.to) {
                self.joining = stream.batches.into_iter();
                break;
            }
            for batch in &stream.batches {
                bytes += batch.bytes().len() + size_of::<Rows>();
                let rows = rows_between(batch, self.from, self.to);
                if !rows.is_empty() {
                    parts.push(rows);
                }
            }
            if bytes < SORT_BYTES {
                next = self.streams.next();
            }
        }
        sort_rows(parts)
    }
}

enum Step {
    Ready(Rows),
    Again,
    End,
}

impl Iterator for SortedBatches {
    type Item = Rows;

    fn next(&mut self) -> Option<Rows> {
        loop {
            match self.step() {
                Step::Ready(rows) => return Some(rows),
                Step::Again => {}
                Step::End => return None,
            }
        }
    }
}

impl RowSource for SortedBatches {
    type Error = Infallible;

    fn next(&mut self) -> Result<Option<Rows>, Infallible> {
        Ok(Iterator::next(self))
    }
}

/// Tries to order the `batches` of a stream by time. Returns whether their concatenation is entirely within `from..to`
/// and has strictly increasing timestamps.
fn order_if_consecutive(batches: &mut [StreamBatch], from: Timestamp, to: Timestamp) -> bool {
    let alone = batches.iter().all(|batch| {
        let (min, max) = batch.time_range();
        batch.is_ascending() && within(min, max, from, to)
    });
    if !alone {
        return false;
    }
    let follows = |a: &StreamBatch, b: &StreamBatch| a.time_range().1 < b.time_range().0;
    if batches.is_sorted_by(follows) {
        return true;
    }
    batches.sort_unstable_by_key(|batch| batch.time_range());
    batches.is_sorted_by(follows)
}

/// Returns the rows of a batch in `from..to`, in arrival order.
fn rows_between(batch: &StreamBatch, from: Timestamp, to: Timestamp) -> Rows {
    let rows = batch.rows();
    let (min, max) = batch.time_range();
    if within(min, max, from, to) {
        return rows;
    }
    let inside = |&i: &u32| {
        let timestamp = Timestamp(rows.timestamps[i as usize]);
        overlaps(timestamp, timestamp, from, to)
    };
    let selection: Vec<u32> = (0..rows.len() as u32).filter(inside).collect();
    rows.gather(&selection)
}
