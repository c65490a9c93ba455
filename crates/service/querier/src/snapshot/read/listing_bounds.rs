//! Bounds that listings and counts of streams share.

/// Maximum number of rows to read only to complete the labels of streams. The size check of every query lists streams,
/// so this must stay a fraction of a second.
pub(crate) const OPTIONAL_ROWS_MAX: u64 = 2_000_000;

/// Memory of a listed stream with typical labels: in the result, and in the message that carries it.
pub(crate) const LISTED_STREAM_BYTES: u64 = 800;
