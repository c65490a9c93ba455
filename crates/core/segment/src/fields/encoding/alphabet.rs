//! The bytes that occur in a column of texts. They rule out most columns for most needles.

use skald_model::varint::Reader;

use crate::fields::byte_set::ByteSet;

const BEYOND_ASCII: u8 = 1;
const HAS_EMPTY: u8 = 2;

/// The bytes of some texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Alphabet {
    /// The bits of a [`ByteSet`], as bytes so that heads of columns need no padding.
    ascii: [u8; 16],
    flags: u8,
}

impl Alphabet {
    /// The alphabet of texts about which nothing is known.
    pub(crate) const ANY: Self = Self { ascii: [u8::MAX; 16], flags: BEYOND_ASCII | HAS_EMPTY };

    /// Returns the alphabet of joined `texts`.
    pub(crate) fn of(texts: &[u8], has_empty: bool) -> Self {
        let mut occurs = [false; 256];
        texts.iter().for_each(|&byte| occurs[usize::from(byte)] = true);
        let (ascii, others) = occurs.split_at(128);
        let ascii = ascii.iter().rev().fold(0, |bits, &occurs| bits << 1 | u128::from(occurs)).to_le_bytes();
        Self { ascii, flags: u8::from(others.contains(&true)) * BEYOND_ASCII + u8::from(has_empty) * HAS_EMPTY }
    }

    /// Returns whether a text may be empty.
    pub(crate) fn has_empty(self) -> bool {
        self.flags & HAS_EMPTY != 0
    }

    /// Returns whether a text may have a byte beyond ASCII.
    pub(crate) fn is_beyond_ascii(self) -> bool {
        self.flags & BEYOND_ASCII != 0
    }

    /// Returns the bytes that a text, or a placeholder for one, may have in either case.
    #[inline]
    pub(super) fn bytes(self) -> ByteSet {
        let stored = ByteSet { ascii: u128::from_le_bytes(self.ascii), has_others: self.is_beyond_ascii() };
        stored.in_any_case().or(const { ByteSet::of(b"0") })
    }

    pub(crate) fn encode(self, out: &mut Vec<u8>) {
        out.push(self.flags);
        out.extend_from_slice(&self.ascii);
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Option<Self> {
        let flags = reader.u8().filter(|&flags| flags <= BEYOND_ASCII | HAS_EMPTY)?;
        Some(Self { ascii: *reader.take(size_of::<u128>())?.first_chunk()?, flags })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_are_found_in_either_case() {
        for (texts, present, absent) in [("aB-", "AaBb-0", "cKs1 é"), ("é", "éksKS0", "ae1"), ("", "0", "a\0")] {
            let mut encoded = Vec::new();
            Alphabet::of(texts.as_bytes(), false).encode(&mut encoded);
            let bytes = Alphabet::decode(&mut Reader::new(&encoded)).unwrap().bytes();
            assert!(present.bytes().all(|byte| bytes.contains(byte)), "{texts}");
            assert!(!absent.bytes().any(|byte| bytes.contains(byte)), "{texts}");
        }
    }
}
