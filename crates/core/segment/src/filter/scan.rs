//! Computes the keys of all lines of a page, in blocks of 64 bytes.

use skald_model::ColumnBuilder;

use super::{
    blocks::Lanes,
    grams::{ID_KEY_BITS, NUMBER_KINDS, WORD_BYTES, WORD_KEY_BITS, id_key, word_key},
    keys::KeySet,
    starts::{BATCH, BatchClasses, PageStarts},
};
use crate::masks::{BLOCK, Positions};

/// Finds the keys of pages, reusing its buffers.
#[derive(Debug)]
pub(super) struct Scanner {
    /// The lines in lowercase, padded to whole batches and one more block, for reads past the end.
    text: Vec<u8>,
    /// One bit per byte, set at the start of each line and everywhere after the last line.
    breaks: Vec<u64>,
    starts: PageStarts,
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
            starts: PageStarts::default(),
            positions: Positions::default(),
            phrases: Phrases(Box::new([0; _])),
            word_keys: KeySet::new(WORD_KEY_BITS),
            id_keys: KeySet::new(ID_KEY_BITS),
        }
    }

    /// Loads the lines of a page, replacing the previous page.
    #[inline(always)]
    pub(super) fn load(&mut self, lines: &ColumnBuilder, lanes: impl Lanes) {
        let len = lines.bytes.len();
        let count = (len / BLOCK + 1).next_multiple_of(BATCH);
        self.text.resize((count + 1) * BLOCK, 0);
        self.breaks.clear();
        self.breaks.resize(len / BLOCK + 1, 0);
        for &end in &lines.ends {
            self.breaks[end as usize / BLOCK] |= 1 << (end as usize % BLOCK);
        }
        self.breaks[len / BLOCK] |= u64::MAX << (len % BLOCK);
        self.breaks.resize(count + 1, u64::MAX);
        self.starts.clear();
        let (whole, rest) = lines.bytes.as_chunks::<BLOCK>();
        // The blocks after this one repeat it, which is harmless because they are all breaks.
        let mut last = [0; BLOCK];
        last[..rest.len()].copy_from_slice(rest);
        let (text, mut classes) = (self.text.as_chunks_mut().0, BatchClasses::new());
        classes.set(BATCH, lanes.fold(whole.first().unwrap_or(&last), &mut text[0]));
        for first in (0..count).step_by(BATCH) {
            classes.set(0, classes.get(BATCH));
            for block in 1..BATCH + 1 {
                classes.set(block, lanes.fold(whole.get(first + block).unwrap_or(&last), &mut text[first + block]));
            }
            self.starts.push(&classes, self.breaks[first..].first_chunk().expect("breaks cover the padding"));
        }
    }

    /// Writes the word keys of the page to `keys`, nearly sorted.
    #[inline(always)]
    pub(super) fn words(&mut self, keys: &mut Vec<u32>) {
        // Collect the alternating starts and ends of runs of grams.
        self.positions.clear();
        let mut before = 0;
        for (number, &starts) in self.starts.words.iter().enumerate() {
            let changes = starts ^ (starts << 1 | before >> (BLOCK - 1));
            self.positions.push::<8>(number * BLOCK, changes);
            before = starts;
        }
        self.phrases.clear();
        for run in self.positions.as_slice().as_chunks().0 {
            let [start, end] = run.map(|at| at as usize);
            for at in (start..end).step_by(PHRASE_GRAMS) {
                let grams = (end - at).min(PHRASE_GRAMS);
                let bytes = self.text[at..].first_chunk().expect("the lines are padded with a block");
                if self.phrases.is_new(bytes, grams) {
                    for gram in bytes.windows(WORD_BYTES).take(grams) {
                        self.word_keys.insert(word_key(u32::from_le_bytes([gram[0], gram[1], gram[2], gram[3]])));
                    }
                }
            }
        }
        self.word_keys.drain(keys);
    }

    /// Writes the identifier keys of the page to `keys`, nearly sorted.
    #[inline(always)]
    pub(super) fn ids(&mut self, keys: &mut Vec<u32>, lanes: impl Lanes) {
        let text = &self.text[..];
        let eight =
            |at: usize| u64::from_le_bytes(*text[at..].first_chunk().expect("the lines are padded with a block"));
        self.positions.clear();
        let mut grams = 0;
        for (number, &starts) in self.starts.windows.iter().enumerate() {
            let bytes = text[number * BLOCK..].first_chunk().expect("the lines are padded with a block");
            if starts != 0 || grams != 0 {
                grams |= lanes.chosen_grams(bytes, starts);
                self.positions.push::<8>(number * BLOCK, grams as u64);
            }
            grams >>= BLOCK;
        }
        // Bits left over would be grams that begin in the padding block.
        debug_assert_eq!(grams, 0, "a window ends within the lines");
        for &at in self.positions.as_slice() {
            self.id_keys.insert(id_key(eight(at as usize), 0));
        }
        self.positions.clear();
        for (number, &starts) in self.starts.numbers.iter().enumerate() {
            self.positions.push::<2>(number * BLOCK, starts);
        }
        for &at in self.positions.as_slice() {
            NUMBER_KINDS.iter().for_each(|&kind| self.id_keys.insert(id_key(eight(at as usize), kind)));
        }
        self.id_keys.drain(keys);
    }
}

/// Number of word grams in a phrase of 16 bytes.
const PHRASE_GRAMS: usize = 16 - WORD_BYTES + 1;
/// Bits of a slot in the phrase cache. A larger cache would not stay in L1 with the other data.
const PHRASES_BITS: u32 = 10;

/// Cache of recently seen 16-byte phrases. The lines of a stream differ mainly in numbers and identifiers, so most
/// words occur in phrases whose keys are already inserted.
#[derive(Debug)]
struct Phrases(Box<[u128; 1 << PHRASES_BITS]>);

impl Phrases {
    fn clear(&mut self) {
        // Zero represents a phrase of digits. No phrase begins with a digit, so it marks an empty slot.
        self.0.fill(0);
    }

    /// Returns whether the first `grams` grams of `bytes` may have keys that are not inserted yet.
    #[inline(always)]
    fn is_new(&mut self, bytes: &[u8; 16], grams: usize) -> bool {
        // Keep the bytes of the grams. The others become digits, which no gram contains.
        const MASKS: [u8; 32] =
            *b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0";
        let mask = MASKS[PHRASE_GRAMS - grams..].first_chunk().expect("a phrase has a gram");
        let phrase = (u128::from_le_bytes(*bytes) ^ u128::from_le_bytes([b'0'; 16])) & u128::from_le_bytes(*mask);
        let halves = phrase as u64 ^ ((phrase >> 64) as u64).rotate_left(29);
        let slot = halves.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - PHRASES_BITS);
        std::mem::replace(&mut self.0[slot as usize], phrase) != phrase
    }
}
