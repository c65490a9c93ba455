//! Decides when a recent section in the bucket is fetched whole, because queries keep asking for further parts of it.
//!
//! Rules and dashboards soon read most of the newest sections, a few columns at a time. A section is fetched whole once
//! the requests for its parts would cost as much, so the cost at most doubles even if no query follows. One that costs
//! less than a request is therefore fetched at once, and a large one counts as several extents.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use skald_memory::{Part, Share};
use skald_model::Timestamp;
use skald_segment::{SectionEntry, SectionIndex};
use tokio::sync::{Semaphore, SemaphorePermit};

use super::{Fetcher, Region, regions::RegionKind};
use crate::caches::ContentHash;

/// Rules and refreshes read the rows of this age. A window is merged no sooner after its end.
const RECENT: Duration = Duration::from_mins(15);
/// Bytes of a section that are counted and fetched together.
const EXTENT_BYTES: u64 = 4 << 20;
/// Number of extents whose requests are counted.
const EXTENTS_MAX: usize = 8192;
/// Bytes that a process fetches at a time beyond the needs of its reads.
const RUNNING_BYTES_MAX: usize = 64 << 20;

/// Returns whether a section is worth fetching whole for queries at `now`: it is unfolded or adopted, or has recent rows.
pub(crate) fn is_recent(entry: &SectionEntry, index: &SectionIndex, is_unfolded: bool, now: Timestamp) -> bool {
    is_unfolded || index.is_as_flushed() || entry.overlaps(now.earlier_by(RECENT), now)
}

/// The state of whole fetches in a process.
pub(super) struct WholeSections {
    /// The number of requests so far, by section and number of the extent.
    requests: quick_cache::sync::Cache<(ContentHash, u64), Arc<AtomicU64>>,
    /// A permit for each byte.
    running: Semaphore,
}

impl WholeSections {
    pub(super) fn new() -> Self {
        Self { requests: quick_cache::sync::Cache::new(EXTENTS_MAX), running: Semaphore::new(RUNNING_BYTES_MAX) }
    }

    /// Returns a state in which no section is fetched whole.
    pub(super) fn never() -> Self {
        Self { requests: quick_cache::sync::Cache::new(1), running: Semaphore::new(0) }
    }

    /// Counts `requests` for an extent, and returns the number of earlier ones.
    fn count(&self, extent: (ContentHash, u64), requests: u64) -> u64 {
        let Ok(count) = self.requests.get_or_insert_with(&extent, || Ok::<_, Infallible>(Arc::default()));
        count.fetch_add(requests, Relaxed)
    }
}

impl Fetcher {
    /// Counts the requests for the `missing` ranges of a region, and their bytes as further ones. Returns the extents that it is
    /// time to fetch whole.
    pub(super) fn due_extents(&self, region: &Region, missing: &[Range<u64>]) -> Vec<Range<u64>> {
        let Region { range: data, content, kind: RegionKind::RecentData } = region else { return Vec::new() };
        let extent = |number: u64| {
            let start = data.start + number * EXTENT_BYTES;
            start..data.end.min(start + EXTENT_BYTES)
        };
        let as_requests = |range: Range<u64>| (range.end - range.start) / self.thresholds.store.request_bytes.max(1);
        let mut by_extent: BTreeMap<u64, u64> = BTreeMap::new();
        for request in self.thresholds.store.requests(missing, 0) {
            for number in (request.start - data.start) / EXTENT_BYTES..=(request.end - 1 - data.start) / EXTENT_BYTES {
                let Range { start, end } = extent(number);
                *by_extent.entry(number).or_default() +=
                    1 + as_requests(start.max(request.start)..end.min(request.end));
            }
        }
        let due = by_extent.into_iter().filter_map(|(number, requests)| {
            let worth = as_requests(extent(number));
            let earlier = self.whole_sections.count((*content, number), requests);
            // The cache may have had no room, so each further fetch waits until the requests have doubled.
            let [before, after] = [earlier, earlier + requests].map(|count| (count / (worth + 1)).checked_ilog2());
            (before < after).then(|| extent(number))
        });
        due.collect()
    }

    /// Reserves the memory to fetch `bytes` that no read needs yet, if that is free.
    pub(super) fn reserve_whole(&self, bytes: u64) -> Option<(SemaphorePermit<'_>, Share)> {
        let permit = self.whole_sections.running.try_acquire_many(bytes.try_into().ok()?).ok()?;
        let share = self.memory.share(Part::Queries);
        // Evicting it would free nothing, since no task listens for that.
        share.settle();
        // The response, and the blocks that are copied from it.
        share.hold_if_free(2 * bytes).then_some((permit, share))
    }
}
