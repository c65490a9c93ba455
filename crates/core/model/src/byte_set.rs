//! Sets of bytes, in which those beyond ASCII count as one. No ending or type of values tells these apart.

/// A set of bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ByteSet {
    /// One bit for each ASCII byte.
    pub ascii: u128,
    /// True if it has the bytes beyond ASCII.
    pub has_others: bool,
}

const UPPERCASE: u128 = ((1 << 26) - 1) << b'A';
const CASE_DISTANCE: u8 = b'a' - b'A';

impl ByteSet {
    /// All bytes.
    pub const ALL: Self = Self { ascii: u128::MAX, has_others: true };
    /// The ASCII letters.
    pub const LETTERS: Self = Self { ascii: UPPERCASE | UPPERCASE << CASE_DISTANCE, has_others: false };
    /// Spaces and control characters.
    pub const CONTROLS: Self = Self { ascii: (2 << b' ') - 1, has_others: false };

    /// Returns the set of a few `bytes`.
    #[inline]
    pub const fn of(mut bytes: &[u8]) -> Self {
        let mut set = Self { ascii: 0, has_others: false };
        while let [byte, rest @ ..] = bytes {
            match byte.is_ascii() {
                true => set.ascii |= 1 << *byte,
                false => set.has_others = true,
            }
            bytes = rest;
        }
        set
    }

    /// Returns whether the set has `byte`.
    #[inline]
    pub fn contains(self, byte: u8) -> bool {
        if byte.is_ascii() { self.ascii >> byte & 1 == 1 } else { self.has_others }
    }

    /// Returns the bytes that both sets have.
    #[inline]
    #[must_use]
    pub const fn and(self, other: Self) -> Self {
        Self { ascii: self.ascii & other.ascii, has_others: self.has_others & other.has_others }
    }

    /// Returns the bytes that either set has.
    #[inline]
    #[must_use]
    pub const fn or(self, other: Self) -> Self {
        Self { ascii: self.ascii | other.ascii, has_others: self.has_others | other.has_others }
    }

    /// Returns all other bytes.
    #[inline]
    #[must_use]
    pub const fn complement(self) -> Self {
        Self { ascii: !self.ascii, has_others: !self.has_others }
    }

    /// Adds the bytes that a search in any case can match with these.
    #[inline]
    #[must_use]
    pub fn in_any_case(self) -> Self {
        let letters = (self.ascii | self.ascii >> CASE_DISTANCE) & UPPERCASE;
        let set = Self { ascii: self.ascii | letters | letters << CASE_DISTANCE, ..self };
        // The Kelvin sign and the long s fold to these.
        if self.has_others { set.or(const { Self::of(b"KkSs") }) } else { set }
    }

    /// Returns whether the set has all bytes of `other`.
    #[inline]
    pub fn includes(self, other: Self) -> bool {
        !other.meets(self.complement())
    }

    /// Returns whether the sets share a byte.
    #[inline]
    pub fn meets(self, other: Self) -> bool {
        self.ascii & other.ascii != 0 || self.has_others && other.has_others
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sets_have_their_bytes() {
        for (bytes, expect) in [("aZ-`", "-AZ`az"), ("\u{7f}é", "KSks\u{7f}"), ("", "")] {
            let set = ByteSet::of(bytes.as_bytes()).in_any_case();
            assert!((0..=0x7f).filter(|&byte| set.contains(byte)).eq(expect.bytes()), "{bytes}");
            assert!(set.includes(ByteSet::of(bytes.as_bytes())) && !set.meets(set.complement()), "{bytes}");
            assert_eq!(set.contains(0xc3), !bytes.is_ascii());
        }
    }
}
