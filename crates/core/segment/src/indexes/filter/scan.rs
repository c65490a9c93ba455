//! Computes the keys of all lines of a page, in blocks of 64 bytes.

use skald_model::{
    ColumnBuilder,
    masks::{BLOCK, Positions},
};

use super::{
    blocks::Simd,
    grams::{
        ADDRESS_BYTES_MAX, ID_KEY_BITS, NUMBER_KINDS, Short, WORD_BYTES, WORD_KEY_BITS, address_grams, id_key,
        short_name, short_number, word_key,
    },
    keys::KeySet,
    starts::{BATCH, BatchClasses, BatchStarts},
};

/// Bytes of a batch of blocks.
const BATCH_BYTES: usize = BATCH * BLOCK;

/// A batch of blocks in lowercase, and the next block for reads past the end.
type Text = [u8; BATCH_BYTES + BLOCK];

/// Finds the keys of pages, reusing its buffers.
///
/// A page is larger than a core's cache, so all steps are taken for one batch of blocks before the next is read.
#[derive(Debug)]
pub(super) struct Scanner {
    /// One bit per byte, set at the start of each line and everywhere after the last line.
    breaks: Vec<u64>,
    positions: Positions,
    phrases: Phrases,
    pub(super) words: KeySet<WORD_KEY_BITS>,
    pub(super) ids: KeySet<ID_KEY_BITS>,
    /// The grams of each kind of [`Short`].
    pub(super) short: [KeySet<ID_KEY_BITS>; Short::ALL.len()],
}

impl Scanner {
    pub(super) fn new() -> Self {
        Self {
            breaks: Vec::new(),
            positions: Positions::default(),
            phrases: Phrases(Box::new([0; _])),
            words: KeySet::new(),
            ids: KeySet::new(),
            short: Short::ALL.map(|_| KeySet::new()),
        }
    }

    /// Adds the keys of a page to `words` and, if `with_ids` is true, to `ids` and `short`.
    #[inline(always)]
    pub(super) fn scan(&mut self, lines: &ColumnBuilder, with_ids: bool, simd: impl Simd) {
        let count = (lines.bytes.len() / BLOCK + 1).next_multiple_of(BATCH);
        self.find_breaks(lines, count + 1);
        self.phrases.clear();
        let (whole, rest) = lines.bytes.as_chunks::<BLOCK>();
        let mut last = [0; BLOCK];
        last[..rest.len()].copy_from_slice(rest);
        let mut text = [0; _];
        let mut classes = BatchClasses::new();
        let mut grams = 0;
        for first in (0..count).step_by(BATCH) {
            // The blocks after the last one keep earlier text, which is harmless because they are all breaks.
            let blocks = Text::as_mut_slice(&mut text).as_chunks_mut().0.iter_mut().take(whole.len() + 1 - first);
            for (block, lower) in blocks.enumerate() {
                classes.set(block, simd.fold(whole.get(first + block).unwrap_or(&last), lower));
            }
            let starts =
                BatchStarts::new(&classes, self.breaks[first..].first_chunk().expect("breaks cover the padding"));
            self.add_words(&text, &starts.words);
            if with_ids {
                grams = self.add_windows(&text, &starts.windows, grams, simd);
                self.add_numbers(&text, &starts.numbers);
                self.add_short(&text, Short::Number, &starts.short_numbers, short_number);
                self.add_short(&text, Short::Name, &starts.names, short_name);
                self.add_addresses(&text, &starts.addresses);
            }
        }
        // Bits left over would be grams that begin in the padding block.
        debug_assert_eq!(grams, 0, "a window ends within the lines");
    }

    /// Fills `breaks` for `blocks` blocks.
    fn find_breaks(&mut self, lines: &ColumnBuilder, blocks: usize) {
        let len = lines.bytes.len();
        self.breaks.clear();
        self.breaks.resize(len / BLOCK + 1, 0);
        for &end in &lines.ends {
            self.breaks[end as usize / BLOCK] |= 1 << (end as usize % BLOCK);
        }
        self.breaks[len / BLOCK] |= u64::MAX << (len % BLOCK);
        self.breaks.resize(blocks, u64::MAX);
    }

    /// Adds the keys of the word grams that begin at `starts`.
    #[inline(always)]
    fn add_words(&mut self, text: &Text, starts: &[u64; BATCH]) {
        // Collect the alternating starts and ends of runs of grams.
        self.positions.clear();
        let mut before = 0;
        for (number, &starts) in starts.iter().enumerate() {
            self.positions.push::<8>(number * BLOCK, starts ^ (starts << 1 | before));
            before = starts >> (BLOCK - 1);
        }
        self.positions.push::<1>(BATCH_BYTES, before);
        for &[mut at, end] in self.positions.as_slice().as_chunks().0 {
            while at < end {
                let bytes = bytes_at(text, at);
                let grams = PHRASE_GRAMS.min((end - at) as usize);
                if self.phrases.is_new(bytes, grams) {
                    add_phrase(&mut self.words, &bytes[..grams + WORD_BYTES - 1]);
                }
                at += PHRASE_GRAMS as u32;
            }
        }
    }

    /// Adds the keys of the windows that begin at `starts`, and of the `grams` that windows of the previous batch have
    /// chosen in the first block. Returns the grams chosen in the next batch.
    #[inline(always)]
    fn add_windows(&mut self, text: &Text, starts: &[u64; BATCH], mut grams: u128, simd: impl Simd) -> u128 {
        self.positions.clear();
        for (number, &starts) in starts.iter().enumerate() {
            if starts != 0 || grams != 0 {
                let bytes = text[number * BLOCK..].first_chunk().expect("a block follows the batch");
                grams |= simd.chosen_grams(bytes, starts);
                self.positions.push::<8>(number * BLOCK, grams as u64);
            }
            grams >>= BLOCK;
        }
        self.ids.extend(self.positions.as_slice().iter().map(|&at| id_key(u64::from_le_bytes(*bytes_at(text, at)), 0)));
        grams
    }

    /// Adds the keys of the anchored numbers that begin at `starts`.
    #[inline(always)]
    fn add_numbers(&mut self, text: &Text, starts: &[u64; BATCH]) {
        self.positions.clear();
        for (number, &starts) in starts.iter().enumerate() {
            self.positions.push::<2>(number * BLOCK, starts);
        }
        let numbers = self.positions.as_slice().iter().map(|&at| u64::from_le_bytes(*bytes_at(text, at)));
        for kind in NUMBER_KINDS {
            self.ids.extend(numbers.clone().map(|bytes| id_key(bytes, kind)));
        }
    }

    /// Adds the grams of one kind that begin at `starts`.
    #[inline(always)]
    fn add_short(&mut self, text: &Text, kind: Short, starts: &[u64; BATCH], hash: impl Fn(u64) -> u32) {
        self.positions.clear();
        for (number, &starts) in starts.iter().enumerate() {
            self.positions.push::<4>(number * BLOCK, starts);
        }
        let grams = self.positions.as_slice().iter().map(|&at| hash(u64::from_le_bytes(*bytes_at(text, at))));
        self.short[kind as usize].extend(grams);
    }

    /// Adds the grams of the addresses that may begin at `starts`. One that runs into the next line only adds needless grams.
    #[inline(always)]
    fn add_addresses(&mut self, text: &Text, starts: &[u64; BATCH]) {
        self.positions.clear();
        for (number, &starts) in starts.iter().enumerate() {
            self.positions.push::<2>(number * BLOCK, starts);
        }
        for &at in self.positions.as_slice() {
            let mut grams = address_grams(bytes_at::<ADDRESS_BYTES_MAX>(text, at));
            self.short[Short::Address as usize].extend(grams.next().into_iter());
            self.short[Short::Host as usize].extend(grams);
        }
    }
}

/// Returns the bytes from position `at` of a batch. The remainder only saves a bounds check.
#[inline(always)]
fn bytes_at<const N: usize>(text: &Text, at: u32) -> &[u8; N] {
    text[at as usize % BATCH_BYTES..].first_chunk().expect("a block follows the batch")
}

/// Adds the keys of all grams of `phrase`. Not inlined, so that the loop over phrases keeps its values in registers.
#[inline(never)]
fn add_phrase(words: &mut KeySet<WORD_KEY_BITS>, phrase: &[u8]) {
    words.extend(phrase.array_windows().map(|&gram| word_key(u32::from_le_bytes(gram))));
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
