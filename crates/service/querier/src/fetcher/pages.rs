//! Reads the bytes of pages: first from the cache, and then the rest from the bucket or an ingester.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use skald_blob::{RANGE_JOIN_BYTES_MAX, RANGE_JOIN_GAP_BYTES, join_ranges, slice_joined};
use skald_cache::{PAGE_KIND, cache_key};
use skald_model::TenantId;

use super::{
    Fetcher, Object,
    flights::Unit,
    range_text,
    units::{Units, total_bytes},
};
use crate::{cost::TaskCost, error::Failure};

/// A read of ranges that has been looked up in the cache.
pub(crate) struct Lookup<'a> {
    fetcher: &'a Fetcher,
    cost: &'a Arc<TaskCost>,
    tenant: &'a TenantId,
    object: Object<'a>,
    kind: Units,
    ranges: &'a [Range<u64>],
    units: Vec<Range<u64>>,
    /// The value of each unit, if the cache has it.
    found: Vec<Option<Bytes>>,
    /// The units to fetch: those that the cache lacks, then any for other tasks.
    missing: Vec<Unit>,
}

impl Fetcher {
    /// Begins to read `ranges` of pages.
    pub(crate) async fn look_up<'a>(
        &'a self,
        cost: &'a Arc<TaskCost>,
        tenant: &'a TenantId,
        object: Object<'a>,
        kind: Units,
        ranges: &'a [Range<u64>],
    ) -> Lookup<'a> {
        let units = kind.covering(ranges);
        let keys: Vec<String> = units.iter().map(|unit| unit_key(&kind, tenant, &object, unit)).collect();
        cost.page_cache.requested(keys.len() as u64);
        let cached = self.cache_for(&object).get_many(&keys).await;
        let mut found = Vec::with_capacity(units.len());
        let mut missing = Vec::new();
        for ((unit, key), hit) in units.iter().zip(keys).zip(cached) {
            hit.iter().for_each(|hit| cost.found(&cost.page_cache, hit.tier, hit.value.len() as u64));
            let value = hit.map(|hit| hit.value).or_else(|| unit.is_empty().then(Bytes::new));
            if value.is_none() {
                missing.push((unit.clone(), key));
            }
            found.push(value);
        }
        Lookup { fetcher: self, cost, tenant, object, kind, ranges, units, found, missing }
    }
}

fn unit_key(kind: &Units, tenant: &TenantId, object: &Object<'_>, unit: &Range<u64>) -> String {
    let key_kind = if matches!(kind, Units::IndexParts) { "index" } else { PAGE_KIND };
    cache_key(key_kind, tenant.as_str(), object.name, &range_text(unit))
}

impl Lookup<'_> {
    /// Also fetches and caches up to `factor` times as many bytes between the missing ones, which other tasks will need.
    pub(crate) fn with_gaps(mut self, factor: u64) -> Self {
        for block in self.kind.between(&self.missing_ranges(), factor) {
            // Blocks that were found may lie between missing ones.
            if self.units.binary_search_by_key(&block.start, |unit| unit.start).is_err() {
                let key = unit_key(&self.kind, self.tenant, &self.object, &block);
                self.missing.push((block, key));
            }
        }
        self
    }

    /// Returns the bytes that the result will keep in memory.
    pub(crate) fn held_bytes(&self) -> u64 {
        total_bytes(&self.units)
    }

    /// Returns the bytes that must be transferred, with the gaps between them.
    pub(crate) fn missing_bytes(&self) -> u64 {
        let mut ranges = self.missing_ranges();
        ranges.sort_unstable_by_key(|range| range.start);
        total_bytes(&self.kind.requests(&ranges))
    }

    /// Returns the bytes of the ranges, in their order. All requests are sent at once.
    pub(crate) async fn finish(self) -> Result<Vec<Bytes>, Failure> {
        let mut fetched = self.fetch_missing().await?.into_iter();
        let values = self.found.into_iter().map(|value| value.or_else(|| fetched.next()));
        let values = values.collect::<Option<_>>();
        let values = values.ok_or_else(|| Failure::internal("the bucket gave fewer ranges than asked"))?;
        Ok(self.kind.cut(self.ranges, &self.units, values))
    }

    fn missing_ranges(&self) -> Vec<Range<u64>> {
        self.missing.iter().map(|(range, _)| range.clone()).collect()
    }

    async fn fetch_missing(&self) -> Result<Vec<Bytes>, Failure> {
        let Self { fetcher, cost, tenant, object, .. } = self;
        let ranges = self.missing_ranges();
        if ranges.is_empty() {
            return Ok(Vec::new());
        }
        if object.ingester.is_none() && object.small_section(&ranges).is_none() {
            return fetcher.flights.fetch(cost, object.name, &self.kind, &self.missing).await;
        }
        // An ingester takes all ranges in one request.
        let gap = if object.ingester.is_some() { 0 } else { RANGE_JOIN_GAP_BYTES };
        let requests = join_ranges(&ranges, gap, RANGE_JOIN_BYTES_MAX);
        let parts = fetcher.read_parts(cost, tenant, object, &requests).await?;
        let mut values = slice_joined(&ranges, &requests, &parts);
        for (value, (_, key)) in values.iter_mut().zip(&self.missing) {
            // Copy, because a cached slice would keep the whole buffer alive.
            *value = Bytes::copy_from_slice(value);
            cost.page_cache.stored(value.len() as u64);
            fetcher.cache_for(object).put(key, value.clone()).await;
        }
        Ok(values)
    }
}
