//! The page table: the statistics of each page of a section, and the locations of its columns.

use std::{fmt, sync::Arc};

use bytes::Bytes;
use skald_model::{
    Timestamp,
    varint::{self, Reader},
};

use crate::{
    column::range::{self, ValueRange},
    error::Fault,
    format::{self, PAGE_ROWS_MAX},
};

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

    fn code(self) -> u64 {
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

    fn from_code(code: u64) -> Option<Self> {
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

/// Appends the names of the metadata keys, then the pages.
pub(crate) fn encode_pages(out: &mut Vec<u8>, keys: &[Arc<str>], pages: &[PageMeta]) {
    varint::put_u64(out, keys.len() as u64);
    keys.iter().for_each(|key| varint::put_bytes(out, key.as_bytes()));
    varint::put_u64(out, pages.len() as u64);
    let mut last_tmin = 0i64;
    let mut last_stream = 0u32;
    for page in pages {
        varint::put_u64(out, page.rows.into());
        varint::put_i64(out, page.tmin.0.wrapping_sub(last_tmin));
        varint::put_u64(out, page.tmax.0.wrapping_sub(page.tmin.0) as u64);
        varint::put_u64(out, (page.first_stream - last_stream).into());
        varint::put_u64(out, (page.last_stream - page.first_stream).into());
        out.push(page.encoding);
        varint::put_u64(out, page.line_bytes);
        if page.encoding == PAGE_SHAPES {
            varint::put_bytes(out, &page.head);
        }
        varint::put_u64(out, page.chunks.len() as u64);
        for chunk in &page.chunks {
            varint::put_u64(out, chunk.column.code());
            out.push(chunk.encoding);
            out.push(chunk.codec);
            varint::put_u64(out, chunk.stored_len);
            varint::put_u64(out, chunk.raw_len);
            out.extend_from_slice(&chunk.crc.to_le_bytes());
            if matches!(chunk.column, Column::Metadata(_)) {
                range::put(out, chunk.range);
            }
        }
        last_tmin = page.tmin.0;
        last_stream = page.last_stream;
    }
}

/// Decodes the output of [`encode_pages`].
pub(crate) fn decode_pages(bytes: &[u8]) -> Result<(Vec<Arc<str>>, Vec<PageMeta>), Fault> {
    pages(&mut Reader::new(bytes)).ok_or(Fault::Malformed("page table"))
}

fn pages(reader: &mut Reader<'_>) -> Option<(Vec<Arc<str>>, Vec<PageMeta>)> {
    let keys = (0..reader.count()?).map(|_| reader.str().map(Arc::from)).collect::<Option<Vec<_>>>()?;
    let mut pages = Vec::new();
    let mut first_row = 0u64;
    let mut offset = 0u64;
    let mut last_tmin = 0i64;
    let mut last_stream = 0u32;
    for _ in 0..reader.count()? {
        let rows = reader.u32().filter(|&rows| (1..=PAGE_ROWS_MAX as u32).contains(&rows))?;
        let tmin = last_tmin.wrapping_add(reader.i64()?);
        let tmax = tmin.wrapping_add(reader.u64()? as i64);
        let first_stream = last_stream.checked_add(reader.u32()?)?;
        last_stream = first_stream.checked_add(reader.u32()?)?;
        let encoding = reader.u8()?;
        let line_bytes = reader.u64()?;
        let head = if encoding == PAGE_SHAPES { Bytes::copy_from_slice(reader.bytes()?) } else { Bytes::new() };
        let mut chunks = Vec::new();
        for _ in 0..reader.count()? {
            let column = Column::from_code(reader.u64()?)?;
            if let Column::Metadata(key) = column
                && key as usize >= keys.len()
            {
                return None;
            }
            let encoding = reader.u8()?;
            let codec = reader.u8()?;
            let stored_len = reader.u64()?;
            let raw_len = reader.u64()?;
            let crc = format::take_fixed_u32(reader)?;
            let range = if matches!(column, Column::Metadata(_)) { range::take(reader)? } else { None };
            chunks.push(Chunk { column, encoding, codec, offset, stored_len, raw_len, crc, range });
            offset = offset.checked_add(stored_len)?;
        }
        let tmin = Timestamp(tmin);
        let tmax = Timestamp(tmax);
        pages.push(PageMeta {
            rows,
            first_row,
            tmin,
            tmax,
            first_stream,
            last_stream,
            encoding,
            line_bytes,
            head,
            chunks,
        });
        first_row += u64::from(rows);
        last_tmin = tmin.0;
    }
    (reader.remaining() == 0).then_some((keys, pages))
}
