//! Rows of selected streams in order.
//!
//! Agents send lines as they are written, so the batches of a stream are mostly sorted and follow one
//! another. Such batches are joined column by column, or passed on as they are where they are large;
//! only the others are sorted row by row.

use std::{convert::Infallible, vec};

use skald_model::{Rows, RowsBuilder, StreamBatch, Timestamp};
use skald_segment::{RowSource, SortedRows, sort_rows};

use crate::{
    Batches, StreamRows,
    select::{overlaps, within},
};

/// Encoded bytes that are decoded and sorted row by row at a time; streams are not split.
const SORT_BYTES: usize = 4 << 20;
/// Bytes of lines after which joined batches are handed on.
const JOINED_BYTES: usize = 1 << 20;
/// Rows after which joined batches are handed on.
const JOINED_ROWS: usize = 1 << 16;
/// A batch with this many bytes of lines is handed on by itself, sharing its memory: copying it
/// would cost more than the tables of another batch of rows.
const PASS_BYTES: usize = 16 << 10;
/// The same for many short lines.
const PASS_ROWS: usize = 4096;

/// Rows of streams sorted by (stream, timestamp, arrival), exact copies dropped, in batches of up to
/// about a megabyte. Decodes a few streams at a time, so it takes little memory beside the selection.
#[derive(Debug)]
pub struct SortedBatches {
    streams: vec::IntoIter<StreamRows>,
    from: Timestamp,
    to: Timestamp,
    /// The stream in hand, when its batches need only be joined.
    joining: smallvec::IntoIter<[StreamBatch; 1]>,
    joined: RowsBuilder,
    /// A batch that goes as it is, after what has been joined.
    passing: Option<Rows>,
    /// A stream taken from `streams` that must be sorted.
    unordered: Option<StreamRows>,
    sorting: Option<SortedRows>,
}

impl SortedBatches {
    /// The rows of `streams` in `from..to`. The streams must be sorted by labels.
    pub fn new(streams: Vec<StreamRows>, from: Timestamp, to: Timestamp) -> Self {
        Self {
            streams: streams.into_iter(),
            from,
            to,
            joining: Batches::new().into_iter(),
            joined: RowsBuilder::new(),
            passing: None,
            unordered: None,
            sorting: None,
        }
    }

    /// Takes a step; rows when some are ready.
    fn step(&mut self) -> Step {
        if let Some(rows) = self.sorting.as_mut().and_then(Iterator::next) {
            return Step::Ready(rows);
        }
        self.sorting = None;
        let full = self.joined.line_bytes() >= JOINED_BYTES || self.joined.len() >= JOINED_ROWS;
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
                false => self.joined.push_batch(&batch),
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

    /// Sorts `stream`, and as many of those behind it that need it too as go in one step.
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

/// Puts `batches` of one stream in the order of their times. True when all their rows lie in
/// `from..to` and one after the other are sorted, without two of one timestamp.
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

/// The rows of a batch in `from..to`, in the order of arrival.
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
