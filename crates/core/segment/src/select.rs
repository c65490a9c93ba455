//! Selects the pages of a section that a query needs, and the chunks that it may read in each.
//!
//! - `page`, `streams`: one selected page, and its streams.
//! - `filter`, `beside_lines`: apply the text filters to the pages.
//! - `listed`, `heads`, `sketches`: all that a survey learns from heads and sketches, without reading a page.

mod beside_lines;
mod filter;
mod heads;
pub(crate) mod listed;
mod page;
mod sketches;
mod streams;

use std::sync::Arc;

use skald_model::{Labels, TimeSet, Timestamp};

use crate::{
    columns::description::PlannedShapes,
    indexes::streams::StreamSet,
    object::{
        entry::is_before,
        page::{Chunk, Column, PAGE_SHAPES, PageMeta},
    },
    section::SectionIndex,
};
pub use heads::PageFeatures;
pub use page::{PageRead, demoted::RowTest};
pub(crate) use page::{
    PlannedChunk, demoted,
    fetched::{Fetched, FetchedPage},
    ranges_of,
};
pub use sketches::SketchPlan;
use streams::PageStreams;
pub use streams::Reduction;

/// The metadata columns to read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MetadataSelection {
    /// Every key.
    All,
    /// No key.
    None,
    /// These keys.
    Keys(Vec<String>),
}

/// The part of the lines to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineSelection {
    /// The whole lines.
    Whole,
    /// Only their lengths. Rows get zero-filled lines of the stored length.
    Lengths,
    /// Nothing. Rows get empty lines.
    None,
}

/// The columns to read. Timestamps and the values of demoted labels are always read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Columns {
    /// The lines.
    pub lines: LineSelection,
    /// Structured metadata.
    pub metadata: MetadataSelection,
    /// Whether to read arrival numbers. Otherwise they are 0.
    pub arrivals: bool,
}

impl Columns {
    /// All columns, as needed by a merge.
    pub const ALL: Self = Self { lines: LineSelection::Whole, metadata: MetadataSelection::All, arrivals: true };
}

/// Plan for reading one section.
#[derive(Clone, Debug)]
pub struct ReadPlan {
    /// The pages in row order. Each can be fetched and decoded independently.
    pub pages: Vec<PageRead>,
    /// Number of selected streams with rows in the time range.
    pub streams: usize,
    /// Number of pages skipped because they have no rows in the time range.
    pub skipped_by_time: usize,
    /// Number of pages in the time range skipped because they have no rows of a selected stream.
    pub skipped_by_labels: usize,
}

/// Plans the read of `columns` for the `selected` streams in `from..to`. A `to` of [`Timestamp::MAX`] is unbounded.
pub fn plan_read(
    index: &SectionIndex,
    selected: &dyn Fn(&Labels) -> bool,
    from: Timestamp,
    to: Timestamp,
    columns: &Columns,
) -> ReadPlan {
    let selected = index.streams.all().filter(|number| {
        let stream = index.streams.get(number);
        overlaps(from, to, stream.tmin, stream.tmax) && selected(&stream.labels())
    });
    plan_streams(index, &selected, &TimeSet::union([(from, to)]), columns)
}

fn overlaps(from: Timestamp, to: Timestamp, tmin: Timestamp, tmax: Timestamp) -> bool {
    tmax >= from && is_before(tmin.0, to)
}

/// Like [`plan_read`], but for any number of time ranges and for streams that are `selected` already. Builds no labels.
pub fn plan_streams(index: &SectionIndex, selected: &StreamSet, times: &TimeSet, columns: &Columns) -> ReadPlan {
    let matching = selected.filter(|number| times.overlaps(index.streams.get(number).times()));
    let times = Arc::new(times.clone());
    let mut pages = Vec::new();
    let mut skipped_by_time = 0;
    let mut skipped_by_labels = 0;
    for (number, page) in index.pages.iter().enumerate() {
        if !times.overlaps((page.tmin, page.tmax.next())) {
            skipped_by_time += 1;
            continue;
        }
        let (selection, span) = select(index, page, &matching, &times);
        if selection.is_empty() {
            skipped_by_labels += 1;
            continue;
        }
        let chunks = chunks(index, page, columns, &demoted_keys(index, &selection));
        let optional = |column| page.chunks.iter().find(|it| it.column == column).map(|it| planned(index, it));
        pages.push(PageRead {
            page: number as u32,
            ranges: ranges_of(&chunks),
            section: index.key.clone(),
            encoding: page.encoding,
            fields: index.fields_of(page),
            shapes: if page.encoding == PAGE_SHAPES {
                index.head_offsets.get(number).and_then(|offsets| PlannedShapes::new(&page.head, offsets))
            } else {
                None
            },
            reads_lines: columns.lines != LineSelection::None,
            rows: page.rows as usize,
            line_bytes: page.line_bytes,
            span,
            selection,
            times: times.clone(),
            tests: Vec::new(),
            is_verbatim: index.is_verbatim(),
            lacking: Vec::new(),
            indexed: None,
            blank_lines: columns.lines == LineSelection::Lengths,
            is_summarised: false,
            chunks,
            minutes: optional(Column::MINUTES),
            path_index: optional(Column::PATHS),
            extracted: optional(Column::EXTRACTED),
        });
    }
    let streams = matching.len();
    ReadPlan { pages, streams, skipped_by_time, skipped_by_labels }
}

/// Returns the rows of matching streams in `page` that may be in `times`, relative to the page's first row. Also
/// returns the earliest and latest timestamp that they may have.
fn select(
    index: &SectionIndex,
    page: &PageMeta,
    matching: &StreamSet,
    times: &TimeSet,
) -> (PageStreams, (Timestamp, Timestamp)) {
    let end = page.first_row + u64::from(page.rows);
    let mut selection = PageStreams::new(&index.streams);
    let mut span = (Timestamp::MAX, Timestamp::MIN);
    for number in matching.within(page.first_stream as usize..page.last_stream as usize + 1) {
        let meta = index.streams.get(number);
        let first = meta.tmin.max(page.tmin);
        let last = meta.tmax.min(page.tmax);
        if !times.overlaps((first, last.next())) {
            continue;
        }
        span = (span.0.min(first), span.1.max(last));
        let start = meta.first_row.max(page.first_row) - page.first_row;
        let end = (meta.first_row + meta.rows).min(end) - page.first_row;
        selection.push(number, start as usize..end as usize);
    }
    (selection, span)
}

/// Returns the metadata columns that hold the demoted labels of the selected streams.
fn demoted_keys(index: &SectionIndex, selection: &PageStreams) -> Vec<Column> {
    let names = index.streams.demoted().iter().filter(|name| selection.has_demoted(name));
    names.filter_map(|name| index.key_number(name)).map(Column::Metadata).collect()
}

/// Returns the chunks of the selected and the `demoted` columns.
fn chunks(index: &SectionIndex, page: &PageMeta, columns: &Columns, demoted: &[Column]) -> Vec<PlannedChunk> {
    let selected =
        page.chunks.iter().filter(|chunk| is_selected(index, chunk, columns) || demoted.contains(&chunk.column));
    selected.map(|chunk| planned(index, chunk)).collect()
}

fn planned(index: &SectionIndex, chunk: &Chunk) -> PlannedChunk {
    let key = match chunk.column {
        Column::Metadata(key) => Some(index.keys[key as usize].clone()),
        _ => None,
    };
    PlannedChunk { chunk: *chunk, key, offset: index.data_offset + chunk.offset }
}

fn is_selected(index: &SectionIndex, chunk: &Chunk, columns: &Columns) -> bool {
    match chunk.column {
        Column::Timestamps => true,
        Column::LineLengths => columns.lines != LineSelection::None,
        Column::Lines | Column::Identifiers | Column::Numbers => columns.lines == LineSelection::Whole,
        // A columnar page derives its line lengths from the fields.
        Column::Fields | Column::Payload(_) => columns.lines != LineSelection::None,
        Column::Arrivals => columns.arrivals,
        Column::Metadata(key) => match &columns.metadata {
            MetadataSelection::All => true,
            MetadataSelection::None => false,
            MetadataSelection::Keys(keys) => keys.iter().any(|k| **k == *index.keys[key as usize]),
        },
        Column::Other(_) => false,
    }
}
