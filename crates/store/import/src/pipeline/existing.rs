//! Drops the rows that Skald already stores: from an earlier import, or because agents pushed them to both systems.
//!
//! An imported row must be equal in everything. A pushed row is compared without the labels and metadata that each
//! server adds on its own; see [`imported`].

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use bytes::Bytes;
use skald_blob::BlobError;
use skald_catalog::{Catalog, Entry};
use skald_model::{Labels, Rows, SERVICE_NAME_LABEL, Stretch, imported};
use skald_runtime::blocking;
use skald_segment::{Columns, PageRead, SectionIndex, SegmentError, plan_read};

use super::decode::Decoded;
use crate::{
    error::{ImportError, Result},
    retry::retry,
};

/// Pages fetched at a time.
const PAGES_MAX: usize = 16;

/// Memory for decoded section indexes. Consecutive slices mostly need the same ones.
const INDEX_CACHE_BYTES: usize = 32 << 20;

/// Reader of Skald's sections.
#[derive(Default)]
pub(super) struct Existing {
    /// Indexes by object and offset.
    indexes: HashMap<(Arc<str>, u64), Arc<SectionIndex>>,
    index_bytes: usize,
}

impl Existing {
    /// Removes the rows of `decoded` that one of its window's existing sections contains.
    pub(super) async fn drop_present(&mut self, catalog: &Catalog, decoded: Decoded) -> Result<Decoded> {
        let target = decoded.target.clone();
        let Some(bounds) = (!target.existing.is_empty()).then(|| Bounds::of(&decoded.rows)).flatten() else {
            return Ok(decoded);
        };
        let mut comparison = blocking(move || Comparison::new(decoded)).await?;
        for entry in target.existing.iter().filter(|entry| bounds.may_overlap(entry)) {
            let (index, times) = (self.index(catalog, entry).await?, bounds.times);
            let pages;
            (pages, comparison) = blocking(move || (comparison.plan(&index, times), comparison)).await?;
            for pages in pages.chunks(PAGES_MAX).map(<[PageRead]>::to_vec) {
                let ranges: Vec<_> = pages.iter().flat_map(|page| page.ranges.iter().cloned()).collect();
                let fetched = retry(async || catalog.store().get_ranges(&entry.object, &ranges).await).await;
                let fetched = fetched.map_err(read_error)?;
                let compared = blocking(move || comparison.add_pages(&pages, &fetched).map(|()| comparison)).await?;
                comparison = compared.map_err(|source| damaged(entry, source))?;
            }
        }
        Ok(blocking(move || comparison.finish()).await?)
    }

    async fn index(&mut self, catalog: &Catalog, entry: &Entry) -> Result<Arc<SectionIndex>> {
        let key = (entry.object.clone(), entry.section.index.start);
        if let Some(index) = self.indexes.get(&key) {
            return Ok(index.clone());
        }
        let index = Arc::new(read_index(catalog, entry).await?);
        if self.index_bytes + index.heap_bytes() > INDEX_CACHE_BYTES {
            *self = Self::default();
        }
        self.index_bytes += index.heap_bytes();
        self.indexes.insert(key, index.clone());
        Ok(index)
    }
}

/// Reads and decodes the index of a section.
pub(crate) async fn read_index(catalog: &Catalog, entry: &Entry) -> Result<SectionIndex> {
    let section = entry.section.clone();
    let bytes = retry(async || catalog.store().get_range(&entry.object, section.index.clone()).await).await;
    let bytes = bytes.map_err(read_error)?;
    blocking(move || SectionIndex::decode(&section, &bytes)).await?.map_err(|source| damaged(entry, source))
}

fn read_error(error: BlobError) -> ImportError {
    match error {
        BlobError::NotFound { .. } => ImportError::Stale("a segment of Skald's has disappeared"),
        other => ImportError::destination(other),
    }
}

fn damaged(entry: &Entry, source: SegmentError) -> ImportError {
    ImportError::Segment { key: entry.object.to_string(), source }
}

/// Extent of a slice's rows, to skip sections without reading their index.
struct Bounds {
    times: Stretch,
    first: Labels,
    last: Labels,
}

impl Bounds {
    /// `None` without rows.
    fn of(rows: &[Rows]) -> Option<Self> {
        let (from, through) = rows.iter().filter_map(Rows::time_range).reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)))?;
        let mut streams = rows.iter().flat_map(|rows| &rows.runs).map(|run| &run.labels);
        let first = streams.next()?.clone();
        let last = streams.next_back().unwrap_or(&first).clone();
        Some(Self { times: (from, through.saturating_add(1)), first, last })
    }

    fn may_overlap(&self, Entry { section, .. }: &Entry) -> bool {
        section.overlaps(self.times.0, self.times.1)
            && imported::may_share_lines((&self.first, &self.last), (&section.first, &section.last))
    }
}

/// Hash of the stream, timestamp, and hash of the content.
type RowId = (u64, i64, u64);

/// The rows of a slice, and the stored rows that may equal them. All functions block.
struct Comparison {
    decoded: Decoded,
    /// [`imported::stream_hash`] of the slice's streams.
    streams: HashSet<u64>,
    /// The same with the timestamp of each row.
    instants: HashSet<(u64, i64)>,
    /// Whether one of the streams has no service name.
    lacks_service: bool,
    /// Stored rows of earlier imports, by their exact identity.
    imported: HashSet<RowId>,
    /// Stored rows that were pushed, by their identity without the server's additions.
    pushed: HashSet<RowId>,
}

impl Comparison {
    fn new(decoded: Decoded) -> Self {
        let (mut streams, mut instants, mut lacks_service) = (HashSet::new(), HashSet::new(), false);
        for rows in &decoded.rows {
            for (labels, range) in rows.streams() {
                let stream = imported::stream_hash(labels);
                streams.insert(stream);
                lacks_service |= labels.get(SERVICE_NAME_LABEL).is_none();
                instants.extend(rows.timestamps[range].iter().map(|&time| (stream, time)));
            }
        }
        Self { decoded, streams, instants, lacks_service, imported: HashSet::new(), pushed: HashSet::new() }
    }

    fn plan(&self, index: &SectionIndex, (from, to): Stretch) -> Vec<PageRead> {
        plan_read(index, &|labels| !self.counterparts(labels).is_empty(), from, to, &Columns::ALL).pages
    }

    /// The slice's streams whose lines Skald may have stored under `labels`.
    fn counterparts(&self, labels: &Labels) -> Vec<u64> {
        let unnamed = self.lacks_service.then(|| imported::unnamed_stream_hash(labels)).flatten();
        unnamed
            .into_iter()
            .chain([imported::stream_hash(labels)])
            .filter(|stream| self.streams.contains(stream))
            .collect()
    }

    /// Adds the rows of `pages`. `fetched` has the bytes of all their ranges.
    fn add_pages(&mut self, pages: &[PageRead], mut fetched: &[Bytes]) -> Result<(), SegmentError> {
        for page in pages {
            let own;
            (own, fetched) = fetched.split_at(page.ranges.len());
            let rows = page.decode(own)?;
            for (labels, range) in rows.streams() {
                for stream in self.counterparts(labels) {
                    for row in range.clone().filter(|&row| self.instants.contains(&(stream, rows.timestamps[row]))) {
                        if imported::is_pushed(rows.arrivals[row]) {
                            self.pushed.insert((stream, rows.timestamps[row], imported::row_hash(&rows, row)));
                        } else {
                            self.imported.insert((labels.hash64(), rows.timestamps[row], rows.row_hash(row)));
                        }
                    }
                }
            }
        }
        Ok(())
    }

    fn finish(self) -> Decoded {
        let Self { mut decoded, imported, pushed, .. } = self;
        for rows in &mut decoded.rows {
            let mut new = Vec::new();
            for (labels, range) in rows.streams() {
                let stream = imported::stream_hash(labels);
                for row in range {
                    let time = rows.timestamps[row];
                    let is_present = (!imported.is_empty()
                        && imported.contains(&(labels.hash64(), time, rows.row_hash(row))))
                        || (!pushed.is_empty() && pushed.contains(&(stream, time, imported::row_hash(rows, row))));
                    new.extend((!is_present).then_some(row as u32));
                }
            }
            if new.len() < rows.len() {
                decoded.counts.present += (rows.len() - new.len()) as u64;
                *rows = rows.gather(&new);
            }
        }
        decoded
    }
}
