//! Tells rows and sections that were imported from Loki from those that agents pushed.

use crate::{CommitVector, Writer};

/// Imported rows have arrival numbers below this. Pushed rows are numbered by the clock, in nanoseconds.
const PUSHED_ARRIVAL_MIN: u64 = 1 << 40;

/// Start of the names under which imports appear among the sources of a section.
const SOURCE_PREFIX: &str = "import-";

const COMPARED_SOURCE: &str = "compared-with-import";

/// The source that stands for the import process with this `id`.
pub fn source(id: u64) -> Writer {
    Writer::new(&format!("{SOURCE_PREFIX}{id:016x}")).expect("hex digits are valid")
}

/// The source of sections that a compactor has compared with imported ones. It stands for no rows. The comparison may
/// remove rows that queries have counted, and only a change of sources invalidates their cached results.
pub fn compared_source() -> Writer {
    Writer::new(COMPARED_SOURCE).expect("a valid name")
}

/// Returns true if a section with these `sources` may have imported rows.
pub fn has_imported(sources: &CommitVector) -> bool {
    sources.iter().any(|(writer, _)| writer.as_str().starts_with(SOURCE_PREFIX))
}

/// Returns true if a section with these `sources` may have pushed rows.
pub fn has_pushed(sources: &CommitVector) -> bool {
    sources.iter().any(|(writer, _)| !writer.as_str().starts_with(SOURCE_PREFIX))
}

/// Returns true for the arrival number of a pushed row, and false for that of an imported one.
pub fn is_pushed(arrival: u64) -> bool {
    arrival >= PUSHED_ARRIVAL_MIN
}
