//! The versions of the segment format.

/// The format of a section. `docs/format/` specifies both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SegmentFormat {
    /// Pages one after the other, with lines as text or as columns.
    V1 = 1,
    /// Groups of pages in lanes, lines as shapes, and an index in parts.
    V2 = 2,
}
