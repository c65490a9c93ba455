//! The versions of the segment format.

use std::fmt;

/// The format of a section. `docs/format/` specifies both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SegmentFormat {
    /// Pages one after the other, with lines as text or as columns. It is only read.
    V1 = 1,
    /// Groups of pages in lanes, lines as shapes, and an index in parts.
    V2 = 2,
}

impl SegmentFormat {
    /// The format that is written.
    pub const NEWEST: Self = Self::V2;

    /// Returns the format with this number, if this release knows it.
    pub fn from_number(number: u64) -> Option<Self> {
        [Self::V1, Self::V2].into_iter().find(|format| *format as u64 == number)
    }
}

/// Formats the number.
impl fmt::Display for SegmentFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", *self as u8)
    }
}
