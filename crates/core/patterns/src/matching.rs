//! Matching of many patterns at once, against lines and against the shapes of lines stored as columns.

use std::sync::Arc;

use memchr::memmem;
use skald_logql::PatternFilter;
use skald_model::{FieldReader, LineShape, MetadataUse, QueryProfile, ShapeUse};

/// Number of patterns from which computing a line's grams is cheaper than trying each pattern.
const GRAM_FILTER_PATTERNS_MIN: usize = 8;
/// Maximum number of searches in the shapes of one page. Beyond it, matching the lines is cheaper.
const SEARCHES_MAX: usize = 4096;
/// Placeholder for a value. No pattern contains this byte.
const VALUE: u8 = 0xff;

/// A Bloom filter of the 4-grams of texts.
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
    /// The literal after the last gap.
    end: Vec<u8>,
    /// All texts around gaps, the longest first.
    literals: Vec<memmem::Finder<'static>>,
    grams: Grams,
}

/// Compiled patterns that match exactly like `|>`. As a [`FieldReader`], it names the slots that affect the match.
#[derive(Debug)]
pub struct PatternSet {
    patterns: Vec<Compiled>,
    profile: Arc<QueryProfile>,
    /// Number of searches in the current page.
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
            let end = texts.last().map_or_else(Vec::new, |text| text.to_vec());
            texts.retain(|text| !text.is_empty());
            texts.sort_by_key(|text| std::cmp::Reverse(text.len()));
            let literals = texts.iter().map(|text| memmem::Finder::new(text).into_owned()).collect();
            Ok(Compiled { filter: PatternFilter::compile(pattern)?, end, literals, grams: Grams::of(texts) })
        };
        let patterns = patterns.iter().map(compile).collect::<Result<_, String>>()?;
        let profile = Arc::new(QueryProfile { parses_lines: true, ..QueryProfile::default() });
        Ok(Self { patterns, profile, searches: 0 })
    }

    /// Returns the indexes of the patterns that match `line`.
    pub fn matching(&self, line: &[u8]) -> impl Iterator<Item = usize> {
        let grams = (self.patterns.len() >= GRAM_FILTER_PATTERNS_MIN).then(|| Grams::of([line]));
        (0..self.patterns.len()).filter(move |&number| {
            let pattern = &self.patterns[number];
            grams.as_ref().is_none_or(|grams| grams.contains(&pattern.grams)) && pattern.filter.matches(line)
        })
    }
}

impl Compiled {
    /// False if the text after the last value of `outline` rules out the pattern.
    fn fits_end(&self, outline: &[u8]) -> bool {
        let is_text = |byte: &&u8| **byte != VALUE;
        outline.iter().rev().take_while(is_text).zip(self.end.iter().rev()).all(|(a, b)| a == b)
    }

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
        for pattern in self.patterns.iter().filter(|pattern| pattern.fits_end(&outline)) {
            let finds_all = is_filled && pattern.filter.matches(&outline);
            if !finds_all {
                compared.extend(pattern.touched(shape, &outline, &mut self.searches).unwrap_or_default());
            }
        }
        compared.sort_unstable();
        compared.dedup();
        Some(Arc::new(ShapeUse { compared, ..ShapeUse::default() }))
    }
}
