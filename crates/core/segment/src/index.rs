//! The index region of a section: one contiguous range that lists its streams and locates the columns of its pages.
//!
//! It consists of tagged blocks, so optional parts such as filters and histograms can be added, and readers that do not
//! support them skip them.

mod blocks;
mod encode;

use std::sync::{Arc, OnceLock};

use bytes::Bytes;

use crate::{
    entry::{SectionEntry, SectionKey},
    error::{Fault, SegmentError},
    fields::{FieldsDirectory, PlannedFields},
    filter::FilterDirectory,
    format,
    histogram::Histogram,
    labels::LabelTable,
    page::{self, Column, PAGE_FIELDS, PageMeta},
    sketch::SketchDirectory,
    streams::{self, StreamMeta},
};
use blocks::Block;
pub(crate) use encode::{Tables, encode_index};

const STREAMS: u64 = 1;
const PAGES: u64 = 2;
/// Mandatory, because the lines of columnar pages cannot be read without it.
const FIELDS: u64 = 3;
const HISTOGRAM: u64 = 129;
const FILTERS: u64 = 131;
const VALUE_FILTERS: u64 = 132;
const SKETCHES: u64 = 133;
/// Same layout as `FILTERS`, with additional word keys that are never looked up.
const FILTERS_WITH_MORE_KEYS: u64 = 130;

/// The decoded streams and pages of one section.
#[derive(Clone, Debug)]
pub struct SectionIndex {
    pub(crate) key: SectionKey,
    /// Offset of the section's pages in the object.
    pub(crate) data_offset: u64,
    pub(crate) streams: Vec<StreamMeta>,
    pub(crate) pages: Vec<PageMeta>,
    /// The first row of each columnar page.
    columnar: Vec<u64>,
    pub(crate) keys: Vec<Arc<str>>,
    /// Numbers of the keys, sorted by name.
    keys_by_name: Vec<u32>,
    labels: LabelTable,
    pub(crate) filters: Option<Arc<FilterDirectory>>,
    pub(crate) sketches: Option<SketchDirectory>,
    fields: Option<FieldsDirectory>,
    histogram: Option<LazyHistogram>,
    index_offset: u64,
    damage: Vec<SegmentError>,
}

impl SectionIndex {
    /// Decodes the bytes of `entry.index`.
    ///
    /// # Errors
    /// If the bytes are corrupt, belong to another section, or have an unknown version.
    pub fn decode(entry: &SectionEntry, bytes: &Bytes) -> Result<Self, SegmentError> {
        let fail = |fault: Fault, part: &str| fault.within(&entry.key, part, entry.index.start);
        let blocks = blocks::decode(bytes).map_err(|fault| fail(fault, "index region"))?;
        let (mut streams, mut pages, mut fields, mut filters, mut histogram) = (None, None, None, None, None);
        let (mut damage, mut values, mut sketches) = (Vec::new(), None, None);
        for block in blocks {
            let raw = || block.content().map_err(|fault| fail(fault, "index block"));
            match block.tag {
                HISTOGRAM => histogram = Some(LazyHistogram { block, decoded: OnceLock::new() }),
                // Not fatal: without its text filters, a section is only slower to search.
                FILTERS | FILTERS_WITH_MORE_KEYS => {
                    match block.content().and_then(|content| FilterDirectory::decode(&content)) {
                        Ok(directory) => filters = Some(directory),
                        Err(fault) => damage.push(fail(fault, "text filters")),
                    }
                }
                VALUE_FILTERS => values = Some(block),
                SKETCHES => sketches = Some(block),
                STREAMS => {
                    streams = Some(streams::decode_streams(&raw()?).map_err(|fault| fail(fault, "streams table"))?)
                }
                FIELDS => {
                    let broken = || fail(Fault::Malformed("shapes of lines"), "index region");
                    fields = Some(FieldsDirectory::decode(&raw()?).ok_or_else(broken)?);
                }
                PAGES => pages = Some(page::decode_pages(&raw()?).map_err(|fault| fail(fault, "page table"))?),
                other => format::unknown_block(other).map_err(|fault| fail(fault, "index region"))?,
            }
        }
        let (Some((streams, labels)), Some((keys, pages))) = (streams, pages) else {
            return Err(fail(Fault::Malformed("a table is missing"), "index region"));
        };
        if let Some((filters, block)) = filters.as_mut().zip(values) {
            let add = |content: Bytes| filters.decode_values(&content).ok_or(Fault::Malformed("tables"));
            damage.extend(block.content().and_then(add).err().map(|fault| fail(fault, "filter of metadata values")));
        }
        let sketches = sketches.and_then(|block| {
            let decode = |content: Bytes| SketchDirectory::decode(&content, &pages).ok_or(Fault::Malformed("batches"));
            block.content().and_then(decode).map_err(|fault| damage.push(fail(fault, "sketches"))).ok()
        });
        let mut keys_by_name: Vec<u32> = (0..keys.len() as u32).collect();
        keys_by_name.sort_unstable_by(|a, b| keys[*a as usize].cmp(&keys[*b as usize]));
        let index = Self {
            key: entry.key.clone(),
            data_offset: entry.data.start,
            streams,
            columnar: pages.iter().filter(|page| page.encoding == PAGE_FIELDS).map(|page| page.first_row).collect(),
            pages,
            keys,
            keys_by_name,
            labels,
            filters: filters.map(Arc::new),
            sketches,
            fields,
            histogram,
            index_offset: entry.index.start,
            damage,
        };
        if index.is_consistent(entry) {
            Ok(index)
        } else {
            Err(fail(Fault::Malformed("tables and directory disagree"), "index region"))
        }
    }

    /// The streams, sorted.
    pub fn streams(&self) -> &[StreamMeta] {
        &self.streams
    }

    /// The streams' labels by name and value, for evaluating matchers.
    pub fn labels(&self) -> &LabelTable {
        &self.labels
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
        let Some(LazyHistogram { block, decoded }) = &self.histogram else { return Ok(None) };
        let decode = || Ok(Arc::new(Histogram::decode(&block.content()?, &self.streams)?));
        let decoded = decoded.get_or_init(decode).clone();
        decoded.map(Some).map_err(|fault: Fault| fault.within(&self.key, "histogram", self.index_offset))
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
        let directory = self.fields.as_ref().filter(|_| page.encoding == PAGE_FIELDS)?;
        directory.page(self.columnar.partition_point(|&first_row| first_row < page.first_row))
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
        size_of_val(&*self.pages) + chunks * size_of::<page::Chunk>()
    }

    /// Returns the approximate heap size of the index, for caches.
    pub fn heap_bytes(&self) -> usize {
        let streams: usize = self.streams.iter().map(|s| size_of::<StreamMeta>() + s.labels.heap_bytes()).sum();
        let filters = self.filters.as_ref().map_or(0, |filters| filters.heap_bytes());
        let fields = self.fields.as_ref().map_or(0, FieldsDirectory::heap_bytes);
        let histogram =
            self.histogram.as_ref().map_or(0, |h| h.block.stored.len() + h.block.raw_len as usize * CELL_GROWTH);
        streams
            + self.labels.heap_bytes()
            + self.page_table_bytes()
            + filters
            + self.sketches.as_ref().map_or(0, |sketches| size_of_val(&*sketches.batches))
            + fields
            + histogram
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
        let stream_rows = self.streams.last().map(|s| s.first_row.checked_add(s.rows));
        let page_rows = self.pages.last().map(|p| p.first_row + u64::from(p.rows));
        let stored = self.pages.iter().rev().find_map(|p| p.chunks.last()).map_or(0, |c| c.offset + c.stored_len);
        let streams_of_page = |p: &PageMeta| {
            let end = p.first_row + u64::from(p.rows);
            let begins = self
                .streams
                .get(p.first_stream as usize)
                .is_some_and(|s| (s.first_row..s.first_row + s.rows).contains(&p.first_row));
            let ends = self
                .streams
                .get(p.last_stream as usize)
                .is_some_and(|s| (s.first_row..s.first_row + s.rows).contains(&(end - 1)));
            begins && ends
        };
        self.streams.len() as u64 == entry.streams
            && stream_rows == Some(Some(entry.rows))
            && page_rows == Some(entry.rows)
            && self.fills(stored, entry.data.end - entry.data.start)
            && self.pages.iter().all(streams_of_page)
            && self.columnar.len() == self.fields.as_ref().map_or(0, FieldsDirectory::page_count)
    }
}

/// Approximate factor by which a histogram grows when it is decoded.
const CELL_GROWTH: usize = 5;

/// A histogram that is decoded on first use, because most readers do not need it.
#[derive(Clone, Debug)]
struct LazyHistogram {
    block: Block,
    decoded: OnceLock<Result<Arc<Histogram>, Fault>>,
}
