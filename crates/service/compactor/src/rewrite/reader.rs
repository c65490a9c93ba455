//! Reads input objects with read-ahead.
//!
//! An object holds the sections of many tenants in the order in which a job processes them: all pages first, then all
//! indexes. A job thus reads two regions of each object sequentially, and a request for a few kilobytes also fetches
//! the bytes that follow. Flushed objects that all fit into the buffers are read with one request each.

use std::{collections::HashMap, ops::Range, sync::Arc};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use skald_blob::{BlobError, BlobStore, slice_joined};
use skald_memory::Memory;
use skald_segment::{Level, SectionEntry, SectionKey, is_worth_adopting};
use tokio::sync::OnceCell;

use super::{
    group::{Group, Input},
    index_memory::{Claim, IndexMemory},
    requests::requests,
};
use crate::background;

/// Read-ahead budget for all inputs of a job. Part of the job's memory.
const READ_AHEAD_BYTES: u64 = 32 << 20;

/// Maximum read-ahead per request. Beyond it, the transfer takes longer than another request.
const READ_AHEAD_BYTES_MAX: u64 = 4 << 20;

/// The allowance of [`Reader::pages`] for an input that is not read together with others.
pub(super) const LONE_ALLOWANCE: u64 = 8 << 20;

/// Concurrent requests for the pages of one input.
const PAGE_REQUESTS_MAX: usize = 16;

/// Reader for the inputs of one job.
pub(crate) struct Reader {
    store: Arc<dyn BlobStore>,
    objects: HashMap<Arc<str>, Object>,
    read_ahead: u64,
    /// `None` if the caller bounds the indexes that it holds.
    pub(super) index_memory: Option<IndexMemory>,
}

/// The two regions of an object, each with the range that the job needs and the bytes last read.
struct Object {
    data: Region,
    index: Region,
    /// The data and indexes of large sections with the same key. A merge reads them at once, so each would discard the
    /// bytes that were read ahead for another.
    interleaved: Vec<Range<u64>>,
    /// Both regions and the bytes between them, if one request reads them all.
    whole: Option<OnceCell<Bytes>>,
}

impl Object {
    fn span(&self) -> Range<u64> {
        let mut span = self.data.needed.clone();
        widen(&mut span, &self.index.needed);
        span
    }
}

struct Region {
    needed: Range<u64>,
    buffer: Mutex<(u64, Bytes)>,
}

impl Region {
    fn new(needed: Range<u64>) -> Self {
        Self { needed, buffer: Mutex::default() }
    }
}

impl Reader {
    async fn request(&self, object: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        background::transfer(self.store.get_range(object, range)).await
    }

    /// Creates a reader of any object, without read-ahead.
    pub(crate) fn direct(store: Arc<dyn BlobStore>) -> Self {
        Self { store, objects: HashMap::new(), read_ahead: 0, index_memory: None }
    }

    /// Makes the reader reserve `memory` for the indexes that are decoded through it.
    pub(crate) fn reserving(self, memory: &Memory) -> Self {
        Self { index_memory: Some(IndexMemory::new(memory)), ..self }
    }

    /// Reserves `bytes` beside the indexes, for as long as the claim exists.
    pub(super) async fn claim(&self, bytes: u64) -> Option<Claim> {
        Some(self.index_memory.as_ref()?.claim(bytes).await)
    }

    /// Creates a reader for a rewrite of `groups`. Their flushed objects are read whole if they have at most `bytes_max`.
    pub(super) fn of_groups(store: Arc<dyn BlobStore>, groups: &[Group], bytes_max: u64) -> Self {
        let inputs = groups.iter().flat_map(|group| group.inputs.iter().chain(&group.existing).chain(&group.imported));
        let mut reader = Self::of(store, inputs.clone());
        let bytes: u64 = reader.objects.values().map(Object::span).map(|span| span.end - span.start).sum();
        if bytes <= bytes_max && inputs.into_iter().all(|input| input.section.level == Level::FLUSHED) {
            reader.objects.values_mut().for_each(|object| object.whole = Some(OnceCell::new()));
        }
        reader
    }

    /// Creates a reader for `inputs`.
    pub(super) fn of<'a>(store: Arc<dyn BlobStore>, inputs: impl Iterator<Item = &'a Input>) -> Self {
        let inputs: Vec<&Input> = inputs.collect();
        let ranges = inputs.iter().map(|input| (&input.object, &input.section.data, &input.section.index));
        let mut reader = Self::new(store, ranges);
        let mut large: HashMap<(&str, &SectionKey), Vec<&SectionEntry>> = HashMap::new();
        for Input { object, section, .. } in inputs {
            if is_worth_adopting(section.raw_bytes, section.streams) {
                large.entry((&**object, &section.key)).or_default().push(section);
            }
        }
        for ((object, _), sections) in large {
            if let Some(object) = reader.objects.get_mut(object).filter(|_| sections.len() > 1) {
                object
                    .interleaved
                    .extend(sections.iter().flat_map(|section| [section.data.clone(), section.index.clone()]));
            }
        }
        reader
    }

    /// Creates a reader for sections given as object key, range of the pages and range of the index.
    fn new<'a>(
        store: Arc<dyn BlobStore>,
        sections: impl IntoIterator<Item = (&'a Arc<str>, &'a Range<u64>, &'a Range<u64>)>,
    ) -> Self {
        let mut objects: HashMap<Arc<str>, Object> = HashMap::new();
        for (object, data, index) in sections {
            match objects.get_mut(object) {
                Some(regions) => {
                    widen(&mut regions.data.needed, data);
                    widen(&mut regions.index.needed, index);
                }
                None => {
                    let regions = Object {
                        data: Region::new(data.clone()),
                        index: Region::new(index.clone()),
                        interleaved: Vec::new(),
                        whole: None,
                    };
                    objects.insert(object.clone(), regions);
                }
            }
        }
        let read_ahead = (READ_AHEAD_BYTES / (2 * objects.len().max(1) as u64)).min(READ_AHEAD_BYTES_MAX);
        Self { store, objects, read_ahead, index_memory: None }
    }

    /// Reads the index at `range`.
    pub(super) async fn index(&self, object: &Arc<str>, range: &Range<u64>) -> Result<Bytes, BlobError> {
        if self.objects.get(object).is_none_or(|known| known.whole.is_none() && known.interleaved.contains(range)) {
            return self.request(object, range.clone()).await;
        }
        self.get(object, &self.objects[object].index, range).await
    }

    /// Reads all `data` of a section.
    pub(super) async fn whole(&self, object: &Arc<str>, data: &Range<u64>) -> Result<Bytes, BlobError> {
        if self.is_partial(object) && data.end - data.start > self.read_ahead {
            return self.request(object, data.clone()).await;
        }
        self.get(object, &self.objects[object].data, data).await
    }

    /// Reads `ranges` of a section's pages. With the gaps between them, it fetches at most `allowance` bytes or twice
    /// their size.
    pub(super) async fn pages(
        &self,
        object: &Arc<str>,
        ranges: &[Range<u64>],
        allowance: u64,
    ) -> Result<Vec<Bytes>, BlobError> {
        let Some(mut span) = ranges.first().cloned() else { return Ok(Vec::new()) };
        if !self.objects.contains_key(object) {
            return self.get_ranges(object, ranges, allowance).await;
        }
        let requested: u64 = ranges.iter().map(|range| range.end - range.start).sum();
        ranges.iter().for_each(|range| widen(&mut span, range));
        let is_interleaved = self.objects[object].interleaved.iter().any(|data| data.contains(&span.start));
        // Reading ahead is also useless for a span that exceeds the buffer or is mostly gaps.
        let is_useless =
            is_interleaved || span.end - span.start > self.read_ahead || requested * 2 < span.end - span.start;
        if is_useless && self.is_partial(object) {
            return self.get_ranges(object, ranges, allowance).await;
        }
        let bytes = self.get(object, &self.objects[object].data, &span).await?;
        let part = |range: &Range<u64>| (range.start - span.start) as usize..(range.end - span.start) as usize;
        Ok(ranges.iter().map(|range| bytes.slice(part(range))).collect())
    }

    async fn get_ranges(&self, object: &str, ranges: &[Range<u64>], allowance: u64) -> Result<Vec<Bytes>, BlobError> {
        let requests = requests(ranges, allowance);
        let reads: Vec<_> = requests.iter().map(|range| self.request(object, range.clone())).collect();
        let parts: Vec<Bytes> = stream::iter(reads).buffered(PAGE_REQUESTS_MAX).try_collect().await?;
        Ok(slice_joined(ranges, &requests, &parts))
    }

    fn is_partial(&self, object: &str) -> bool {
        self.objects[object].whole.is_none()
    }

    async fn get(&self, object: &str, region: &Region, range: &Range<u64>) -> Result<Bytes, BlobError> {
        let span = self.objects[object].span();
        if let Some(whole) = &self.objects[object].whole
            && span.start <= range.start
            && range.end <= span.end
        {
            let bytes = whole.get_or_try_init(|| self.request(object, span.clone())).await?;
            return Ok(bytes.slice((range.start - span.start) as usize..(range.end - span.start) as usize));
        }
        {
            let (start, bytes) = &*region.buffer.lock();
            if range.start >= *start && range.end <= start + bytes.len() as u64 {
                return Ok(bytes.slice((range.start - start) as usize..(range.end - start) as usize));
            }
        }
        let end = range.end.max(region.needed.end.min(range.start + self.read_ahead));
        let bytes = self.request(object, range.start..end).await?;
        let found = bytes.slice(..(range.end - range.start) as usize);
        *region.buffer.lock() = (range.start, bytes);
        Ok(found)
    }
}

/// Widens `range` to cover `other`.
fn widen(range: &mut Range<u64>, other: &Range<u64>) {
    *range = range.start.min(other.start)..range.end.max(other.end);
}

#[cfg(test)]
mod tests {
    use skald_blob::{MemoryStore, MeteredStore, Operation};

    use super::*;

    #[tokio::test]
    async fn adjacent_sections_cost_one_request() {
        let metered = Arc::new(MeteredStore::new(Arc::new(MemoryStore::new())));
        let body: Vec<u8> = (0..200u8).collect();
        metered.put("o", body.clone().into()).await.unwrap();
        let object: Arc<str> = "o".into();
        let sections = [(10..50, 150..160), (50..90, 160..190)];
        let reader = Reader::new(metered.clone(), sections.iter().map(|(data, index)| (&object, data, index)));
        for (data, index) in &sections {
            let part = |range: &Range<u64>| &body[range.start as usize..range.end as usize];
            assert_eq!(reader.index(&object, index).await.unwrap(), part(index));
            let ranges = [data.start..data.start + 15, data.start + 20..data.end];
            let pages = reader.pages(&object, &ranges, 0).await.unwrap();
            assert_eq!(pages, [part(&ranges[0]), part(&ranges[1])]);
        }
        assert_eq!(metered.stats().of(Operation::GetRange).requests, 2);
    }
}
