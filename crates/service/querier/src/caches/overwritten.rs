//! Cache of the decoded objects that get overwritten: summaries, and the lists of window filters.
//!
//! A cached one is good for as long as it names the sections of a view.

use std::sync::Arc;

use skald_memory::{Shrinkable, UseMark};
use skald_model::Timestamp;
use skald_segment::{Summary, UnitList};

use super::MEMORY_PART;

/// Memory limit for summaries, enough for three days of a tenant with 10 000 streams.
const SUMMARIES_BYTES_MAX: u64 = 192 << 20;
/// Memory limit for lists, enough for a hundred days with a TB each.
const LISTS_BYTES_MAX: u64 = 16 << 20;
/// Estimated entries. A low number gives the cache few shards, so that a large value fits into one.
const FEW_ENTRIES: usize = 32;
/// Time after which an object is fetched again, if it was missing or out of date.
const RETRY_NS: u64 = 10_000_000_000;

/// The outcome of a fetch, which is `None` if the object was missing or damaged, and its time.
type Fetched<T> = (Option<Arc<T>>, Timestamp, Arc<UseMark>);

/// Weighs an entry by the heap bytes that this function tells.
struct ByMemory<T>(fn(&T) -> usize);

impl<T> Clone for ByMemory<T> {
    fn clone(&self) -> Self {
        Self(self.0)
    }
}

impl<T> quick_cache::Weighter<String, Fetched<T>> for ByMemory<T> {
    fn weight(&self, key: &String, (value, ..): &Fetched<T>) -> u64 {
        (key.len() + size_of::<T>() + value.as_deref().map_or(0, self.0)) as u64
    }
}

/// Decoded objects by their keys.
pub(crate) struct Overwritten<T> {
    entries: quick_cache::sync::Cache<String, Fetched<T>, ByMemory<T>>,
    bytes_max: u64,
}

impl Overwritten<Summary> {
    /// Creates the cache of summaries for a process that may use `memory` bytes.
    pub(crate) fn summaries(memory: u64) -> Self {
        Self::new(SUMMARIES_BYTES_MAX.min(memory / MEMORY_PART), Summary::heap_bytes)
    }
}

impl Overwritten<UnitList> {
    /// Creates the cache of the lists of window filters.
    pub(crate) fn unit_lists(memory: u64) -> Self {
        Self::new(LISTS_BYTES_MAX.min(memory / MEMORY_PART / MEMORY_PART), UnitList::heap_bytes)
    }
}

impl<T> Overwritten<T> {
    fn new(bytes_max: u64, heap_bytes: fn(&T) -> usize) -> Self {
        Self {
            entries: quick_cache::sync::Cache::with_weighter(FEW_ENTRIES, bytes_max, ByMemory(heap_bytes)),
            bytes_max,
        }
    }

    /// Returns the outcome of the last fetch, unless another one is due.
    pub(crate) fn get(&self, key: &str, now: Timestamp, is_current: impl FnOnce(&T) -> bool) -> Option<Option<Arc<T>>> {
        let (value, fetched_at, mark) = self.entries.get(key)?;
        mark.set();
        (now.0.abs_diff(fetched_at.0) < RETRY_NS || value.as_deref().is_some_and(is_current)).then_some(value)
    }

    pub(crate) fn insert(&self, key: &str, now: Timestamp, value: Option<Arc<T>>) {
        self.entries.insert(key.to_owned(), (value, now, Arc::default()));
    }

    /// Has an object fetched again.
    pub(crate) fn forget(&self, key: &str) {
        self.entries.remove(key);
    }
}

impl<T: Send + Sync> Shrinkable for Overwritten<T> {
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
