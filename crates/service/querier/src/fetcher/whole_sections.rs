//! Fetches all pages of an unfolded section at once, when queries keep asking for further parts of it.
//!
//! Rules and dashboards soon read most of the newest sections, a few columns at a time. A section is fetched whole once
//! the requests for its parts have cost as much, so the cost at most doubles even if no query follows.

use std::{
    cmp::Ordering,
    convert::Infallible,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use bytes::Bytes;
use skald_cache::{PAGE_KIND, cache_key};
use skald_model::TenantId;

use super::{Fetcher, Object, range_text};
use crate::{cost::TaskCost, error::Failure};

/// Larger sections are always read in parts, because tasks reserve no memory for this.
const SECTION_BYTES_MAX: u64 = 4 << 20;
/// A single query may fetch this often, so fewer fetches promise no further ones.
const FETCHES_MIN: u64 = 4;
/// Number of sections whose fetches are counted.
const SECTIONS_MAX: usize = 1024;

/// The number of fetches from each section, by its cache key.
pub(super) struct FetchCounts(quick_cache::sync::Cache<String, Arc<AtomicU64>>);

impl FetchCounts {
    pub(super) fn new() -> Self {
        Self(quick_cache::sync::Cache::new(SECTIONS_MAX))
    }

    /// Counts a fetch, and returns the number of earlier ones.
    fn add(&self, key: &str) -> u64 {
        let Ok(count) = self.0.get_or_insert_with(key, || Ok::<_, Infallible>(Arc::default()));
        count.fetch_add(1, Relaxed)
    }
}

impl Fetcher {
    /// Returns the range and the bytes of the section that has all `ranges`, if it is time to read that whole.
    pub(super) async fn whole_section(
        &self,
        cost: &TaskCost,
        tenant: &TenantId,
        object: &Object<'_>,
        ranges: &[Range<u64>],
    ) -> Result<Option<(Range<u64>, Bytes)>, Failure> {
        let has_all =
            |data: &&Range<u64>| ranges.iter().all(|range| data.start <= range.start && range.end <= data.end);
        let Some(data) = object.unfolded.iter().find(has_all).filter(|data| data.end - data.start <= SECTION_BYTES_MAX)
        else {
            return Ok(None);
        };
        let key = cache_key(PAGE_KIND, tenant.as_str(), object.name, &range_text(data));
        let paid_after = FETCHES_MIN.max((data.end - data.start) / self.thresholds.store.request_bytes.max(1));
        let bytes = match self.fetch_counts.add(&key).cmp(&paid_after) {
            Ordering::Less => None,
            // Only once, because the cache may have no room for it.
            Ordering::Equal => {
                // Copy, because a cached slice would keep a larger buffer alive.
                let bytes = Bytes::from(self.read_object(cost, object, std::slice::from_ref(data)).await?.concat());
                self.memory_tier.put(&key, bytes.clone()).await;
                Some(bytes)
            }
            Ordering::Greater => self.memory_tier.get(&key).await,
        };
        Ok(bytes.map(|bytes| (data.clone(), bytes)))
    }
}
