//! Writes sorted rows as an object, emitting pages as they fill.
//!
//! The writer buffers one page, the stored pages of one group, and the tables of the sections. The tables follow all
//! pages, so one read at the end of the object fetches them together.

mod columns;
pub(crate) mod group;
mod lanes;
mod line_formats;
mod lines;
mod matcher;
mod options;
mod page;
mod page_size;
pub(crate) mod parse;
mod section;
mod tables;

use std::{io::Write, ops::Range};

use skald_model::{CommitVector, Labels, LineColumn, Rows, SERVICE_NAME_LABEL, SegmentFormat};

use crate::{
    encoding::{
        codec::{Codec, Compressor},
        extract::Extractor,
        format::{HEADER, PAGE_ROWS_MAX, VALUE_BYTES_MAX},
    },
    error::WriteError,
    indexes::{
        filter::{FilterWriter, TextFilters},
        full_text::FullTextWriter,
        histogram::CellWriter,
    },
    object::{
        directory::{self, CommitInfo, Directory},
        entry::{Level, SectionEntry, SectionKey},
    },
    rows::append::RowsAppender,
    section::tables::format_of,
};
use group::{GroupWriter, Policy};
use line_formats::formats_clash;
pub use options::{Arrivals, WriterOptions};
pub use page_size::GROWN_PAGE_BYTES;
use page_size::{PageSize, fitting};
use section::OpenSection;

/// Size of its pages and indexes at which a pack is closed. With the last slice, it stays below the limit of one PUT.
/// This also bounds the disk or the memory that holds it meanwhile.
pub const PACK_BYTES: u64 = 48 << 20;

/// Number of column chunks at which a pack is closed. Ordinary packs have thousands, but lines that each have a
/// metadata key of their own yield one per row. Readers hold about 64 bytes per chunk.
const PACK_CHUNKS: usize = 1 << 18;

/// Maximum page size. Larger pages would approach the limit of `u32` offsets.
const PAGE_BYTES_MAX: usize = 64 << 20;

/// Maximum metadata cells (keys times rows) in a page, per row and per value.
///
/// A chunk takes at least one bit per row, so pages with more keys are ended early. This keeps work and memory
/// proportional to the number of values. Pages of many services, each with its own attributes, stay below the limit.
const PAGE_CELLS_MAX: usize = 64;

/// Rows appended at a time when metadata is sparse, so that a page ends soon after it becomes too wide.
const SPARSE_ROWS: usize = 64;

/// A complete flushed section has few rows of each service, so a query for one service would mostly decode the lines of
/// its neighbours. Once a page of such a section has this many bytes of lines, it ends where the next service begins.
const SERVICE_PAGE_BYTES: usize = 128 << 10;

/// Once a page has this many bytes of lines, it ends where their format changes, if this many rows follow.
const FORMAT_PAGE_BYTES: usize = 8 << 10;
const FORMAT_ROWS_MIN: usize = 32;
/// Rows with this many times the metadata keys of others have another format. Each key costs all rows of a page.
const METADATA_KEYS_RATIO: usize = 4;

/// Writes one object to `W`. For each section, begin it and push its rows in order, then finish the object.
///
/// Rows with very many metadata keys become several sections of the same run.
#[derive(Debug)]
pub struct ObjectWriter<W> {
    out: W,
    position: u64,
    options: WriterOptions,
    compressor: Compressor,
    ended: Vec<(SectionEntry, Vec<u8>)>,
    open: Option<OpenSection>,
    /// The groups of the open section.
    groups: GroupWriter,
    page: RowsAppender,
    page_size: PageSize,
    filters: Option<FilterWriter>,
    /// The full-text index of the open section, if it gets one.
    full_text: Option<FullTextWriter>,
    cells: Option<CellWriter>,
    extractor: Extractor,
    packed: Vec<u8>,
    /// Scratch space for encoded columns before compression.
    scratch: Vec<u8>,
    duplicates: u64,
    chunks: usize,
}

impl<W: Write> ObjectWriter<W> {
    /// Begins an object in `out`.
    ///
    /// # Errors
    /// If writing the header fails.
    pub fn new(mut out: W, options: WriterOptions) -> Result<Self, WriteError> {
        out.write_all(&HEADER)?;
        let options = WriterOptions { page_bytes: options.page_bytes.clamp(1, PAGE_BYTES_MAX), ..options };
        Ok(Self {
            out,
            position: HEADER.len() as u64,
            options,
            compressor: Compressor::new()?,
            ended: Vec::new(),
            open: None,
            groups: GroupWriter::new(Policy::Column, options.page_bytes),
            page: RowsAppender::default(),
            page_size: PageSize::new(options.page_bytes),
            filters: FilterWriter::new(options.text_filters),
            full_text: None,
            cells: options.histogram.then(CellWriter::new),
            extractor: Extractor::default(),
            packed: Vec::new(),
            scratch: Vec::new(),
            duplicates: 0,
            chunks: 0,
        })
    }

    /// Ends the previous section and begins a new one. `sources` are the log positions that its rows come from.
    ///
    /// # Errors
    /// If the rest of the previous section cannot be written.
    pub fn begin_section(
        &mut self,
        key: SectionKey,
        level: Level,
        run_id: u128,
        sources: CommitVector,
    ) -> Result<(), WriteError> {
        self.end_section()?;
        self.page_size = PageSize::new(self.options.page_bytes);
        self.open(OpenSection::new(key, level, run_id, sources, self.position));
        Ok(())
    }

    /// Like [`ObjectWriter::begin_section`], for a flushed section that a fold will encode again. Whatever the options,
    /// a draft takes the least work: it has plain text in the default codec, and neither filters nor a histogram.
    ///
    /// # Errors
    /// If the rest of the previous section cannot be written.
    pub fn begin_draft(&mut self, key: SectionKey, run_id: u128, sources: CommitVector) -> Result<(), WriteError> {
        self.begin_section(key, Level::FLUSHED, run_id, sources)?;
        self.open.as_mut().expect("the section has just begun").is_draft = true;
        self.begin_groups();
        Ok(())
    }

    /// Ends the previous section and adds one of another object, given the bytes of its `data` and its `index` region.
    /// It is listed as `entry`, with new offsets.
    ///
    /// # Errors
    /// If a folded section has an older format, or the output fails.
    pub fn copy_section(&mut self, mut entry: SectionEntry, data: &[u8], index: &[u8]) -> Result<(), WriteError> {
        debug_assert_eq!(entry.stored_bytes, (data.len() + index.len()) as u64, "the bytes are those of the entry");
        // One section of a folded object tells the format of all.
        if entry.level != Level::FLUSHED && format_of(index) != Ok(SegmentFormat::NEWEST) {
            return Err(WriteError::OtherFormat);
        }
        self.end_section()?;
        self.out.write_all(data)?;
        entry.data = self.position..self.position + data.len() as u64;
        self.position = entry.data.end;
        self.ended.push((entry, index.to_vec()));
        Ok(())
    }

    /// Sets the codec for the lines and metadata of the section just begun, and of later sections.
    pub fn set_codec(&mut self, codec: Codec) {
        self.options.codec = codec;
    }

    /// Adds rows, which must continue the order (stream, timestamp, arrival). A row that equals its predecessor in
    /// stream, timestamp, line and metadata is dropped.
    ///
    /// # Errors
    /// If rows are out of order or outside the section's window, a value exceeds 1 GiB, or the output fails. The object
    /// is unusable afterwards.
    ///
    /// # Panics
    /// If no section is open.
    pub fn push(&mut self, rows: &Rows) -> Result<(), WriteError> {
        check_lengths(&rows.lines)?;
        rows.metadata.columns().iter().try_for_each(|c| check_lengths(&c.values))?;
        rows.metadata.sparse().longest().map_or(Ok(()), check_length)?;
        for (labels, range) in rows.streams() {
            let section = self.open.as_mut().expect("push comes after begin_section");
            let before = range.len();
            let kept = section.admit(labels, rows, range, &self.page)?;
            self.duplicates += (before - kept.iter().map(|r| r.len()).sum::<usize>()) as u64;
            kept.into_iter().try_for_each(|range| self.append(labels, rows, range))?;
        }
        Ok(())
    }

    /// Ends the open section and writes the index regions, directory and trailer. Flushed objects pass a `commit`.
    ///
    /// # Errors
    /// If the output fails.
    pub fn finish(mut self, commit: Option<CommitInfo>) -> Result<(W, Directory), WriteError> {
        self.end_section()?;
        let mut directory = Directory { sections: Vec::new(), commit };
        for (mut entry, region) in std::mem::take(&mut self.ended) {
            entry.index = self.position..self.position + region.len() as u64;
            self.out.write_all(&region)?;
            self.position = entry.index.end;
            directory.sections.push(entry);
        }
        let encoded = directory.encode();
        self.out.write_all(&encoded)?;
        self.out.write_all(&directory::encode_trailer(self.position, &encoded))?;
        self.out.flush()?;
        Ok((self.out, directory))
    }

    /// Returns the bytes of the pages so far, including a group that is still in memory.
    pub fn bytes_written(&self) -> u64 {
        self.position
    }

    /// Estimates the size of the object so far: its pages, the indexes of the ended sections, and the streams of the open
    /// one as if they did not compress, with its full-text index. With few rows in each stream, the indexes are most of an object.
    pub fn object_bytes(&self) -> u64 {
        let indexes: usize = self.ended.iter().map(|(_, region)| region.len()).sum();
        let of_open = self.open.as_ref().map_or(0, |section| {
            let page_bytes = self.position - section.data_start;
            section.stream_bytes + self.full_text.as_ref().map_or(0, |index| index.stored_bytes(page_bytes))
        });
        self.position + indexes as u64 + of_open
    }

    /// Returns whether the object is to be closed, as a pack of `pack_bytes`. That is usually [`PACK_BYTES`].
    pub fn is_full(&self, pack_bytes: u64) -> bool {
        self.object_bytes() >= pack_bytes || self.chunks >= PACK_CHUNKS
    }

    /// Returns the number of sections that have ended.
    pub fn section_count(&self) -> usize {
        self.ended.len()
    }

    /// Returns the number of rows dropped as duplicates of their predecessor.
    pub fn duplicates(&self) -> u64 {
        self.duplicates
    }

    /// Copies `range` into the page buffer. A full page is written only when the next row arrives, because that row
    /// shows whether a run of equal timestamps continues.
    fn append(&mut self, labels: &Labels, rows: &Rows, range: Range<usize>) -> Result<(), WriteError> {
        let mut at = range.start;
        while at < range.end {
            if self.page_is_full() || self.page_ends_before(labels) || self.format_changes(labels, rows, at..range.end)
            {
                let section = self.open.as_ref().expect("rows belong to a section");
                let continues = section.streams.last().is_some_and(|s| s.rows > 0);
                self.write_page(continues.then_some(rows.timestamps[at]))?;
                if let Some(section) = self.open.as_mut().filter(|section| section.has_too_many_keys()) {
                    let next = section.split_off(labels, rows.timestamps[at]);
                    self.continue_in(next)?;
                } else if self.group_is_full() {
                    self.end_group()?;
                }
            }
            let section = self.open.as_mut().expect("rows belong to a section");
            let room = self.page_size.room(self.page.len(), self.page.lines.bytes.len(), &rows.lines, at, range.end);
            let mut len = room.min(PAGE_ROWS_MAX - self.page.len());
            for column in rows.metadata.columns() {
                len = len.min(fitting(&column.values, at, range.end, self.options.page_bytes));
            }
            if !rows.metadata.sparse().is_empty() || self.page.metadata.has_sparse() {
                len = len.min(SPARSE_ROWS);
            }
            let stream = section.streams.len() as u32 - 1;
            if self.page.is_empty() {
                section.first_stream = stream;
            }
            self.page.append(labels, rows, at..at + len);
            if let Some(cells) = self.cells.as_mut()
                && !section.is_draft
            {
                if section.streams.last().is_some_and(|stream| stream.rows == 0) {
                    cells.begin_stream(labels.get(SERVICE_NAME_LABEL).unwrap_or(""));
                }
                cells.add(rows, at..at + len);
            }
            section.row_sums.add(labels, rows, at..at + len);
            section.count(rows, at..at + len);
            at += len;
        }
        Ok(())
    }

    fn continue_in(&mut self, mut next: OpenSection) -> Result<(), WriteError> {
        self.end_section()?;
        next.data_start = self.position;
        self.open(next);
        Ok(())
    }

    fn open(&mut self, section: OpenSection) {
        // Ingesters spare the work, since most of their rows are encoded again within hours.
        let is_indexed = section.level != Level::FLUSHED && self.options.text_filters == TextFilters::Full;
        self.full_text = is_indexed.then(FullTextWriter::default);
        self.open = Some(section);
        self.begin_groups();
    }

    fn begin_groups(&mut self) {
        let policy = match &self.open {
            Some(section) if section.is_draft => Policy::Page,
            Some(section) if section.level == Level::FLUSHED => Policy::Width,
            _ => Policy::Column,
        };
        self.groups = GroupWriter::new(policy, self.options.page_bytes);
    }

    fn group_is_full(&self) -> bool {
        let Some(section) = &self.open else { return false };
        self.groups.is_full(section.pages.len(), self.position - section.data_start)
    }

    /// Writes the open group, if there is one.
    fn end_group(&mut self) -> Result<(), WriteError> {
        let Some(section) = &mut self.open else { return Ok(()) };
        Ok(self.groups.end(&mut section.pages, self.position - section.data_start, &mut self.out)?)
    }

    /// Returns whether the open section is flushed with all that a fold would give it.
    fn is_complete_flush(&self) -> bool {
        let is_flushed = self.open.as_ref().is_some_and(|section| section.level == Level::FLUSHED && !section.is_draft);
        is_flushed && self.options.is_complete()
    }

    /// Returns whether the page ends because the stream `next` belongs to another service.
    fn page_ends_before(&self, next: &Labels) -> bool {
        self.page.lines.bytes.len() >= SERVICE_PAGE_BYTES
            && self.is_complete_flush()
            && self
                .page
                .runs
                .last()
                .is_some_and(|run| run.labels.get(SERVICE_NAME_LABEL) != next.get(SERVICE_NAME_LABEL))
    }

    /// Returns whether the page ends because `range` begins a stream whose lines are stored in another way.
    fn format_changes(&self, labels: &Labels, rows: &Rows, range: Range<usize>) -> bool {
        self.options.fields
            && self.page.lines.bytes.len() >= FORMAT_PAGE_BYTES
            && range.len() >= FORMAT_ROWS_MIN
            && self.open.as_ref().is_some_and(|section| !section.is_draft)
            && self.page.runs.last().is_some_and(|run| run.labels != *labels)
            && (self.metadata_clashes(rows, range.start) || formats_clash(&self.page.lines, &rows.lines, range))
    }

    /// Returns whether either the last row of the page or the row `next` has much metadata, and the other hardly any.
    fn metadata_clashes(&self, rows: &Rows, next: usize) -> bool {
        let before = self.page.metadata.last_row().len();
        let after = rows.metadata.row(next).count();
        before.max(after) > METADATA_KEYS_RATIO * (before.min(after) + 1)
    }

    fn page_is_full(&self) -> bool {
        self.page.len() >= PAGE_ROWS_MAX
            || self.page_size.is_reached(self.page.len(), self.page.lines.bytes.len())
            || self.page.metadata.has_reached(self.options.page_bytes)
            || self.page.metadata.is_wide(PAGE_CELLS_MAX)
    }
}

fn check_lengths(column: &LineColumn) -> Result<(), WriteError> {
    if column.buffer().len() <= VALUE_BYTES_MAX {
        return Ok(());
    }
    column.iter().map(<[u8]>::len).try_for_each(check_length)
}

fn check_length(len: usize) -> Result<(), WriteError> {
    if len <= VALUE_BYTES_MAX { Ok(()) } else { Err(WriteError::TooLong(len)) }
}
