//! Bit packing: blocks of numbers of equal width, least significant bit first.

/// Numbers per block.
pub(crate) const BLOCK: usize = 128;

/// Size of the largest block, plus padding so that whole words can be read at any number's offset.
const PADDED: usize = BLOCK * 8 + 16;

/// Appends numbers of at most `width` bits, padded with zeros to a whole byte.
#[inline]
pub(crate) fn pack(out: &mut Vec<u8>, width: u32, numbers: impl Iterator<Item = u64>) {
    let mut word = 0u64;
    let mut filled = 0;
    for number in numbers {
        word |= number << filled;
        filled += width;
        if filled >= 64 {
            out.extend_from_slice(&word.to_le_bytes());
            filled -= 64;
            word = number.checked_shr(width - filled).unwrap_or(0);
        }
    }
    out.extend_from_slice(&word.to_le_bytes()[..filled.div_ceil(8) as usize]);
}

/// Buffers for unpacking blocks.
pub(crate) struct Unpacker {
    padded: [u8; PADDED],
    numbers: [u64; BLOCK],
}

impl Unpacker {
    pub(crate) fn new() -> Self {
        Self { padded: [0; PADDED], numbers: [0; BLOCK] }
    }

    /// Unpacks the `count` numbers of a block, of `width` bits each (at most 64).
    pub(crate) fn unpack(&mut self, bytes: &[u8], width: usize, count: usize) -> &mut [u64] {
        self.padded[..bytes.len()].copy_from_slice(bytes);
        macro_rules! by_width {
            ($($width:literal)*) => {
                match width {
                    $($width => self.unpack_narrow::<$width>(),)*
                    _ => self.unpack_wide(width),
                }
            };
        }
        by_width!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31 32 33 34 35 36);
        &mut self.numbers[..count]
    }

    /// Unpacks in groups of eight. Eight numbers fill whole bytes, so every offset and shift in a group is a constant.
    #[inline(never)]
    fn unpack_narrow<const WIDTH: usize>(&mut self) {
        for (group, numbers) in self.numbers.as_chunks_mut::<8>().0.iter_mut().enumerate() {
            let bytes = &self.padded[group * WIDTH..][..WIDTH + 8];
            for (at, number) in numbers.iter_mut().enumerate() {
                let word = bytes[at * WIDTH / 8..].first_chunk().map_or(0, |word| u64::from_le_bytes(*word));
                *number = word >> (at * WIDTH % 8) & ((1 << WIDTH) - 1);
            }
        }
    }

    fn unpack_wide(&mut self, width: usize) {
        for (at, number) in self.numbers.iter_mut().enumerate() {
            let words = self.padded[at * width / 8..].first_chunk().map_or(0, |words| u128::from_le_bytes(*words));
            *number = (words >> (at * width % 8)) as u64 & u64::MAX >> (64 - width);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn packed_numbers_are_their_bits(width in 0..=64usize, bytes in prop::collection::vec(any::<u8>(), PADDED), len in 1..=BLOCK) {
            let padded: [u8; PADDED] = bytes.try_into().unwrap();
            let numbers = Unpacker::new().unpack(&padded, width, len).to_vec();
            let bit = |at: usize| u64::from(padded[at / 8] >> (at % 8) & 1);
            let slowly = (0..len).map(|i| (0..width).fold(0, |number, at| number | bit(i * width + at) << at));
            prop_assert!(slowly.eq(numbers));
        }
    }
}
