//! A message as it was received.

/// One message without its framing. It is never empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RawMessage {
    /// The message as it was sent.
    pub bytes: Box<[u8]>,
    /// Whether the end is missing, because the message was too long or its stream ended early.
    pub truncated: bool,
}

impl RawMessage {
    /// Removes the terminator, which some senders add in every framing, and applies the length limit.
    pub(super) fn new(bytes: &[u8], is_complete: bool, bytes_max: usize) -> Option<Self> {
        let mut bytes = bytes;
        if is_complete {
            for terminator in [b"\0", b"\n", b"\r"] {
                bytes = bytes.strip_suffix(terminator).unwrap_or(bytes);
            }
        }
        let truncated = !is_complete || bytes.len() > bytes_max;
        if bytes.len() > bytes_max {
            let is_boundary = |&end: &usize| bytes[end] & 0xc0 != 0x80;
            bytes = &bytes[..(bytes_max.saturating_sub(3)..=bytes_max).rfind(is_boundary).unwrap_or(bytes_max)];
        }
        (!bytes.is_empty()).then(|| Self { bytes: bytes.into(), truncated })
    }
}
