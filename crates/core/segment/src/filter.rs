//! Text filters: for each page two small tables that say which byte strings its lines cannot contain.
//!
//! A page may be skipped only if no line of it holds the needle, so a filter must never say no
//! wrongly. Both tables hold keys of short stretches of bytes (`grams`), ASCII letters in lower case:
//!
//! - **words**: every four bytes without a digit;
//! - **identifiers**: of every short window of letters, digits, `-` and `.` with a digit, one gram; and
//!   numbers of five digits with the byte before them.
//!
//! Whether a stretch gives a key, and which, depends on its own bytes alone: not on where a word, a line
//! or a page begins. A line that contains a needle contains all its stretches, so each key the needle
//! gives is in the page's tables; these answer yes for every key that was put in (`ribbon`), and for
//! others mostly no. A needle without such stretches proves nothing and passes every page.
//!
//! A third table, **values**, holds the identifiers among the values of structured metadata (`values`).
//!
//! The tables of all pages lie stripe by stripe, so that asking all pages of a section for one key
//! reads a few KB (`region`); `needles` turns a condition into keys, `probe` these into the
//! stripes to read and the pages that pass.

#[cfg(target_arch = "x86_64")]
mod avx2;
mod blocks;
mod directory;
mod grams;
mod keys;
mod needles;
mod probe;
mod ribbon;
mod scan;
mod values;
mod writer;

pub(crate) use directory::FilterDirectory;
pub(crate) use probe::FilteredSection;
pub use probe::{FilterPlan, FilterResult};
pub(crate) use writer::FilterWriter;

/// Which text filters an object gets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TextFilters {
    /// None: every page of a time range is read. For flushed objects, which are folded within minutes.
    #[default]
    None,
    /// The words table: a fortieth of those for lines, and the cheap part to build.
    Words,
    /// All tables.
    Full,
}

#[cfg(test)]
mod tests;
