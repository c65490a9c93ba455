//! The versions of the segment format.

use std::fmt;

/// The format of a section. `docs/format/` specifies both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SegmentFormat {
    /// Pages one after the other, with lines as text or as columns.
    V1 = 1,
    /// Groups of pages in lanes, lines as shapes, and an index in parts.
    V2 = 2,
}

/// False while the bytes of format 2 may still change. It is then no default, and a release build does not write it.
const FORMAT_2_IS_COMPLETE: bool = false;

impl SegmentFormat {
    /// The newest format that later releases will read. New stores get it by default.
    pub const NEWEST_COMPLETE: Self = if FORMAT_2_IS_COMPLETE { Self::V2 } else { Self::V1 };

    /// Returns whether this build may write the format. Only builds for tests and measurements write an incomplete one.
    pub fn is_writable(self) -> bool {
        self <= Self::NEWEST_COMPLETE || cfg!(debug_assertions) || option_env!("SKALD_UNFINISHED_FORMATS") == Some("1")
    }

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
