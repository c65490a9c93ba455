//! Patterns of log lines: `user <_> logged in from <_>` matches all lines that differ only in the gaps.
//!
//! [`find`] takes a bounded number of lines and returns patterns. The LogQL filter of a pattern, `|> "…"`, matches
//! exactly the lines counted for it. The steps are:
//!
//! - `tokens`: words, spaces and signs; words with digits are likely to be values, and `dates` always are.
//! - `template`: lines that differ only in values form one template; `align` aligns templates of different lengths.
//! - `cluster`: merges similar templates, unless their `wording` shows that they are different messages.
//! - `choose`: runs each template as a filter on all lines and keeps the most specific patterns.
//!
//! For unbounded input, [`Examples`] samples the [`Skeletons`] of stored lines, or lines that have none. Patterns are built
//! from those, and a [`PatternSet`] then counts all lines. [`fields`] collects the fields of lines, and [`contrast`] counts
//! and judges their values. Both name them by `naming`.
//!
//! A comparison with a baseline reads [`MaskedLines`], and splits off the lines that have [`new_words`].
//!
//! Not here: the source of lines, their time buckets, response formats and the decision to cancel.

mod align;
mod choose;
mod cluster;
pub mod contrast;
mod dates;
mod examples;
pub mod fields;
mod masks;
mod matching;
mod naming;
pub mod new_words;
mod template;
#[cfg(test)]
mod tests;
mod tokens;
mod wording;

use std::collections::BTreeMap;

use skald_logql_engine::LogEntry;

pub use examples::{Example, Examples, Skeletons};
pub use masks::MaskedLines;
pub use matching::PatternSet;

/// Labels that hold a line's level: the one derived at ingestion, then the line's own.
const LEVEL_LABELS: [&str; 2] = [skald_model::DETECTED_LEVEL, "level"];

/// Maximum number of patterns in a response. It is more than users read, and bounds the time spent testing them.
pub const PATTERNS_MAX: usize = 300;

/// Lines processed between two cancellation checks: about a millisecond of work.
const LINES_PER_CHECK: usize = 1024;

/// A line and its group. Lines of different groups (levels) do not share a pattern if their texts differ.
#[derive(Clone, Copy, Debug)]
pub struct Line<'a> {
    /// The line; any bytes are allowed.
    pub text: &'a [u8],
    /// Its group, such as its level.
    pub group: &'a str,
    /// The number of lines that were seen with this text, which is more than 1 for a skeleton.
    pub count: u32,
    /// The number of lines that those stand for.
    pub weight: u64,
}

impl<'a> Line<'a> {
    /// A line that stands only for itself.
    pub fn new(text: &'a [u8], group: &'a str) -> Self {
        Self { text, group, count: 1, weight: 1 }
    }

    /// The line of an entry, in the group of its level.
    pub fn of(entry: LogEntry<'a>) -> Self {
        let value = |name: &str| entry.labels().find(|(label, _)| *label == name).map(|(_, value)| value);
        Self::new(entry.line(), LEVEL_LABELS.into_iter().find_map(value).unwrap_or(""))
    }
}

/// Returns the total weight of the `lines` with these indexes.
fn weight_of<'i>(lines: &[Line<'_>], indexes: impl IntoIterator<Item = &'i u32>) -> u64 {
    indexes.into_iter().map(|&index| lines[index as usize].weight).sum()
}

/// A pattern and the lines that it matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pattern {
    /// The pattern in the syntax of `|>`, unquoted.
    pub text: String,
    /// Indexes of the lines, ascending.
    pub lines: Vec<u32>,
}

impl Pattern {
    /// Returns the group that has the most weight among its `lines`.
    pub fn group<'a>(&self, lines: &[Line<'a>]) -> &'a str {
        let mut weights = BTreeMap::<&str, u64>::new();
        for line in self.lines.iter().map(|&index| lines[index as usize]) {
            *weights.entry(line.group).or_default() += line.weight;
        }
        weights.into_iter().max_by_key(|(_, weight)| *weight).map_or("", |(group, _)| group)
    }
}

/// Returns the patterns of `lines`, most frequent first. CPU-intensive: about a second for 50 000 dissimilar lines.
/// Calls `check_cancelled` every few milliseconds.
///
/// # Errors
/// The first error of `check_cancelled`, at once.
pub fn find<E>(lines: &[Line<'_>], mut check_cancelled: impl FnMut() -> Result<(), E>) -> Result<Vec<Pattern>, E> {
    let check_cancelled = &mut check_cancelled;
    let shapes = template::shapes(lines, check_cancelled)?;
    let merged = cluster::cluster(lines, &shapes, check_cancelled)?;
    choose::choose(lines, merged, shapes, check_cancelled)
}
