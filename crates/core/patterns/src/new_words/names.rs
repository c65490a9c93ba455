//! Tells names, which come and go all the time, from the members of a stable set, such as states and reasons.

use std::collections::{BTreeMap, HashMap};

use super::{PLACE_WORDS_MAX, Vocabulary};
use crate::wording::ALTERNATIVES_MAX;

/// So many words may join a place at once, even if it had few.
const ARRIVALS_MAX: usize = 32;

/// A word that has more than one in this many lines of its place is no name.
const FILLING_DIVISOR: u64 = 3;

/// Neither is a word that has more than this many times the lines of those that come and go.
const OUTWEIGHING_FACTOR: u64 = 2;

/// The words of a range that are names in their places.
pub(super) struct Names<'a> {
    range: &'a Vocabulary,
    /// For each place with names, the most lines that a name has.
    lines_max: HashMap<u64, u64>,
}

impl<'a> Names<'a> {
    pub(super) fn new(range: &'a Vocabulary, baseline: &Vocabulary) -> Self {
        let none = BTreeMap::new();
        let of_place = |(place, words): (&u64, _)| {
            Some((*place, name_lines_max(words, baseline.places.get(place).unwrap_or(&none))?))
        };
        Self { range, lines_max: range.places.iter().filter_map(of_place).collect() }
    }

    pub(super) fn contains(&self, place: u64, word: u64) -> bool {
        self.lines_max.get(&place).is_some_and(|max| self.range.places[&place].get(&word).unwrap_or(&0) <= max)
    }

    /// Returns the lines in which each word of the range is no name.
    pub(super) fn other_lines(&self) -> HashMap<u64, u64> {
        let mut lines = HashMap::from_iter(self.range.words.iter().map(|(&word, &lines)| (word, lines)));
        for (place, max) in &self.lines_max {
            for (word, as_name) in self.range.places[place].iter().filter(|(_, lines)| *lines <= max) {
                lines.entry(*word).and_modify(|lines: &mut u64| *lines = lines.saturating_sub(*as_name));
            }
        }
        lines
    }
}

/// Returns the most lines that a name has among the `words` of a place, or `None` if few differ from its `old` ones.
fn name_lines_max(words: &BTreeMap<u64, u64>, old: &BTreeMap<u64, u64>) -> Option<u64> {
    let lacking = |these: &BTreeMap<u64, u64>, those: &BTreeMap<u64, u64>| {
        Vec::from_iter(these.iter().filter(|(word, _)| !those.contains_key(word)).map(|(_, &lines)| lines))
    };
    let (mut came, gone, lines) = (lacking(words, old), lacking(old, words), words.values().sum::<u64>());
    if old.len() + came.len() > PLACE_WORDS_MAX {
        return Some(lines / FILLING_DIVISOR);
    }
    if came.len() <= ARRIVALS_MAX && old.len().min(came.len() + gone.len()) <= ALTERNATIVES_MAX {
        return None;
    }
    // One incident may bring several words, so the largest arrivals are no sign of names.
    came.sort_unstable();
    let came: u64 = came.iter().rev().skip(ALTERNATIVES_MAX).sum();
    // The baseline may be longer or busier than the range.
    let gone = gone.iter().sum::<u64>() as f64 * lines as f64 / old.values().sum::<u64>().max(1) as f64;
    Some((OUTWEIGHING_FACTOR * (came + gone.round() as u64)).min(lines / FILLING_DIVISOR))
}
