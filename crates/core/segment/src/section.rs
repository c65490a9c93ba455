//! The index region of a section: one contiguous range that lists its streams and locates the columns of its pages.
//!
//! It consists of tagged blocks, so optional parts such as filters and histograms can be added, and readers that do not
//! support them skip them.

mod compacted;
mod encode;
mod format1_pages;
pub(crate) mod format1_streams;
mod size;
pub(crate) mod streams;
pub(crate) mod tables;

use std::{
    ops::Range,
    sync::{Arc, OnceLock},
};

use bytes::Bytes;
use skald_model::{RowSums, SegmentFormat};

use crate::{
    columns::{FieldsBlock, HeadOffsets, PlannedFields, SharedOffsets},
    encoding::{
        blocks::{self, Block},
        codec::Codec,
        format,
    },
    error::{Fault, SegmentError},
    indexes::{
        filter::FilterHeader, full_text::FullTextIndex, histogram::Histogram, sketch::SketchHeader, streams::Streams,
    },
    object::{
        adopt,
        entry::{SectionEntry, SectionKey},
        page::{self, Column, PAGE_FIELDS, PageMeta},
    },
};
pub(crate) use encode::{Tables, encode_index};
use format1_streams::decode_streams;
pub use size::IndexSize;
use streams::{STREAM_ROOT, StreamIndex, is_part};
use tables::{GROUP, ROOT};

const STREAMS: u64 = 1;
const PAGES: u64 = 2;
/// Mandatory, because the lines of columnar pages cannot be read without it.
const FIELDS: u64 = 3;
const HISTOGRAM: u64 = 129;
const FILTERS: u64 = 131;
const VALUE_FILTERS: u64 = 132;
const SKETCHES: u64 = 133;
const SETTINGS: u64 = 134;
const VERBATIM: u64 = 140;
const ROW_SUMS: u64 = 150;
const FULL_TEXT: u64 = 151;
/// Same layout as `FILTERS`, with additional word keys that are never looked up.
const FILTERS_WITH_MORE_KEYS: u64 = 130;

/// The decoded streams and pages of one section.
#[derive(Clone, Debug)]
pub struct SectionIndex {
    pub(crate) key: SectionKey,
    format: SegmentFormat,
    /// Offset of the section's pages in the object.
    pub(crate) data_offset: u64,
    pub(crate) streams: Streams,
    /// Only if the blocks of streams are loaded by need.
    parts: Option<Arc<StreamIndex>>,
    pub(crate) pages: Arc<[PageMeta]>,
    /// In format 2, one for each page.
    pub(crate) head_offsets: Arc<[SharedOffsets]>,
    /// The first row of each columnar page.
    columnar: Vec<u64>,
    pub(crate) keys: Vec<Arc<str>>,
    /// Numbers of the keys, sorted by name.
    keys_by_name: Vec<u32>,
    pub(crate) filters: Option<Arc<FilterHeader>>,
    pub(crate) sketches: Option<SketchHeader>,
    full_text: Option<Arc<FullTextIndex>>,
    fields: Option<FieldsBlock>,
    histogram: Option<Arc<LazyHistogram>>,
    settings: Option<Bytes>,
    /// The highest codec tag of the blocks of the index region.
    block_codec: u8,
    is_verbatim: bool,
    row_sums: Option<Arc<RowSums>>,
    index_offset: u64,
    damage: Vec<SegmentError>,
}

impl SectionIndex {
    /// Decodes the bytes of `entry.index`.
    ///
    /// # Errors
    /// If the bytes are corrupt, belong to another section, or have an unknown version.
    pub fn decode(entry: &SectionEntry, bytes: &Bytes) -> Result<Self, SegmentError> {
        let index = Self::decode_prefix(entry, bytes, bytes.len() as u64)?;
        let Some(parts) = &index.parts else { return Ok(index) };
        Self { parts: None, ..index.clone() }.with_streams(parts.whole(bytes)?)
    }

    /// Decodes the first [`IndexSize::head_len`] bytes of `entry.index`. If the result has [`SectionIndex::parts`], none of
    /// its streams is loaded.
    ///
    /// # Errors
    /// As [`SectionIndex::decode`].
    pub fn decode_head(entry: &SectionEntry, bytes: &Bytes) -> Result<Self, SegmentError> {
        Self::decode_prefix(entry, bytes, entry.index.end - entry.index.start)
    }

    /// The means to load streams, for an index of format 2 of which only the head was decoded.
    pub fn parts(&self) -> Option<&Arc<StreamIndex>> {
        self.parts.as_ref()
    }

    /// Returns the index with `streams`, which were assembled from its [`SectionIndex::parts`].
    ///
    /// # Errors
    /// If they disagree with its pages.
    pub fn with_streams(&self, streams: Streams) -> Result<Self, SegmentError> {
        let index = Self { streams, ..self.clone() };
        if index.pages_have_streams() {
            Ok(index)
        } else {
            Err(Fault::Malformed("streams and pages disagree").within(&self.key, "index region", self.index_offset))
        }
    }

    /// Decodes all blocks but the parts, from the first `bytes` of a region of `len`.
    fn decode_prefix(entry: &SectionEntry, bytes: &Bytes, len: u64) -> Result<Self, SegmentError> {
        let headers = blocks::all_headers(bytes, len).map_err(|fault| fail(entry, fault, "index region"))?;
        let blocks = headers.iter().filter(|header| !is_part(header.tag)).map(|header| header.block(bytes, 0));
        let blocks: Vec<Block> =
            blocks.collect::<Result<_, _>>().map_err(|fault| fail(entry, fault, "index region"))?;
        let mut parts = None;
        let mut streams = None;
        let mut pages = None;
        let mut root = None;
        let mut groups = Vec::new();
        let mut fields = None;
        let mut filters = None;
        let mut histogram = None;
        let mut damage = Vec::new();
        let mut values = None;
        let mut sketches = None;
        let mut full_text = None;
        let mut settings = None;
        let mut is_verbatim = false;
        let mut row_sums = None;
        for block in blocks {
            match block.tag {
                // Only some queries need it, so it is decoded on first use.
                HISTOGRAM => histogram = Some(Arc::new(LazyHistogram { block, decoded: OnceLock::new() })),
                // Not fatal: without its text filters, a section is only slower to search.
                FILTERS | FILTERS_WITH_MORE_KEYS => {
                    match block.content().and_then(|content| FilterHeader::decode(&content)) {
                        Ok(header) => filters = Some(header),
                        Err(fault) => damage.push(fail(entry, fault, "text filters")),
                    }
                }
                // These three depend on other blocks, so they are decoded after the loop.
                VALUE_FILTERS => values = Some(block),
                SKETCHES => sketches = Some(block),
                FULL_TEXT => full_text = Some(block),
                SETTINGS => match block.content() {
                    Ok(content) => settings = Some(Bytes::copy_from_slice(&content)),
                    Err(fault) => damage.push(fail(entry, fault, "settings")),
                },
                VERBATIM => match block.content() {
                    Ok(content) => is_verbatim = content[..] == [1],
                    Err(fault) => damage.push(fail(entry, fault, "mark of verbatim lines")),
                },
                ROW_SUMS => {
                    match block.content().and_then(|it| RowSums::decode(&it).ok_or(Fault::Malformed("slots"))) {
                        Ok(sums) => row_sums = Some(Arc::new(sums)),
                        Err(fault) => damage.push(fail(entry, fault, "sums of rows")),
                    }
                }
                STREAMS => {
                    let table = decode_streams(&content(entry, &block)?);
                    streams = Some(table.map_err(|fault| fail(entry, fault, "streams table"))?);
                }
                STREAM_ROOT => {
                    let root = content(entry, &block)?;
                    let decoded = StreamIndex::decode(&root, &headers, entry.index.start, entry.key.to_string());
                    parts = Some(Arc::new(decoded.map_err(|fault| fail(entry, fault, "streams table"))?));
                }
                FIELDS => {
                    let decoded =
                        FieldsBlock::decode(&content(entry, &block)?).ok_or(Fault::Malformed("shapes of lines"));
                    fields = Some(decoded.map_err(|fault| fail(entry, fault, "index region"))?);
                }
                PAGES => {
                    let table = format1_pages::decode_pages(&content(entry, &block)?);
                    pages = Some(table.map_err(|fault| fail(entry, fault, "page table"))?);
                }
                ROOT => root = Some(content(entry, &block)?),
                GROUP => groups.push(content(entry, &block)?),
                other => format::unknown_block(other).map_err(|fault| fail(entry, fault, "index region"))?,
            }
        }
        if let Some(root) = &root {
            pages = Some(tables::decode(root, &groups).map_err(|fault| fail(entry, fault, "page table"))?);
        }
        let streams = parts.as_ref().map(|parts| parts.assemble([])).or(streams);
        let Some((streams, (keys, pages))) = streams.zip(pages) else {
            return Err(fail(entry, Fault::Malformed("a table is missing"), "index region"));
        };
        if let Some((filters, block)) = filters.as_mut().zip(values) {
            let added =
                block.content().and_then(|content| filters.decode_values(&content).ok_or(Fault::Malformed("tables")));
            damage.extend(added.err().map(|fault| fail(entry, fault, "filter of metadata values")));
        }
        let sketches = sketches.and_then(|block| {
            let decoded = block
                .content()
                .and_then(|content| SketchHeader::decode(&content, &pages).ok_or(Fault::Malformed("batches")));
            decoded.map_err(|fault| damage.push(fail(entry, fault, "sketches"))).ok()
        });
        let full_text = full_text.and_then(|block| {
            let decoded = block.content().and_then(|content| decode_full_text(&content, entry, &pages));
            decoded.map(Arc::new).map_err(|fault| damage.push(fail(entry, fault, "full-text index"))).ok()
        });
        let mut keys_by_name: Vec<u32> = (0..keys.len() as u32).collect();
        keys_by_name.sort_unstable_by(|a, b| keys[*a as usize].cmp(&keys[*b as usize]));
        let index = Self {
            key: entry.key.clone(),
            format: if root.is_some() { SegmentFormat::V2 } else { SegmentFormat::V1 },
            data_offset: entry.data.start,
            streams,
            columnar: pages.iter().filter(|page| page.encoding == PAGE_FIELDS).map(|page| page.first_row).collect(),
            parts,
            head_offsets: pages.iter().filter(|_| root.is_some()).map(|_| SharedOffsets::default()).collect(),
            pages: pages.into(),
            keys,
            keys_by_name,
            filters: filters.map(Arc::new),
            sketches,
            full_text,
            fields,
            histogram,
            settings,
            block_codec: headers.iter().map(|header| header.codec).max().unwrap_or_default(),
            is_verbatim,
            row_sums,
            index_offset: entry.index.start,
            damage,
        };
        // Checked once here, so that reads can index one table by the numbers in another.
        if index.is_consistent(entry) {
            Ok(index)
        } else {
            Err(fail(entry, Fault::Malformed("tables and directory disagree"), "index region"))
        }
    }

    /// The format of the section.
    pub fn format(&self) -> SegmentFormat {
        self.format
    }

    /// The streams, sorted. See [`SectionIndex::parts`] for an index that has only some of them.
    pub fn streams(&self) -> &Streams {
        &self.streams
    }

    /// The pages, in row order.
    pub fn pages(&self) -> &[PageMeta] {
        &self.pages
    }

    /// Names of the section's metadata keys. [`crate::Column::Metadata`] is an index into this list.
    pub fn metadata_keys(&self) -> &[Arc<str>] {
        &self.keys
    }

    /// Returns rows and bytes by stream, minute and level, or `None` if the section has no histogram.
    ///
    /// # Errors
    /// If the histogram is corrupt. The rest of the section is unaffected.
    pub fn histogram(&self) -> Result<Option<Arc<Histogram>>, SegmentError> {
        let Some(LazyHistogram { block, decoded }) = self.histogram.as_deref() else { return Ok(None) };
        let decoded =
            decoded.get_or_init(|| Ok(Arc::new(Histogram::decode(&block.content()?, &self.streams)?))).clone();
        decoded.map(Some).map_err(|fault: Fault| fault.within(&self.key, "histogram", self.index_offset))
    }

    /// Estimates the memory that [`SectionIndex::histogram`] would allocate now.
    pub fn undecoded_histogram_bytes(&self) -> u64 {
        let undecoded = self.histogram.as_ref().filter(|histogram| histogram.decoded.get().is_none());
        undecoded.map_or(0, |histogram| histogram.block.raw_len.saturating_mul(CELL_GROWTH as u64))
    }

    /// Returns the stored size of the histogram.
    pub(crate) fn histogram_bytes(&self) -> u64 {
        self.histogram.as_ref().map_or(0, |histogram| histogram.block.stored.len() as u64)
    }

    /// Returns false if no row of `page` has `value` for the metadata key `key`. An empty value matches rows without
    /// the key.
    pub fn may_hold(&self, page: &PageMeta, key: &str, value: &[u8]) -> bool {
        let Some(column) = self.key_number(key).map(Column::Metadata) else { return value.is_empty() };
        let chunk = page.chunks.iter().find(|chunk| chunk.column == column);
        let Some(chunk) = chunk else { return value.is_empty() };
        value.is_empty() || chunk.range.is_none_or(|range| range.may_hold(value))
    }

    /// Returns the number that pages use for a metadata key.
    pub(crate) fn key_number(&self, key: &str) -> Option<u32> {
        let position = self.keys_by_name.binary_search_by(|number| (*self.keys[*number as usize]).cmp(key));
        Some(self.keys_by_name[position.ok()?])
    }

    /// Returns the shapes and head of `page`, or `None` if its lines are text.
    pub(crate) fn fields_of(&self, page: &PageMeta) -> Option<PlannedFields> {
        let block = self.fields.as_ref()?;
        if page.encoding != PAGE_FIELDS {
            return None;
        }
        block.page(self.columnar.partition_point(|&first_row| first_row < page.first_row))
    }

    /// Returns whether the section was flushed in the newest format, with `codec` and
    /// [`WriterOptions::complete(fields)`](crate::WriterOptions::complete), so that a fold would add nothing to it.
    pub fn is_complete(&self, codec: Codec, fields: bool) -> bool {
        self.format == SegmentFormat::NEWEST
            && self.settings.as_ref().is_some_and(|settings| settings[..] == adopt::settings_block(codec, fields))
    }

    /// Returns whether these are the bytes of a complete flushed section, which a fold may have adopted since.
    pub fn is_as_flushed(&self) -> bool {
        self.settings.is_some()
    }

    /// Returns true if no line has escapes that [hide plain characters](skald_model::escapes::may_hide_plain).
    pub fn is_verbatim(&self) -> bool {
        self.is_verbatim
    }

    /// The sums of its rows. Sections of format 1 and of release 1.0.0 have none.
    pub fn row_sums(&self) -> Option<&Arc<RowSums>> {
        self.row_sums.as_ref()
    }

    /// The header of its full-text index. Flushed sections have none, also once a fold has adopted them.
    pub fn full_text(&self) -> Option<&Arc<FullTextIndex>> {
        self.full_text.as_ref()
    }

    /// Errors in optional parts of the index. The index is usable, but these parts are missing.
    pub fn damage(&self) -> &[SegmentError] {
        &self.damage
    }

    /// The key of the section.
    pub fn key(&self) -> &SectionKey {
        &self.key
    }

    /// Returns the heap size of the page table. It is negligible compared with the rows, unless they have many metadata
    /// keys.
    pub fn page_table_bytes(&self) -> usize {
        let chunks: usize = self.pages.iter().map(|page| page.chunks.len()).sum();
        let heads: usize = self.pages.iter().map(|page| page.head.len()).sum();
        size_of_val(&*self.pages) + heads + chunks * size_of::<page::Chunk>()
    }

    /// Returns the approximate heap size of the index, for caches.
    pub fn heap_bytes(&self) -> usize {
        let filters = self.filters.as_ref().map_or(0, |filters| filters.heap_bytes());
        let fields = self.fields.as_ref().map_or(0, FieldsBlock::heap_bytes);
        let histogram =
            self.histogram.as_ref().map_or(0, |h| h.block.stored.len() + h.block.raw_len as usize * CELL_GROWTH);
        // A page has about as many columns as chunks.
        let head_offsets =
            self.pages.iter().take(self.head_offsets.len()).map(|page| HeadOffsets::heap_bytes(page.chunks.len()));
        self.streams.heap_bytes()
            + head_offsets.sum::<usize>()
            + self.parts.as_ref().map_or(0, |parts| parts.heap_bytes())
            + self.page_table_bytes()
            + filters
            + self.sketches.as_ref().map_or(0, |sketches| size_of_val(&*sketches.batches))
            + self.full_text.as_ref().map_or(0, |index| index.heap_bytes())
            + fields
            + histogram
            + self.row_sums.as_ref().map_or(0, |sums| sums.heap_bytes())
            + self.keys.iter().map(|k| k.len() + 36).sum::<usize>()
    }

    /// Returns whether `stored` bytes of pages plus the filters after them add up to the section's `data` bytes.
    fn fills(&self, stored: u64, data: u64) -> bool {
        match &self.filters {
            Some(filters) => {
                filters.offset == stored
                    && stored.checked_add(filters.bytes()) == Some(data)
                    && filters.page_count() == self.pages.len()
            }
            // There may be filters that are corrupt or of an unknown kind.
            None => stored <= data,
        }
    }

    /// Returns whether the tables agree with each other and with the directory. All page reads rely on this.
    fn is_consistent(&self, entry: &SectionEntry) -> bool {
        let stream_rows = self.rows_around(self.streams.len().wrapping_sub(1)).map(|rows| rows.end);
        let page_rows = self.pages.last().map(|p| p.first_row + u64::from(p.rows));
        let stored = page::stored_end(&self.pages);
        self.streams.len() as u64 == entry.streams
            && stream_rows == Some(entry.rows)
            && page_rows == Some(entry.rows)
            && self.fills(stored, entry.data.end - entry.data.start)
            && self.pages_have_streams()
            && self.columnar.len() == self.fields.as_ref().map_or(0, FieldsBlock::page_count)
    }

    /// Returns whether the first and the last row of each page are in the streams that it names.
    fn pages_have_streams(&self) -> bool {
        let has = |stream: u32, row: u64| self.rows_around(stream as usize).is_some_and(|rows| rows.contains(&row));
        self.pages.iter().all(|page| {
            has(page.first_stream, page.first_row) && has(page.last_stream, page.first_row + u64::from(page.rows) - 1)
        })
    }

    /// Returns the rows of the stream `number`, or the rows of its block if that is not loaded.
    fn rows_around(&self, number: usize) -> Option<Range<u64>> {
        let own = self.streams.try_get(number).map(|stream| stream.first_row..stream.first_row + stream.rows);
        own.or_else(|| self.parts.as_ref()?.rows_around(number))
    }
}

/// Approximate factor by which a histogram grows when it is decoded. A cell has four or five bytes, and then 32.
const CELL_GROWTH: usize = 7;

/// A histogram that is decoded on first use, because most readers do not need it.
#[derive(Debug)]
struct LazyHistogram {
    block: Block,
    decoded: OnceLock<Result<Arc<Histogram>, Fault>>,
}

fn decode_full_text(block: &[u8], entry: &SectionEntry, pages: &[PageMeta]) -> Result<FullTextIndex, Fault> {
    let chunk = pages.last().and_then(|page| page.chunks.iter().find(|chunk| chunk.column == Column::FULL_TEXT));
    let rows: Vec<u32> = pages.iter().map(|page| page.rows).collect();
    let index = chunk.and_then(|chunk| {
        let start = entry.data.start.checked_add(chunk.offset)?;
        FullTextIndex::decode(block, entry.key.to_string(), &rows, start..start.checked_add(chunk.stored_len)?)
    });
    index.ok_or(Fault::Malformed("parts"))
}

/// Returns the content of a block without which the section cannot be read.
fn content(entry: &SectionEntry, block: &Block) -> Result<Bytes, SegmentError> {
    block.content().map_err(|fault| fail(entry, fault, "index block"))
}

/// Locates `fault` in a `part` of the section's index region.
fn fail(entry: &SectionEntry, fault: Fault, part: &str) -> SegmentError {
    fault.within(&entry.key, part, entry.index.start)
}
