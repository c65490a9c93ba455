//! Counts the words in the gaps of patterns, in bounded memory.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
};

use rapidhash::fast::RandomState;

use super::{
    PLACE_WORDS_MAX, WORD_LINES_MIN,
    gaps::{Gaps, any_word},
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

    /// Adds the count of a word in a place. Returns false if the place has too many other words. Frequent lines come first,
    /// and equally frequent ones in the order of their hashes, so a word that fills much of its place finds room.
    fn add_if_room(&mut self, WordCount { word, place, lines }: WordCount) -> bool {
        let words = self.places.entry(place).or_default();
        let has_room = words.len() <= PLACE_WORDS_MAX || words.contains_key(&word);
        *words.entry(if has_room { word } else { UNLISTED }).or_default() += lines;
        has_room
    }

    /// Returns the hashes of the `limit` most frequent words. There are none only if there are no lines.
    pub fn frequent(&self, limit: usize) -> Vec<u64> {
        let mut words = Vec::from_iter(self.words.iter().map(|(&word, &lines)| (Reverse(lines), word)));
        words.sort_unstable();
        words.into_iter().take(limit).map(|(_, word)| word).collect()
    }
}

/// A counter of words, which also keeps examples of those that are new.
#[derive(Debug)]
pub struct WordCounter {
    gaps: Gaps,
    /// The words of the baseline. Without any, no examples are kept.
    known: HashSet<u64, RandomState>,
    vocabulary: Vocabulary,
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
        let (gaps, known, vocabulary) = (Gaps::new(patterns)?, known.iter().copied().collect(), Vocabulary::default());
        Ok(Self { gaps, known, vocabulary, examples: Vec::new(), example_bytes: 0, is_partial: false })
    }

    /// Counts the words of masked `lines`.
    pub fn add(&mut self, lines: &[Example]) {
        // The first lines of each new word.
        let mut examples = HashMap::<u64, Vec<usize>, RandomState>::default();
        for (number, line) in lines.iter().enumerate() {
            for word in self.count(line) {
                let numbers = examples.entry(word).or_default();
                numbers.extend((numbers.len() < WORD_EXAMPLES_MAX).then_some(number));
            }
        }
        let mut words = Vec::from_iter(examples.keys().map(|word| (Reverse(self.vocabulary.words[word]), word)));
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

    /// Counts the words of `line`, and returns those that are new.
    fn count(&mut self, line: &Example) -> Vec<u64> {
        let (vocabulary, lines) = (&mut self.vocabulary, u64::from(line.count));
        let (matching, mut counted) = (self.gaps.matching(&line.text), Vec::new());
        for &pattern in &matching {
            for word in self.gaps.words(pattern, &line.text) {
                let size = vocabulary.words.len();
                let is_listed = size < WORDS_MAX || vocabulary.words.contains_key(&word.hash);
                let has_place = vocabulary.places.len() < WORDS_MAX || vocabulary.places.contains_key(&word.place);
                if !has_place || vocabulary.add_if_room(WordCount { word: word.hash, place: word.place, lines }) {
                    self.is_partial |= !is_listed;
                    counted.extend(is_listed.then_some(word.hash));
                } else if size < WORDS_MAX / 2 {
                    // A name is not new in another place either. But names must leave room for the other words.
                    vocabulary.words.entry(word.hash).or_default();
                }
            }
        }
        counted.sort_unstable();
        counted.dedup();
        for word in counted.iter().copied().chain(matching.iter().copied().map(any_word)) {
            vocabulary.add(WordCount { word, place: 0, lines });
        }
        let is_known = |word: u64| self.known.contains(&word);
        let needs_pattern = !self.known.is_empty() && !self.gaps.has_new(&matching, is_known);
        counted.retain(|&word| needs_pattern && !is_known(word));
        counted
    }

    /// Returns the counts, the examples of new words, and whether the bounds have left out a word that may matter.
    pub fn finish(self) -> (Vec<WordCount>, Vec<Example>, bool) {
        let Vocabulary { words, places } = self.vocabulary;
        let mut counts = Vec::from_iter(words.into_iter().map(|(word, lines)| WordCount { word, place: 0, lines }));
        // The fullest places come first, since they show which words are names.
        let mut places = Vec::from_iter(places);
        places.sort_unstable_by_key(|(place, words)| (Reverse(words.len()), *place));
        let placed = |(place, words): (u64, BTreeMap<_, _>)| {
            words.into_iter().map(move |(word, lines)| WordCount { word, place, lines })
        };
        counts.extend(places.into_iter().flat_map(placed).take(WORDS_MAX));
        (counts, self.examples, self.is_partial)
    }
}
