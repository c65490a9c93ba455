//! The SEAL: the object that ends the log of a dead writer.
//!
//! It is created at the position of the writer's next object. If the writer is alive after all, its next create fails
//! and it starts a new log under a new id. A SEAL stays until its log is retired, after which the root fences the
//! writer.

use bytes::Bytes;
use skald_model::{LogPosition, Writer, varint};

use super::envelope::{Envelope, FormatError};

const ENVELOPE: Envelope = Envelope { kind: "log seal", magic: b"SKALDEND", version: 1 };

/// Encodes the SEAL for a position.
pub fn encode_seal(position: &LogPosition) -> Bytes {
    ENVELOPE
        .seal(|out| {
            varint::put_bytes(out, position.writer.as_str().as_bytes());
            varint::put_u64(out, position.seq);
        })
        .into()
}

/// Whether `bytes` are the start of a SEAL rather than of a flushed object.
pub fn is_seal(bytes: &[u8]) -> bool {
    bytes.starts_with(ENVELOPE.magic)
}

/// Whether `bytes` are the SEAL of `position`, perhaps cut short or with one byte changed.
pub(crate) fn resembles_seal(position: &LogPosition, bytes: &[u8]) -> bool {
    /// Flushed objects begin with the same letters.
    const AMBIGUOUS_BYTES: usize = 2;
    let seal = encode_seal(position);
    let changed = seal.iter().zip(bytes).filter(|(right, found)| right != found).count();
    (bytes.len() == seal.len() && changed <= 1) || (bytes.len() > AMBIGUOUS_BYTES && seal.starts_with(bytes))
}

/// Decodes the output of [`encode_seal`].
///
/// # Errors
/// If the bytes are not a valid SEAL.
pub fn decode_seal(bytes: &[u8]) -> Result<LogPosition, FormatError> {
    let mut reader = ENVELOPE.open(bytes)?;
    let writer = reader.str().and_then(Writer::new);
    let position = writer.zip(reader.u64()).map(|(writer, seq)| LogPosition { writer, seq });
    match position {
        Some(position) if reader.remaining() == 0 => Ok(position),
        _ => Err(ENVELOPE.malformed("position")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seals_are_read_back_and_corruption_is_noticed() {
        let position = LogPosition { writer: Writer::new("ing-1").expect("valid id"), seq: 9 };
        let bytes = encode_seal(&position);
        assert!(is_seal(&bytes));
        assert_eq!(decode_seal(&bytes), Ok(position.clone()));
        for at in 0..bytes.len() {
            let mut corrupt = bytes.to_vec();
            corrupt[at] ^= 1;
            assert!(decode_seal(&corrupt).is_err(), "flip at {at}");
            assert!(decode_seal(&bytes[..at]).is_err(), "cut at {at}");
            assert!(resembles_seal(&position, &corrupt), "flip at {at}");
            assert_eq!(resembles_seal(&position, &bytes[..at]), at > 2, "cut at {at}");
        }
    }
}
