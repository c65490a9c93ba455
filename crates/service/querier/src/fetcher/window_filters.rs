//! Reads the lists and the stripes of window filters.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use futures::future::try_join_all;
use skald_blob::{BlobError, slice_joined};
use skald_cache::{Cache, ReadThrough, TieredCache, cache_key};
use skald_model::{TenantId, Timestamp};
use skald_planner::StoreCost;
use skald_segment::{UnitExtent, UnitList, UnitLookup};

use super::Fetcher;
use crate::{caches::MEMORY_PART, cost::TaskCost, cpu::Compute};

/// Limit on the stripes that one task holds, enough for an identifier in two of the largest units.
const LOOKUP_BYTES_MAX: u64 = 160 << 20;

/// The state of a process's reads of window filters.
pub(crate) struct WindowFilters {
    /// Bytes of stripes that one task may hold.
    pub(crate) lookup_bytes_max: u64,
    /// Let the tasks of a query share their fetches.
    list_reads: ReadThrough<BlobError>,
    stripe_reads: ReadThrough<BlobError>,
}

impl WindowFilters {
    /// Creates the state of a process that may use `memory` bytes.
    pub(super) fn new(cache: Arc<dyn Cache>, memory: u64) -> Self {
        Self {
            lookup_bytes_max: LOOKUP_BYTES_MAX.min(memory / MEMORY_PART),
            list_reads: ReadThrough::new(Arc::new(TieredCache::new(Vec::new()))),
            stripe_reads: ReadThrough::new(cache),
        }
    }
}

/// One request for some extents of a unit.
pub(crate) struct UnitRequest {
    object: String,
    range: Range<u64>,
    key: String,
    extents: Vec<Range<u64>>,
}

impl UnitRequest {
    /// Returns the requests for a `lookup` of a unit in `folder`, in the order of its extents.
    pub(crate) fn plan(tenant: &TenantId, folder: &str, lookup: &UnitLookup, store: &StoreCost) -> Vec<Self> {
        let extents: Vec<&UnitExtent> = lookup.extents().collect();
        let mut requests = Vec::new();
        for of_part in extents.chunk_by(|a, b| a.part == b.part) {
            let object = format!("{folder}{}", lookup.unit().part_name(of_part[0].part));
            let ranges: Vec<_> = of_part.iter().map(|extent| extent.range.clone()).collect();
            for range in store.requests(&ranges, 0) {
                let within = of_part.iter().filter(|extent| range.contains(&extent.range.start));
                // A part may be written again with other content.
                let checksum = within.clone().fold(0u32, |sum, extent| sum.wrapping_add(extent.crc));
                let place = format!("{}-{}-{checksum:08x}", range.start, range.end);
                let key = cache_key("filter", tenant.as_str(), &object, &place);
                let extents = within.map(|extent| extent.range.clone()).collect();
                requests.push(Self { object: object.clone(), range, key, extents });
            }
        }
        requests
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.range.end - self.range.start
    }
}

impl Fetcher {
    /// Returns the list of the units in `folder`, if there is one. A cached one must name the `sections`, or be recent.
    pub(crate) async fn unit_list(
        self: &Arc<Self>,
        cost: &Arc<TaskCost>,
        folder: &str,
        sections: &[u64],
        now: Timestamp,
    ) -> Option<Arc<UnitList>> {
        let is_current = |list: &UnitList| sections.iter().all(|&id| list.names(id));
        if let Some(list) = self.caches.unit_lists.get(folder, now, is_current) {
            return list;
        }
        let object = format!("{folder}{}", UnitList::NAME);
        let (fetcher, cost, name) = (self.clone(), cost.clone(), object.clone());
        let read = async move { fetcher.bucket.get(&cost, &name, None).await };
        let list = match self.window_filters.list_reads.get_or_fetch(&object, read).await {
            Ok((bytes, _)) => self.compute(move |_, _| Ok(UnitList::decode(&bytes))).await.ok()?.map_err(Into::into),
            Err(error) => Err(Box::<dyn std::error::Error + Send + Sync>::from(error)),
        };
        if let Err(error) = &list
            && !matches!(error.downcast_ref(), Some(BlobError::NotFound { .. }))
        {
            tracing::warn!(
                object, %error,
                "a list of window filters (search index) cannot be read; searches are slower but complete"
            );
        }
        let list = list.ok().map(Arc::new);
        self.caches.unit_lists.insert(folder, now, list.clone());
        list
    }

    /// Returns the bytes of the extents of `requests`.
    pub(crate) async fn unit_extents(
        &self,
        cost: &Arc<TaskCost>,
        requests: &[UnitRequest],
    ) -> Result<Vec<Bytes>, BlobError> {
        let reads: Vec<_> = requests.iter().map(|request| self.unit_range(cost, request)).collect();
        let fetched = try_join_all(reads).await?;
        let sliced = requests.iter().zip(fetched).flat_map(|(request, bytes)| {
            slice_joined(&request.extents, std::slice::from_ref(&request.range), &[bytes])
        });
        Ok(sliced.collect())
    }

    /// Has `requests` fetched from the bucket the next time, because their bytes are damaged.
    pub(crate) async fn discard_extents(&self, requests: &[UnitRequest]) {
        for request in requests {
            self.cache.put(&request.key, Bytes::new()).await;
        }
    }

    async fn unit_range(&self, cost: &Arc<TaskCost>, request: &UnitRequest) -> Result<Bytes, BlobError> {
        cost.page_cache.requested(1);
        let read = self.window_filters.stripe_reads.get_or_fetch(&request.key, self.read_unit_range(cost, request));
        match read.await? {
            (bytes, _) if bytes.len() as u64 != request.bytes() => {
                let bytes = self.read_unit_range(cost, request).await?;
                self.cache.put(&request.key, bytes.clone()).await;
                Ok(bytes)
            }
            (bytes, Some(tier)) => {
                cost.found(&cost.page_cache, tier, request.bytes());
                Ok(bytes)
            }
            (bytes, None) => Ok(bytes),
        }
    }

    fn read_unit_range(
        &self,
        cost: &Arc<TaskCost>,
        request: &UnitRequest,
    ) -> impl Future<Output = Result<Bytes, BlobError>> + use<> {
        let (bucket, cost) = (self.bucket.clone(), cost.clone());
        let (object, range) = (request.object.clone(), request.range.clone());
        async move {
            let bytes = bucket.get(&cost, &object, Some(range)).await?;
            cost.page_cache.stored(bytes.len() as u64);
            Ok(bytes)
        }
    }
}
