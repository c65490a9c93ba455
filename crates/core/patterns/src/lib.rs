//! Patterns of log lines: `user <_> logged in from <_>` stands for all lines that differ only there.
//!
//! [`find`] takes a bounded number of lines and returns patterns whose filter in LogQL, `|> "…"`, finds exactly the
//! lines counted for them. The way of a line:
//!
//! - `tokens`: words, spaces and signs; words with digits are likely to be values.
//! - `template`: lines with the same tokens but for values are one template; `align` puts templates of different
//!   lengths over one another.
//! - `cluster`: similar templates become one.
//! - `choose`: each template is tried as a filter on all lines, and the patterns that say most are kept.
//!
//! For any number of lines, [`Examples`] keeps those that patterns are made of, and a [`PatternSet`] then counts all.
//! [`fields`] collects the fields of lines.
//!
//! Not here: where lines come from, what time they have, how an answer is written, whether somebody still waits for it.

mod align;
mod choose;
mod cluster;
mod examples;
pub mod fields;
mod matching;
mod template;
#[cfg(test)]
mod tests;
mod tokens;

use skald_logql::LogEntry;

pub use examples::{Example, Examples};
pub use matching::PatternSet;

/// Labels that hold the level of a line: the one that is derived when lines arrive, else one of their own.
const LEVEL_LABELS: [&str; 2] = ["detected_level", "level"];

/// Patterns in one answer: more than anybody looks at, and what bounds the time for trying them.
pub const PATTERNS_MAX: usize = 300;

/// Lines that are looked at between two questions whether to go on: a millisecond's work.
const LINES_PER_CHECK: usize = 1024;

/// A line, and what it belongs to beside its text: lines of different groups (levels) are not put under one pattern
/// where their texts differ.
#[derive(Clone, Copy, Debug)]
pub struct Line<'a> {
    /// The line, whatever its bytes.
    pub text: &'a [u8],
    /// Its group, such as its level.
    pub group: &'a str,
}

impl<'a> Line<'a> {
    /// The line of an entry, in the group of its level.
    pub fn of(entry: LogEntry<'a>) -> Self {
        let value = |name: &str| entry.labels().find(|(known, _)| *known == name).map(|(_, value)| value);
        Self { text: entry.line(), group: LEVEL_LABELS.into_iter().find_map(value).unwrap_or("") }
    }
}

/// A pattern and the lines that its filter finds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pattern {
    /// The text of the pattern as `|>` reads it, not quoted.
    pub text: String,
    /// Indexes of the lines, ascending.
    pub lines: Vec<u32>,
}

/// The patterns of `lines`, those of most lines first. Heavy: about a second for 50 000 lines that have little in
/// common. So it asks `check_cancelled` every few milliseconds.
///
/// # Errors
/// The first error of `check_cancelled`, at once.
pub fn find<E>(lines: &[Line<'_>], mut check_cancelled: impl FnMut() -> Result<(), E>) -> Result<Vec<Pattern>, E> {
    let check_cancelled = &mut check_cancelled;
    let templates = cluster::cluster(template::shapes(lines, check_cancelled)?, check_cancelled)?;
    choose::choose(lines, templates, check_cancelled)
}
