//! Bit masks over 64-byte blocks of text, and the positions of their set bits.
//!
//! The starts of numbers and words are unpredictable. Finding them a block at a time, and handling them in a second,
//! straight loop, avoids most branch mispredictions.
#![allow(unsafe_code, reason = "uses vector instructions")]

use std::ops::{BitAnd, Shr};

/// Bytes per block.
pub const BLOCK: usize = 64;

/// The bytes of a block, or one value for each of them.
pub type Block = [u8; BLOCK];

/// Visits the whole blocks of `text`, then a final block with the remainder and at least one byte of `padding`.
#[inline(always)]
pub fn for_each_block(text: &[u8], padding: u8, mut visit: impl FnMut(usize, &Block)) {
    let (whole, rest) = text.as_chunks::<BLOCK>();
    let mut last = [padding; BLOCK];
    last[..rest.len()].copy_from_slice(rest);
    for (number, block) in whole.iter().chain([&last]).enumerate() {
        visit(number * BLOCK, block);
    }
}

/// Returns the first result of `visit` for a position of `byte` in `text`. If the byte is frequent, this is faster than
/// a call of `memchr` for each position.
#[inline(always)]
pub fn find_map_byte<T>(text: &[u8], byte: u8, mut visit: impl FnMut(usize) -> Option<T>) -> Option<T> {
    let in_block = |block: &Block| mask(block, |other| other == byte);
    let mut start = 0;
    while start < text.len() {
        let mut bits = match (text[start..].first_chunk(), text.last_chunk()) {
            (Some(block), _) => in_block(block),
            // The last block overlaps the previous one.
            (None, Some(last)) => in_block(last) >> (start + BLOCK - text.len()),
            (None, None) => {
                let mut padded = [!byte; BLOCK];
                padded[..text.len()].copy_from_slice(text);
                in_block(&padded)
            }
        };
        while bits != 0 {
            if let Some(found) = visit(start + bits.trailing_zeros() as usize) {
                return Some(found);
            }
            bits &= bits - 1;
        }
        start += BLOCK;
    }
    None
}

/// Returns a mask of the bytes that pass `test`. The test should be branchless, so that the loop is vectorised.
#[inline(always)]
pub fn mask(block: &Block, test: impl Fn(u8) -> bool) -> u64 {
    let mut passed = [0; BLOCK];
    for (passed, &byte) in passed.iter_mut().zip(block) {
        *passed = u8::from(test(byte)).wrapping_neg();
    }
    gather(&passed)
}

/// Returns the highest bit of each byte. One instruction gathers 16 bits, but compilers do not emit it on their own.
#[cfg(all(target_arch = "x86_64", target_feature = "sse2"))]
#[inline(always)]
pub fn gather(bytes: &Block) -> u64 {
    use std::arch::x86_64::{_mm_loadu_si128, _mm_movemask_epi8};
    // SAFETY: the program is compiled for SSE2, and the unaligned load reads the 16 bytes of an array.
    let sixteen = |bytes: &[u8; 16]| unsafe { _mm_movemask_epi8(_mm_loadu_si128(bytes.as_ptr().cast())) };
    bytes.as_chunks().0.iter().rev().fold(0, |mask, bytes| mask << 16 | u64::from(sixteen(bytes) as u16))
}

/// Returns the highest bit of each byte.
#[cfg(not(all(target_arch = "x86_64", target_feature = "sse2")))]
#[inline(always)]
pub fn gather(bytes: &Block) -> u64 {
    gather_by_words(bytes)
}

#[cfg(any(test, not(all(target_arch = "x86_64", target_feature = "sse2"))))]
#[inline(always)]
fn gather_by_words(bytes: &Block) -> u64 {
    let eight = |bytes: &[u8; 8]| {
        // The multiplication gathers bits 0, 8, 16, ... in the top byte.
        (u64::from_le_bytes(*bytes) >> 7 & 0x0101_0101_0101_0101).wrapping_mul(0x0102_0408_1020_4080) >> 56
    };
    bytes.as_chunks().0.iter().rev().fold(0, |mask, bytes| mask << 8 | eight(bytes))
}

/// Returns a mask of the positions at which `count` consecutive set bits begin. Bits past the end count as unset.
#[inline(always)]
pub fn all_of<Bits>(mut bits: Bits, count: usize) -> Bits
where
    Bits: Copy + BitAnd<Output = Bits> + Shr<usize, Output = Bits>,
{
    // Invariant: each set bit starts a run of `have` bits. Each round doubles `have`, up to `count`.
    let mut have = 1;
    while have < count {
        let step = have.min(count - have);
        bits = bits & bits >> step;
        have += step;
    }
    bits
}

/// Positions in a text of less than 4 GiB, collected from the masks of its blocks.
#[derive(Debug, Default)]
pub struct Positions {
    /// The positions, followed by spare capacity for one more block.
    room: Vec<u32>,
    len: usize,
}

impl Positions {
    /// Removes the positions.
    pub fn clear(&mut self) {
        self.len = 0;
    }

    /// Returns the positions in the order they were added.
    pub fn as_slice(&self) -> &[u32] {
        &self.room[..self.len]
    }

    /// Adds the set bits of the block at `start`. Positions are written in groups of `GROUP`, even if fewer are needed,
    /// so most blocks should have at most `GROUP` bits set.
    #[inline(always)]
    pub fn push<const GROUP: usize>(&mut self, start: usize, mut bits: u64) {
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

        #[test]
        fn each_position_of_a_byte_is_visited_until_one_is_found(
            text in prop::collection::vec(0..3u8, 0..300),
            byte in 0..3u8,
            skipped in 0..120usize,
        ) {
            let mut visited = Vec::new();
            let found = find_map_byte(&text, byte, |at| {
                visited.push(at);
                (visited.len() > skipped).then_some(at)
            });
            let slowly: Vec<usize> = (0..text.len()).filter(|&at| text[at] == byte).take(skipped + 1).collect();
            prop_assert_eq!(found, slowly.get(skipped).copied());
            prop_assert_eq!(visited, slowly);
        }
    }
}
