//! Encodings of bytes, numbers and texts. They know nothing of pages or queries.
//!
//! - `codec`: compresses a chunk. `chunk_encoding`: encodes timestamps, lengths and metadata before that.
//! - `extract`: takes identifiers and numbers out of text, so that the rest compresses well.
//! - `format`, `blocks`: the limits of the format, and its framing with checksums.
//! - `bits`, `buffer`, `civil`, `hasher`: bit packing, an output buffer, RFC 3339, and a fast hasher.

pub(crate) mod bits;
pub(crate) mod blocks;
pub(crate) mod buffer;
pub(crate) mod chunk_encoding;
pub(crate) mod civil;
pub(crate) mod codec;
pub(crate) mod extract;
pub(crate) mod format;
pub(crate) mod hasher;
