//! Options of the object writer.

use crate::{codec::Codec, filter::TextFilters};

/// Which arrival numbers an object keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arrivals {
    /// All: for flushed objects, whose rows still meet copies and neighbours from other ingesters.
    All,
    /// Only those within runs of equal timestamps of one stream, where they decide the order; 0 elsewhere.
    EqualTimestamps,
}

/// How an object is written.
#[derive(Clone, Copy, Debug)]
pub struct WriterOptions {
    /// Bytes of lines (or of one metadata key's values) that fill a page. Larger pages compress a
    /// little better, smaller ones cost less to read for one row. At most 64 MiB.
    pub page_bytes: usize,
    /// How lines and metadata are compressed.
    pub codec: Codec,
    /// Which arrival numbers are kept.
    pub keep_arrivals: Arrivals,
    /// Which text filters are built.
    pub text_filters: TextFilters,
    /// Whether rows are counted by stream, minute and level: for folded objects, in which copies are
    /// merged already, so that counts are true.
    pub histogram: bool,
    /// True when structured lines of folded objects become columns of their fields.
    pub fields: bool,
}

impl Default for WriterOptions {
    fn default() -> Self {
        Self {
            page_bytes: 1 << 20,
            codec: Codec::default(),
            keep_arrivals: Arrivals::All,
            text_filters: TextFilters::None,
            histogram: false,
            fields: false,
        }
    }
}
