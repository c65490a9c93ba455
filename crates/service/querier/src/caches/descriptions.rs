//! Cache of the decoded descriptions and path indexes of pages. Sections never change, so neither do these.

use std::{fmt, sync::Arc};

use quick_cache::sync::Cache;
use skald_memory::{Shrinkable, UseMark};
use skald_segment::{DecodedPart, PartCache};

use super::{ContentHash, MEMORY_PART};

/// Memory limit. A page of regular lines takes a few kilobytes, and one of irregular JSON some hundreds.
const BYTES_MAX: u64 = 96 << 20;
/// Estimated number of pages, for sizing the cache.
const COUNT_ESTIMATE: usize = 2048;

type Key = (ContentHash, u64);
/// A part, its memory, and whether it was used.
type Entry = (DecodedPart, usize, Arc<UseMark>);

#[derive(Clone)]
struct ByMemory;

impl quick_cache::Weighter<Key, Entry> for ByMemory {
    fn weight(&self, _: &Key, (_, heap_bytes, _): &Entry) -> u64 {
        (size_of::<(Key, Entry)>() + heap_bytes) as u64
    }
}

pub(crate) struct Descriptions {
    entries: Arc<Cache<Key, Entry, ByMemory>>,
    bytes_max: u64,
}

/// The part of the cache for one section.
struct OfSection {
    entries: Arc<Cache<Key, Entry, ByMemory>>,
    section: ContentHash,
}

impl Descriptions {
    /// Creates the cache of a process that may use `memory` bytes.
    pub(crate) fn new(memory: u64) -> Self {
        let bytes_max = BYTES_MAX.min(memory / MEMORY_PART);
        Self { entries: Arc::new(Cache::with_weighter(COUNT_ESTIMATE, bytes_max, ByMemory)), bytes_max }
    }

    pub(crate) fn of(&self, section: ContentHash) -> Arc<dyn PartCache> {
        Arc::new(OfSection { entries: self.entries.clone(), section })
    }
}

impl PartCache for OfSection {
    fn get(&self, key: u64) -> Option<DecodedPart> {
        let (part, _, mark) = self.entries.get(&(self.section, key))?;
        mark.set();
        Some(part)
    }

    fn insert(&self, key: u64, part: DecodedPart, heap_bytes: usize) {
        self.entries.insert((self.section, key), (part, heap_bytes, Arc::default()));
    }
}

impl fmt::Debug for OfSection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OfSection").finish_non_exhaustive()
    }
}

impl Shrinkable for Descriptions {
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
