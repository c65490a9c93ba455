//! Reads indexes, pages and text filters through the cache, from the bucket and from ingesters.
//!
//! - `lookup`: a read of ranges, which are cached in `blocks` or as they are.
//! - `regions`: the parts of objects that are cached by their content. `whole_sections` adds to the reads of recent ones.
//! - `flights` requests the missing ranges from the `bucket`, unless they come `from_ingester`.
//! - `indexes`, `window_filters`: the objects that are decoded as a whole.

mod blocks;
mod bucket;
mod flights;
mod from_ingester;
mod indexes;
mod lookup;
mod regions;
#[cfg(test)]
mod tests;
mod thresholds;
mod whole_sections;
mod window_filters;

use std::{ops::Range, sync::Arc};

use skald_blob::{BlobError, BlobStore};
use skald_cache::{Cache, ReadThrough, TieredCache};
use skald_memory::Memory;
use skald_planner::StoreCost;
use skald_server::Workers;

use crate::{
    caches::{Caches, WriteOnly},
    cpu::Compute,
};
use bucket::Bucket;
use flights::Flights;
pub(crate) use from_ingester::Object;
pub(crate) use indexes::IndexRead;
pub(crate) use lookup::{Lookup, Read};
pub(crate) use regions::{Region, Regions};
pub use thresholds::FetchThresholds;
use whole_sections::WholeSections;
pub(crate) use whole_sections::is_recent;
pub(crate) use window_filters::UnitRequest;
use window_filters::WindowFilters;

/// Reads ranges of immutable objects through the cache.
pub(crate) struct Fetcher {
    pub(crate) bucket: Arc<Bucket>,
    cache: Arc<dyn Cache>,
    /// The tier of `cache` for memory sections, which are replaced within minutes.
    memory_tier: Arc<dyn Cache>,
    /// Threads that decode indexes.
    workers: Workers,
    /// Deduplicates concurrent fetches of an index region, which many tasks request at once.
    indexes: ReadThrough<BlobError>,
    /// Deduplicates joined fetches of adjacent index regions. `indexes` caches the regions individually.
    neighbours: Arc<ReadThrough<BlobError>>,
    pub(crate) caches: Arc<Caches>,
    pub(crate) window_filters: WindowFilters,
    pub(crate) thresholds: FetchThresholds,
    /// The budget in which pages that are fetched ahead are reserved.
    pub(crate) memory: Memory,
    flights: Arc<Flights>,
    whole_sections: Arc<WholeSections>,
    /// Withholds the columns that a plan names, as if it had missed them.
    #[cfg(test)]
    pub(crate) misses_columns: bool,
}

impl Compute for Fetcher {
    fn workers(&self) -> &Workers {
        &self.workers
    }
}

impl Fetcher {
    /// Creates a fetcher for a process that may use `memory` bytes.
    pub(crate) fn new(store: Arc<dyn BlobStore>, cache: Arc<dyn Cache>, memory: u64, workers: Workers) -> Self {
        Self {
            flights: Flights::new(store.clone(), cache.clone()),
            thresholds: FetchThresholds::new(memory, StoreCost::BUCKET),
            memory: Memory::unlimited(),
            bucket: Arc::new(Bucket::new(store)),
            workers,
            indexes: ReadThrough::new(cache.clone()),
            neighbours: Arc::new(ReadThrough::new(Arc::new(TieredCache::new(Vec::new())))),
            caches: Arc::new(Caches::new(memory)),
            memory_tier: cache.clone().memory_tier().unwrap_or_else(|| Arc::new(TieredCache::new(Vec::new()))),
            window_filters: WindowFilters::new(cache.clone(), memory),
            cache,
            whole_sections: Arc::new(WholeSections::new()),
            #[cfg(test)]
            misses_columns: false,
        }
    }

    /// Returns a fetcher that reads everything from the bucket, and replaces the cached bytes with it.
    pub(crate) fn refreshing(&self) -> Self {
        let cache = Arc::new(WriteOnly(self.cache.clone()));
        let uncached = Self::new(self.bucket.store.clone(), cache, 0, self.workers.clone());
        // A whole section is cached in blocks, which would leave bad bytes under the key of a part.
        let whole_sections = Arc::new(WholeSections::never());
        Self { whole_sections, thresholds: self.thresholds, memory: self.memory.clone(), ..uncached }
    }

    /// Returns a fetcher with the same caches, whose tasks never wait for the requests of this one. Rules have one, since
    /// the request of another query may be at the end of a long queue.
    pub(crate) fn with_own_requests(&self) -> Self {
        let own = Self::new(self.bucket.store.clone(), self.cache.clone(), self.memory.limit(), self.workers.clone());
        let (caches, whole_sections) = (self.caches.clone(), self.whole_sections.clone());
        Self { caches, whole_sections, thresholds: self.thresholds, memory: self.memory.clone(), ..own }
    }

    fn cache_for(&self, object: &Object<'_>) -> &dyn Cache {
        if object.ingester.is_some() { &*self.memory_tier } else { &*self.cache }
    }

    fn cost_of(&self, object: &Object<'_>) -> StoreCost {
        if object.ingester.is_some() { StoreCost::INGESTER } else { self.thresholds.store }
    }
}

fn range_text(range: &Range<u64>) -> String {
    format!("{}-{}", range.start, range.end)
}
