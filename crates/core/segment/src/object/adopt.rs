//! The rule for flushed sections that ingesters encode completely, so that a fold copies them instead of encoding their rows again.
//!
//! A fold also copies the smaller sections that ingesters complete for queries.

use crate::encoding::codec::Codec;

/// Smaller sections have short pages, and cost a query more to open than to read.
const SECTION_BYTES_MIN: u64 = 2 << 20;

/// A stream takes about 50 stored bytes of a section's tables. With fewer bytes of rows, that share shows in its size.
const STREAM_BYTES_MIN: u64 = 8 << 10;

/// Returns whether a section with `raw_bytes` of lines and metadata in `streams` is large enough to be completed for a fold.
pub fn is_worth_adopting(raw_bytes: u64, streams: u64) -> bool {
    raw_bytes >= SECTION_BYTES_MIN.max(streams.saturating_mul(STREAM_BYTES_MIN))
}

/// Returns the index block with which a complete flushed section records the settings of its writer.
pub(crate) fn settings_block(codec: Codec, fields: bool) -> [u8; 2] {
    [codec.tag(), fields.into()]
}
