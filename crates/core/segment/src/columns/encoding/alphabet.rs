//! The bytes, and the pairs of bytes, that occur in a column of texts. They rule out most columns for most needles.
//!
//! Searching a column means fetching and decompressing it. So its head has bitmaps of its unigrams and bigrams. A
//! column of `GET` and `POST` has no `x`, so it cannot contain `proxy`.

use skald_model::{ByteSet, varint::Reader};

use crate::encoding::extract::has_odd_cases;

const BEYOND_ASCII: u8 = 1;
const HAS_EMPTY: u8 = 2;
const HAS_PAIRS: u8 = 4;

/// Classes of bytes: the letters in either case, the space, the digits, and four for all others.
const CLASSES: usize = 32;
const PAIRS_BYTES: usize = CLASSES * CLASSES / 8;
/// Shorter texts are cheap to search, and do not pay for their pairs.
const PAIRED_BYTES_MIN: usize = 16 << 10;

const CLASS_OF: [u8; 256] = {
    let mut classes = [0; 256];
    let mut byte = 0;
    while byte < classes.len() {
        classes[byte] = match (byte as u8).to_ascii_lowercase() {
            letter @ b'a'..=b'z' => letter - b'a',
            b' ' => 26,
            b'0'..=b'9' => 27,
            other => 28 + other % 4,
        };
        byte += 1;
    }
    classes
};

/// Returns the number of the bit for two neighbouring bytes.
#[inline(always)]
fn pair_bit(pair: &[u8]) -> usize {
    (usize::from(CLASS_OF[usize::from(pair[0])]) * CLASSES + usize::from(CLASS_OF[usize::from(pair[1])]))
        % (8 * PAIRS_BYTES)
}

/// The bytes of some texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Alphabet<'a> {
    /// The bits of a [`ByteSet`], as bytes so that heads of columns need no padding.
    ascii: [u8; 16],
    flags: u8,
    /// A bit for each pair of classes.
    pairs: Option<&'a [u8; PAIRS_BYTES]>,
}

impl<'a> Alphabet<'a> {
    /// The alphabet of texts about which nothing is known.
    pub(crate) const ANY: Self = Self { ascii: [u8::MAX; 16], flags: BEYOND_ASCII | HAS_EMPTY, pairs: None };

    /// Appends the alphabet of joined `texts`.
    pub(crate) fn put(out: &mut Vec<u8>, texts: &[u8], has_empty: bool) {
        let mut occurs = [false; 256];
        texts.iter().for_each(|&byte| occurs[usize::from(byte)] = true);
        let (ascii, others) = occurs.split_at(128);
        let ascii = ascii.iter().rev().fold(0, |bits, &occurs| bits << 1 | u128::from(occurs)).to_le_bytes();
        let is_beyond_ascii = others.contains(&true);
        let has_pairs = texts.len() >= PAIRED_BYTES_MIN && !(is_beyond_ascii && has_odd_cases(texts));
        out.push(
            u8::from(is_beyond_ascii) * BEYOND_ASCII
                + u8::from(has_empty) * HAS_EMPTY
                + u8::from(has_pairs) * HAS_PAIRS,
        );
        out.extend_from_slice(&ascii);
        if has_pairs {
            let mut occurs = [false; 8 * PAIRS_BYTES];
            texts.windows(2).for_each(|pair| occurs[pair_bit(pair)] = true);
            out.extend(
                occurs.chunks(8).map(|eight| eight.iter().rev().fold(0, |bits, &occurs| bits << 1 | u8::from(occurs))),
            );
        }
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
    pub(crate) fn bytes(self) -> ByteSet {
        self.exact_bytes().in_any_case()
    }

    /// Returns the bytes of the column in the case in which they occur.
    #[inline]
    pub(crate) fn exact_bytes(self) -> ByteSet {
        let stored = ByteSet { ascii: u128::from_le_bytes(self.ascii), has_others: self.is_beyond_ascii() };
        stored.or(const { ByteSet::of(b"0") })
    }

    /// Returns false if no text has all pairs of neighbouring bytes in `part`, in either case.
    pub(super) fn may_have_pairs(self, part: &[u8]) -> bool {
        self.pairs.is_none_or(|pairs| part.windows(2).map(pair_bit).all(|bit| pairs[bit / 8] >> (bit % 8) & 1 == 1))
    }

    pub(crate) fn decode(reader: &mut Reader<'a>) -> Option<Self> {
        let flags = reader.u8().filter(|&flags| flags <= BEYOND_ASCII | HAS_EMPTY | HAS_PAIRS)?;
        let ascii = *reader.take(size_of::<u128>())?.first_chunk()?;
        let pairs = if flags & HAS_PAIRS == 0 { None } else { reader.take(PAIRS_BYTES)?.first_chunk() };
        Some(Self { ascii, flags, pairs })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_texts_rule_out_pairs_that_they_lack() {
        let cases = [
            ("low Quota 7é;", PAIRED_BYTES_MIN, ["W qUO", "a 9", "é;l", "x"], false),
            ("low Quota 7é;", 1, ["wq", "ol", "a7", "  "], true),
            // The Kelvin sign is a k to a search in any case.
            ("low \u{212a}", PAIRED_BYTES_MIN, ["w k", "ol", "a7", "  "], true),
        ];
        for (text, times, present, allows_all) in cases {
            let mut encoded = Vec::new();
            Alphabet::put(&mut encoded, text.repeat(times).as_bytes(), false);
            let alphabet = Alphabet::decode(&mut Reader::new(&encoded)).unwrap();
            assert!(present.iter().all(|part| alphabet.may_have_pairs(part.as_bytes())), "{text}");
            assert!(
                ["wq", "low o", "a7"].iter().all(|part| alphabet.may_have_pairs(part.as_bytes()) == allows_all),
                "{text}"
            );
        }
    }

    #[test]
    fn bytes_are_found_in_either_case() {
        for (texts, present, absent) in [("aB-", "AaBb-0", "cKs1 é"), ("é", "éksKS0", "ae1"), ("", "0", "a\0")] {
            let mut encoded = Vec::new();
            Alphabet::put(&mut encoded, texts.as_bytes(), false);
            let bytes = Alphabet::decode(&mut Reader::new(&encoded)).unwrap().bytes();
            assert!(present.bytes().all(|byte| bytes.contains(byte)), "{texts}");
            assert!(!absent.bytes().any(|byte| bytes.contains(byte)), "{texts}");
        }
    }
}
