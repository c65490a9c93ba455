//! One selected page: its selected rows, and the chunks that a query may read.
//!
//! - `demoted`: the tests of its demoted labels. `indexed`: its hits in the full-text index.
//! - `fetched`: its bytes that are at hand.

pub(crate) mod demoted;
pub(crate) mod fetched;
pub(crate) mod indexed;

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use skald_model::{DEMOTED_VALUE, Lacking, TimeSet, Timestamp};

use crate::{
    columns::{PartCache, PlannedFields, cache::PageCache, description::PlannedShapes},
    encoding::{
        chunk_encoding::{MetadataValues, numbers},
        codec,
    },
    error::{Fault, SegmentError},
    object::{
        entry::SectionKey,
        page::{Chunk, Column, PAGE_FIELDS, PAGE_PLAIN, PAGE_SHAPES, joined},
    },
};

use super::streams::{PageStreams, Reduction};
use demoted::RowTest;
use fetched::Fetched;
use indexed::Indexed;

/// A selected page: all bytes that a query may fetch, and the means to decode them. It does not borrow its section's index.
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
    /// The same for the path index and the extracted columns.
    pub(crate) path_index: Option<PlannedChunk>,
    pub(crate) extracted: Option<PlannedChunk>,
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

/// Returns the ranges of `chunks`, [`joined`].
pub(crate) fn ranges_of(chunks: &[PlannedChunk]) -> Vec<Range<u64>> {
    joined(chunks.iter().map(PlannedChunk::range).collect())
}

impl PageRead {
    /// Returns the number of bytes in [`PageRead::ranges`].
    pub fn bytes(&self) -> u64 {
        self.ranges.iter().map(|r| r.end - r.start).sum()
    }

    /// Returns the bytes of the object from the first planned chunk to the last. Chunks of other pages may lie between.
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

    pub(crate) fn chunk(&self, column: Column) -> Option<&PlannedChunk> {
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

    /// Lets the page share its description and its path index with other reads of its section.
    pub fn use_cache(&mut self, cache: &Arc<dyn PartCache>) {
        self.shapes
            .iter_mut()
            .for_each(|shapes| shapes.cache = PageCache { cache: Some(cache.clone()), page: self.page });
    }

    /// Returns whether the page stores a path index, which queries of its fields read first.
    pub fn has_path_index(&self) -> bool {
        self.path_index.is_some()
    }

    /// Returns a chunk that a path index names.
    pub(crate) fn optional_or_planned(&self, column: Column) -> Option<&PlannedChunk> {
        if column == Column::EXTRACTED { self.extracted.as_ref() } else { self.chunk(column) }
    }

    pub(crate) fn timestamps_chunk(&self) -> Result<&PlannedChunk, SegmentError> {
        self.chunk(Column::Timestamps).ok_or_else(|| self.fail_whole(Fault::Malformed("no timestamps")))
    }

    /// Returns the payload that has the description, unless the head has it.
    pub(crate) fn description_chunk(&self) -> Option<&PlannedChunk> {
        self.chunk(Column::Payload(self.read_shapes()?.payload()?))
    }

    /// Returns the head of a page of format 2, if it has shapes and its lines are read.
    pub(crate) fn read_shapes(&self) -> Option<&PlannedShapes> {
        if self.reads_lines { self.shapes.as_ref() } else { None }
    }

    /// Returns the names of the selected streams' labels and of the planned metadata, sorted and distinct.
    pub fn names(&self) -> Vec<&str> {
        let mut names: Vec<&str> = self.metadata_keys().collect();
        names.extend(self.selection.names());
        names.sort_unstable();
        names.dedup();
        names
    }

    /// Returns whether a selected stream may show metadata under another name, because it has a label of that name.
    pub fn renames_metadata(&self) -> bool {
        let labels = self.selection.names();
        let is_label =
            |key: &str| self.selection.iter().any(|(it, _)| it.get(key).is_some_and(|it| it != DEMOTED_VALUE));
        self.metadata_keys().any(|key| labels.contains(&key) && is_label(key))
    }

    /// Returns the verified and decompressed bytes of a chunk.
    pub(crate) fn raw(&self, planned: &PlannedChunk, fetched: Fetched<'_>) -> Result<Bytes, SegmentError> {
        let chunk = &planned.chunk;
        let raw = match fetched.get(planned) {
            None => Err(Fault::NotFetched),
            Some(stored) if crc32fast::hash(&stored) != chunk.crc => Err(Fault::Checksum),
            Some(stored) => codec::decompress(chunk.codec, &stored, chunk.raw_len),
        };
        raw.map_err(|fault| self.fail(fault, planned))
    }

    /// Decodes a chunk with one number per row of the page.
    pub(crate) fn numbers(&self, planned: &PlannedChunk, fetched: Fetched<'_>) -> Result<Vec<i64>, SegmentError> {
        let raw = self.raw(planned, fetched)?;
        numbers::take(planned.chunk.encoding, &raw, self.rows).map_err(|fault| self.fail(fault, planned))
    }

    /// Decodes a metadata chunk, without expanding its dictionary.
    pub(crate) fn metadata_values(
        &self,
        planned: &PlannedChunk,
        fetched: Fetched<'_>,
    ) -> Result<MetadataValues, SegmentError> {
        let raw = self.raw(planned, fetched)?;
        MetadataValues::take(planned.chunk.encoding, &raw, self.rows).map_err(|fault| self.fail(fault, planned))
    }

    pub(crate) fn check_encoding(&self) -> Result<(), SegmentError> {
        match self.encoding {
            PAGE_PLAIN | PAGE_FIELDS | PAGE_SHAPES => Ok(()),
            encoding => Err(self.fail_whole(Fault::UnknownEncoding(encoding.into()))),
        }
    }

    /// Builds an error that is not specific to one column.
    pub(crate) fn fail_whole(&self, fault: Fault) -> SegmentError {
        let offset = self.ranges.first().map_or(0, |r| r.start);
        fault.within(&self.section, format!("page {}", self.page), offset)
    }

    /// Builds an error in the columns of lines, which in format 1 lie in one chunk.
    pub(crate) fn fail_lines(&self, fault: Fault) -> SegmentError {
        self.chunk(Column::Fields).map_or_else(|| self.fail_whole(fault), |chunk| self.fail(fault, chunk))
    }

    pub(crate) fn fail(&self, fault: Fault, planned: &PlannedChunk) -> SegmentError {
        let column = match &planned.key {
            Some(key) => format!("metadata {key}"),
            None => planned.chunk.column.to_string(),
        };
        fault.within(&self.section, format!("page {} {column}", self.page), planned.offset)
    }
}
