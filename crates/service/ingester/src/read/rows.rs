//! Filtering and encoding of rows, for queries and live tails.

use bytes::Bytes;
use skald_logql::{Matcher, Pipeline, demoted};
use skald_model::Rows;
use skald_wire::RpcError;

/// Target size of the lines and metadata in one part. The receiver decodes each part as a whole.
const PART_BYTES: usize = 512 << 10;
/// This many bytes of rows stay in a core's cache while they are joined, filtered and encoded.
pub(super) const CACHED_BYTES: usize = 256 << 10;
/// Maximum number of rows in one part.
const PART_ROWS: usize = 1 << 16;

/// Returns the rows that satisfy `matchers` and pass `filter`. Their streams must have been selected by `matchers`.
pub(crate) fn select_rows(
    rows: Rows,
    matchers: &[Matcher],
    filter: Option<&mut Pipeline>,
    scratch: &mut Vec<u32>,
) -> Result<Rows, RpcError> {
    let rows = demoted::keep_matching(matchers, rows);
    let Some(filter) = filter else { return Ok(rows) };
    filter.select(&rows, scratch).map_err(|e| RpcError::Invalid(e.to_string()))?;
    Ok(if scratch.len() == rows.len() { rows } else { rows.gather(scratch) })
}

/// Iterator that encodes rows for the wire, in parts that can be decoded separately. Yields nothing if there are no
/// rows.
#[derive(Default)]
pub(crate) struct EncodedParts {
    rows: Rows,
    /// Index of the next row to encode.
    start: usize,
    part_bytes: usize,
}

impl EncodedParts {
    /// Creates an iterator over the parts of `rows`.
    pub(crate) fn new(rows: Rows) -> Self {
        Self::of_size(rows, PART_BYTES)
    }

    /// Like [`Self::new`], for parts with up to `part_bytes` of lines.
    pub(crate) fn of_size(rows: Rows, part_bytes: usize) -> Self {
        Self { rows, start: 0, part_bytes }
    }
}

impl Iterator for EncodedParts {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        let Self { rows, start, part_bytes } = self;
        if *start == rows.len() {
            return None;
        }
        let end_max = rows.lines.start(*start).saturating_add(*part_bytes);
        let fitting = rows.lines.ends()[*start..].partition_point(|&end| end as usize <= end_max);
        let end = *start + rows.metadata.encodable(*start..*start + fitting.clamp(1, PART_ROWS));
        let part = *start..end;
        *start = end;
        Some(if part == (0..rows.len()) { rows.encode() } else { rows.slice(part).encode() })
    }
}
