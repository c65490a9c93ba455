//! Encoding of stream batches. The rows of each stream are collected, then appended to a buffer that all streams of the
//! push share.
//!
//! Buffers are reused between streams, so a push of a thousand small streams needs a handful of allocations instead of
//! ten per stream.

use bytes::Bytes;

use super::{StreamBatch, VERSION};
use crate::{Labels, Timestamp, metadata::MetadataBuilder, varint};

/// Number of metadata columns whose buffers are reused. Consecutive streams mostly have the same keys.
const KEYS_KEPT: usize = 16;

/// Offset of the first row's arrival number in a batch, after the version.
const ARRIVAL_AT: usize = 1;

/// Collects rows of one stream in the order of arrival.
#[derive(Debug, Default)]
pub struct StreamBatchBuilder {
    rows: u32,
    deltas: Vec<u8>,
    last: i64,
    min: i64,
    max: i64,
    descends: bool,
    lens: Vec<u8>,
    lines: Vec<u8>,
    metadata: MetadataBuilder,
}

impl StreamBatchBuilder {
    /// Creates a builder with room for about `line_bytes` of lines.
    pub fn with_capacity(line_bytes: usize) -> Self {
        Self { lines: Vec::with_capacity(line_bytes), ..Self::default() }
    }

    /// Adds a row. Empty metadata values are dropped, and the last value for a key wins.
    pub fn push<'a>(
        &mut self,
        timestamp: Timestamp,
        line: &[u8],
        metadata: impl IntoIterator<Item = (&'a str, &'a [u8])>,
    ) {
        for (name, value) in metadata {
            self.metadata.push(name, value);
        }
        self.metadata.end_row();
        let at = timestamp.0;
        if self.rows == 0 {
            (self.min, self.max) = (at, at);
        } else {
            self.descends |= at <= self.last;
            (self.min, self.max) = (self.min.min(at), self.max.max(at));
        }
        varint::put_i64(&mut self.deltas, at.wrapping_sub(self.last));
        self.last = at;
        varint::put_u64(&mut self.lens, line.len() as u64);
        self.lines.extend_from_slice(line);
        self.rows += 1;
    }

    /// Number of rows pushed.
    pub fn len(&self) -> usize {
        self.rows as usize
    }

    /// True before the first row.
    pub fn is_empty(&self) -> bool {
        self.rows == 0
    }

    /// True if further rows should go into a new batch. With many keys that few rows have, the encoding grows out of
    /// proportion to the values.
    #[inline]
    pub fn is_full(&self) -> bool {
        self.metadata.fills_batch()
    }

    /// Bytes of lines pushed so far.
    pub fn line_bytes(&self) -> usize {
        self.lines.len()
    }

    /// Encodes the rows as a batch of `labels`, with arrival numbers from `arrival_base`. `None` if there are no rows.
    pub fn finish(mut self, labels: &Labels, arrival_base: u64) -> Option<StreamBatch> {
        let mut encoder = BatchEncoder::default();
        encoder.add(labels, &mut self);
        encoder.finish(arrival_base).pop()
    }

    /// Removes the rows but keeps the buffers.
    fn clear(&mut self) {
        self.rows = 0;
        self.last = 0;
        self.descends = false;
        self.deltas.clear();
        self.lens.clear();
        self.lines.clear();
        self.metadata.clear(KEYS_KEPT);
    }
}

/// Encodes the batches of one push into one buffer.
#[derive(Debug, Default)]
pub struct BatchEncoder {
    out: Vec<u8>,
    /// The batches without their bytes, each with its end offset in `out`.
    batches: Vec<(StreamBatch, usize)>,
    rows: u64,
    lens: Vec<u8>,
}

impl BatchEncoder {
    /// Creates an encoder with room for about `bytes`.
    pub fn with_capacity(bytes: usize) -> Self {
        Self { out: Vec::with_capacity(bytes), ..Self::default() }
    }

    /// Encodes `rows` as a batch of `labels` and clears the builder. Does nothing if it is empty.
    pub fn add(&mut self, labels: &Labels, rows: &mut StreamBatchBuilder) {
        if rows.is_empty() {
            return;
        }
        rows.metadata.densify();
        let out = &mut self.out;
        out.reserve(
            64 + labels.heap_bytes()
                + rows.deltas.len()
                + rows.lens.len()
                + rows.lines.len()
                + rows.metadata.encoded_bytes_max(),
        );
        let start = out.len();
        out.push(VERSION);
        // The arrival number is filled in by `finish`, once all rows of the push are known.
        out.extend_from_slice(&[0; 8]);
        out.extend_from_slice(&rows.min.to_le_bytes());
        out.extend_from_slice(&rows.max.to_le_bytes());
        labels.encode(out);
        varint::put_u64(out, rows.rows.into());
        let columns_at = out.len() - start;
        varint::put_bytes(out, &rows.deltas);
        varint::put_bytes(out, &rows.lens);
        let value_bytes = rows.metadata.encode(out, &mut self.lens);
        varint::put_bytes(out, &rows.lines);
        let size = |len: usize| u32::try_from(len).expect("a push is far smaller than 4 GiB");
        let batch = StreamBatch {
            bytes: Bytes::new(),
            labels: labels.clone(),
            arrival_base: self.rows,
            min: Timestamp(rows.min),
            max: Timestamp(rows.max),
            rows: rows.rows,
            columns_at: size(columns_at),
            line_bytes: size(rows.lines.len()),
            raw_bytes: size(rows.lines.len() + value_bytes),
            ascending: !rows.descends,
        };
        self.batches.push((batch, out.len()));
        self.rows += u64::from(rows.rows);
        rows.clear();
    }

    /// Rows of all batches.
    pub fn rows(&self) -> u64 {
        self.rows
    }

    /// True before the first batch.
    pub fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }

    /// Returns the batches. Their rows get consecutive arrival numbers, starting at `arrival`.
    pub fn finish(mut self, arrival: u64) -> Vec<StreamBatch> {
        let mut start = 0;
        for (batch, end) in &mut self.batches {
            batch.arrival_base = arrival.wrapping_add(batch.arrival_base);
            let at = start + ARRIVAL_AT;
            self.out[at..at + 8].copy_from_slice(&batch.arrival_base.to_le_bytes());
            start = *end;
        }
        // Batches stay in memory for minutes, and unused capacity would stay with them.
        if self.out.capacity() - self.out.len() > self.out.len() / 8 {
            self.out.shrink_to_fit();
        }
        let bytes = Bytes::from(self.out);
        let mut start = 0;
        let finished = self.batches.into_iter().map(|(batch, end)| {
            let bytes = bytes.slice(start..end);
            start = end;
            StreamBatch { bytes, ..batch }
        });
        finished.collect()
    }
}
