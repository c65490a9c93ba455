//! The caches of decoded values in the memory of a querier. Stored bytes are in [`skald_cache`].

mod comparisons;
mod indexes;
mod summaries;
mod write_only;

pub(crate) use comparisons::{Comparisons, SectionId};
pub(crate) use indexes::{CachedPart, Decoded, IndexCache, PartName};
pub(crate) use summaries::SummaryCache;
pub(crate) use write_only::WriteOnly;

/// Each cache takes at most this fraction of the process's memory.
pub(crate) const MEMORY_PART: u64 = 16;
/// Estimated entries of a cache of few large values. A low number gives it few shards, so that a value fits into one.
pub(crate) const FEW_ENTRIES: usize = 32;
/// Time after which an object that gets overwritten is fetched again, if it was missing or out of date.
pub(crate) const RETRY_NS: u64 = 10_000_000_000;
