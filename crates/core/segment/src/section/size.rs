//! Tells from the first bytes of an index region how much of it every reader needs, and how much memory it takes.

use super::{HISTOGRAM, STREAMS, streams::is_part};
use crate::{encoding::blocks, error::SegmentError, object::entry::SectionEntry};

/// Approximate factor by which all tables but the tables of streams grow when they are decoded.
const TABLE_GROWTH: u64 = 5;
/// Memory of a decoded stream with ten labels, beyond its bytes in the table.
const STREAM_BYTES: u64 = 112;

/// The sizes of an index, which are known before it is decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IndexSize {
    /// Length of the region's *head*: all but the parts that are loaded by need. In format 1 it is the whole region.
    pub head_len: u64,
    /// Estimated memory of the decoded head.
    pub head_bytes: u64,
    /// Estimated memory of the whole decoded index.
    pub whole_bytes: u64,
}

impl IndexSize {
    /// Reads the sizes from a `prefix` of `entry.index`. Returns `None` if that takes a longer one.
    ///
    /// # Errors
    /// If the bytes are corrupt or have an unknown version.
    pub fn of(entry: &SectionEntry, prefix: &[u8]) -> Result<Option<Self>, SegmentError> {
        let len = entry.index.end - entry.index.start;
        let headers = blocks::headers(prefix, len)
            .map_err(|fault| fault.within(&entry.key, "index region", entry.index.start))?;
        let Some(headers) = headers else { return Ok(None) };
        let streams = entry.streams.saturating_mul(STREAM_BYTES);
        let mut size = Self { head_len: 0, head_bytes: 0, whole_bytes: streams };
        for header in headers {
            // Texts of streams are used in place, and the histogram is decoded only for the queries that count.
            let growth =
                if is_part(header.tag) || matches!(header.tag, STREAMS | HISTOGRAM) { 1 } else { TABLE_GROWTH };
            let bytes = header.raw_len.saturating_mul(growth);
            size.whole_bytes = size.whole_bytes.saturating_add(bytes);
            if !is_part(header.tag) {
                size.head_len = header.range.end;
                size.head_bytes = size.head_bytes.saturating_add(bytes);
            }
        }
        if size.head_len == 0 || size.head_len == len {
            return Ok(Some(Self { head_len: len, head_bytes: size.whole_bytes, ..size }));
        }
        Ok(Some(size))
    }
}
