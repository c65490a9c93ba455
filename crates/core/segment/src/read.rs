//! Decodes rows from the bytes of one page.

mod assemble;
mod beside_lines;
mod columns;
mod decode;
mod demoted;
mod groups;
mod minutes;
mod narrow;
mod needs;
mod shapes;
mod skim;
mod streams;
mod summary;
mod text;

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use skald_model::{TimeSet, Timestamp};

use crate::{
    chunk_encoding::{MetadataValues, numbers},
    codec,
    columns::{PlannedFields, description::PlannedShapes},
    entry::{SectionKey, is_before},
    error::{Fault, SegmentError},
    page::{Chunk, Column, PAGE_FIELDS, PAGE_PLAIN, PAGE_SHAPES},
};

pub use columns::ColumnPage;
pub use decode::Matching;
pub use demoted::RowTest;
use demoted::true_ranges;
pub use groups::MetadataPage;
pub use needs::Need;
pub use skim::KnownFields;
pub(crate) use streams::PageStreams;
pub use streams::Reduction;
pub use summary::PageFeatures;

const NO_TIMESTAMPS: Fault = Fault::Malformed("no timestamps");

/// Plan for reading one page: the bytes to fetch, and the means to decode them. It does not borrow the index it was
/// planned from.
#[derive(Clone, Debug)]
pub struct PageRead {
    /// The page's number in its section.
    pub page: u32,
    /// Byte ranges of the object to fetch, in ascending order.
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
    /// Whether only line lengths are read. Lines are then filled with zeros.
    pub(crate) blank_lines: bool,
    /// See [`PageRead::is_summarised`].
    pub(crate) is_summarised: bool,
    pub(crate) chunks: Vec<PlannedChunk>,
    /// The runs of minutes, or the timestamps once the runs have taken their place among `chunks`.
    pub(crate) other_times: Option<PlannedChunk>,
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

/// Returns the sorted ranges of `chunks`, joined over gaps of up to `gap` bytes.
pub(crate) fn joined_ranges(chunks: &[PlannedChunk], gap: u64) -> Vec<Range<u64>> {
    let mut ranges: Vec<_> =
        chunks.iter().map(|planned| planned.offset..planned.offset + planned.chunk.stored_len).collect();
    ranges.retain(|range| !range.is_empty());
    ranges.sort_unstable_by_key(|range| range.start);
    ranges.dedup_by(|next, joined| {
        let is_near = next.start - joined.end <= gap;
        if is_near {
            joined.end = next.end;
        }
        is_near
    });
    ranges
}

impl PageRead {
    /// Returns the number of bytes to fetch.
    pub fn bytes(&self) -> u64 {
        self.ranges.iter().map(|r| r.end - r.start).sum()
    }

    /// Returns whether the lines are stored as columns of their fields.
    pub fn has_columns(&self) -> bool {
        self.fields.is_some() || self.shapes.is_some()
    }

    /// Returns the size of the planned chunks before any narrowing. A request that joins the ranges of adjacent pages
    /// reads all of them.
    pub fn planned_bytes(&self) -> u64 {
        self.chunks.iter().map(|planned| planned.chunk.stored_len).sum()
    }

    /// Returns the number of rows of the selected streams, regardless of time, and their estimated line bytes.
    pub fn size(&self) -> (u64, u64) {
        let rows: usize = self.selection.rows().map(|rows| rows.len()).sum();
        (rows as u64, (self.line_bytes as f64 * rows as f64 / self.rows.max(1) as f64) as u64)
    }

    /// Returns the timestamps of the rows that [`PageRead::decode`] returns, in order, at a fraction of its cost.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn timestamps(&self, fetched: &[Bytes]) -> Result<Vec<i64>, SegmentError> {
        self.check_encoding()?;
        let all = self.all_timestamps(fetched)?;
        let selected = self.selected_ranges(&all, self.passing(fetched)?.as_deref());
        let parts: Vec<&[i64]> = selected.into_iter().map(|(_, range)| &all[range]).collect();
        Ok(parts.concat())
    }

    /// Restricts the read to rows in `times`.
    pub fn narrow(&mut self, times: &TimeSet) {
        self.times = self.times.intersection(times).into();
    }

    /// Gives the rows the labels of `reduction`, which must be one of the page's section. They can then no longer be merged,
    /// or tested by other labels.
    pub fn reduce_labels(&mut self, reduction: &Reduction) {
        self.selection.reduce(reduction);
    }

    fn chunk(&self, column: Column) -> Option<&PlannedChunk> {
        self.chunks.iter().find(|planned| planned.chunk.column == column)
    }

    /// Returns the bytes of a chunk if they were fetched.
    fn stored(&self, planned: &PlannedChunk, fetched: &[Bytes]) -> Option<Bytes> {
        // No range is fetched for the chunk of lines that are all empty.
        if planned.chunk.stored_len == 0 {
            return Some(Bytes::new());
        }
        let number = self.ranges.partition_point(|range| range.start <= planned.offset).checked_sub(1)?;
        let bytes = fetched.get(number)?;
        let start = planned.offset.checked_sub(self.ranges[number].start)? as usize;
        let end = start + planned.chunk.stored_len as usize;
        (end <= bytes.len()).then(|| bytes.slice(start..end))
    }

    /// Returns the verified and decompressed bytes of a chunk.
    fn raw(&self, planned: &PlannedChunk, fetched: &[Bytes]) -> Result<Bytes, SegmentError> {
        let chunk = &planned.chunk;
        let raw = match self.stored(planned, fetched) {
            None => Err(Fault::Malformed("fewer bytes than planned")),
            Some(stored) if crc32fast::hash(&stored) != chunk.crc => Err(Fault::Checksum),
            Some(stored) => codec::decompress(chunk.codec, &stored, chunk.raw_len),
        };
        raw.map_err(|fault| self.fail(fault, planned))
    }

    /// Decodes a chunk with one number per row of the page.
    fn numbers(&self, planned: &PlannedChunk, fetched: &[Bytes]) -> Result<Vec<i64>, SegmentError> {
        let raw = self.raw(planned, fetched)?;
        numbers::take(planned.chunk.encoding, &raw, self.rows).map_err(|fault| self.fail(fault, planned))
    }

    /// Decodes a metadata chunk, without expanding its dictionary.
    fn metadata_values(&self, planned: &PlannedChunk, fetched: &[Bytes]) -> Result<MetadataValues, SegmentError> {
        let raw = self.raw(planned, fetched)?;
        MetadataValues::take(planned.chunk.encoding, &raw, self.rows).map_err(|fault| self.fail(fault, planned))
    }

    fn all_timestamps(&self, fetched: &[Bytes]) -> Result<Vec<i64>, SegmentError> {
        self.times_of_rows(fetched)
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

    /// Returns the selected rows within the time ranges, given the page's `timestamps` and its `passing` rows. Each range
    /// comes with the position of its stream in the selection.
    fn selected_ranges(&self, timestamps: &[i64], passing: Option<&[bool]>) -> Vec<(usize, Range<usize>)> {
        let mut picked = Vec::with_capacity(self.selection.len());
        for (position, mut rest) in self.selection.rows().enumerate() {
            let mut stretches = self.times.stretches();
            while let Some(&next) = timestamps[rest.clone()].first() {
                // A metric query may have a stretch for each step, of which a short stream meets one or two.
                stretches = &stretches[stretches.partition_point(|(_, to)| !is_before(next, *to))..];
                let Some((from, to)) = stretches.split_off_first() else { break };
                let start = rest.start + timestamps[rest.clone()].partition_point(|&t| t < from.0);
                let end = start + timestamps[start..rest.end].partition_point(|&t| is_before(t, *to));
                match passing {
                    None if start < end => picked.push((position, start..end)),
                    None => {}
                    Some(passing) => picked.extend(true_ranges(passing, start..end).map(|range| (position, range))),
                }
                rest.start = end;
            }
        }
        picked
    }
}
