//! Many patterns at once as filters: on lines, and on the shapes of lines that are stored as columns.

use std::sync::Arc;

use memchr::memmem;
use skald_logql::PatternFilter;
use skald_model::{FieldReader, LineShape, ShapeUse};

/// Patterns from which on the grams of a line are cheaper than trying each.
const GRAM_FILTER_PATTERNS_MIN: usize = 8;
/// Searches in the shapes of one page. Beyond them its lines are cheaper to try.
const SEARCHES_MAX: usize = 4096;
/// The stand-in for a value: no pattern has this byte.
const VALUE: u8 = 0xff;

/// A Bloom filter of the stretches of four bytes in texts.
#[derive(Clone, Debug, Default)]
struct Grams([u64; 16]);

impl Grams {
    fn of<'a>(texts: impl IntoIterator<Item = &'a [u8]>) -> Self {
        let mut grams = Self::default();
        for text in texts {
            for gram in text.array_windows() {
                let bit = u32::from_le_bytes(*gram).wrapping_mul(0x9e37_79b1) >> 22;
                grams.0[bit as usize / 64] |= 1 << (bit % 64);
            }
        }
        grams
    }

    fn contains(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).fold(0, |missing, (mine, theirs)| missing | theirs & !mine) == 0
    }
}

#[derive(Debug)]
struct Compiled {
    filter: PatternFilter,
    /// The texts before the first gap and behind the last.
    start: Vec<u8>,
    end: Vec<u8>,
    /// All texts around gaps, the longest first.
    literals: Vec<memmem::Finder<'static>>,
    grams: Grams,
}

/// Patterns that find exactly the lines that `|>` finds. As a [`FieldReader`] it names the values that decide this.
#[derive(Debug)]
pub struct PatternSet {
    patterns: Vec<Compiled>,
    /// Searches in the page at hand so far.
    searches: usize,
}

impl PatternSet {
    /// Compiles patterns, not quoted.
    ///
    /// # Errors
    /// The fault of the first one that `|>` refuses.
    pub fn new(patterns: &[String]) -> Result<Self, String> {
        let compile = |pattern: &String| {
            let mut texts: Vec<&[u8]> = pattern.split("<_>").map(str::as_bytes).collect();
            let [start, end] =
                [texts.first(), texts.last()].map(|text| text.map_or_else(Vec::new, |text| text.to_vec()));
            texts.retain(|text| !text.is_empty());
            texts.sort_by_key(|text| std::cmp::Reverse(text.len()));
            let literals = texts.iter().map(|text| memmem::Finder::new(text).into_owned()).collect();
            Ok(Compiled { filter: PatternFilter::compile(pattern)?, start, end, literals, grams: Grams::of(texts) })
        };
        Ok(Self { patterns: patterns.iter().map(compile).collect::<Result<_, String>>()?, searches: 0 })
    }

    /// The numbers of the patterns that find `line`.
    pub fn matching(&self, line: &[u8]) -> impl Iterator<Item = usize> {
        let grams = (self.patterns.len() >= GRAM_FILTER_PATTERNS_MIN).then(|| Grams::of([line]));
        (0..self.patterns.len()).filter(move |&number| {
            let pattern = &self.patterns[number];
            grams.as_ref().is_none_or(|grams| grams.contains(&pattern.grams)) && pattern.filter.matches(line)
        })
    }
}

impl Compiled {
    /// False when the text before the first value of `outline`, or behind its last, rules the pattern out.
    fn fits_ends(&self, outline: &[u8]) -> bool {
        let is_text = |byte: &&u8| **byte != VALUE;
        outline.iter().take_while(is_text).zip(&self.start).all(|(a, b)| a == b)
            && outline.iter().rev().take_while(is_text).zip(self.end.iter().rev()).all(|(a, b)| a == b)
    }

    /// The slots whose values can hold a part of a literal; `None` where no line of the shape has all literals.
    fn touched(&self, shape: &dyn LineShape, outline: &[u8], searches: &mut usize) -> Option<Vec<usize>> {
        let mut slots = Vec::new();
        // A literal that the text lacks mostly ends the search.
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
    fn begin_page(&mut self, _: &dyn Fn(&str) -> bool) {
        self.searches = 0;
    }

    fn reads_metadata(&self, _: &str) -> bool {
        false
    }

    fn reads_lengths(&self) -> bool {
        false
    }

    fn uses(&mut self, shape: &dyn LineShape) -> Option<Arc<ShapeUse>> {
        if self.searches > SEARCHES_MAX {
            return None;
        }
        let (example, mut outline, mut done) = (shape.example(), Vec::new(), 0);
        for value in &example.values {
            outline.extend_from_slice(&example.text[done..value.varying.start]);
            outline.push(VALUE);
            done = value.varying.end;
        }
        outline.extend_from_slice(&example.text[done..]);
        // A gap takes at least one byte.
        let mut compared: Vec<usize> = (0..shape.slots()).filter(|&slot| shape.may_be_empty(slot)).collect();
        let is_filled = compared.is_empty();
        for pattern in self.patterns.iter().filter(|pattern| pattern.fits_ends(&outline)) {
            let finds_all = is_filled && pattern.filter.matches(&outline);
            if !finds_all {
                compared.extend(pattern.touched(shape, &outline, &mut self.searches).unwrap_or_default());
            }
        }
        compared.sort_unstable();
        compared.dedup();
        Some(Arc::new(ShapeUse { compared, ..ShapeUse::default() }))
    }

    fn sample(&self, _: &[u8]) -> Option<f64> {
        None
    }
}
