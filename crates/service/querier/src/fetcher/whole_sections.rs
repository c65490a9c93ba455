//! Fetches all pages of an unfolded section at once, when queries keep asking for further parts of it.
//!
//! Rules and dashboards soon read most of the newest sections, a few columns at a time. A section is fetched whole once
//! the requests for its parts have cost as much, so the cost at most doubles even if no query follows.

use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use bytes::Bytes;
use skald_blob::{RANGE_JOIN_GAP_BYTES, slice_joined};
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
        let Some(count) = self.0.get(key) else {
            self.0.insert(key.to_owned(), Arc::new(AtomicU64::new(1)));
            return 0;
        };
        count.fetch_add(1, Relaxed)
    }
}

impl Fetcher {
    /// Returns `requests`, which may be slices of their whole section.
    pub(super) async fn read_parts(
        &self,
        cost: &TaskCost,
        tenant: &TenantId,
        object: &Object<'_>,
        requests: &[Range<u64>],
    ) -> Result<Vec<Bytes>, Failure> {
        let Some(data) = object.small_section(requests) else {
            return self.read_object(cost, object, requests).await;
        };
        let key = cache_key(PAGE_KIND, tenant.as_str(), object.name, &range_text(data));
        let paid_after = FETCHES_MIN.max((data.end - data.start) / RANGE_JOIN_GAP_BYTES);
        let earlier = self.fetch_counts.add(&key);
        let whole = std::slice::from_ref(data);
        // Only once, because the cache may have no room for it.
        if earlier == paid_after {
            let fetched = self.read_object(cost, object, whole).await?;
            // Copy, because a cached slice would keep a larger buffer alive.
            self.memory_tier.put(&key, fetched.concat().into()).await;
            return Ok(slice_joined(requests, whole, &fetched));
        }
        if earlier > paid_after
            && let Some(bytes) = self.memory_tier.get(&key).await
        {
            return Ok(slice_joined(requests, whole, &[bytes]));
        }
        self.read_object(cost, object, requests).await
    }
}

impl Object<'_> {
    /// Returns the pages of the section that has all `ranges`, if it may be fetched whole.
    pub(super) fn small_section(&self, ranges: &[Range<u64>]) -> Option<&Range<u64>> {
        self.unfolded.iter().find(|data| may_serve(data, ranges))
    }
}

fn may_serve(data: &Range<u64>, requests: &[Range<u64>]) -> bool {
    !requests.is_empty()
        && requests.iter().all(|request| data.start <= request.start && request.end <= data.end)
        && data.end - data.start <= SECTION_BYTES_MAX
}
