//! The statistics of each page of a section, and the locations of its columns.

use std::fmt;

use bytes::Bytes;
use skald_model::Timestamp;

use crate::encoding::chunk_encoding::range::ValueRange;

/// The column that a chunk stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Column {
    /// Nanoseconds since the epoch.
    Timestamps,
    /// Length of each line in bytes.
    LineLengths,
    /// Arrival numbers. Absent if all are 0.
    Arrivals,
    /// The lines, or their remaining text if identifiers are extracted.
    Lines,
    /// Digits of the extracted identifiers. Absent if none are extracted.
    Identifiers,
    /// The extracted numbers. Absent if none are extracted.
    Numbers,
    /// The lines as columns of their fields. Replaces line lengths, lines, identifiers and numbers.
    Fields,
    /// The values of the section's metadata key with this number.
    Metadata(u32),
    /// The payload with this number in the [head](PageMeta::head) of a page of format 2.
    Payload(u32),
    /// A column without rows, or from a later version. Readers of whole pages skip it.
    Other(u32),
}

/// First code of a metadata key. Unused lower codes are reserved for future columns.
const METADATA_FROM: u64 = 16;
/// First code of a payload.
const PAYLOADS_FROM: u64 = 1 << 33;
/// A page whose lines are text.
pub(crate) const PAGE_PLAIN: u8 = 0;
/// A page whose lines are columns of their fields.
pub(crate) const PAGE_FIELDS: u8 = 1;
/// A page of format 2: every line has a shape.
pub(crate) const PAGE_SHAPES: u8 = 2;

impl Column {
    /// The filter of a whole section's metadata values, stored in its last page.
    pub const VALUE_FILTER: Self = Self::Other(7);
    /// The sketches of a whole section's values, stored in its last page.
    pub const SKETCHES: Self = Self::Other(8);
    /// The minute of each row, as runs. Optional, and only in format 2.
    pub const MINUTES: Self = Self::Other(9);
    /// The full-text index of a whole section, stored in its last page. Optional, and only in format 2.
    pub const FULL_TEXT: Self = Self::Other(10);
    /// The path index. Optional, and only in format 2.
    pub const PATHS: Self = Self::Other(11);
    /// The extracted columns that the path index lists. They repeat values that lie within objects.
    pub const EXTRACTED: Self = Self::Other(12);

    pub(crate) fn code(self) -> u64 {
        match self {
            Self::Timestamps => 0,
            Self::LineLengths => 1,
            Self::Arrivals => 2,
            Self::Lines => 3,
            Self::Identifiers => 4,
            Self::Numbers => 5,
            Self::Fields => 6,
            Self::Metadata(key) => METADATA_FROM + u64::from(key),
            Self::Payload(number) => PAYLOADS_FROM + u64::from(number),
            Self::Other(code) => code.into(),
        }
    }

    pub(crate) fn from_code(code: u64) -> Option<Self> {
        Some(match code {
            0 => Self::Timestamps,
            1 => Self::LineLengths,
            2 => Self::Arrivals,
            3 => Self::Lines,
            4 => Self::Identifiers,
            5 => Self::Numbers,
            6 => Self::Fields,
            PAYLOADS_FROM.. => Self::Payload(u32::try_from(code - PAYLOADS_FROM).ok()?),
            METADATA_FROM.. => Self::Metadata(u32::try_from(code - METADATA_FROM).ok()?),
            other => Self::Other(other as u32),
        })
    }
}

impl fmt::Display for Column {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Timestamps => f.write_str("timestamps"),
            Self::LineLengths => f.write_str("line lengths"),
            Self::Arrivals => f.write_str("arrivals"),
            Self::Lines => f.write_str("lines"),
            Self::Identifiers => f.write_str("identifiers"),
            Self::Numbers => f.write_str("numbers"),
            Self::Fields => f.write_str("fields"),
            Self::Metadata(key) => write!(f, "metadata {key}"),
            Self::Payload(number) => write!(f, "payload {number}"),
            &Self::VALUE_FILTER => f.write_str("filter of metadata values"),
            &Self::SKETCHES => f.write_str("sketches of values"),
            &Self::MINUTES => f.write_str("runs of minutes"),
            &Self::FULL_TEXT => f.write_str("full-text index"),
            &Self::PATHS => f.write_str("directory of paths"),
            &Self::EXTRACTED => f.write_str("copies of nested values"),
            Self::Other(code) => write!(f, "column {code}"),
        }
    }
}

/// One stored column of one page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Chunk {
    /// The column.
    pub column: Column,
    /// Encoding tag of the values.
    pub encoding: u8,
    /// Codec tag of the encoded bytes.
    pub codec: u8,
    /// Offset from the start of the section's data.
    pub offset: u64,
    /// Bytes in the object.
    pub stored_len: u64,
    /// Bytes before compression.
    pub raw_len: u64,
    /// CRC-32 of the stored bytes.
    pub crc: u32,
    /// Range of the values, for a metadata column.
    pub range: Option<ValueRange>,
}

/// Statistics and chunks of one page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PageMeta {
    /// Number of rows.
    pub rows: u32,
    /// Number of rows in all pages before it.
    pub first_row: u64,
    /// Earliest timestamp.
    pub tmin: Timestamp,
    /// Latest timestamp.
    pub tmax: Timestamp,
    /// The stream of the first row, as a number in the section's streams table.
    pub first_stream: u32,
    /// The stream of the last row.
    pub last_stream: u32,
    /// Encoding of the lines: 0 for text, 1 for columns of their fields.
    pub encoding: u8,
    /// Bytes of all lines.
    pub line_bytes: u64,
    /// The description of its shapes and columns. Empty in format 1, whose heads are in a block of their own.
    pub head: Bytes,
    /// The columns. In format 1 they are contiguous, and in storage order.
    pub chunks: Vec<Chunk>,
}

/// Returns the offset in the section's data at which the last chunk of `pages` ends.
pub(crate) fn stored_end(pages: &[PageMeta]) -> u64 {
    pages.iter().flat_map(|page| &page.chunks).map(|chunk| chunk.offset + chunk.stored_len).max().unwrap_or(0)
}

/// Sorts `ranges`, and joins the ranges that touch. Gaps are left to the caller, who knows the store and the other pages.
pub(crate) fn joined(mut ranges: Vec<std::ops::Range<u64>>) -> Vec<std::ops::Range<u64>> {
    ranges.retain(|range| !range.is_empty());
    ranges.sort_unstable_by_key(|range| range.start);
    ranges.dedup_by(|next, joined| {
        let touches = next.start <= joined.end;
        if touches {
            joined.end = joined.end.max(next.end);
        }
        touches
    });
    ranges
}
