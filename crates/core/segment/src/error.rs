//! Errors from reading and writing objects.

use std::{fmt, io};

/// Location of a fault in an object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Location {
    /// The section, formatted from its [`SectionKey`](crate::SectionKey). Empty outside sections.
    pub section: String,
    /// The affected part, such as a column, the page table or the directory.
    pub part: String,
    /// Offset of the part in the object. For a directory or entry decoded on its own, the offset is relative to its
    /// start.
    pub offset: u64,
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.section.is_empty() {
            write!(f, "section {}, ", self.section)?;
        }
        write!(f, "{} at byte {}", self.part, self.offset)
    }
}

/// Error from reading an object.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{location}: {fault}")]
pub struct SegmentError {
    /// The kind of error.
    pub fault: Fault,
    /// Its location.
    pub location: Location,
}

impl SegmentError {
    /// Returns false for an intact part that only a newer release can read.
    pub fn is_damage(&self) -> bool {
        match self.fault {
            Fault::NotASegment | Fault::Checksum | Fault::Malformed(_) | Fault::NotFetched => true,
            // An index has the version of its entry, and only the entry's is under a checksum.
            Fault::UnknownVersion(_) => !self.location.section.is_empty(),
            Fault::UnknownBlock(_) | Fault::UnknownCodec(_) | Fault::UnknownEncoding(_) => false,
        }
    }
}

/// Kind of error in a part of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// Wrong magic bytes: the object has another format, or is truncated.
    #[error("not a segment object")]
    NotASegment,
    /// Written in a later version of the format.
    #[error("unknown format version {0}")]
    UnknownVersion(u64),
    /// A mandatory block from a later version.
    #[error("unknown mandatory block {0}; it needs a newer release of Skald")]
    UnknownBlock(u64),
    /// An unsupported compression codec.
    #[error("unknown codec {0}; it needs a newer release of Skald")]
    UnknownCodec(u64),
    /// An unsupported column or page encoding.
    #[error("unknown encoding {0}; it needs a newer release of Skald")]
    UnknownEncoding(u64),
    /// The bytes differ from those that were written.
    #[error("checksum mismatch: the data is corrupt")]
    Checksum,
    /// The checksum is valid, but the content is inconsistent.
    #[error("malformed: {0}")]
    Malformed(&'static str),
    /// An operation has read bytes that were not supplied. If all of the page was fetched, it is corrupt. Otherwise its dry
    /// run may have missed a column.
    #[error("decoding needs bytes that were not fetched")]
    NotFetched,
}

impl Fault {
    /// Adds a location outside any section.
    pub(crate) fn at(self, part: &str, offset: u64) -> SegmentError {
        SegmentError { fault: self, location: Location { section: String::new(), part: part.to_owned(), offset } }
    }

    /// Adds a location within a section.
    pub(crate) fn within(self, section: &dyn fmt::Display, part: impl Into<String>, offset: u64) -> SegmentError {
        SegmentError { fault: self, location: Location { section: section.to_string(), part: part.into(), offset } }
    }
}

/// Error from writing an object.
#[derive(Debug, thiserror::Error)]
pub enum WriteError {
    /// Writing to the output failed.
    #[error("cannot write segment: {0}")]
    Io(#[from] io::Error),
    /// Rows were not sorted by (stream, timestamp, arrival).
    #[error("rows of stream {0} are not sorted")]
    Unsorted(String),
    /// A row's timestamp is outside its section's window.
    #[error("timestamp {0} lies outside the section's window")]
    OutsideWindow(i64),
    /// A line or metadata value is longer than a page can hold.
    #[error("a value of {0} bytes is too long")]
    TooLong(usize),
    /// A section to copy has an older format than the object.
    #[error("a section of another format cannot be copied")]
    OtherFormat,
    /// A codec failed, which happens only when memory runs out.
    #[error("cannot compress: {0}")]
    Compress(String),
}
