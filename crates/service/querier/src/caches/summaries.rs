//! Cache of decoded summaries.
//!
//! Unlike other objects they are overwritten. A cached one is good for as long as it names the sections of a view.

use std::sync::Arc;

use skald_memory::{Shrinkable, UseMark};
use skald_model::Timestamp;
use skald_segment::Summary;

use super::{FEW_ENTRIES, MEMORY_PART, RETRY_NS};

/// Memory limit, enough for three days of a tenant with 10 000 streams.
const BYTES_MAX: u64 = 192 << 20;

/// The outcome of a fetch, which is `None` if the summary was missing or damaged, and its time.
type Fetched = (Option<Arc<Summary>>, Timestamp, Arc<UseMark>);

#[derive(Clone)]
struct ByMemory;

impl quick_cache::Weighter<String, Fetched> for ByMemory {
    fn weight(&self, key: &String, (summary, ..): &Fetched) -> u64 {
        (key.len() + size_of::<Summary>() + summary.as_ref().map_or(0, |summary| summary.heap_bytes())) as u64
    }
}

/// Summaries by the key of their object.
pub(crate) struct SummaryCache {
    entries: quick_cache::sync::Cache<String, Fetched, ByMemory>,
    bytes_max: u64,
}

impl SummaryCache {
    /// Creates the cache of a process that may use `memory` bytes.
    pub(crate) fn new(memory: u64) -> Self {
        let bytes_max = BYTES_MAX.min(memory / MEMORY_PART);
        Self { entries: quick_cache::sync::Cache::with_weighter(FEW_ENTRIES, bytes_max, ByMemory), bytes_max }
    }

    /// Returns the outcome of the last fetch, unless another one is due.
    pub(crate) fn get(
        &self,
        object: &str,
        now: Timestamp,
        is_current: impl FnOnce(&Summary) -> bool,
    ) -> Option<Option<Arc<Summary>>> {
        let (summary, fetched_at, mark) = self.entries.get(object)?;
        mark.set();
        (now.0.abs_diff(fetched_at.0) < RETRY_NS || summary.as_deref().is_some_and(is_current)).then_some(summary)
    }

    pub(crate) fn insert(&self, object: &str, now: Timestamp, summary: Option<Arc<Summary>>) {
        self.entries.insert(object.to_owned(), (summary, now, Arc::default()));
    }
}

impl Shrinkable for SummaryCache {
    fn held_bytes(&self) -> u64 {
        self.entries.weight()
    }

    fn resize(&self, divisor: u64) {
        self.entries.set_capacity(self.bytes_max / divisor);
    }

    fn clear(&self) {
        self.entries.clear();
    }

    fn evict_unused(&self) {
        self.entries.retain(|_, (.., mark)| mark.take());
    }
}
