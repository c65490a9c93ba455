//! The bytes that occur in a column of texts. They rule out most columns for most needles.

use skald_model::varint::Reader;

const BEYOND_ASCII: u8 = 1;
const HAS_EMPTY: u8 = 2;

/// A set of bytes, in which those beyond ASCII count as one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Alphabet {
    ascii: u128,
    is_beyond_ascii: bool,
    /// Whether a text may be empty.
    pub(crate) has_empty: bool,
}

impl Alphabet {
    /// The alphabet of texts about which nothing is known.
    pub(crate) const ANY: Self = Self { ascii: u128::MAX, is_beyond_ascii: true, has_empty: true };

    /// Returns the alphabet of joined `texts`.
    pub(crate) fn of(texts: &[u8], has_empty: bool) -> Self {
        let mut occurs = [false; 256];
        texts.iter().for_each(|&byte| occurs[usize::from(byte)] = true);
        let (ascii, others) = occurs.split_at(128);
        let ascii = ascii.iter().rev().fold(0, |bits, &occurs| bits << 1 | u128::from(occurs));
        Self { ascii, is_beyond_ascii: others.contains(&true), has_empty }
    }

    /// Returns false if no text, and no placeholder for one, has `byte` in either case.
    #[inline]
    pub(crate) fn may_have(self, byte: u8) -> bool {
        let has = |byte: u8| self.ascii >> byte & 1 == 1;
        match byte.to_ascii_lowercase() {
            0x80.. => self.is_beyond_ascii,
            b'0' => true,
            // The Kelvin sign and the long s fold to these.
            b'k' | b's' if self.is_beyond_ascii => true,
            lower => has(lower) || has(lower.to_ascii_uppercase()),
        }
    }

    pub(crate) fn encode(self, out: &mut Vec<u8>) {
        out.push(u8::from(self.is_beyond_ascii) * BEYOND_ASCII + u8::from(self.has_empty) * HAS_EMPTY);
        out.extend_from_slice(&self.ascii.to_le_bytes());
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Option<Self> {
        let flags = reader.u8().filter(|&flags| flags <= BEYOND_ASCII | HAS_EMPTY)?;
        let ascii = u128::from_le_bytes(reader.take(size_of::<u128>())?.try_into().ok()?);
        Some(Self { ascii, is_beyond_ascii: flags & BEYOND_ASCII != 0, has_empty: flags & HAS_EMPTY != 0 })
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
            let alphabet = Alphabet::decode(&mut Reader::new(&encoded)).unwrap();
            assert!(present.bytes().all(|byte| alphabet.may_have(byte)), "{texts}");
            assert!(!absent.bytes().any(|byte| alphabet.may_have(byte)), "{texts}");
        }
    }
}
