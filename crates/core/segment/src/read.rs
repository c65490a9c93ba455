//! Reads one page.
//!
//! A [`PageRead`] is the plan: the selected rows, and the chunks that a query may read. With all these bytes at hand, it
//! [decodes](PageRead::decode) the rows. A [`PageReader`] runs a [`PageOperation`] with fewer, and names those that it lacks.
//!
//! - `reader`, `operations`: the state machine, and the operations that it runs.
//! - `fetched`: the bytes of one run. `times`, `demoted`, `streams`: select the rows.
//! - `columns`, `views`: open a columnar page, or only the paths of it that a query wants.
//! - `grouping`, `search`, `groups`, `parsed`: search and group its rows. `decode`, `text`, `assemble`: restore rows.
//! - `indexed`: selects rows by the hits of the full-text index. `lookup_cost` tells whether that is cheaper than a search.
//! - `summary`, `beside_lines`: all that surveys and searches learn about a page from its head.

mod assemble;
mod beside_lines;
mod columns;
mod decode;
mod demoted;
mod fetched;
mod grouping;
mod groups;
mod indexed;
mod lookup_cost;
mod operations;
mod parsed;
mod reader;
mod search;
mod streams;
mod summary;
mod text;
mod times;
mod views;

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use skald_model::{Lacking, TimeSet, Timestamp};

use crate::{
    chunk_encoding::{MetadataValues, numbers},
    codec,
    columns::{DescriptionCache, PlannedFields, description::PlannedShapes},
    entry::SectionKey,
    error::{Fault, SegmentError},
    page::{Chunk, Column, PAGE_FIELDS, PAGE_PLAIN, PAGE_SHAPES},
};

pub use columns::ColumnPage;
pub use decode::Matching;
pub use demoted::RowTest;
use fetched::Fetched;
use indexed::Indexed;
pub use operations::{Found, Grouped, Groups, Inspect, Lines, Matches, PageGroups, PageOperation};
pub use reader::{MissingRanges, PageReader, Reply};
pub(crate) use streams::PageStreams;
pub use streams::Reduction;
pub use summary::PageFeatures;
pub use times::Precision;

/// Plan for reading one page: the bytes to fetch, and the means to decode them. It does not borrow the index it was
/// planned from.
#[derive(Clone, Debug)]
pub struct PageRead {
    /// The page's number in its section.
    pub page: u32,
    /// Byte ranges of the object that have all planned chunks, in ascending order.
    pub ranges: Vec<Range<u64>>,
    pub(crate) section: SectionKey,
    pub(crate) encoding: u8,
    /// The shapes and head of a columnar page of format 1.
    pub(crate) fields: Option<PlannedFields>,
    /// The head of a page of format 2 that has shapes.
    pub(crate) shapes: Option<PlannedShapes>,
    /// Whether lines or their lengths are read.
    pub(crate) reads_lines: bool,
    pub(crate) rows: usize,
    /// Bytes of the lines of all rows in the page.
    pub(crate) line_bytes: u64,
    /// Inclusive bounds on the timestamps of the selected rows.
    pub span: (Timestamp, Timestamp),
    /// The selected streams and their rows, relative to the page's first row.
    pub(crate) selection: PageStreams,
    /// Rows outside these time ranges are skipped.
    pub(crate) times: Arc<TimeSet>,
    /// Rows whose demoted labels fail these tests are skipped.
    pub(crate) tests: Vec<RowTest>,
    /// See [`SectionIndex::is_verbatim`](crate::SectionIndex::is_verbatim).
    pub(crate) is_verbatim: bool,
    /// See [`PageRead::rule_out`].
    pub(crate) lacking: Vec<(Arc<str>, Lacking)>,
    /// See [`PageRead::use_hits`].
    pub(crate) indexed: Option<Arc<Indexed>>,
    /// Whether only line lengths are read. Lines are then filled with zeros.
    pub(crate) blank_lines: bool,
    /// See [`PageRead::is_summarised`].
    pub(crate) is_summarised: bool,
    pub(crate) chunks: Vec<PlannedChunk>,
    /// The runs of minutes, which are no part of `chunks` and `ranges`.
    pub(crate) minutes: Option<PlannedChunk>,
    /// The same for the directory of paths and the copies.
    pub(crate) directory: Option<PlannedChunk>,
    pub(crate) copies: Option<PlannedChunk>,
}

/// A chunk and its position in the object.
#[derive(Clone, Debug)]
pub(crate) struct PlannedChunk {
    pub(crate) chunk: Chunk,
    /// The key of a metadata column.
    pub(crate) key: Option<Arc<str>>,
    /// Offset of the chunk in the object.
    pub(crate) offset: u64,
}

impl PlannedChunk {
    pub(crate) fn range(&self) -> Range<u64> {
        self.offset..self.offset + self.chunk.stored_len
    }
}

/// Sorts `ranges`, and joins those that touch. Gaps are left to the caller, who knows the store and the other pages.
pub(crate) fn joined(mut ranges: Vec<Range<u64>>) -> Vec<Range<u64>> {
    ranges.retain(|range| !range.is_empty());
    ranges.sort_unstable_by_key(|range| range.start);
    ranges.dedup_by(|next, joined| {
        let touches = next.start <= joined.end;
        if touches {
            joined.end = joined.end.max(next.end);
        }
        touches
    });
    ranges
}

/// Returns the ranges of `chunks`, [`joined`].
pub(crate) fn ranges_of(chunks: &[PlannedChunk]) -> Vec<Range<u64>> {
    joined(chunks.iter().map(PlannedChunk::range).collect())
}

impl PageRead {
    /// Returns the number of bytes in [`PageRead::ranges`].
    pub fn bytes(&self) -> u64 {
        self.ranges.iter().map(|r| r.end - r.start).sum()
    }

    /// Returns the bytes of the object from the first planned chunk to the last. Those of other pages may lie between.
    pub fn extent(&self) -> Range<u64> {
        self.ranges.first().zip(self.ranges.last()).map_or(0..0, |(first, last)| first.start..last.end)
    }

    /// Returns whether the lines are stored as columns of their fields, and are read.
    pub fn has_columns(&self) -> bool {
        self.reads_lines && (self.fields.is_some() || self.shapes.is_some())
    }

    /// Returns whether an operation on its columns takes a further round, because their description is not in the index.
    pub fn has_description_apart(&self) -> bool {
        self.read_shapes().is_some_and(|shapes| shapes.payload().is_some())
    }

    /// Returns the number of rows of the selected streams, regardless of time, and their estimated line bytes.
    pub fn size(&self) -> (u64, u64) {
        let rows: usize = self.selection.rows().map(|rows| rows.len()).sum();
        (rows as u64, (self.line_bytes as f64 * rows as f64 / self.rows.max(1) as f64) as u64)
    }

    /// Gives the rows the labels of `reduction`, which must be one of the page's section. They can then no longer be merged,
    /// or tested by other labels.
    pub fn reduce_labels(&mut self, reduction: &Reduction) {
        self.selection.reduce(reduction);
    }

    fn chunk(&self, column: Column) -> Option<&PlannedChunk> {
        let is_it = |planned: &&PlannedChunk| planned.chunk.column == column;
        // The payloads are many. They come last, and in the order of their numbers.
        if let (Column::Payload(number), Some(Column::Payload(last))) =
            (column, self.chunks.last().map(|it| it.chunk.column))
            && let Some(planned) = self.chunks.iter().nth_back(last.wrapping_sub(number) as usize).filter(is_it)
        {
            return Some(planned);
        }
        self.chunks.iter().find(is_it)
    }

    /// Lets the page share its description with other reads of its section.
    pub fn use_cache(&mut self, cache: &Arc<dyn DescriptionCache>) {
        self.shapes.iter_mut().for_each(|shapes| shapes.cache = Some((cache.clone(), self.page)));
    }

    /// Returns the head of a page of format 2, if it has shapes and its lines are read.
    fn read_shapes(&self) -> Option<&PlannedShapes> {
        self.shapes.as_ref().filter(|_| self.reads_lines)
    }

    /// Returns the names of the selected streams' labels and of the planned metadata, sorted and distinct.
    pub fn names(&self) -> Vec<&str> {
        let mut names: Vec<&str> = self.metadata_keys().collect();
        names.extend(self.selection.names());
        names.sort_unstable();
        names.dedup();
        names
    }

    /// Returns the verified and decompressed bytes of a chunk.
    fn raw(&self, planned: &PlannedChunk, fetched: Fetched<'_>) -> Result<Bytes, SegmentError> {
        let chunk = &planned.chunk;
        let raw = match fetched.get(planned) {
            None => Err(Fault::NotFetched),
            Some(stored) if crc32fast::hash(&stored) != chunk.crc => Err(Fault::Checksum),
            Some(stored) => codec::decompress(chunk.codec, &stored, chunk.raw_len),
        };
        raw.map_err(|fault| self.fail(fault, planned))
    }

    /// Decodes a chunk with one number per row of the page.
    fn numbers(&self, planned: &PlannedChunk, fetched: Fetched<'_>) -> Result<Vec<i64>, SegmentError> {
        let raw = self.raw(planned, fetched)?;
        numbers::take(planned.chunk.encoding, &raw, self.rows).map_err(|fault| self.fail(fault, planned))
    }

    /// Decodes a metadata chunk, without expanding its dictionary.
    fn metadata_values(&self, planned: &PlannedChunk, fetched: Fetched<'_>) -> Result<MetadataValues, SegmentError> {
        let raw = self.raw(planned, fetched)?;
        MetadataValues::take(planned.chunk.encoding, &raw, self.rows).map_err(|fault| self.fail(fault, planned))
    }

    fn check_encoding(&self) -> Result<(), SegmentError> {
        match self.encoding {
            PAGE_PLAIN | PAGE_FIELDS | PAGE_SHAPES => Ok(()),
            encoding => Err(self.fail_whole(Fault::UnknownEncoding(encoding.into()))),
        }
    }

    /// Builds an error that is not specific to one column.
    fn fail_whole(&self, fault: Fault) -> SegmentError {
        let offset = self.ranges.first().map_or(0, |r| r.start);
        fault.within(&self.section, format!("page {}", self.page), offset)
    }

    fn fail(&self, fault: Fault, planned: &PlannedChunk) -> SegmentError {
        let column = match &planned.key {
            Some(key) => format!("metadata {key}"),
            None => planned.chunk.column.to_string(),
        };
        fault.within(&self.section, format!("page {} {column}", self.page), planned.offset)
    }
}
