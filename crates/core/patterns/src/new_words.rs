//! New words in the gaps of old patterns, and the patterns that are split off for them.
//!
//! A word is compared within its pattern, since `not` and `failed` usually occur elsewhere in the baseline. Queriers count
//! the words of [masked lines](crate::MaskedLines) with a [`WordCounter`], first in the baseline and then in the range.
//! [`split`] proposes patterns from those counts. Only a count of its lines proves that such a pattern is new.

mod counter;
mod gaps;
mod names;
mod split;
#[cfg(test)]
mod tests;

pub use counter::{Vocabulary, WordCount, WordCounter};
pub use split::{SPLIT_PATTERNS_MAX, Split, includes, split};

/// A new word needs this many lines.
const WORD_LINES_MIN: u64 = 10;

/// More words than this in one place are names or free text, and a counter lists no further ones.
const PLACE_WORDS_MAX: usize = 64;
