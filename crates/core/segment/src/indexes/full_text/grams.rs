//! The Bloom filter of a page's random tokens, which has the grams of their words.
//!
//! Both bits of a gram are in one of 64 stripes. A stored stripe has that part of the filters of all pages, so a lookup
//! reads one stripe for each gram.

use xxhash_rust::xxh3::xxh3_64;

use super::mask::is_beyond_hex;

pub(super) const STRIPES: usize = 64;
/// Letters of a gram, and of the trigrams for shorter words.
const GRAM_LETTERS: usize = 4;
const TRIGRAM_LETTERS: usize = 3;
const LETTER_BITS: usize = 5;
/// A page with more distinct trigrams stores none. They would let most words pass.
const TRIGRAMS_MAX: usize = 4096;
/// Bits for each gram, and further ones for the first grams, which make the many small filters selective.
const BITS_PER_GRAM: usize = 3;
const FURTHER_BITS_PER_GRAM: usize = 8;
const FIRST_GRAMS: usize = 512;

/// Three or four letters in any case, one of which is from `g` to `z`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Gram(u32);

impl Gram {
    fn all(word: &[u8], letters: usize) -> impl Iterator<Item = Self> {
        let mut packed = 0;
        // The number of letters since the last one beyond `f`.
        let mut distance = letters;
        word.iter().enumerate().filter_map(move |(at, &letter)| {
            packed = (packed << LETTER_BITS | u32::from(letter & 31)) & ((1 << (letters * LETTER_BITS)) - 1);
            distance = if is_beyond_hex(letter) { 0 } else { distance + 1 };
            (at + 1 >= letters && distance < letters).then_some(Self(packed))
        })
    }

    /// Returns the grams that a filter has if `text` is within one of its words.
    pub(super) fn required(text: &[u8]) -> impl Iterator<Item = Self> {
        Self::all(text, text.len().min(GRAM_LETTERS))
    }

    /// Returns the grams that a filter has of `word`, including its trigrams.
    pub(super) fn stored(word: &[u8]) -> impl Iterator<Item = Self> {
        Self::all(word, GRAM_LETTERS).chain(Self::all(word, TRIGRAM_LETTERS))
    }

    pub(super) fn is_trigram(self) -> bool {
        self.0 >> (TRIGRAM_LETTERS * LETTER_BITS) == 0
    }

    pub(super) fn key(self) -> GramKey {
        GramKey(xxh3_64(&self.0.to_le_bytes()))
    }
}

/// The hash of a gram.
#[derive(Clone, Copy, Debug)]
pub(super) struct GramKey(u64);

impl GramKey {
    pub(super) fn stripe(self) -> usize {
        (self.0 >> (u64::BITS - STRIPES.ilog2())) as usize
    }

    /// Returns its bits in a page's part of its stripe, which has `width` bytes.
    fn bits(self, width: usize) -> [usize; 2] {
        [0, 24].map(|shift| (((self.0 >> shift & 0xff_ffff) * (8 * width as u64)) >> 24) as usize)
    }

    /// Returns whether a page's `part` of its stripe may have the gram.
    pub(super) fn may_be_in(self, part: &[u8]) -> bool {
        !part.is_empty() && self.bits(part.len()).iter().all(|bit| part[bit / 8] >> (bit % 8) & 1 == 1)
    }
}

/// Builds the filters of a section.
#[derive(Debug, Default)]
pub(super) struct GramFilters {
    /// One bit for each possible gram. It is allocated for the first random token.
    is_listed: Vec<u64>,
    /// The distinct grams of the open page.
    grams: Vec<Gram>,
    pub(super) stripes: Vec<Vec<u8>>,
}

impl GramFilters {
    /// Adds a word of the open page.
    pub(super) fn add(&mut self, word: &[u8]) {
        self.is_listed.resize((1 << (GRAM_LETTERS * LETTER_BITS)) / 64, 0);
        Gram::stored(word).for_each(|gram| {
            let (bits, bit) = (&mut self.is_listed[gram.0 as usize / 64], 1 << (gram.0 % 64));
            if *bits & bit == 0 {
                *bits |= bit;
                self.grams.push(gram);
            }
        });
    }

    /// Appends the filter of the open page. Returns its bytes in each stripe, and whether it has the trigrams.
    pub(super) fn end_page(&mut self) -> (usize, bool) {
        if self.grams.is_empty() {
            return (0, true);
        }
        self.grams.iter().for_each(|gram| self.is_listed[gram.0 as usize / 64] = 0);
        let has_trigrams = self.grams.iter().filter(|gram| gram.is_trigram()).count() <= TRIGRAMS_MAX;
        self.grams.retain(|gram| has_trigrams || !gram.is_trigram());
        let bits = self.grams.len() * BITS_PER_GRAM + self.grams.len().min(FIRST_GRAMS) * FURTHER_BITS_PER_GRAM;
        let width = bits.div_ceil(8 * STRIPES);
        self.stripes.resize_with(STRIPES, Vec::new);
        let start = self.stripes[0].len();
        self.stripes.iter_mut().for_each(|stripe| stripe.resize(start + width, 0));
        for key in self.grams.drain(..).map(Gram::key) {
            let part = &mut self.stripes[key.stripe()][start..];
            key.bits(width).into_iter().for_each(|bit| part[bit / 8] |= 1 << (bit % 8));
        }
        (width, has_trigrams)
    }

    /// Returns the size of all stripes.
    pub(super) fn bytes(&self) -> usize {
        self.stripes.first().map_or(0, |stripe| stripe.len() * STRIPES)
    }
}
