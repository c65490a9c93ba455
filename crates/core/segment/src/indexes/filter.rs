//! Text filters: two small tables per page that rule out byte strings its lines do not contain.
//!
//! A page may be skipped only if none of its lines contains the needle, so the filters must have no false negatives.
//! Both tables store keys of short byte sequences (`grams`), with ASCII letters in lowercase:
//!
//! - **words**: every four bytes without a digit;
//! - **identifiers**: one gram from every short window of letters, digits, `-` and `.` that has a digit; and five-digit
//!   numbers with the byte before them. Format 2 adds short grams: every six digits, four letters and digits of a name, and
//!   the parts of an IPv4 address.
//!
//! The key of a sequence, if any, depends only on its own bytes, not on where a word, line or page begins. A line that
//! contains a needle contains all its sequences, so every key of the needle is in the page's tables. The tables
//! (`ribbon`) find every inserted key and few others. A needle without keys passes every page.
//!
//! In format 2, both also have the keys of lines whose escapes are resolved, since plain search finds words in such lines.
//!
//! A literal in any case is looked up in each of its `spellings`.
//!
//! A third table, **values**, stores the identifiers among the values of structured metadata (`values`).
//!
//! `starts` finds the sequences of a page that yield keys, and `scan` computes these keys.
//!
//! `write` interleaves the tables of all pages in stripes (`header`), so that looking up one key in a whole section
//! reads a few KB. `needles` turns a condition into keys, and `lookup` turns the keys into the stripes to read and the
//! pages that pass. `window` does the same for the tables of many sections at once.

#[cfg(target_arch = "x86_64")]
mod avx2;
mod blocks;
mod grams;
mod header;
mod keys;
mod lookup;
mod needles;
mod ribbon;
mod scan;
mod spellings;
mod starts;
mod values;
mod window;
mod write;

pub(crate) use header::FilterHeader;
pub(crate) use lookup::FilteredSection;
pub use lookup::{FilterPlan, FilterResult};
pub(crate) use window::SectionFilters;
pub use window::{
    PageFacts, Requirement, Transposer, Unit, UnitExtent, UnitList, UnitLookup, UnitRun, UnitWriter, Verdict,
};
pub(crate) use write::FilterWriter;

/// The text filters to build for an object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TextFilters {
    /// No filters, so every page in a time range is read. For flushed objects, which are folded within minutes.
    #[default]
    None,
    /// Only the words table. It is a fortieth of the size of both line tables, and the cheap one to build.
    Words,
    /// All tables.
    Full,
}

#[cfg(test)]
mod tests;
