//! Classifies all 64 bytes of a block at once.
//!
//! Filters are built from every byte of every line, and a branch for each byte would be mispredicted all the time. So
//! this is vectorised classification, as in simdjson: a block becomes one bit mask for each class of bytes. In `id=7f`,
//! the mask of digits has only bit 3, and the mask of hexadecimal letters has the bits 1 and 4.
//!
//! The operations are plain loops over arrays, which the compiler vectorises for the target features of the caller.

use skald_model::{
    ColumnBuilder,
    masks::{BLOCK, Block, gather},
};

use super::grams::{GRAM_OF_PAIR, WINDOW_BYTES, pair_order};

/// The block operations, compiled for a particular instruction set.
pub(super) trait Simd: Copy {
    /// See [`fold`].
    fn fold(self, from: &Block, to: &mut Block) -> Classes;
    /// See [`chosen_grams`].
    fn chosen_grams(self, bytes: &[u8; REACH], starts: u64) -> u128;
}

/// Consumes pages of lines with any [`Simd`].
pub(super) trait PageSink {
    /// Adds the next page. Implementations must be `#[inline(always)]`, so that they are compiled with the target
    /// features of the caller.
    fn add_with(&mut self, lines: &ColumnBuilder, simd: impl Simd);
}

/// The implementation for any processor.
#[derive(Clone, Copy, Debug)]
pub(super) struct Portable;

impl Simd for Portable {
    fn fold(self, from: &Block, to: &mut Block) -> Classes {
        fold(from, to, gather)
    }

    fn chosen_grams(self, bytes: &[u8; REACH], starts: u64) -> u128 {
        chosen_grams(bytes, starts)
    }
}

/// One mask per class of bytes, with one bit per byte of a block.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Classes {
    /// ASCII digits.
    pub(super) digits: u64,
    /// Letters up to `f`.
    pub(super) hex_letters: u64,
    /// Letters from `g` to `z`.
    pub(super) far_letters: u64,
    /// Bytes that may be part of an identifier.
    pub(super) ids: u64,
    pub(super) dots: u64,
    /// Bytes that may precede an anchored number.
    pub(super) anchors: u64,
}

/// Returns 0x80 if `byte` is one of the `count` values starting at `first`, otherwise 0.
#[inline(always)]
fn among(byte: u8, first: u8, count: u8) -> u8 {
    u8::from(byte.wrapping_sub(first) < count) << 7
}

/// Writes `from` in lowercase to `to` and classifies its bytes.
#[inline(always)]
pub(super) fn fold(from: &Block, to: &mut Block, gather: impl Fn(&Block) -> u64) -> Classes {
    for (to, &from) in to.iter_mut().zip(from) {
        *to = from | among(from, b'A', 26) >> 2;
    }
    let digits = gather(&members(to, b'0', 10));
    let letters = gather(&members(to, b'a', 26));
    let hex_letters = gather(&members(to, b'a', 6));
    let dashes = gather(&members(to, b'-', 1));
    let dots = gather(&members(to, b'.', 1));
    let ids = digits | letters | dots | dashes;
    Classes { digits, hex_letters, far_letters: letters & !hex_letters, ids, dots, anchors: !ids | dashes }
}

/// Number of bytes covered by the windows that start in a block, rounded up.
pub(super) const REACH: usize = BLOCK + 16;

/// Returns a mask of the grams chosen by the windows that begin at the bits of `starts`. Each bit is the start of a
/// gram. The upper half of the mask is for the next block.
#[inline(always)]
fn chosen_grams(bytes: &[u8; REACH], starts: u64) -> u128 {
    let mut orders = [0; BLOCK + WINDOW_BYTES];
    for (order, pair) in orders.iter_mut().zip(bytes.windows(2)) {
        *order = pair_order(pair[0], pair[1]);
    }
    let mut least = [u16::MAX; BLOCK];
    for (pair, gram) in GRAM_OF_PAIR.into_iter().enumerate() {
        for (least, order) in least.iter_mut().zip(&orders[pair..]) {
            *least = (*least).min(order | gram);
        }
    }
    grams_of(starts, having(&least, 1), having(&least, 2))
}

/// Returns the starts of the grams, given masks of the windows that choose their `second` and their `third` gram.
#[inline(always)]
pub(super) fn grams_of(starts: u64, second: u64, third: u64) -> u128 {
    let second = starts & second;
    let third = starts & third;
    let first = starts & !(second | third);
    u128::from(first) | u128::from(second) << 1 | u128::from(third) << 2
}

/// Flags the bytes of `block` that are among the `count` values from `first` on.
#[inline(always)]
fn members(block: &Block, first: u8, count: u8) -> Block {
    let mut members = [0; BLOCK];
    for (member, &byte) in members.iter_mut().zip(block) {
        *member = among(byte, first, count);
    }
    members
}

/// Returns a mask of the `orders` that have `bit` set.
#[inline(always)]
fn having(orders: &[u16; BLOCK], bit: u16) -> u64 {
    let mut flags = [0; BLOCK];
    for (flag, order) in flags.iter_mut().zip(orders) {
        *flag = u8::from(order & bit != 0) << 7;
    }
    gather(&flags)
}
