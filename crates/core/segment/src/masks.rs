//! Text as masks of 64 bytes, a bit for each, and the positions of their bits.
//!
//! The starts of numbers and words cannot be predicted. Finding them a block at a time, and handling them in a second,
//! straight loop, spares the processor most wrong guesses.

use std::ops::{BitAnd, Shr};

/// Bytes of a block.
pub(crate) const BLOCK: usize = 64;

/// The bytes of a block, or something for each of them.
pub(crate) type Block = [u8; BLOCK];

/// The blocks of `text`, and then one that ends with at least one byte of `padding`.
#[inline(always)]
pub(crate) fn for_each_block(text: &[u8], padding: u8, mut visit: impl FnMut(usize, &Block)) {
    let (whole, rest) = text.as_chunks::<BLOCK>();
    let mut last = [padding; BLOCK];
    last[..rest.len()].copy_from_slice(rest);
    for (number, block) in whole.iter().chain([&last]).enumerate() {
        visit(number * BLOCK, block);
    }
}

/// A bit for each byte that passes `test`, which has no branches so that the loop is vectorised.
#[inline(always)]
pub(crate) fn mask(block: &Block, test: impl Fn(u8) -> bool) -> u64 {
    let mut passed = [0; BLOCK];
    for (passed, &byte) in passed.iter_mut().zip(block) {
        *passed = u8::from(test(byte)).wrapping_neg();
    }
    gather(&passed)
}

/// The highest bits of a block's bytes. One instruction takes 16 of them, and compilers do not find it by themselves.
#[cfg(all(target_arch = "x86_64", target_feature = "sse2"))]
#[inline(always)]
pub(crate) fn gather(bytes: &Block) -> u64 {
    use std::arch::x86_64::{_mm_loadu_si128, _mm_movemask_epi8};
    // SAFETY: the program is compiled for SSE2, and the load takes the 16 bytes of an array, aligned or not.
    let sixteen = |bytes: &[u8; 16]| unsafe { _mm_movemask_epi8(_mm_loadu_si128(bytes.as_ptr().cast())) };
    bytes.as_chunks().0.iter().rev().fold(0, |mask, bytes| mask << 16 | u64::from(sixteen(bytes) as u16))
}

/// The highest bits of a block's bytes.
#[cfg(not(all(target_arch = "x86_64", target_feature = "sse2")))]
#[inline(always)]
pub(crate) fn gather(bytes: &Block) -> u64 {
    gather_by_words(bytes)
}

#[cfg(any(test, not(all(target_arch = "x86_64", target_feature = "sse2"))))]
#[inline(always)]
fn gather_by_words(bytes: &Block) -> u64 {
    let eight = |bytes: &[u8; 8]| {
        // The product has the bits 0, 8, 16 ... of a factor side by side in its upper byte.
        (u64::from_le_bytes(*bytes) >> 7 & 0x0101_0101_0101_0101).wrapping_mul(0x0102_0408_1020_4080) >> 56
    };
    bytes.as_chunks().0.iter().rev().fold(0, |mask, bytes| mask << 8 | eight(bytes))
}

/// The positions from which on `count` bits in a row are set; those at the end do not know what follows.
#[inline(always)]
pub(crate) fn all_of<Bits>(mut bits: Bits, count: usize) -> Bits
where
    Bits: Copy + BitAnd<Output = Bits> + Shr<usize, Output = Bits>,
{
    // Each round knows `have` bits in a row and looks as many further, at most to the count.
    let mut have = 1;
    while have < count {
        let step = have.min(count - have);
        bits = bits & bits >> step;
        have += step;
    }
    bits
}

/// Positions in a text of less than 4 GiB, from the masks of its blocks.
#[derive(Debug, Default)]
pub(crate) struct Positions {
    /// The positions, and room for those of a further block.
    room: Vec<u32>,
    len: usize,
}

impl Positions {
    pub(crate) fn clear(&mut self) {
        self.len = 0;
    }

    pub(crate) fn as_slice(&self) -> &[u32] {
        &self.room[..self.len]
    }

    /// Adds the bits of the block at `start`. `GROUP` positions are written at a time, needed or not: it should be what
    /// most blocks do not exceed.
    #[inline(always)]
    pub(crate) fn push<const GROUP: usize>(&mut self, start: usize, mut bits: u64) {
        if self.room.len() < self.len + BLOCK {
            self.room.resize((self.len + BLOCK) * 2, 0);
        }
        let room = &mut self.room[self.len..][..BLOCK];
        self.len += bits.count_ones() as usize;
        for group in room.as_chunks_mut::<GROUP>().0 {
            for position in group {
                *position = (start as u32).wrapping_add(bits.trailing_zeros());
                bits &= bits.wrapping_sub(1);
            }
            if bits == 0 {
                break;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn positions_are_those_of_the_bytes_that_pass(text in prop::collection::vec(any::<u8>(), 0..300), least: u8) {
            let least = least.max(1);
            let mut positions = Positions::default();
            for_each_block(&text, 0, |start, block| {
                assert_eq!(gather(block), gather_by_words(block));
                positions.push::<8>(start, mask(block, |byte| byte >= least));
            });
            let slowly: Vec<u32> = (0..).zip(&text).filter(|(_, byte)| **byte >= least).map(|(at, _)| at).collect();
            prop_assert_eq!(positions.as_slice(), slowly);
        }
    }
}
