//! The positions in a page at which sequences that yield keys begin. Shifts and ANDs on the masks of a block find them
//! without a branch per byte.
//!
//! This is bit-parallel matching. If `d` is the mask of digits, `d & d >> 1 & d >> 2` has a bit wherever three digits
//! begin.

use skald_model::masks::{BLOCK, all_of};

use super::{
    blocks::Classes,
    grams::{FRACTION_DIGITS, NUMBER_DIGITS, SHORT_DIGITS, SHORT_NAME_BYTES, WINDOW_BYTES, WORD_BYTES},
};

/// Blocks whose masks are computed in one loop. Their classes stay in the L1 cache.
pub(super) const BATCH: usize = 128;

/// One mask per block of a batch, for each kind of sequence.
pub(super) struct BatchStarts {
    pub(super) words: [u64; BATCH],
    /// Windows of identifiers.
    pub(super) windows: [u64; BATCH],
    /// Anchored numbers.
    pub(super) numbers: [u64; BATCH],
    /// The kinds of [short grams](super::grams::Short).
    pub(super) short_numbers: [u64; BATCH],
    pub(super) names: [u64; BATCH],
    /// A digit, a dot, a number, a dot and a digit: the start of every address, and of some other text.
    pub(super) addresses: [u64; BATCH],
}

/// The classes of a batch of blocks and of the next block. Each class has its own array, so that a vector holds the
/// masks of several blocks.
pub(super) struct BatchClasses([[u64; BATCH + 1]; 6]);

impl BatchClasses {
    pub(super) fn new() -> Self {
        Self([[0; _]; _])
    }

    #[inline(always)]
    pub(super) fn set(
        &mut self,
        block: usize,
        Classes { digits, hex_letters, far_letters, ids, dots, anchors }: Classes,
    ) {
        for (class, mask) in self.0.iter_mut().zip([digits, hex_letters, far_letters, ids, dots, anchors]) {
            class[block] = mask;
        }
    }

    #[inline(always)]
    fn get(&self, block: usize) -> Classes {
        let [digits, hex_letters, far_letters, ids, dots, anchors] = &self.0;
        Classes {
            digits: digits[block],
            hex_letters: hex_letters[block],
            far_letters: far_letters[block],
            ids: ids[block],
            dots: dots[block],
            anchors: anchors[block],
        }
    }
}

impl BatchStarts {
    /// Computes the masks of a batch, given the classes and line breaks of its blocks and of the next block.
    #[inline(always)]
    pub(super) fn new(classes: &BatchClasses, breaks: &[u64; BATCH + 1]) -> Self {
        let [mut words, mut windows, mut numbers, mut short_numbers, mut names, mut addresses] = [[0; BATCH]; 6];
        for block in 0..BATCH {
            let starts = Starts::new([classes.get(block), classes.get(block + 1)], [breaks[block], breaks[block + 1]]);
            words[block] = starts.words;
            windows[block] = starts.windows;
            numbers[block] = starts.numbers;
            short_numbers[block] = starts.short_numbers;
            names[block] = starts.names;
            addresses[block] = starts.addresses;
        }
        Self { words, windows, numbers, short_numbers, names, addresses }
    }
}

/// The masks of one block.
#[derive(Clone, Copy, Debug)]
struct Starts {
    words: u64,
    windows: u64,
    numbers: u64,
    short_numbers: u64,
    names: u64,
    addresses: u64,
}

/// Bits of a word at which a whole window fits. No sequence is longer, so two overlapping words cover a block.
const VALID_BITS: usize = BLOCK - WINDOW_BYTES;

impl Starts {
    /// Computes the masks from the classes and line breaks of a block and its successor.
    #[inline(always)]
    fn new(classes: [Classes; 2], breaks: [u64; 2]) -> Self {
        let first = Self::within(classes, breaks, |here, _| here);
        let last = Self::within(classes, breaks, |here, next| here >> VALID_BITS | next << WINDOW_BYTES);
        Self {
            words: splice(first.words, last.words),
            windows: splice(first.windows, last.windows),
            numbers: splice(first.numbers, last.numbers),
            short_numbers: splice(first.short_numbers, last.short_numbers),
            names: splice(first.names, last.names),
            addresses: splice(first.addresses, last.addresses),
        }
    }

    /// Computes the masks within the word that `join` builds from the masks of both blocks.
    #[inline(always)]
    fn within([here, next]: [Classes; 2], breaks: [u64; 2], join: impl Fn(u64, u64) -> u64) -> Self {
        // A sequence may begin at the start of a line, but must not span two lines.
        let breaks = join(breaks[0], breaks[1]);
        let digits = join(here.digits, next.digits);
        let no_hex = all_of(!join(here.hex_letters, next.hex_letters), WORD_BYTES);
        let no_far = all_of(!join(here.far_letters, next.far_letters), WORD_BYTES);
        let words = all_of(!digits, WORD_BYTES) & (no_hex | !no_far) & in_line(breaks, WORD_BYTES);
        let fractions = join(here.dots, next.dots) & all_of(digits, FRACTION_DIGITS) >> 1;
        let windows = all_of(join(here.ids, next.ids), WINDOW_BYTES)
            & !all_of(!digits, WINDOW_BYTES)
            & all_of(!fractions, WINDOW_BYTES - FRACTION_DIGITS)
            & in_line(breaks, WINDOW_BYTES);
        let numbers =
            join(here.anchors, next.anchors) & all_of(digits, NUMBER_DIGITS) >> 1 & in_line(breaks, 1 + NUMBER_DIGITS);
        let short_numbers = all_of(digits, SHORT_DIGITS) & in_line(breaks, SHORT_DIGITS);
        let letters = join(here.hex_letters | here.far_letters, next.hex_letters | next.far_letters);
        const { assert!(SHORT_NAME_BYTES == WORD_BYTES, "`no_far` is for words") };
        let names = all_of(digits | letters, SHORT_NAME_BYTES)
            & !all_of(!digits, SHORT_NAME_BYTES)
            & !no_far
            & in_line(breaks, SHORT_NAME_BYTES);
        let dotted = digits & join(here.dots, next.dots) >> 1 & digits >> 2;
        let addresses =
            dotted & (dotted >> 2 | digits >> 3 & (dotted >> 3 | dotted >> 4)) & in_line(breaks, "0.0.0.0".len());
        Self { words, windows, numbers, short_numbers, names, addresses }
    }
}

/// Joins the masks of the two overlapping words of a block.
#[inline(always)]
fn splice(first: u64, last: u64) -> u64 {
    first & u64::MAX >> WINDOW_BYTES | last << VALID_BITS
}

/// Returns a mask of the positions from which `bytes` bytes lie in one line.
#[inline(always)]
fn in_line(breaks: u64, bytes: usize) -> u64 {
    all_of(!breaks >> 1, bytes - 1)
}
