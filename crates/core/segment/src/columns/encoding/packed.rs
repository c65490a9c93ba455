//! Integers in bit-packed blocks, so that any row can be decoded without the rows before it.
//!
//! This is frame-of-reference encoding. A block stores its minimum, then each number's offset from it in as many bits
//! as the largest offset needs. So 200, 204 and 201 become the minimum 200 and the offsets 0, 4 and 1, in three bits
//! each.

use skald_model::varint::{self, Reader};

use crate::encoding::bits::{self, BLOCK, Unpacker};

/// Returns the minimum of a block, and the bits of the largest offset from it.
fn width(block: &[u64]) -> (u64, u32) {
    debug_assert!((1..=BLOCK).contains(&block.len()));
    let (least, greatest) = block.iter().fold((u64::MAX, 0), |(a, b), &n| (a.min(n), b.max(n)));
    (least, 64 - (greatest - least).leading_zeros())
}

/// Estimates the encoded size of `numbers` in bytes.
pub(crate) fn size(numbers: &[u64]) -> usize {
    numbers.chunks(BLOCK).map(block_size).sum()
}

fn block_size(block: &[u64]) -> usize {
    let (least, width) = width(block);
    2 + (64 - least.leading_zeros() as usize) / 7 + (width as usize * block.len()).div_ceil(8)
}

/// Appends `numbers`.
pub(crate) fn put(out: &mut Vec<u8>, numbers: &[u64]) {
    for block in numbers.chunks(BLOCK) {
        let (least, width) = width(block);
        varint::put_u64(out, least);
        out.push(width as u8);
        bits::pack(out, width, block.iter().map(|number| number - least));
    }
}

/// Decodes `count` numbers, which must fill `bytes` exactly.
pub(crate) fn take(bytes: &[u8], count: usize) -> Option<Vec<u64>> {
    take_blocks(bytes, count, |_| true)
}

/// Like [`take`], but only the numbers at the ascending `positions` are sure to be decoded. The others may be 0.
pub(crate) fn take_at(bytes: &[u8], count: usize, mut positions: &[u32]) -> Option<Vec<u64>> {
    debug_assert!(positions.is_sorted());
    take_blocks(bytes, count, |end| {
        let within = positions.iter().take_while(|&&position| (position as usize) < end).count();
        positions = &positions[within..];
        within > 0
    })
}

/// Decodes the blocks for whose end position `is_needed` returns true, and fills the others with 0.
fn take_blocks(bytes: &[u8], count: usize, mut is_needed: impl FnMut(usize) -> bool) -> Option<Vec<u64>> {
    let mut reader = Reader::new(bytes);
    let mut numbers = Vec::with_capacity(count);
    let mut unpacker = Unpacker::new();
    while numbers.len() < count {
        let len = BLOCK.min(count - numbers.len());
        let least = reader.u64()?;
        let width = usize::from(reader.u8().filter(|&width| width <= 64)?);
        let packed = reader.take((len * width).div_ceil(8))?;
        if is_needed(numbers.len() + len) {
            numbers.extend(unpacker.unpack(packed, width, len).iter().map(|&above| least.wrapping_add(above)));
        } else {
            numbers.resize(numbers.len() + len, 0);
        }
    }
    (reader.remaining() == 0).then_some(numbers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_round_trip_at_every_width() {
        for width in 0..=64 {
            let greatest = if width == 0 { 0 } else { u64::MAX >> (64 - width) };
            for least in [0, 7, 1 << 40].into_iter().filter(|&least| u64::MAX - greatest >= least) {
                let numbers: Vec<u64> =
                    (0..300u64).map(|i| least + (i.wrapping_mul(0x9e37_79b9_7f4a_7c15) & greatest)).collect();
                let mut out = Vec::new();
                put(&mut out, &numbers);
                assert_eq!(take(&out, numbers.len()).as_ref(), Some(&numbers), "{width} bits");
                assert_eq!(take(&out[..out.len() - 1], numbers.len()), None);
                assert_eq!(take(&[&out[..], &[0]].concat(), numbers.len()), None);
                assert!(size(&numbers).abs_diff(out.len()) <= 3, "{} for {}", size(&numbers), out.len());
            }
        }
    }

    #[test]
    fn only_blocks_with_a_requested_position_are_decoded() {
        let (numbers, mut out) = ((1..=400).collect::<Vec<u64>>(), Vec::new());
        put(&mut out, &numbers);
        let cases: [(&[u32], &[usize]); 4] = [(&[], &[]), (&[127], &[0]), (&[128, 255], &[1]), (&[0, 399], &[0, 3])];
        for (positions, blocks) in cases {
            let expect = (0..400).map(|at| if blocks.contains(&(at / BLOCK)) { numbers[at] } else { 0 });
            assert_eq!(take_at(&out, 400, positions), Some(expect.collect()), "{positions:?}");
            assert_eq!(take_at(&out[..out.len() - 1], 400, positions), None);
        }
    }

    #[test]
    fn invalid_widths_are_rejected() {
        assert_eq!(take(&[0, 65, 0, 0, 0, 0, 0, 0, 0, 0, 0], 1), None);
        assert_eq!(take(&[], 1), None);
    }
}
