//! Counts the words in the gaps of patterns, in bounded memory.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
};

use rapidhash::fast::RandomState;

use super::{
    PLACE_WORDS_MAX, WORD_LINES_MIN,
    gaps::{Gaps, Word, WordBuffer, any_word},
};
use crate::Example;

/// Maximum number of words of one counter, and of words in their places.
const WORDS_MAX: usize = 1 << 16;
/// The examples of one new word, and the bytes of all.
const WORD_EXAMPLES_MAX: usize = 32;
const EXAMPLE_BYTES_MAX: usize = 4 << 20;

/// Stands for the words that a place has no room for.
const UNLISTED: u64 = 0;

/// The number of lines that have a word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WordCount {
    /// Hash of the word and its pattern.
    pub word: u64,
    /// Hash of its place, or 0 for all places that have room for it.
    pub place: u64,
    /// The number of lines.
    pub lines: u64,
}

/// The words of some lines.
#[derive(Debug, Default)]
pub struct Vocabulary {
    pub(super) words: HashMap<u64, u64, RandomState>,
    /// The lines of the words of each place.
    pub(super) places: HashMap<u64, BTreeMap<u64, u64>, RandomState>,
}

impl Vocabulary {
    /// Adds a count.
    pub fn add(&mut self, WordCount { word, place, lines }: WordCount) {
        match place {
            0 => *self.words.entry(word).or_default() += lines,
            _ => *self.places.entry(place).or_default().entry(word).or_default() += lines,
        }
    }

    /// Returns the hashes of the `limit` most frequent words. There are none only if there are no lines.
    pub fn frequent(&self, limit: usize) -> Vec<u64> {
        let mut words = Vec::from_iter(self.words.iter().map(|(&word, &lines)| (Reverse(lines), word)));
        words.sort_unstable();
        words.into_iter().take(limit).map(|(_, word)| word).collect()
    }
}

/// The lines of words in their places. One table is faster to fill than a map for each place.
#[derive(Debug, Default)]
struct Places {
    /// By place and word.
    lines: HashMap<(u64, u64), u64, RandomState>,
    /// The number of words in each place.
    sizes: HashMap<u64, usize, RandomState>,
}

impl Places {
    /// Adds `lines` of a word. Returns false if its place has too many other words. Frequent lines come first, and equally
    /// frequent ones in the order of their hashes, so a word that fills much of its place finds room.
    fn add(&mut self, &Word { hash, place, .. }: &Word, lines: u64) -> bool {
        if let Some(sum) = self.lines.get_mut(&(place, hash)) {
            *sum += lines;
            return true;
        }
        if self.sizes.len() >= WORDS_MAX && !self.sizes.contains_key(&place) {
            return true;
        }
        let size = self.sizes.entry(place).or_default();
        let has_room = *size <= PLACE_WORDS_MAX;
        let sum = self.lines.entry((place, if has_room { hash } else { UNLISTED })).or_insert_with(|| {
            *size += 1;
            0
        });
        *sum += lines;
        has_room
    }

    /// Returns the counts. The fullest places come first, since they show which words are names.
    fn finish(self) -> impl Iterator<Item = WordCount> {
        let with_size = |((place, word), lines)| (Reverse(self.sizes[&place]), place, word, lines);
        let mut counts = Vec::from_iter(self.lines.into_iter().map(with_size));
        counts.sort_unstable();
        counts.into_iter().map(|(_, place, word, lines)| WordCount { word, place, lines })
    }
}

/// The lines of a word in all places.
#[derive(Debug, Default)]
struct Total {
    lines: u64,
    /// The number of the last line that was counted, since a line may have a word twice.
    last_line: u64,
}

/// A counter of words, which also keeps examples of those that are new.
#[derive(Debug)]
pub struct WordCounter {
    gaps: Gaps,
    buffer: WordBuffer,
    /// The words of the baseline. Without any, no examples are kept.
    known: HashSet<u64, RandomState>,
    words: HashMap<u64, Total, RandomState>,
    places: Places,
    /// The number of the current line, from 1.
    line: u64,
    examples: Vec<Example>,
    example_bytes: usize,
    is_partial: bool,
}

impl WordCounter {
    /// Creates a counter for the gaps of `patterns`. Words that are not `known` are new.
    ///
    /// # Errors
    /// As [`PatternSet::new`](crate::PatternSet::new).
    pub fn new(patterns: &[String], known: &[u64]) -> Result<Self, String> {
        Ok(Self {
            gaps: Gaps::new(patterns)?,
            buffer: WordBuffer::default(),
            known: known.iter().copied().collect(),
            words: HashMap::default(),
            places: Places::default(),
            line: 0,
            examples: Vec::new(),
            example_bytes: 0,
            is_partial: false,
        })
    }

    /// Counts the words of masked `lines`.
    pub fn add(&mut self, lines: &[Example]) {
        // The first lines of each new word.
        let mut examples = HashMap::<u64, Vec<usize>, RandomState>::default();
        for (number, line) in lines.iter().enumerate() {
            self.count(line, |word| {
                let numbers = examples.entry(word).or_default();
                numbers.extend((numbers.len() < WORD_EXAMPLES_MAX).then_some(number));
            });
        }
        let mut words = Vec::from_iter(examples.keys().map(|word| (Reverse(self.words[word].lines), word)));
        words.sort_unstable();
        let mut kept = BTreeSet::new();
        for (Reverse(count), word) in words {
            if self.example_bytes > EXAMPLE_BYTES_MAX {
                self.is_partial |= count >= WORD_LINES_MIN;
                break;
            }
            let added = examples[word].iter().filter(|&&number| kept.insert(number));
            self.example_bytes += added.map(|&number| lines[number].text.len()).sum::<usize>();
        }
        self.examples.extend(kept.into_iter().map(|number| lines[number].clone()));
    }

    /// Counts the words of `line`, and calls `visit_new` with those that are new.
    fn count(&mut self, line: &Example, mut visit_new: impl FnMut(u64)) {
        skald_job::spend(line.text.len());
        self.line += 1;
        let (matching, lines) = (self.gaps.matching(&line.text), u64::from(line.count));
        let is_known = |word: u64| self.known.contains(&word);
        let needs_pattern = !self.known.is_empty() && !self.gaps.has_new(&matching, is_known);
        // The words of one line find room together.
        let size = self.words.len();
        for pattern in matching {
            self.words.entry(any_word(pattern)).or_default().lines += lines;
            for word in &*self.gaps.words(pattern, &line.text, &mut self.buffer) {
                if !self.places.add(word, lines) {
                    // A name is not new in another place either. But names must leave room for the other words.
                    if size < WORDS_MAX / 2 {
                        self.words.entry(word.hash).or_default();
                    }
                } else if size < WORDS_MAX || self.words.contains_key(&word.hash) {
                    let total = self.words.entry(word.hash).or_default();
                    if std::mem::replace(&mut total.last_line, self.line) != self.line {
                        total.lines += lines;
                        if needs_pattern && !is_known(word.hash) {
                            visit_new(word.hash);
                        }
                    }
                } else {
                    self.is_partial = true;
                }
            }
        }
    }

    /// Returns the counts, the examples of new words, and whether the bounds have left out a word that may matter.
    pub fn finish(self) -> (Vec<WordCount>, Vec<Example>, bool) {
        let totals = self.words.into_iter().map(|(word, Total { lines, .. })| WordCount { word, place: 0, lines });
        (totals.chain(self.places.finish().take(WORDS_MAX)).collect(), self.examples, self.is_partial)
    }
}
