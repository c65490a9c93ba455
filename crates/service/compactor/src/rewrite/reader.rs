//! Reads input objects with read-ahead.
//!
//! An object holds the sections of many tenants in the order in which a job processes them: all pages first, then all
//! indexes. A job thus reads two regions of each object sequentially, and a request for a few kilobytes also fetches
//! the bytes that follow. Flushed objects that all fit into the buffers are read with one request each.
//!
//! The sections of a group are read concurrently. If each read ahead for itself, it would discard the bytes of the others,
//! and its pages would keep a buffer of their own alive. So they share one buffer, or are read exactly if they exceed it.

use std::{
    collections::{BTreeMap, HashMap},
    ops::Range,
    sync::Arc,
};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use skald_blob::{BlobError, BlobStore, slice_joined};
use skald_catalog::Entry;
use skald_memory::Memory;
use skald_segment::Level;
use tokio::sync::{Mutex, OnceCell};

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
pub(crate) const LONE_ALLOWANCE: u64 = 8 << 20;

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
    /// For the start of each section, the span of all sections of its group, if there are several.
    groups: BTreeMap<u64, Option<Range<u64>>>,
    /// Locked during a request, so that concurrent reads wait for its bytes.
    buffer: Mutex<(u64, Bytes)>,
}

impl Region {
    fn new(needed: Range<u64>) -> Self {
        Self { needed, groups: BTreeMap::new(), buffer: Mutex::default() }
    }

    /// Adds the `sections` of one group.
    fn add(&mut self, sections: &[&Range<u64>]) {
        let Some(mut span) = sections.first().copied().cloned() else { return };
        sections.iter().for_each(|section| widen(&mut span, section));
        widen(&mut self.needed, &span);
        let span = (sections.len() > 1).then_some(span);
        self.groups.extend(sections.iter().map(|section| (section.start, span.clone())));
    }

    /// Returns the bytes that a buffer must hold to serve `range` and the reads that are concurrent with it.
    fn shared(&self, range: &Range<u64>) -> Range<u64> {
        let mut shared = range.clone();
        if let Some((_, Some(group))) = self.groups.range(..=range.start).next_back() {
            widen(&mut shared, group);
        }
        shared
    }
}

/// A section as its object's key, the range of its pages and the range of its index.
type Location<'a> = (&'a Arc<str>, &'a Range<u64>, &'a Range<u64>);

fn location(input: &Input) -> Location<'_> {
    (&input.object, &input.section.data, &input.section.index)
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
    pub(crate) async fn claim(&self, bytes: u64) -> Option<Claim> {
        Some(self.index_memory.as_ref()?.claim(bytes).await)
    }

    /// Creates a reader for a rewrite of `groups`. Their flushed objects are read whole if they have at most `bytes_max`.
    pub(super) fn of_groups(store: Arc<dyn BlobStore>, groups: &[Group], bytes_max: u64) -> Self {
        let inputs = groups.iter().map(|group| group.inputs.iter().chain(&group.existing).chain(&group.imported));
        let mut reader = Self::new(store, inputs.clone().map(|group| group.map(location)));
        let bytes: u64 = reader.objects.values().map(Object::span).map(|span| span.end - span.start).sum();
        if bytes <= bytes_max && inputs.flatten().all(|input| input.section.level == Level::FLUSHED) {
            reader.objects.values_mut().for_each(|object| object.whole = Some(OnceCell::new()));
        }
        reader
    }

    /// Creates a reader for `inputs`, which are read concurrently.
    pub(super) fn of<'a>(store: Arc<dyn BlobStore>, inputs: impl Iterator<Item = &'a Input>) -> Self {
        Self::new(store, [inputs.map(location)])
    }

    /// Creates a reader for the sections of `entries`, in any order. The indexes of a pack's adopted sections share a request.
    pub(crate) fn of_entries<'a>(store: Arc<dyn BlobStore>, entries: impl Iterator<Item = &'a Entry>) -> Self {
        Self::new(store, [entries.map(|entry| (&entry.object, &entry.section.data, &entry.section.index))])
    }

    /// Creates a reader for `groups` of sections.
    fn new<'a>(
        store: Arc<dyn BlobStore>,
        groups: impl IntoIterator<Item = impl IntoIterator<Item = Location<'a>>>,
    ) -> Self {
        let mut objects: HashMap<Arc<str>, Object> = HashMap::new();
        for group in groups {
            let mut by_object: HashMap<_, (Vec<&Range<u64>>, Vec<&Range<u64>>)> = HashMap::new();
            for (key, data, index) in group {
                by_object.entry(key).or_default().extend([(data, index)]);
            }
            for (key, (data, indexes)) in by_object {
                let object = objects.entry(key.clone()).or_insert_with(|| Object {
                    data: Region::new(data[0].clone()),
                    index: Region::new(indexes[0].clone()),
                    whole: None,
                });
                object.data.add(&data);
                object.index.add(&indexes);
            }
        }
        let read_ahead = (READ_AHEAD_BYTES / (2 * objects.len().max(1) as u64)).min(READ_AHEAD_BYTES_MAX);
        Self { store, objects, read_ahead, index_memory: None }
    }

    /// Reads the index at `range`.
    pub(super) async fn index(&self, object: &Arc<str>, range: &Range<u64>) -> Result<Bytes, BlobError> {
        if !self.objects.contains_key(object) {
            return self.request(object, range.clone()).await;
        }
        self.get(object, &self.objects[object].index, range).await
    }

    /// Reads all `data` of a section.
    pub(super) async fn whole(&self, object: &Arc<str>, data: &Range<u64>) -> Result<Bytes, BlobError> {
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
        // Reading ahead is also useless for a span that is mostly gaps.
        let is_useless =
            self.range_to_buffer(&self.objects[object].data, &span).is_none() || requested * 2 < span.end - span.start;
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

    /// Returns the bytes of `region` to buffer for a read of `range`, or `None` if the buffer is too small for it.
    fn range_to_buffer(&self, region: &Region, range: &Range<u64>) -> Option<Range<u64>> {
        let Range { start, end } = region.shared(range);
        (end - start <= self.read_ahead).then(|| start..end.max(region.needed.end.min(start + self.read_ahead)))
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
        let Some(ahead) = self.range_to_buffer(region, range) else { return self.request(object, range.clone()).await };
        let (start, bytes) = &mut *region.buffer.lock().await;
        if range.start < *start || range.end > *start + bytes.len() as u64 {
            (*start, *bytes) = (ahead.start, self.request(object, ahead).await?);
        }
        Ok(bytes.slice((range.start - *start) as usize..(range.end - *start) as usize))
    }
}

/// Widens `range` to cover `other`.
fn widen(range: &mut Range<u64>, other: &Range<u64>) {
    *range = range.start.min(other.start)..range.end.max(other.end);
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use skald_blob::{FaultStore, MemoryStore, MeteredStore, Operation};

    use super::*;

    #[tokio::test]
    async fn adjacent_sections_cost_one_request() {
        let metered = Arc::new(MeteredStore::new(Arc::new(MemoryStore::new())));
        let body: Vec<u8> = (0..200u8).collect();
        metered.put("o", body.clone().into()).await.unwrap();
        let object: Arc<str> = "o".into();
        let sections = [(10..50, 150..160), (50..90, 160..190)];
        let reader = Reader::new(metered.clone(), sections.iter().map(|(data, index)| [(&object, data, index)]));
        for (data, index) in &sections {
            let part = |range: &Range<u64>| &body[range.start as usize..range.end as usize];
            assert_eq!(reader.index(&object, index).await.unwrap(), part(index));
            let ranges = [data.start..data.start + 15, data.start + 20..data.end];
            let pages = reader.pages(&object, &ranges, 0).await.unwrap();
            assert_eq!(pages, [part(&ranges[0]), part(&ranges[1])]);
        }
        assert_eq!(metered.stats().of(Operation::GetRange).requests, 2);
    }

    const INDEX_BYTES: u64 = 100;

    /// Reads an object with `groups` that each have sections of these `sizes`, as a merge does. Returns the requests and bytes
    /// of all groups, and the most bytes of one. Its pages may keep all of those in memory.
    async fn merge(groups: usize, sizes: &[u64]) -> (u64, u64, u64) {
        let slow = Arc::new(FaultStore::new(Arc::new(MemoryStore::new()), 0));
        // Concurrent reads all begin before the first has ended.
        slow.set_hook(|_, _| Box::pin(tokio::task::yield_now()));
        let store = Arc::new(MeteredStore::new(slow));
        let mut end = 0;
        let mut place = |size: u64| {
            end += size;
            end - size..end
        };
        let data: Vec<_> = sizes.repeat(groups).into_iter().map(&mut place).collect();
        let sections: Vec<_> = data.into_iter().map(|data| (data, place(INDEX_BYTES))).collect();
        let body = Bytes::from(Vec::from_iter(0..251u8).repeat(end as usize / 251 + 1));
        let object: Arc<str> = "o".into();
        store.put(&object, body.clone()).await.unwrap();

        let groups = sections.chunks(sizes.len());
        let locations = groups.clone().map(|group| group.iter().map(|(data, index)| (&object, data, index)));
        let reader = Reader::new(store.clone(), locations);
        let part = |range: &Range<u64>| body.slice(range.start as usize..range.end as usize);
        let read = || store.stats().of(Operation::GetRange);
        let mut held = 0;
        for group in groups {
            let before = read().bytes;
            // The order of the inputs need not be that of the object.
            let reads = group.iter().rev().map(async |(data, index)| {
                assert!(reader.index(&object, index).await.unwrap() == part(index));
                assert!(reader.pages(&object, std::slice::from_ref(data), 0).await.unwrap() == [part(data)]);
            });
            join_all(reads).await;
            held = held.max(read().bytes - before);
        }
        (read().requests, read().bytes, held)
    }

    #[tokio::test]
    async fn small_sections_between_large_ones_are_read_once() {
        // Each flush has a busy retention class and three quiet ones. Five flushes fit into the buffer.
        for flushes in [5, 25] {
            let sizes = [500_000, 1_000, 1_000, 1_000].repeat(flushes);
            let stored: u64 = sizes.iter().map(|size| size + INDEX_BYTES).sum();
            let (_, bytes, held) = merge(1, &sizes).await;
            assert_eq!((bytes, held), (stored, stored), "{flushes} flushes");
        }
    }

    #[tokio::test]
    async fn small_groups_share_requests_and_hold_one_buffer() {
        let (requests, bytes, held) = merge(100, &[10_000; 10]).await;
        assert_eq!(requests, 4, "one for the indexes, and three for 10 MB of pages");
        assert!(bytes < 11_000_000, "{bytes} bytes read");
        assert!(held <= READ_AHEAD_BYTES_MAX + 1_000 * INDEX_BYTES, "{held} bytes held");
    }
}
