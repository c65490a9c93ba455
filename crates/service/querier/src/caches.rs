//! The caches of decoded values in the memory of a querier. Stored bytes are in [`skald_cache`].

mod comparisons;
mod delete_matches;
mod deletions;
mod descriptions;
mod indexes;
mod keys;
mod overwritten;
mod write_only;

use std::sync::Arc;

use quick_cache::sync::Cache;
use skald_memory::Shrinkable;
use skald_model::RowSums;
use skald_segment::{Summary, UnitList};

pub(crate) use delete_matches::MatchesKey;
pub(crate) use indexes::{CachedIndexPart, Decoded, IndexPartName};
pub(crate) use keys::{ContentHash, SectionId};
pub(crate) use write_only::WriteOnly;

use comparisons::Comparisons;
use delete_matches::KnownMatches;
use deletions::IdleDeletions;
use descriptions::Descriptions;
use indexes::IndexCache;
use overwritten::Overwritten;

/// No cache takes more than this fraction of the memory of the process.
pub(crate) const MEMORY_PART: u64 = 16;

/// The sums of a section take up to 2 KiB, and those of all under 1 % of the memory.
const MEMORY_PER_ROW_SUMS: u64 = 256 << 10;
const ROW_SUMS_MAX: u64 = 16_384;

/// All of them.
pub(crate) struct Caches {
    pub(crate) indexes: IndexCache,
    pub(crate) descriptions: Descriptions,
    pub(crate) comparisons: Comparisons,
    pub(crate) deletions: IdleDeletions,
    pub(crate) delete_matches: KnownMatches,
    /// `None` for a section without any. They outlast the indexes from which they come.
    pub(crate) row_sums: Cache<SectionId, Option<Arc<RowSums>>>,
    /// By the key of their object.
    pub(crate) summaries: Overwritten<Summary>,
    /// The lists of window filters, by their folder.
    pub(crate) unit_lists: Overwritten<UnitList>,
}

impl Caches {
    /// Creates the caches of a process that may use `memory` bytes.
    pub(crate) fn new(memory: u64) -> Self {
        Self {
            indexes: IndexCache::new(memory),
            descriptions: Descriptions::new(memory),
            comparisons: Comparisons::new(memory),
            deletions: IdleDeletions::new(memory),
            delete_matches: KnownMatches::new(memory),
            row_sums: Cache::new((memory / MEMORY_PER_ROW_SUMS).clamp(1, ROW_SUMS_MAX) as usize),
            summaries: Overwritten::summaries(memory),
            unit_lists: Overwritten::unit_lists(memory),
        }
    }

    /// The lists and the sums are small, and needed all the time, so they stay.
    fn shrinkable(&self) -> [&dyn Shrinkable; 6] {
        [&self.indexes, &self.descriptions, &self.comparisons, &self.deletions, &self.delete_matches, &self.summaries]
    }
}

impl Shrinkable for Caches {
    fn held_bytes(&self) -> u64 {
        self.shrinkable().iter().map(|cache| cache.held_bytes()).sum()
    }

    fn resize(&self, divisor: u64) {
        self.shrinkable().iter().for_each(|cache| cache.resize(divisor));
    }

    fn clear(&self) {
        self.shrinkable().iter().for_each(|cache| cache.clear());
    }

    fn evict_unused(&self) {
        self.shrinkable().iter().for_each(|cache| cache.evict_unused());
    }
}
