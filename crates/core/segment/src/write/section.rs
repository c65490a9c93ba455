//! State of the section being written: the order check for its rows, and its tables.

use std::{cmp::Ordering, ops::Range, sync::Arc};

use hashbrown::HashMap;
use skald_model::{CommitVector, Labels, LineColumn, RowSums, Rows, Timestamp};

use crate::{
    encoding::hasher::BuildSliceHasher,
    error::WriteError,
    indexes::{sketch::SketchWriter, streams::StreamMeta},
    object::{
        entry::{Level, SectionKey},
        page::PageMeta,
    },
    rows::append::RowsAppender,
};

/// Bytes of a stream in the index beside its labels: their codes, and its rows, times and size.
const STREAM_RECORD_BYTES: u64 = 40;

/// Metadata keys, and chunks of them, at which a section ends. Writers and readers hold some hundred bytes for each, and
/// lines whose keys are identifiers have millions.
const KEYS_MAX: usize = 16 << 10;
const METADATA_CHUNKS_MAX: usize = 128 << 10;

/// The streams, pages and keys of the section being written.
#[derive(Debug)]
pub(super) struct OpenSection {
    pub(super) key: SectionKey,
    pub(super) level: Level,
    pub(super) run_id: u128,
    pub(super) sources: CommitVector,
    /// See [`ObjectWriter::begin_draft`](super::ObjectWriter::begin_draft).
    pub(super) is_draft: bool,
    /// See [`SectionIndex::is_verbatim`](crate::SectionIndex::is_verbatim).
    pub(super) is_verbatim: bool,
    pub(super) data_start: u64,
    pub(super) streams: Vec<StreamMeta>,
    /// Size of `streams` in the index, if they shared no label and nothing were compressed.
    pub(super) stream_bytes: u64,
    pub(super) pages: Vec<PageMeta>,
    pub(super) keys: Vec<Arc<str>>,
    pub(super) sketches: SketchWriter,
    pub(super) row_sums: RowSums,
    /// Number of chunks of metadata.
    metadata_chunks: usize,
    key_numbers: HashMap<Arc<str>, u32, BuildSliceHasher>,
    /// The stream of the first row in the page buffer.
    pub(super) first_stream: u32,
    /// Timestamp and arrival of the last row pushed.
    pub(super) last: (i64, u64),
    /// Timestamp of the previous page's last row, if the page buffer continues that row's stream.
    pub(super) before_page: Option<i64>,
}

impl OpenSection {
    /// Creates an empty section whose pages begin at `data_start`.
    pub(super) fn new(key: SectionKey, level: Level, run_id: u128, sources: CommitVector, data_start: u64) -> Self {
        Self {
            key,
            level,
            run_id,
            sources,
            is_draft: false,
            is_verbatim: true,
            data_start,
            streams: Vec::new(),
            stream_bytes: 0,
            pages: Vec::new(),
            keys: Vec::new(),
            sketches: SketchWriter::default(),
            row_sums: RowSums::default(),
            metadata_chunks: 0,
            key_numbers: HashMap::default(),
            first_stream: 0,
            last: (i64::MIN, 0),
            before_page: None,
        }
    }

    pub(super) fn has_too_many_keys(&self) -> bool {
        self.keys.len() >= KEYS_MAX || self.metadata_chunks >= METADATA_CHUNKS_MAX
    }

    /// Returns true if the index is to stay uncompressed. Merges judge its memory by its stored size, and numbered keys with
    /// equal values would compress to next to nothing.
    pub(super) fn has_heavy_index(&self) -> bool {
        self.keys.len() >= KEYS_MAX / 8 || self.metadata_chunks >= METADATA_CHUNKS_MAX / 2
    }

    /// Returns an empty section for the further rows, of which the first is in the stream `labels` at `timestamp`. Its
    /// `data_start` is not known yet.
    pub(super) fn split_off(&mut self, labels: &Labels, timestamp: i64) -> Self {
        self.streams.pop_if(|stream| stream.rows == 0);
        let empty = Self::new(self.key.clone(), self.level, self.run_id, self.sources.clone(), 0);
        let mut next = Self { is_draft: self.is_draft, last: self.last, before_page: self.before_page, ..empty };
        next.begin_stream(labels, timestamp);
        next
    }

    /// Counts a chunk of the metadata key `name`. Returns the number of that key, assigning one if it is new.
    pub(super) fn add_chunk_of(&mut self, name: &Arc<str>) -> u32 {
        self.metadata_chunks += 1;
        if let Some(number) = self.key_numbers.get(name) {
            return *number;
        }
        let number = self.keys.len() as u32;
        self.keys.push(name.clone());
        self.key_numbers.insert(name.clone(), number);
        number
    }

    /// Checks that the rows in `range` of stream `labels` are in order and within the window. Returns the ranges of
    /// rows that do not duplicate their predecessor. `page` must end with the last row pushed.
    pub(super) fn admit(
        &mut self,
        labels: &Labels,
        rows: &Rows,
        range: Range<usize>,
        page: &RowsAppender,
    ) -> Result<Vec<Range<usize>>, WriteError> {
        let mut continues = match self.streams.last().map(|s| s.labels.cmp(labels)) {
            Some(Ordering::Equal) => true,
            Some(Ordering::Greater) => return Err(WriteError::Unsorted(labels.to_string())),
            Some(Ordering::Less) | None => {
                self.begin_stream(labels, rows.timestamps[range.start]);
                false
            }
        };
        let mut kept = Vec::new();
        let mut start = range.start;
        for i in range.clone() {
            let key = (rows.timestamps[i], rows.arrivals[i]);
            if !self.key.contains(key.0) {
                return Err(WriteError::OutsideWindow(key.0));
            }
            if continues {
                if key < self.last {
                    return Err(WriteError::Unsorted(labels.to_string()));
                }
                // The predecessor of the first row came with an earlier push, and is at the end of the page.
                let same_time = key.0 == self.last.0;
                if same_time && if i > range.start { rows.same_row(i, rows, i - 1) } else { ends_with(page, rows, i) } {
                    if start < i {
                        kept.push(start..i);
                    }
                    start = i + 1;
                }
            }
            self.last = key;
            continues = true;
        }
        if start < range.end {
            kept.push(start..range.end);
        }
        Ok(kept)
    }

    fn begin_stream(&mut self, labels: &Labels, timestamp: i64) {
        let first_row = self.streams.last().map_or(0, |s| s.first_row + s.rows);
        let at = Timestamp(timestamp);
        let label_bytes: usize = labels.iter().map(|(name, value)| name.len() + value.len()).sum();
        self.stream_bytes += label_bytes as u64 + STREAM_RECORD_BYTES;
        self.streams.push(StreamMeta { labels: labels.clone(), rows: 0, first_row, tmin: at, tmax: at, raw_bytes: 0 });
    }

    /// Adds rows of the last stream to its statistics.
    pub(super) fn count(&mut self, rows: &Rows, range: Range<usize>) {
        let stream = self.streams.last_mut().expect("admit has begun the stream");
        stream.rows += range.len() as u64;
        stream.tmax = Timestamp(rows.timestamps[range.end - 1]);
        stream.raw_bytes += bytes_in(&rows.lines, &range);
        stream.raw_bytes += rows.metadata.columns().iter().map(|column| bytes_in(&column.values, &range)).sum::<u64>();
        let sparse = rows.metadata.sparse();
        stream.raw_bytes += sparse.within(range.clone()).iter().map(|value| value.len() as u64).sum::<u64>();
    }
}

/// Returns whether the last row of `page` has the same line and metadata as row `i`.
fn ends_with(page: &RowsAppender, rows: &Rows, i: usize) -> bool {
    let last = page.len() - 1;
    let ends = &page.lines.ends;
    let start = if last == 0 { 0 } else { ends[last - 1] as usize };
    page.lines.bytes[start..] == *rows.lines.get(i) && page.metadata.last_row().into_iter().eq(rows.metadata.row(i))
}

/// Returns the bytes of the values of `rows`, which must not be empty.
fn bytes_in(column: &LineColumn, rows: &Range<usize>) -> u64 {
    u64::from(column.ends()[rows.end - 1]) - column.start(rows.start) as u64
}
