//! Read-through cache for the indexes, pages and text filters in the bucket and in ingesters.

mod comparisons;
mod filter_blocks;
mod flights;
mod from_ingester;
mod indexes;
mod pages;
mod stripes;
mod summaries;
mod thresholds;
mod units;
mod whole_sections;
mod window_filters;
mod write_only;

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use bytes::Bytes;
use skald_blob::{BlobError, BlobStore, RANGE_JOIN_BYTES_MAX, join_ranges};
use skald_cache::{Cache, ReadThrough, TieredCache, cache_key};
use skald_memory::{Memory, Shrinkable};
use skald_model::TenantId;
use skald_server::Workers;
use tokio::sync::{Mutex, Semaphore};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::{
    cost::{TaskCost, add},
    cpu::Compute,
    error::Failure,
};

pub(crate) use comparisons::{Comparisons, SectionId};
use filter_blocks::FilterBlocks;
use flights::Flights;
pub(crate) use from_ingester::Object;
use indexes::IndexCache;
pub(crate) use indexes::{CachedPart, Decoded, IndexRead, PartName};
pub(crate) use pages::Lookup;
use summaries::SummaryCache;
pub use thresholds::FetchThresholds;
pub(crate) use units::{Units, total_bytes};
use whole_sections::FetchCounts;
pub(crate) use window_filters::UnitRequest;
use window_filters::WindowFilters;
use write_only::WriteOnly;

/// Ranges of text filters closer than this are fetched together. They are small and delay the first page, so another
/// request (about 20 ms) costs more than the bytes in the gap.
const FILTER_GAP_BYTES: u64 = 1 << 20;

/// Number of striped locks for reading filters. Sections that share a lock merely wait for each other.
const FILTER_LOCKS: usize = 256;

/// Concurrent requests of a process for indexes, summaries and stripes of filters. Each takes a connection.
const SMALL_READS_MAX: usize = 256;

/// Reads ranges of immutable objects through the cache.
pub(crate) struct Fetcher {
    store: Arc<dyn BlobStore>,
    cache: Arc<dyn Cache>,
    /// The tier of `cache` for memory sections, which are replaced within minutes.
    memory_tier: Arc<dyn Cache>,
    /// Threads that decode indexes.
    workers: Workers,
    /// Deduplicates concurrent fetches of an index region, which many tasks request at once.
    indexes: ReadThrough<BlobError>,
    /// Deduplicates joined fetches of adjacent index regions. `indexes` caches the regions individually.
    neighbours: Arc<ReadThrough<BlobError>>,
    pub(crate) decoded: IndexCache,
    pub(crate) comparisons: Comparisons,
    pub(crate) summaries: SummaryCache,
    pub(crate) window_filters: WindowFilters,
    pub(crate) thresholds: FetchThresholds,
    /// The budget in which pages that are fetched ahead are reserved.
    pub(crate) memory: Memory,
    flights: Arc<Flights>,
    fetch_counts: FetchCounts,
    small_reads: Arc<Semaphore>,
    filter_locks: [Mutex<()>; FILTER_LOCKS],
}

impl Compute for Fetcher {
    fn workers(&self) -> &Workers {
        &self.workers
    }
}

impl Shrinkable for Fetcher {
    fn held_bytes(&self) -> u64 {
        self.decoded.held_bytes() + self.summaries.held_bytes() + self.comparisons.held_bytes()
    }

    fn resize(&self, divisor: u64) {
        self.decoded.resize(divisor);
        self.summaries.resize(divisor);
        self.comparisons.resize(divisor);
    }

    fn clear(&self) {
        self.decoded.clear();
        self.summaries.clear();
        self.comparisons.clear();
    }

    fn evict_unused(&self) {
        self.decoded.evict_unused();
        self.summaries.evict_unused();
    }
}

impl Fetcher {
    /// Creates a fetcher for a process that may use `memory` bytes.
    pub(crate) fn new(store: Arc<dyn BlobStore>, cache: Arc<dyn Cache>, memory: u64, workers: Workers) -> Self {
        Self {
            flights: Flights::new(store.clone(), cache.clone()),
            thresholds: FetchThresholds::for_memory(memory),
            memory: Memory::unlimited(),
            store,
            workers,
            indexes: ReadThrough::new(cache.clone()),
            neighbours: Arc::new(ReadThrough::new(Arc::new(TieredCache::new(Vec::new())))),
            decoded: IndexCache::new(memory),
            memory_tier: cache.clone().memory_tier().unwrap_or_else(|| Arc::new(TieredCache::new(Vec::new()))),
            window_filters: WindowFilters::new(cache.clone(), memory),
            cache,
            comparisons: Comparisons::new(memory),
            summaries: SummaryCache::new(memory),
            fetch_counts: FetchCounts::new(),
            small_reads: Arc::new(Semaphore::new(SMALL_READS_MAX)),
            filter_locks: [const { Mutex::const_new(()) }; FILTER_LOCKS],
        }
    }

    /// Makes reads reserve the pages that they fetch ahead in `memory`.
    pub(crate) fn reserving(self, memory: Memory) -> Self {
        Self { memory, ..self }
    }

    /// Returns a fetcher that reads everything from the bucket, and replaces the cached bytes with it.
    pub(crate) fn refreshing(&self) -> Self {
        let uncached = Self::new(self.store.clone(), Arc::new(WriteOnly(self.cache.clone())), 0, self.workers.clone());
        Self { thresholds: self.thresholds, memory: self.memory.clone(), ..uncached }
    }

    /// Returns `ranges` of a section's text filters or sketches, which occupy `area`. Blocks fetched in the gaps are
    /// cached too, for later searches. The tasks of a query request the same ranges concurrently, so a lock lets only
    /// the first fetch.
    pub(crate) async fn filters(
        &self,
        cost: &TaskCost,
        tenant: &TenantId,
        object: &Object<'_>,
        area: &Range<u64>,
        ranges: &[Range<u64>],
    ) -> Result<Vec<Bytes>, Failure> {
        let cache = self.cache_for(object);
        let blocks = FilterBlocks::new(area.clone());
        let lock = xxh3_64_with_seed(object.name.as_bytes(), area.start) as usize % FILTER_LOCKS;
        let _guard = self.filter_locks[lock].lock().await;
        let needed = blocks.of(ranges);
        let keys: Vec<String> = needed.iter().map(|block| filter_key(tenant, object.name, block)).collect();
        cost.page_cache.requested(keys.len() as u64);
        let mut found = BTreeMap::new();
        let mut missing = Vec::new();
        for (block, hit) in needed.into_iter().zip(cache.get_many(&keys).await) {
            match hit {
                Some(hit) => {
                    cost.found(&cost.page_cache, hit.tier, hit.value.len() as u64);
                    found.insert(block.start, hit.value);
                }
                None => missing.push(block),
            }
        }
        let requests = join_ranges(&missing, FILTER_GAP_BYTES, RANGE_JOIN_BYTES_MAX);
        for (request, bytes) in requests.iter().zip(self.read_parts(cost, tenant, object, &requests).await?) {
            for block in blocks.of(std::slice::from_ref(request)) {
                let within = (block.start - request.start) as usize..(block.end - request.start) as usize;
                // Copy, because a cached slice would keep the whole buffer alive.
                let bytes = Bytes::copy_from_slice(&bytes[within]);
                cost.page_cache.stored(bytes.len() as u64);
                cache.put(&filter_key(tenant, object.name, &block), bytes.clone()).await;
                found.insert(block.start, bytes);
            }
        }
        Ok(ranges.iter().map(|range| blocks.cut(&found, range)).collect())
    }

    fn cache_for(&self, object: &Object<'_>) -> &dyn Cache {
        if object.ingester.is_some() { &*self.memory_tier } else { &*self.cache }
    }

    async fn read_object(
        &self,
        cost: &TaskCost,
        object: &Object<'_>,
        requests: &[Range<u64>],
    ) -> Result<Vec<Bytes>, Failure> {
        match &object.ingester {
            Some(_) if requests.is_empty() => Ok(Vec::new()),
            Some(ingester) => from_ingester::read(ingester, object.name, requests).await,
            None => self.read(cost, object.name, requests).await,
        }
    }

    /// Reads a whole object from the bucket, past the cache.
    pub(crate) async fn read_whole(&self, cost: &TaskCost, object: &str) -> Result<Bytes, BlobError> {
        let _permit = self.small_reads.acquire().await;
        add(&cost.bucket_requests, 1);
        let bytes = self.store.get(object).await?;
        add(&cost.bucket_bytes, bytes.len() as u64);
        Ok(bytes)
    }

    /// Reads from the bucket, past the cache.
    pub(crate) async fn read(
        &self,
        cost: &TaskCost,
        object: &str,
        requests: &[Range<u64>],
    ) -> Result<Vec<Bytes>, Failure> {
        if requests.is_empty() {
            return Ok(Vec::new());
        }
        add(&cost.bucket_requests, requests.len() as u64);
        let fetched = self.store.get_ranges(object, requests).await?;
        add(&cost.bucket_bytes, fetched.iter().map(|bytes| bytes.len() as u64).sum());
        Ok(fetched)
    }
}

fn filter_key(tenant: &TenantId, object: &str, block: &Range<u64>) -> String {
    cache_key("filter", tenant.as_str(), object, &range_text(block))
}

fn range_text(range: &Range<u64>) -> String {
    format!("{}-{}", range.start, range.end)
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use skald_blob::{FaultStore, MemoryStore};
    use skald_cache::{MemoryCache, MemoryConfig};

    use super::*;

    /// Checks `ranges` of a 1 MB object whose filters start at 1000. Returns the bucket requests and bytes read.
    async fn filters(fetcher: &Fetcher, ranges: &[Range<u64>]) -> (u64, u64) {
        let (cost, tenant) = (TaskCost::default(), TenantId::new("t").unwrap());
        let stored = Object { name: "o", ingester: None, unfolded: Vec::new() };
        let found = fetcher.filters(&cost, &tenant, &stored, &(1000..1 << 20), ranges).await.unwrap();
        let expect = ranges.iter().map(|range| object().slice(range.start as usize..range.end as usize));
        assert!(found.into_iter().eq(expect), "{ranges:?}");
        let stats = cost.to_stats();
        (stats.bucket_requests, stats.fetched_bucket_bytes)
    }

    fn object() -> Bytes {
        (0..1u32 << 20).map(|at| (at % 251) as u8).collect()
    }

    async fn fetcher() -> Fetcher {
        let store = FaultStore::new(Arc::new(MemoryStore::new()), 1);
        store.put("o", object()).await.unwrap();
        // Let other futures run before each response.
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
    async fn an_unfolded_section_is_fetched_whole_after_several_parts() {
        let tenant = TenantId::new("t").unwrap();
        for (unfolded, expected) in [(vec![], (20, 200)), (vec![0..100, 100..900_100], (5, 900_040))] {
            let fetcher = fetcher().await;
            let cost = Arc::new(TaskCost::default());
            let stored = Object { name: "o", ingester: None, unfolded };
            for start in (1000..=20_000).step_by(1000) {
                let range = start as u64..start as u64 + 10;
                let ranges = std::slice::from_ref(&range);
                let lookup = fetcher.look_up(&cost, &tenant, stored.clone(), Units::Ranges, ranges).await;
                let found = lookup.finish().await.unwrap();
                assert_eq!(found, [object().slice(start..start + 10)]);
            }
            let stats = cost.to_stats();
            assert_eq!((stats.bucket_requests, stats.fetched_bucket_bytes), expected);
        }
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
