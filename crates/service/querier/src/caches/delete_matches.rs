//! Remembers where delete requests match. Sections and requests never change, so neither does that.

use std::sync::Arc;

use parking_lot::Mutex;
use quick_cache::{Weighter, sync::Cache};
use skald_memory::Shrinkable;
use skald_planner::DeleteMatches;
use skald_segment::StreamSet;

use super::{ContentHash, MEMORY_PART};

/// Memory limit of each of the two caches. An entry usually takes about 200 bytes.
const BYTES_MAX: u64 = 32 << 20;
/// Estimated number of entries, for sizing the caches.
const COUNT_ESTIMATE: usize = 1024;
/// Memory of an entry apart from its slices or streams.
const ENTRY_BYTES: usize = 128;

/// A section, and the hash of the delete requests at its times.
pub(crate) type MatchesKey = (ContentHash, u128);
/// The [id](skald_segment::SectionSpan::id) of a section, and the hash of a tenant, a selector and a shard.
pub(crate) type SelectionKey = (u64, u128);
/// The section with its selected streams, or `None` if it has none.
pub(crate) type Selection = Option<(ContentHash, StreamSet)>;

#[derive(Clone)]
struct ByMemory;

impl Weighter<MatchesKey, Arc<DeleteMatches>> for ByMemory {
    fn weight(&self, _: &MatchesKey, matches: &Arc<DeleteMatches>) -> u64 {
        (ENTRY_BYTES + matches.heap_bytes()) as u64
    }
}

impl Weighter<SelectionKey, Selection> for ByMemory {
    fn weight(&self, _: &SelectionKey, selection: &Selection) -> u64 {
        (ENTRY_BYTES + selection.as_ref().map_or(0, |(_, streams)| streams.heap_bytes())) as u64
    }
}

pub(crate) struct KnownMatches {
    matches: Cache<MatchesKey, Arc<DeleteMatches>, ByMemory>,
    /// They lead from a summary to the matches in its sections, without their indexes.
    selections: Cache<SelectionKey, Selection, ByMemory>,
    /// The tasks of one query search different parts of a section at once, and must not overwrite each other's outcomes.
    updating: Mutex<()>,
    bytes_max: u64,
}

impl KnownMatches {
    /// Creates the cache of a process that may use `memory` bytes.
    pub(crate) fn new(memory: u64) -> Self {
        let bytes_max = BYTES_MAX.min(memory / MEMORY_PART / 4);
        Self {
            matches: Cache::with_weighter(COUNT_ESTIMATE, bytes_max, ByMemory),
            selections: Cache::with_weighter(COUNT_ESTIMATE, bytes_max, ByMemory),
            updating: Mutex::default(),
            bytes_max,
        }
    }

    pub(crate) fn get(&self, key: MatchesKey) -> Option<Arc<DeleteMatches>> {
        self.matches.get(&key)
    }

    pub(crate) fn update(&self, key: MatchesKey, change: impl FnOnce(&mut DeleteMatches)) {
        let _turn = self.updating.lock();
        let mut matches = self.get(key).unwrap_or_default();
        change(Arc::make_mut(&mut matches));
        self.matches.insert(key, matches);
    }

    pub(crate) fn selection(&self, key: SelectionKey) -> Option<Selection> {
        self.selections.get(&key)
    }

    pub(crate) fn insert_selection(&self, key: SelectionKey, selection: Selection) {
        self.selections.insert(key, selection);
    }
}

impl Shrinkable for KnownMatches {
    fn held_bytes(&self) -> u64 {
        self.matches.weight() + self.selections.weight()
    }

    fn resize(&self, divisor: u64) {
        self.matches.set_capacity(self.bytes_max / divisor);
        self.selections.set_capacity(self.bytes_max / divisor);
    }

    fn clear(&self) {
        self.matches.clear();
        self.selections.clear();
    }
}
