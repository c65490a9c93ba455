//! The keys of all lines of a page, block by block: masks of 64 bytes say at which positions a stretch
//! gives a key, and shifts and ANDs find these without a branch per byte.

use skald_model::ColumnBuilder;

use super::{
    blocks::{Classes, Lanes},
    grams::{
        FRACTION_DIGITS, ID_KEY_BITS, NUMBER_DIGITS, NUMBER_KINDS, WINDOW_BYTES, WORD_BYTES, WORD_KEY_BITS, id_key,
        word_key,
    },
    keys::KeySet,
};
use crate::masks::{BLOCK, Positions, all_of};

/// Finds keys page after page, keeping its memory.
#[derive(Debug)]
pub(super) struct Scanner {
    /// The lines in lower case, and a block behind them for what is read together with the last bytes.
    text: Vec<u8>,
    /// A bit for each byte that begins a line, and for all behind the last line.
    breaks: Vec<u64>,
    /// Of each block.
    starts: Vec<Starts>,
    positions: Positions,
    phrases: Phrases,
    word_keys: KeySet,
    id_keys: KeySet,
}

impl Scanner {
    pub(super) fn new() -> Self {
        Self {
            text: Vec::new(),
            breaks: Vec::new(),
            starts: Vec::new(),
            positions: Positions::default(),
            phrases: Phrases(Box::new([0; _])),
            word_keys: KeySet::new(WORD_KEY_BITS),
            id_keys: KeySet::new(ID_KEY_BITS),
        }
    }

    /// Takes the lines of a page in. Those of the page before are forgotten.
    #[inline(always)]
    pub(super) fn load(&mut self, lines: &ColumnBuilder, lanes: impl Lanes) {
        let len = lines.bytes.len();
        let count = len.div_ceil(BLOCK);
        self.text.resize((count + 1) * BLOCK, 0);
        self.breaks.clear();
        self.breaks.resize(len / BLOCK + 1, 0);
        for &end in &lines.ends {
            self.breaks[end as usize / BLOCK] |= 1 << (end as usize % BLOCK);
        }
        self.breaks[len / BLOCK] |= u64::MAX << (len % BLOCK);
        self.breaks.resize(count + 1, u64::MAX);
        self.starts.clear();
        self.starts.reserve(count);
        let (whole, rest) = lines.bytes.as_chunks::<BLOCK>();
        let mut last = [0; BLOCK];
        last[..rest.len()].copy_from_slice(rest);
        let mut here = Classes::default();
        for (number, (from, to)) in whole.iter().chain([&last]).zip(self.text.as_chunks_mut().0).enumerate() {
            let next = lanes.fold(from, to);
            if number > 0 {
                self.starts.push(Starts::new([here, next], [self.breaks[number - 1], self.breaks[number]]));
            }
            here = next;
        }
        if !rest.is_empty() {
            self.starts.push(Starts::new([here, Classes::default()], [self.breaks[count - 1], u64::MAX]));
        }
    }

    /// The word keys of the page, nearly ascending.
    #[inline(always)]
    pub(super) fn words(&mut self, keys: &mut Vec<u32>) {
        // Where runs of grams begin and end, in turn.
        self.positions.clear();
        let mut before = 0;
        for (number, starts) in self.starts.iter().enumerate() {
            let changes = starts.words ^ (starts.words << 1 | before >> (BLOCK - 1));
            self.positions.push::<8>(number * BLOCK, changes);
            before = starts.words;
        }
        self.phrases.clear();
        for run in self.positions.as_slice().as_chunks().0 {
            let [start, end] = run.map(|at| at as usize);
            for at in (start..end).step_by(PHRASE_GRAMS) {
                let grams = (end - at).min(PHRASE_GRAMS);
                let bytes = self.text[at..].first_chunk().expect("a block lies behind the lines");
                if self.phrases.is_new(bytes, grams) {
                    for gram in bytes.windows(WORD_BYTES).take(grams) {
                        self.word_keys.insert(word_key(u32::from_le_bytes([gram[0], gram[1], gram[2], gram[3]])));
                    }
                }
            }
        }
        self.word_keys.drain(keys);
    }

    /// The identifier keys of the page, nearly ascending.
    #[inline(always)]
    pub(super) fn ids(&mut self, keys: &mut Vec<u32>, lanes: impl Lanes) {
        let text = &self.text[..];
        let eight = |at: usize| u64::from_le_bytes(*text[at..].first_chunk().expect("a block lies behind the lines"));
        self.positions.clear();
        let mut grams = 0;
        for (number, starts) in self.starts.iter().enumerate() {
            let bytes = text[number * BLOCK..].first_chunk().expect("a block lies behind the lines");
            if starts.windows != 0 || grams != 0 {
                grams |= lanes.chosen_grams(bytes, starts.windows);
                self.positions.push::<8>(number * BLOCK, grams as u64);
            }
            grams >>= BLOCK;
        }
        // Grams of the last windows may begin in the block behind the last.
        debug_assert_eq!(grams, 0, "a window ends within the lines");
        for &at in self.positions.as_slice() {
            self.id_keys.insert(id_key(eight(at as usize), 0));
        }
        self.positions.clear();
        for (number, starts) in self.starts.iter().enumerate() {
            self.positions.push::<2>(number * BLOCK, starts.numbers);
        }
        for &at in self.positions.as_slice() {
            NUMBER_KINDS.iter().for_each(|&kind| self.id_keys.insert(id_key(eight(at as usize), kind)));
        }
        self.id_keys.drain(keys);
    }
}

/// Where in a block stretches begin that give keys, a bit each.
#[derive(Clone, Copy, Debug)]
struct Starts {
    words: u64,
    /// Windows of identifiers.
    windows: u64,
    /// Anchored numbers.
    numbers: u64,
}

impl Starts {
    /// From the classes and line breaks of a block and the one behind it.
    #[inline(always)]
    fn new(classes: [Classes; 2], breaks: [u64; 2]) -> Self {
        // Stretches reach at most a window beyond their start, so two words that overlap know all of a block.
        const VALID_BITS: usize = BLOCK - WINDOW_BYTES;
        let first = Self::within(classes, breaks, |here, _| here);
        let last = Self::within(classes, breaks, |here, next| here >> VALID_BITS | next << WINDOW_BYTES);
        let both = |first: u64, last: u64| first & u64::MAX >> WINDOW_BYTES | last << VALID_BITS;
        Self {
            words: both(first.words, last.words),
            windows: both(first.windows, last.windows),
            numbers: both(first.numbers, last.numbers),
        }
    }

    /// The starts within the word that `join` makes of the masks of both blocks.
    #[inline(always)]
    fn within([here, next]: [Classes; 2], breaks: [u64; 2], join: impl Fn(u64, u64) -> u64) -> Self {
        // A stretch may begin with a line, but no line may begin within it.
        let breaks = join(breaks[0], breaks[1]);
        let in_line = |bytes: usize| all_of(!breaks >> 1, bytes - 1);
        let digits = join(here.digits, next.digits);
        let no_hex = all_of(!join(here.hex_letters, next.hex_letters), WORD_BYTES);
        let no_far = all_of(!join(here.far_letters, next.far_letters), WORD_BYTES);
        let words = all_of(!digits, WORD_BYTES) & (no_hex | !no_far) & in_line(WORD_BYTES);
        let fractions = join(here.dots, next.dots) & all_of(digits, FRACTION_DIGITS) >> 1;
        let windows = all_of(join(here.ids, next.ids), WINDOW_BYTES)
            & !all_of(!digits, WINDOW_BYTES)
            & all_of(!fractions, WINDOW_BYTES - FRACTION_DIGITS)
            & in_line(WINDOW_BYTES);
        let numbers =
            join(here.anchors, next.anchors) & all_of(digits, NUMBER_DIGITS) >> 1 & in_line(1 + NUMBER_DIGITS);
        Self { words, windows, numbers }
    }
}

/// Word grams that are looked up together: those of 16 bytes.
const PHRASE_GRAMS: usize = 16 - WORD_BYTES + 1;
/// More would not stay in the nearest cache beside the rest.
const PHRASES_BITS: u32 = 10;

/// Stretches of 16 bytes that were met. Lines of a stream are alike but for numbers and identifiers, so
/// most of their words come in stretches whose keys are known already.
#[derive(Debug)]
struct Phrases(Box<[u128; 1 << PHRASES_BITS]>);

impl Phrases {
    fn clear(&mut self) {
        // No stretch begins with a digit, so that all digits, which count as 0, stand for none.
        self.0.fill(0);
    }

    /// Whether the first `grams` grams of `bytes` may have keys that are not known yet.
    #[inline(always)]
    fn is_new(&mut self, bytes: &[u8; 16], grams: usize) -> bool {
        // Ones for the bytes of the grams; the others become digits, which no gram has.
        const MASKS: [u8; 32] =
            *b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0";
        let mask = MASKS[PHRASE_GRAMS - grams..].first_chunk().expect("a phrase has a gram");
        let phrase = (u128::from_le_bytes(*bytes) ^ u128::from_le_bytes([b'0'; 16])) & u128::from_le_bytes(*mask);
        let halves = phrase as u64 ^ ((phrase >> 64) as u64).rotate_left(29);
        let slot = halves.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - PHRASES_BITS);
        std::mem::replace(&mut self.0[slot as usize], phrase) != phrase
    }
}
