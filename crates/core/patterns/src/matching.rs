//! Matching of many patterns at once, against lines and against the shapes of lines stored as columns.

use std::sync::Arc;

use memchr::memmem;
use skald_logql::PatternFilter;
use skald_model::{ByteSet, FieldReader, LineShape, MetadataUse, QueryProfile, ShapeUse, masks};

/// Number of patterns from which computing a line's grams is cheaper than trying each pattern.
const GRAM_FILTER_PATTERNS_MIN: usize = 8;
/// Maximum number of searches in the free text of one page's shapes. Beyond it, matching the lines is cheaper.
const SEARCHES_MAX: usize = 64;
/// The bytes of numbers, times, addresses and identifiers.
const TYPED_BYTES: ByteSet = ByteSet::of(b"0123456789abcdefABCDEF.:-+/, TZ");
/// Placeholder for a value. No pattern contains this byte.
const VALUE: u8 = 0xff;

/// A Bloom filter of the *grams* of texts: the first four bytes of each run of letters.
#[derive(Clone, Debug, Default)]
struct Grams([u64; 16]);

impl Grams {
    fn of<'a>(texts: impl IntoIterator<Item = &'a [u8]>) -> Self {
        let mut grams = Self::default();
        for text in texts {
            each_gram(text, |_, gram| grams.insert(bit_of(gram)));
        }
        grams
    }

    fn insert(&mut self, bit: u16) {
        self.0[usize::from(bit / 64)] |= 1 << (bit % 64);
    }

    fn contains(&self, bits: &[u16]) -> bool {
        bits.iter().all(|bit| self.0[usize::from(bit / 64) % self.0.len()] >> (bit % 64) & 1 == 1)
    }
}

fn bit_of(gram: [u8; 4]) -> u16 {
    (u32::from_le_bytes(gram).wrapping_mul(0x9e37_79b1) >> 22) as u16
}

/// Calls `visit` with the offset and the bytes of each gram.
#[inline(always)]
fn each_gram(text: &[u8], mut visit: impl FnMut(usize, [u8; 4])) {
    let mut follows_letter = 0;
    masks::for_each_block(text, 0, |offset, block| {
        let letters = masks::mask(block, |byte| (byte | 0x20).wrapping_sub(b'a') < 26);
        let mut starts = letters & !(letters << 1 | follows_letter);
        follows_letter = letters >> 63;
        while starts != 0 {
            let at = offset + starts.trailing_zeros() as usize;
            text[at..].first_chunk().into_iter().for_each(|gram| visit(at, *gram));
            starts &= starts - 1;
        }
    });
}

/// Returns the bits that every line with all `literals` has. The grams that an identifier could have are left out.
fn required_bits(literals: &[&[u8]]) -> Vec<u16> {
    let mut bits = Vec::new();
    for literal in literals {
        each_gram(literal, |at, gram| {
            let is_word = gram.iter().all(u8::is_ascii_alphabetic) && !gram.iter().all(|&it| TYPED_BYTES.contains(it));
            // The gap before a literal may end with a letter.
            bits.extend((at > 0 && is_word).then(|| bit_of(gram)));
        });
    }
    bits
}

/// Returns the grams that a line of `shape` may have, or `None` if it has free text, which may have any.
fn grams_of(shape: &dyn LineShape, outline: &[u8]) -> Option<Grams> {
    let line = shape.example();
    let mut texts = vec![outline];
    for (number, value) in line.values.iter().enumerate() {
        let (listed, bytes) = (shape.listed(value.slot), shape.alphabet(value.slot));
        // A word could reach from the value into its neighbours.
        let is_letter = |at: Option<usize>| at.and_then(|at| line.text.get(at)).is_some_and(u8::is_ascii_alphabetic);
        let may_join = is_letter(value.varying.start.checked_sub(1)) || is_letter(Some(value.varying.end));
        let touches_next = line.values.get(number + 1).is_some_and(|next| next.varying.start == value.varying.end);
        let joins = touches_next || may_join && (bytes.meets(ByteSet::LETTERS) || shape.may_be_empty(value.slot));
        if joins || listed.is_none() && !TYPED_BYTES.includes(bytes) {
            return None;
        }
        texts.extend(listed.into_iter().flatten());
    }
    Some(Grams::of(texts))
}

#[derive(Debug)]
struct Compiled {
    filter: PatternFilter,
    /// All texts around gaps, the longest first.
    literals: Vec<memmem::Finder<'static>>,
    /// Its [`required_bits`], first those that the fewest other patterns have.
    bits: Vec<u16>,
}

/// Compiled patterns that match exactly like `|>`. As a [`FieldReader`], it names the slots that affect the match.
#[derive(Debug)]
pub struct PatternSet {
    patterns: Vec<Compiled>,
    /// The patterns by the first of their bits, the bits that have any, and the patterns that every line must try.
    by_bit: Vec<Vec<usize>>,
    first_bits: Grams,
    unlisted: Vec<usize>,
    profile: Arc<QueryProfile>,
    /// Number of searches in the free text of the current page.
    searches: usize,
}

impl PatternSet {
    /// Compiles patterns, not quoted.
    ///
    /// # Errors
    /// The error of the first pattern that `|>` rejects.
    pub fn new(patterns: &[String]) -> Result<Self, String> {
        let compile = |pattern: &String| {
            let mut texts: Vec<&[u8]> = pattern.split("<_>").map(str::as_bytes).collect();
            texts.retain(|text| !text.is_empty());
            texts.sort_by_key(|text| std::cmp::Reverse(text.len()));
            let literals = texts.iter().map(|text| memmem::Finder::new(text).into_owned()).collect();
            Ok(Compiled { filter: PatternFilter::compile(pattern)?, literals, bits: required_bits(&texts) })
        };
        let mut patterns: Vec<Compiled> = patterns.iter().map(compile).collect::<Result<_, String>>()?;
        let mut users = [0; size_of::<Grams>() * 8];
        patterns.iter().flat_map(|pattern| &pattern.bits).for_each(|&bit| users[usize::from(bit)] += 1);
        patterns.iter_mut().for_each(|pattern| pattern.bits.sort_by_key(|&bit| users[usize::from(bit)]));
        let (mut by_bit, mut first_bits, mut unlisted) = (vec![Vec::new(); users.len()], Grams::default(), Vec::new());
        for (number, pattern) in patterns.iter().enumerate() {
            match pattern.bits.first() {
                Some(&bit) if patterns.len() >= GRAM_FILTER_PATTERNS_MIN => {
                    first_bits.insert(bit);
                    by_bit[usize::from(bit)].push(number);
                }
                _ => unlisted.push(number),
            }
        }
        let profile = Arc::new(QueryProfile { parses_lines: true, ..QueryProfile::default() });
        Ok(Self { patterns, by_bit, first_bits, unlisted, profile, searches: 0 })
    }

    /// Calls `visit` with the index of each pattern that matches `line`.
    pub fn each_match(&self, line: &[u8], mut visit: impl FnMut(usize)) {
        let matches = |number: &usize| self.patterns[*number].filter.matches(line);
        self.unlisted.iter().copied().filter(matches).for_each(&mut visit);
        if self.unlisted.len() == self.patterns.len() {
            return;
        }
        let grams = Grams::of([line]);
        let has_words = |number: &usize| grams.contains(&self.patterns[*number].bits);
        for (word, listed) in self.by_bit.chunks(64).enumerate() {
            let mut bits = grams.0[word] & self.first_bits.0[word];
            while bits != 0 {
                let candidates = listed[bits.trailing_zeros() as usize].iter().copied();
                candidates.filter(has_words).filter(matches).for_each(&mut visit);
                bits &= bits - 1;
            }
        }
    }
}

impl Compiled {
    /// Returns the slots whose values may contain part of a literal, or `None` if no line of the shape has all
    /// literals.
    fn touched(&self, shape: &dyn LineShape, outline: &[u8], searches: &mut usize) -> Option<Vec<usize>> {
        let mut slots = Vec::new();
        // Literals missing from the shape's text go first, because they usually end the search.
        for in_text in [false, true] {
            for literal in self.literals.iter().filter(|literal| literal.find(outline).is_some() == in_text) {
                *searches += 1;
                let touched = shape.slots_touching(literal.needle(), false);
                if touched.is_empty() && !in_text {
                    return None;
                }
                slots.extend(touched);
            }
        }
        Some(slots)
    }
}

impl FieldReader for PatternSet {
    fn profile(&self) -> &Arc<QueryProfile> {
        &self.profile
    }

    fn begin_page(&mut self, _: &[&str]) {
        self.searches = 0;
    }

    fn label_use(&self, _: &str) -> Option<MetadataUse> {
        None
    }

    fn uses(&mut self, shape: &dyn LineShape) -> Option<Arc<ShapeUse>> {
        let (example, mut outline, mut done) = (shape.example(), Vec::new(), 0);
        for value in &example.values {
            outline.extend_from_slice(&example.text[done..value.varying.start]);
            outline.push(VALUE);
            done = value.varying.end;
        }
        outline.extend_from_slice(&example.text[done..]);
        let grams = grams_of(shape, &outline);
        if grams.is_none() && self.searches > SEARCHES_MAX {
            return None;
        }
        let mut searches = 0;
        // A gap takes at least one byte.
        let mut compared: Vec<usize> = (0..shape.slots()).filter(|&slot| shape.may_be_empty(slot)).collect();
        let is_filled = compared.is_empty();
        let has_words = |pattern: &&Compiled| grams.as_ref().is_none_or(|grams| grams.contains(&pattern.bits));
        for pattern in self.patterns.iter().filter(has_words) {
            let finds_all = is_filled && pattern.filter.matches(&outline);
            if !finds_all {
                compared.extend(pattern.touched(shape, &outline, &mut searches).unwrap_or_default());
            }
        }
        self.searches += if grams.is_none() { searches } else { 0 };
        compared.sort_unstable();
        compared.dedup();
        Some(Arc::new(ShapeUse { compared, ..ShapeUse::default() }))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn grams_begin_where_runs_of_letters_do(text in prop::collection::vec(prop_oneof![any::<u8>(), b'@'..=b'{'], 0..200)) {
            let mut found = Vec::new();
            each_gram(&text, |at, _| found.push(at));
            let is_letter = |at: usize| text[at].is_ascii_alphabetic();
            let starts = (0..text.len().saturating_sub(3)).filter(|&at| is_letter(at) && (at == 0 || !is_letter(at - 1)));
            prop_assert_eq!(found, starts.collect::<Vec<_>>());
        }
    }
}
