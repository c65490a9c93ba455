//! Encoded rows of one stream. The distributor encodes them once; the same bytes are sent to every replica, written to
//! the WAL and kept in the memtable.
//!
//! Layout, version 1 (varints are LEB128, signed ones zigzag, fixed numbers little-endian):
//!
//! ```text
//! u8 version | u64 arrival_base | i64 min timestamp | i64 max timestamp
//! labels: count, then name and value of each with their lengths
//! rows (varint)
//! timestamps: byte length, then the difference to the row before (the first to 0), signed
//! line lengths: byte length, then one varint a row
//! metadata: number of columns, then of each: name, byte length and value lengths, byte length and values
//! lines: byte length, then all lines without separators
//! ```
//!
//! Row `i` has the arrival number `arrival_base + i`.

mod encoder;

use bytes::Bytes;
use smallvec::SmallVec;

use crate::{Labels, Timestamp, lines::push_ends, metadata::EncodedKey, varint::Reader};

pub use encoder::{BatchEncoder, StreamBatchBuilder};

const VERSION: u8 = 1;

/// Identifies a push by its distributor and a number. Receipts and retries are recognised by it, so it must be unique
/// within a tenant. Numbers increase and leave room for one arrival number per row of the push.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BatchId {
    /// The distributor: its instance id, and a part that differs after every start.
    pub distributor: String,
    /// Its number for this push.
    pub number: u64,
}

/// Rows of one stream, encoded and checked. Cheap to clone.
#[derive(Clone, Debug)]
pub struct StreamBatch {
    bytes: Bytes,
    labels: Labels,
    arrival_base: u64,
    min: Timestamp,
    max: Timestamp,
    rows: u32,
    /// Offset of the columns, which follow `rows`.
    columns_at: u32,
    line_bytes: u32,
    raw_bytes: u32,
    /// Every timestamp is later than the one before it.
    ascending: bool,
}

/// The columns of a batch as they are encoded.
pub(crate) struct Columns<'a> {
    deltas: &'a [u8],
    pub(crate) line_lens: &'a [u8],
    pub(crate) metadata: SmallVec<EncodedKey<'a>, 4>,
    pub(crate) lines: &'a [u8],
}

/// Error from decoding a stream batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BatchError {
    /// The version byte is unknown.
    #[error("unknown stream batch version {0}")]
    UnknownVersion(u8),
    /// The bytes are truncated or inconsistent, or contain text that is not UTF-8.
    #[error("malformed stream batch: {0}")]
    Malformed(&'static str),
}

impl StreamBatch {
    /// Validates `bytes` and wraps them without copying.
    ///
    /// # Errors
    /// When any part does not fit the layout.
    pub fn decode(bytes: Bytes) -> Result<Self, BatchError> {
        let mut reader = Reader::new(&bytes);
        let version = reader.u8().ok_or(BatchError::Malformed("empty"))?;
        if version != VERSION {
            return Err(BatchError::UnknownVersion(version));
        }
        let header = parse_header(&mut reader).ok_or(BatchError::Malformed("header"))?;
        let (labels, arrival_base, min, max, rows) = header;
        let size = |len: usize| u32::try_from(len).map_err(|_| BatchError::Malformed("longer than 4 GiB"));
        let columns_at = size(reader.position())?;
        let (line_bytes, raw_bytes, ascending) = {
            let columns = Columns::split(&bytes[columns_at as usize..]).ok_or(BatchError::Malformed("columns"))?;
            let (first, last, ascending) = columns.check(rows).ok_or(BatchError::Malformed("columns"))?;
            if (first, last) != (min, max) {
                return Err(BatchError::Malformed("time range"));
            }
            let value_bytes: usize = columns.metadata.iter().map(|m| m.2.len()).sum();
            (size(columns.lines.len())?, size(columns.lines.len() + value_bytes)?, ascending)
        };
        Ok(Self { bytes, labels, arrival_base, min, max, rows, columns_at, line_bytes, raw_bytes, ascending })
    }

    /// The encoded form.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Labels of the stream.
    pub fn labels(&self) -> &Labels {
        &self.labels
    }

    /// Replaces the labels with equal, shared ones from an intern table.
    pub fn with_interned_labels(mut self, labels: Labels) -> Self {
        debug_assert_eq!(labels, self.labels);
        self.labels = labels;
        self
    }

    /// Number of rows.
    pub fn len(&self) -> usize {
        self.rows as usize
    }

    /// Never true for a decoded batch: a batch has at least one row.
    pub fn is_empty(&self) -> bool {
        self.rows == 0
    }

    /// The arrival number of the first row.
    pub fn arrival_base(&self) -> u64 {
        self.arrival_base
    }

    /// Earliest and latest timestamp.
    pub fn time_range(&self) -> (Timestamp, Timestamp) {
        (self.min, self.max)
    }

    /// Bytes of all lines.
    pub fn line_bytes(&self) -> usize {
        self.line_bytes as usize
    }

    /// Bytes of all lines and metadata values, as limits and statistics count them.
    pub fn raw_bytes(&self) -> usize {
        self.raw_bytes as usize
    }

    /// True if the timestamps strictly increase. The rows are then sorted and contain no duplicates.
    pub fn is_ascending(&self) -> bool {
        self.ascending
    }

    pub(crate) fn columns(&self) -> Columns<'_> {
        Columns::split(&self.bytes[self.columns_at as usize..]).expect("decode has checked these bytes")
    }

    pub(crate) fn arrivals(&self) -> impl Iterator<Item = u64> {
        let base = self.arrival_base;
        (0..u64::from(self.rows)).map(move |i| base.wrapping_add(i))
    }
}

fn parse_header(reader: &mut Reader<'_>) -> Option<(Labels, u64, Timestamp, Timestamp, u32)> {
    let arrival_base = u64::from_le_bytes(reader.take(8)?.try_into().ok()?);
    let min = i64::from_le_bytes(reader.take(8)?.try_into().ok()?);
    let max = i64::from_le_bytes(reader.take(8)?.try_into().ok()?);
    let labels = Labels::decode(reader)?;
    // Each row has at least one byte of timestamp and one of line length.
    let rows = u32::try_from(reader.count()?).ok()?;
    (rows > 0).then_some((labels, arrival_base, Timestamp(min), Timestamp(max), rows))
}

impl<'a> Columns<'a> {
    /// Locates the columns in the column section of a batch, without reading any row.
    fn split(bytes: &'a [u8]) -> Option<Self> {
        let mut reader = Reader::new(bytes);
        let (deltas, line_lens) = (reader.bytes()?, reader.bytes()?);
        let mut metadata = SmallVec::new();
        for _ in 0..reader.count()? {
            metadata.push((reader.str()?, reader.bytes()?, reader.bytes()?));
        }
        let lines = reader.bytes()?;
        (reader.remaining() == 0).then_some(Self { deltas, line_lens, metadata, lines })
    }

    /// Checks that every column has `rows` values. Returns the earliest and latest timestamp, and whether timestamps
    /// ascend.
    fn check(&self, rows: u32) -> Option<(Timestamp, Timestamp, bool)> {
        let mut deltas = Reader::new(self.deltas);
        let mut at = deltas.i64()?;
        let (mut min, mut max, mut ascending) = (at, at, true);
        for _ in 1..rows {
            let before = at;
            at = at.wrapping_add(deltas.i64()?);
            ascending &= at > before;
            (min, max) = (min.min(at), max.max(at));
        }
        let mut names: SmallVec<&str, 4> = self.metadata.iter().map(|m| m.0).collect();
        names.sort_unstable();
        let distinct = names.windows(2).all(|w| w[0] != w[1]);
        let lens = std::iter::once((self.line_lens, self.lines)).chain(self.metadata.iter().map(|m| (m.1, m.2)));
        let whole = lens.into_iter().all(|(lens, values)| total(lens, rows) == Some(values.len()));
        (deltas.remaining() == 0 && distinct && whole).then_some((Timestamp(min), Timestamp(max), ascending))
    }

    pub(crate) fn push_timestamps(&self, rows: usize, out: &mut Vec<i64>) -> Option<()> {
        let mut deltas = Reader::new(self.deltas);
        let mut last = 0i64;
        for _ in 0..rows {
            last = last.wrapping_add(deltas.i64()?);
            out.push(last);
        }
        Some(())
    }

    /// Appends the end offsets of the lines, for a buffer in which the first line starts at `base`.
    pub(crate) fn push_line_ends(&self, rows: usize, base: u32, out: &mut Vec<u32>) -> Option<()> {
        push_ends(self.line_lens, rows, base, out)
    }
}

/// Sums `rows` lengths. `None` if there are more or fewer, or on overflow.
fn total(lens: &[u8], rows: u32) -> Option<usize> {
    let mut lens = Reader::new(lens);
    let mut sum = 0u32;
    for _ in 0..rows {
        sum = sum.checked_add(lens.u32()?)?;
    }
    (lens.remaining() == 0).then_some(sum as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample() -> StreamBatch {
        let mut builder = StreamBatchBuilder::with_capacity(16);
        builder.push(Timestamp(50), b"first", [("detected_level", &b"info"[..])]);
        builder.push(Timestamp(-20), b"", []);
        builder.push(Timestamp(60), b"third", [("trace_id", &b"abc"[..]), ("empty", &b""[..])]);
        builder.finish(&Labels::from_pairs([("app", "x")]), 1000).expect("has rows")
    }

    #[test]
    fn round_trips() {
        let batch = sample();
        let again = StreamBatch::decode(batch.bytes().clone()).expect("own encoding");
        assert_eq!(again.labels(), batch.labels());
        assert_eq!(again.time_range(), (Timestamp(-20), Timestamp(60)));
        assert_eq!((again.len(), again.line_bytes(), again.raw_bytes(), again.arrival_base()), (3, 10, 17, 1000));
        let rows = again.rows();
        assert_eq!(rows.timestamps, [50, -20, 60]);
        assert_eq!(rows.arrivals, [1000, 1001, 1002]);
        assert_eq!(rows.lines.iter().collect::<Vec<_>>(), [&b"first"[..], b"", b"third"]);
        assert_eq!(rows.metadata.row(2).collect::<Vec<_>>(), [("trace_id", &b"abc"[..])]);
    }

    #[test]
    fn batches_of_one_push_share_a_buffer() {
        let mut encoder = BatchEncoder::with_capacity(16);
        let mut builder = StreamBatchBuilder::default();
        type Stream<'a> = (&'a str, &'a [(i64, &'a str, &'a str)]);
        let streams: [Stream<'_>; 3] =
            [("a", &[(5, "one", "info"), (6, "two", "warn")]), ("b", &[(9, "three", ""), (9, "", "")]), ("c", &[])];
        for (app, rows) in streams {
            for &(at, line, level) in rows {
                builder.push(Timestamp(at), line.as_bytes(), [("level", level.as_bytes())]);
            }
            encoder.add(&Labels::from_pairs([("app", app)]), &mut builder);
            assert!(builder.is_empty());
        }
        assert_eq!(encoder.rows(), 4);
        let batches = encoder.finish(100);
        let described: Vec<_> = batches
            .iter()
            .map(|batch| {
                let again = StreamBatch::decode(batch.bytes().clone()).expect("own encoding");
                assert_eq!(again.is_ascending(), batch.is_ascending());
                let rows = again.rows();
                let metadata: Vec<_> = (0..rows.len()).map(|i| rows.metadata.row(i).count()).collect();
                (again.labels().to_string(), rows.arrivals.clone(), rows.lines.len(), metadata, again.is_ascending())
            })
            .collect();
        assert_eq!(
            described,
            [
                (r#"{app="a"}"#.to_owned(), vec![100, 101], 2, vec![1, 1], true),
                (r#"{app="b"}"#.to_owned(), vec![102, 103], 2, vec![0, 0], false)
            ]
        );
    }

    #[test]
    fn extreme_timestamps_survive() {
        let mut builder = StreamBatchBuilder::with_capacity(0);
        builder.push(Timestamp(5), b"a", []);
        builder.push(Timestamp(i64::MAX), b"b", []);
        let batch = builder.finish(&Labels::empty(), 0).expect("has rows");
        let again = StreamBatch::decode(batch.bytes().clone()).expect("own encoding");
        assert_eq!(again.rows().timestamps, [5, i64::MAX]);
    }

    #[test]
    fn truncated_batches_are_rejected() {
        let bytes = sample().bytes().clone();
        for end in 0..bytes.len() {
            assert!(StreamBatch::decode(bytes.slice(..end)).is_err(), "cut at {end}");
        }
    }

    #[test]
    fn no_flipped_byte_panics() {
        let bytes = sample().bytes().clone();
        for at in 0..bytes.len() {
            for flip in [1u8, 0x80, 0xff] {
                let mut damaged = bytes.to_vec();
                damaged[at] ^= flip;
                if let Ok(batch) = StreamBatch::decode(damaged.into()) {
                    let _ = batch.rows();
                }
            }
        }
    }
}
