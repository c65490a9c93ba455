//! Decoding errors.

use std::io;

/// Reason why an object of a Loki bucket cannot be decoded. The texts name the part of the object.
#[derive(Debug, thiserror::Error)]
pub enum FormatError {
    /// A part is truncated or inconsistent.
    #[error("malformed {0}")]
    Malformed(&'static str),
    /// A part does not match its checksum.
    #[error("wrong checksum of {0}")]
    Checksum(&'static str),
    /// A version or codec number is unknown.
    #[error("unknown {0} {1}")]
    Unknown(&'static str, u8),
    /// A part exceeds the decoder's limit.
    #[error("{0} exceeds the limit of {1}")]
    TooLarge(&'static str, u64),
    /// Compressed data is invalid.
    #[error("cannot decompress {0}: {1}")]
    Compression(&'static str, io::Error),
    /// The caller's reader, writer or callback failed. The object itself may be intact.
    #[error(transparent)]
    Io(#[from] io::Error),
}
