//! Variable-length integers (LEB128, low seven bits first) and zigzag, shared by every layout of the project.

/// The longest encoded `u64`.
pub const U64_BYTES_MAX: usize = 10;

/// Appends `value` to `out`.
#[inline]
pub fn put_u64(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Appends `value`, zigzag-encoded so that small negative numbers stay short.
#[inline]
pub fn put_i64(out: &mut Vec<u8>, value: i64) {
    put_u64(out, zigzag(value));
}

/// Appends the length of `bytes` and then the bytes.
#[inline]
pub fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_u64(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

/// Maps signed to unsigned so that numbers near zero stay small.
#[inline]
pub const fn zigzag(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)) as u64
}

/// The inverse of [`zigzag`].
#[inline]
pub const fn unzigzag(value: u64) -> i64 {
    (value >> 1) as i64 ^ -((value & 1) as i64)
}

/// A cursor over a slice. Every method returns `None` when the input is too short. None panics or allocates by an
/// unchecked length.
#[derive(Clone, Copy, Debug)]
pub struct Reader<'a> {
    bytes: &'a [u8],
    position: usize,
}

impl<'a> Reader<'a> {
    /// A reader over all of `bytes`.
    pub const fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, position: 0 }
    }

    /// Number of bytes read.
    pub const fn position(&self) -> usize {
        self.position
    }

    /// Number of bytes left.
    pub const fn remaining(&self) -> usize {
        self.bytes.len() - self.position
    }

    /// One byte.
    #[inline]
    pub fn u8(&mut self) -> Option<u8> {
        let byte = *self.bytes.get(self.position)?;
        self.position += 1;
        Some(byte)
    }

    /// A variable-length `u64`; `None` also for an encoding longer than ten bytes or out of range.
    #[inline(always)]
    pub fn u64(&mut self) -> Option<u64> {
        let (value, len) = match self.bytes[self.position..] {
            [only @ ..0x80, ..] => (only.into(), 1),
            [first, second @ ..0x80, ..] => (u64::from(first & 0x7f) | u64::from(second) << 7, 2),
            ref longer => long_u64(longer)?,
        };
        self.position += len;
        Some(value)
    }

    /// A variable-length `u32`.
    #[inline]
    pub fn u32(&mut self) -> Option<u32> {
        u32::try_from(self.u64()?).ok()
    }

    /// A variable-length `usize`.
    #[inline]
    pub fn usize(&mut self) -> Option<usize> {
        usize::try_from(self.u64()?).ok()
    }

    /// Reads a count of items of at least one byte each. `None` if the remaining bytes cannot hold them.
    #[inline]
    pub fn count(&mut self) -> Option<usize> {
        let count = self.usize()?;
        (count <= self.remaining()).then_some(count)
    }

    /// A zigzag `i64`.
    #[inline]
    pub fn i64(&mut self) -> Option<i64> {
        self.u64().map(unzigzag)
    }

    /// The next `len` bytes.
    #[inline]
    pub fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        let end = self.position.checked_add(len)?;
        let taken = self.bytes.get(self.position..end)?;
        self.position = end;
        Some(taken)
    }

    /// A length and that many bytes.
    #[inline]
    pub fn bytes(&mut self) -> Option<&'a [u8]> {
        let len = self.usize()?;
        self.take(len)
    }

    /// A length and that many bytes of UTF-8.
    pub fn str(&mut self) -> Option<&'a str> {
        std::str::from_utf8(self.bytes()?).ok()
    }
}

/// The number at the start of `bytes`, and its length.
#[inline]
fn long_u64(bytes: &[u8]) -> Option<(u64, usize)> {
    // Differences of timestamps take three to six bytes at random, so up to eight are read without a loop.
    let word = bytes.first_chunk().map_or(u64::MAX, |word| u64::from_le_bytes(*word));
    let last_bytes = !word & 0x8080_8080_8080_8080;
    if last_bytes != 0 {
        let sevens = word & (last_bytes ^ (last_bytes - 1)) & 0x7f7f_7f7f_7f7f_7f7f;
        let pairs = sevens & 0x007f_007f_007f_007f | (sevens & 0x7f00_7f00_7f00_7f00) >> 1;
        let fours = pairs & 0x0000_3fff_0000_3fff | (pairs & 0x3fff_0000_3fff_0000) >> 2;
        return Some((fours & 0x0fff_ffff | fours >> 32 << 28, last_bytes.trailing_zeros() as usize / 8 + 1));
    }
    let mut value = 0;
    for (at, &byte) in bytes.iter().take(U64_BYTES_MAX).enumerate() {
        if at == U64_BYTES_MAX - 1 && byte > 1 {
            return None;
        }
        value |= u64::from(byte & 0x7f) << (7 * at);
        if byte < 0x80 {
            return Some((value, at + 1));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_of_every_length_are_read_whatever_follows() {
        for value in (0..64).flat_map(|bits| [u64::MAX >> bits, 1 << bits, 0x9e37_79b9_7f4a_7c15 >> bits]) {
            for behind in [&[][..], &[0; 9], &[0xff; 9]] {
                let mut bytes = Vec::new();
                put_u64(&mut bytes, value);
                assert_eq!(Reader::new(&bytes[..bytes.len() - 1]).u64(), None, "{value}");
                bytes.extend(behind);
                let mut reader = Reader::new(&bytes);
                assert_eq!((reader.u64(), reader.remaining()), (Some(value), behind.len()));
            }
        }
    }

    #[test]
    fn round_trips() {
        let values = [0, 1, 127, 128, 300, u64::from(u32::MAX), u64::MAX - 1, u64::MAX];
        let mut out = Vec::new();
        for v in values {
            put_u64(&mut out, v);
            put_i64(&mut out, v as i64);
        }
        let mut reader = Reader::new(&out);
        for v in values {
            assert_eq!(reader.u64(), Some(v));
            assert_eq!(reader.i64(), Some(v as i64));
        }
        assert_eq!(reader.u8(), None);
    }

    #[test]
    fn rejects_overlong_and_truncated_input() {
        for bytes in [&[0x80u8; 11][..], &[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x02], &[0x80]] {
            assert_eq!(Reader::new(bytes).u64(), None, "{bytes:?}");
        }
        assert_eq!(Reader::new(&[200, 1, 0]).count(), None);
    }
}
