//! Options of the object writer.

use super::page_size::PAGE_BYTES;
use crate::{encoding::codec::Codec, indexes::filter::TextFilters};

/// The arrival numbers that an object keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arrivals {
    /// All of them. For flushed objects, whose rows will be merged with duplicates and neighbours from other ingesters.
    All,
    /// Only the arrival numbers that decide the order, between rows of a stream with equal timestamps. The others become 0.
    EqualTimestamps,
}

/// Options for writing an object.
#[derive(Clone, Copy, Debug)]
pub struct WriterOptions {
    /// Bytes of lines, or of one metadata key's values, that fill a page. At most 64 MiB. Larger pages compress
    /// slightly better, and smaller ones make reading a single row cheaper. Flushed sections may get smaller pages,
    /// and long lines larger ones.
    pub page_bytes: usize,
    /// Codec for lines and metadata.
    pub codec: Codec,
    /// The arrival numbers to keep.
    pub keep_arrivals: Arrivals,
    /// The text filters to build. With all of them, sections that are not flushed also get a full-text index.
    pub text_filters: TextFilters,
    /// Whether to count rows by stream, minute and level.
    pub histogram: bool,
    /// Whether to build sketches of values, and to store lines as columns.
    pub fields: bool,
}

impl WriterOptions {
    /// Returns the options for sections that have all that speeds up queries, with columns only if `fields` is set.
    ///
    /// All arrival numbers are kept, because rows with one timestamp may be spread over several sections and nothing
    /// else orders them when they are merged.
    pub fn complete(fields: bool) -> Self {
        Self { text_filters: TextFilters::Full, histogram: true, fields, ..Self::default() }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.text_filters == TextFilters::Full && self.histogram && self.keep_arrivals == Arrivals::All
    }
}

impl Default for WriterOptions {
    fn default() -> Self {
        Self {
            page_bytes: PAGE_BYTES,
            codec: Codec::default(),
            keep_arrivals: Arrivals::All,
            text_filters: TextFilters::None,
            histogram: false,
            fields: false,
        }
    }
}
