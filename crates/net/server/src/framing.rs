//! HTTP/1 body framing: finds the end of a body, and so the start of the next request.

/// Parser state for the remainder of a body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Framing {
    /// This many bytes remain.
    Bytes(u64),
    /// In the size line of a chunk. `size` is the value so far, and `done` is set after the last digit.
    Size { size: u64, done: bool },
    /// In a chunk, with this many bytes left including the trailing CRLF.
    Chunk(u64),
    /// In the trailers after the last chunk, which end with an empty line. `empty` is set at the start of a line.
    Trailer { empty: bool },
    /// The rest of the connection, after a protocol switch or a head with ambiguous framing.
    Rest,
}

impl Framing {
    /// No body.
    pub(crate) const NONE: Self = Self::Bytes(0);

    /// The start of a chunked body.
    pub(crate) const CHUNKED: Self = Self::Size { size: 0, done: false };

    /// Advances over `bytes` and returns how many of them belong to the body.
    pub(crate) fn take(&mut self, bytes: &[u8]) -> usize {
        let mut at = 0;
        while at < bytes.len() && *self != Self::NONE {
            at += match self {
                Self::Rest => bytes.len(),
                Self::Bytes(left) | Self::Chunk(left) => {
                    let len = usize::try_from(*left).unwrap_or(usize::MAX).min(bytes.len() - at);
                    *left -= len as u64;
                    len
                }
                Self::Size { .. } | Self::Trailer { .. } => {
                    *self = self.after(bytes[at]);
                    1
                }
            };
            if *self == Self::Chunk(0) {
                *self = Self::CHUNKED;
            }
        }
        at
    }

    /// The state after one byte of a size line or trailer.
    fn after(&self, byte: u8) -> Self {
        match (self, byte) {
            (Self::Size { size: 0, .. }, b'\n') => Self::Trailer { empty: true },
            (Self::Size { size, .. }, b'\n') => Self::Chunk(size.saturating_add(2)),
            (Self::Size { size, done }, _) => match char::from(byte).to_digit(16) {
                Some(digit) if !done => {
                    Self::Size { size: size.saturating_mul(16).saturating_add(u64::from(digit)), done: false }
                }
                _ => Self::Size { size: *size, done: true },
            },
            (Self::Trailer { empty: true }, b'\n') => Self::NONE,
            (Self::Trailer { empty }, _) => Self::Trailer { empty: byte == b'\n' || (*empty && byte == b'\r') },
            (other, _) => other.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_end_of_a_body() {
        let next = "GET / HTTP/1.1\r\n\r\n";
        for (framing, body) in [
            (Framing::NONE, ""),
            (Framing::Bytes(5), "\r\n\r\n0"),
            (Framing::CHUNKED, "0\r\n\r\n"),
            (Framing::CHUNKED, "3;a=5\r\n0\r\n\r\n1F\r\n0123456789012345678901234567890\r\n0\r\nA: b\r\nc: d\r\n\r\n"),
        ] {
            let all = format!("{body}{next}");
            // The input may be split anywhere.
            for piece in 1..=all.len() {
                let (mut left, mut taken) = (framing.clone(), 0);
                for bytes in all.as_bytes().chunks(piece) {
                    taken += left.take(bytes);
                }
                assert_eq!((taken, left), (body.len(), Framing::NONE), "{framing:?} in pieces of {piece}");
            }
            assert_eq!(Framing::Rest.take(all.as_bytes()), all.len());
        }
    }
}
