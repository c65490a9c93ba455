//! Stored bytes: from the cache, else from the bucket and then into the cache.

mod filter_blocks;

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use bytes::Bytes;
use skald_blob::{BlobError, BlobStore, RANGE_JOIN_BYTES_MAX, RANGE_JOIN_GAP_BYTES, join_ranges, slice_joined};
use skald_cache::{Cache, ReadThrough, TieredCache, cache_key};
use skald_model::TenantId;
use skald_segment::{SectionEntry, SectionIndex};
use skald_server::Workers;
use tokio::sync::Mutex;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::{
    counters::{Counters, add},
    cpu::on_thread,
    error::Failure,
};

use filter_blocks::FilterBlocks;

/// Parts of text filters closer than this are fetched together: they are small, and somebody waits for them before
/// the first page is read, so that a request (some 20 ms) costs more than the bytes between.
const FILTER_GAP_BYTES: u64 = 1 << 20;

/// Filters of so many sections are read at a time; sections that share a turn only wait for one another.
const FILTER_LOCKS: usize = 256;

/// Memory of decoded indexes: those of some 15 GB of lines. Most queries ask for what others asked for a moment ago,
/// and decoding takes longer than looking.
const DECODED_BYTES_MAX: u64 = 64 << 20;
/// Decoded indexes take at most this part of the process's memory.
const DECODED_PART: u64 = 16;
/// Sizes the table of decoded indexes.
const DECODED_ESTIMATE: usize = 1024;

/// Reads ranges of immutable objects through the cache.
pub(crate) struct Fetcher {
    store: Arc<dyn BlobStore>,
    cache: Arc<dyn Cache>,
    /// Threads that decode indexes.
    workers: Workers,
    /// Index regions are asked for by many tasks at once: one of them fetches.
    indexes: ReadThrough<BlobError>,
    /// Index regions that lie side by side are fetched together. What is fetched is kept in `indexes` one by one.
    neighbours: Arc<ReadThrough<BlobError>>,
    decoded: quick_cache::sync::Cache<String, Arc<SectionIndex>, ByMemory>,
    filter_locks: [Mutex<()>; FILTER_LOCKS],
}

#[derive(Clone)]
struct ByMemory;

impl quick_cache::Weighter<String, Arc<SectionIndex>> for ByMemory {
    fn weight(&self, key: &String, index: &Arc<SectionIndex>) -> u64 {
        (key.len() + size_of::<SectionIndex>() + index.heap_bytes()) as u64
    }
}

impl Fetcher {
    /// A reader for a process that may use `memory` bytes.
    pub(crate) fn new(store: Arc<dyn BlobStore>, cache: Arc<dyn Cache>, memory: u64, workers: Workers) -> Self {
        let decoded_max = DECODED_BYTES_MAX.min(memory / DECODED_PART);
        let decoded = quick_cache::sync::Cache::with_weighter(DECODED_ESTIMATE, decoded_max, ByMemory);
        Self {
            store,
            workers,
            indexes: ReadThrough::new(cache.clone()),
            neighbours: Arc::new(ReadThrough::new(Arc::new(TieredCache::new(Vec::new())))),
            decoded,
            cache,
            filter_locks: [const { Mutex::const_new(()) }; FILTER_LOCKS],
        }
    }

    /// The index of a section. However many ask for it at a time, one of them fetches and decodes it. `around` are the
    /// bytes to fetch if it is not known: its region, and those of others that are wanted as well.
    pub(crate) async fn index(
        &self,
        counters: &Arc<Counters>,
        tenant: &TenantId,
        object: &str,
        entry: &SectionEntry,
        around: Range<u64>,
    ) -> Result<Arc<SectionIndex>, Failure> {
        let key = cache_key("index", tenant.as_str(), object, &part(&entry.index));
        let mut was_cached = true;
        let decode = async {
            was_cached = false;
            let bytes = self.index_bytes(counters, &key, object, entry.index.clone(), around).await?;
            let entry = entry.clone();
            on_thread(&self.workers, move |_| Ok(Arc::new(SectionIndex::decode(&entry, &bytes)?))).await
        };
        let index = self.decoded.get_or_insert_async(key.as_str(), decode).await?;
        if was_cached {
            counters.index_cache.requested(1);
            counters.found(&counters.index_cache, "memory", entry.index.end - entry.index.start);
        }
        Ok(index)
    }

    async fn index_bytes(
        &self,
        counters: &Arc<Counters>,
        key: &str,
        object: &str,
        region: Range<u64>,
        around: Range<u64>,
    ) -> Result<Bytes, Failure> {
        let (store, neighbours) = (self.store.clone(), self.neighbours.clone());
        let (object, counters_of_fetch) = (object.to_owned(), counters.clone());
        let read = self.indexes.get_or_fetch(key, async move {
            let within = (region.start - around.start) as usize..(region.end - around.start) as usize;
            let joined_key = format!("{object}/{}", part(&around));
            let fetch = async move {
                let bytes = store.get_range(&object, around).await?;
                add(&counters_of_fetch.bucket_bytes, bytes.len() as u64);
                add(&counters_of_fetch.bucket_requests, 1);
                Ok(bytes)
            };
            let (bytes, _) = neighbours.get_or_fetch(&joined_key, fetch).await?;
            // A part of what was fetched would keep all of it in the cache's memory.
            Ok(if within.len() == bytes.len() { bytes } else { Bytes::copy_from_slice(&bytes[within]) })
        });
        let (bytes, tier) = read.await?;
        counters.index_cache.requested(1);
        match tier {
            Some(tier) => counters.found(&counters.index_cache, tier, bytes.len() as u64),
            None => counters.index_cache.stored(bytes.len() as u64),
        }
        Ok(bytes)
    }

    /// Parts of pages, in the order asked for; what the cache lacks is fetched with as few requests as
    /// make sense.
    pub(crate) async fn pages(
        &self,
        counters: &Counters,
        tenant: &TenantId,
        object: &str,
        ranges: &[Range<u64>],
    ) -> Result<Vec<Bytes>, Failure> {
        let keys: Vec<String> =
            ranges.iter().map(|range| cache_key("page", tenant.as_str(), object, &part(range))).collect();
        counters.page_cache.requested(keys.len() as u64);
        let cached = self.cache.get_many(&keys).await;
        for hit in cached.iter().flatten() {
            counters.found(&counters.page_cache, hit.tier, hit.value.len() as u64);
        }
        let mut found: Vec<Option<Bytes>> = cached.into_iter().map(|hit| Some(hit?.value)).collect();
        let missing: Vec<usize> = (0..ranges.len()).filter(|&i| found[i].is_none()).collect();
        let needed: Vec<Range<u64>> = missing.iter().map(|&i| ranges[i].clone()).collect();
        let requests = join_ranges(&needed, RANGE_JOIN_GAP_BYTES, RANGE_JOIN_BYTES_MAX);
        let fetched = self.read(counters, object, &requests).await?;
        for (i, bytes) in missing.into_iter().zip(slice_joined(&needed, &requests, &fetched)) {
            counters.page_cache.stored(bytes.len() as u64);
            // A part of a joined range would keep all of it in the cache's memory.
            let owned = if needed.len() == 1 { bytes } else { Bytes::copy_from_slice(&bytes) };
            self.cache.put(&keys[i], owned.clone()).await;
            found[i] = Some(owned);
        }
        found
            .into_iter()
            .map(|b| b.ok_or_else(|| Failure::internal("the bucket gave fewer ranges than asked")))
            .collect()
    }

    /// `ranges` of the text filters of a section, which lie at `area`. What is fetched on the way is kept as well, so
    /// that the next needle finds its ranges. The parts of a query ask for the same ones at once: the first one fetches
    /// them.
    pub(crate) async fn filters(
        &self,
        counters: &Counters,
        tenant: &TenantId,
        object: &str,
        area: &Range<u64>,
        ranges: &[Range<u64>],
    ) -> Result<Vec<Bytes>, Failure> {
        let blocks = FilterBlocks::new(area.clone());
        let lock = xxh3_64_with_seed(object.as_bytes(), area.start) as usize % FILTER_LOCKS;
        let _guard = self.filter_locks[lock].lock().await;
        let needed = blocks.of(ranges);
        let key = |range: &Range<u64>| cache_key("filter", tenant.as_str(), object, &part(range));
        let keys: Vec<String> = needed.iter().map(key).collect();
        counters.page_cache.requested(keys.len() as u64);
        let mut found = BTreeMap::new();
        let mut missing = Vec::new();
        for (block, hit) in needed.into_iter().zip(self.cache.get_many(&keys).await) {
            match hit {
                Some(hit) => {
                    counters.found(&counters.page_cache, hit.tier, hit.value.len() as u64);
                    found.insert(block.start, hit.value);
                }
                None => missing.push(block),
            }
        }
        let requests = join_ranges(&missing, FILTER_GAP_BYTES, RANGE_JOIN_BYTES_MAX);
        for (request, bytes) in requests.iter().zip(self.read(counters, object, &requests).await?) {
            for block in blocks.of(std::slice::from_ref(request)) {
                let within = (block.start - request.start) as usize..(block.end - request.start) as usize;
                // A part of what was read would keep all of it in the cache's memory.
                let bytes = Bytes::copy_from_slice(&bytes[within]);
                counters.page_cache.stored(bytes.len() as u64);
                self.cache.put(&key(&block), bytes.clone()).await;
                found.insert(block.start, bytes);
            }
        }
        Ok(ranges.iter().map(|range| blocks.cut(&found, range)).collect())
    }

    async fn read(&self, counters: &Counters, object: &str, requests: &[Range<u64>]) -> Result<Vec<Bytes>, Failure> {
        if requests.is_empty() {
            return Ok(Vec::new());
        }
        add(&counters.bucket_requests, requests.len() as u64);
        let fetched = self.store.get_ranges(object, requests).await?;
        add(&counters.bucket_bytes, fetched.iter().map(|bytes| bytes.len() as u64).sum());
        Ok(fetched)
    }
}

fn part(range: &Range<u64>) -> String {
    format!("{}-{}", range.start, range.end)
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use skald_blob::{FaultStore, MemoryStore};
    use skald_cache::{MemoryCache, MemoryConfig};

    use super::*;

    /// Of an object of 1 MB whose filters lie from 1000 on: the ranges' bytes, and what was read of the bucket.
    async fn filters(fetcher: &Fetcher, ranges: &[Range<u64>]) -> (u64, u64) {
        let (counters, tenant) = (Counters::default(), TenantId::new("t").unwrap());
        let found = fetcher.filters(&counters, &tenant, "o", &(1000..1 << 20), ranges).await.unwrap();
        let expect = ranges.iter().map(|range| object().slice(range.start as usize..range.end as usize));
        assert!(found.into_iter().eq(expect), "{ranges:?}");
        let stats = counters.to_stats();
        (stats.bucket_requests, stats.fetched_bucket_bytes)
    }

    fn object() -> Bytes {
        (0..1u32 << 20).map(|at| (at % 251) as u8).collect()
    }

    async fn fetcher() -> Fetcher {
        let store = FaultStore::new(Arc::new(MemoryStore::new()), 1);
        store.put("o", object()).await.unwrap();
        // Others go on before an answer comes.
        store.set_hook(|_, _| tokio::task::yield_now().boxed());
        let cache = Arc::new(MemoryCache::new(MemoryConfig::default()));
        Fetcher::new(Arc::new(store), cache, u64::MAX, Workers::new(2))
    }

    #[tokio::test]
    async fn parts_of_a_query_fetch_a_filter_once() {
        let (fetcher, ranges) = (fetcher().await, [2000..3000, 500_000..500_010]);
        let (first, second) = tokio::join!(filters(&fetcher, &ranges), filters(&fetcher, &ranges));
        assert_eq!((first.0, second), (1, (0, 0)));
    }

    #[tokio::test]
    async fn later_search_reuses_blocks_fetched_in_gaps() {
        let fetcher = fetcher().await;
        let (requests, bytes) = filters(&fetcher, &[1000..1001, 600_000..600_001]).await;
        assert!(requests == 1 && (599_000..620_000).contains(&bytes), "{bytes}");
        assert_eq!(filters(&fetcher, &[30_000..31_000, 300_000..340_000]).await, (0, 0));
        let (requests, bytes) = filters(&fetcher, &[5000..5001, (1 << 20) - 1..1 << 20]).await;
        assert!(requests == 1 && bytes <= 16 << 10, "only what is missing: {bytes}");
    }
}
