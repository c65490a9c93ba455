//! Reads ranges of an object: first from the cache, and then the rest from the bucket or an ingester.
//!
//! The bytes are cached in blocks, which all queries share. If the ranges fill little of their blocks, as those of a few wide
//! pages do, only they are fetched, and each part of the read is cached as one value.

use std::{borrow::Cow, ops::Range, sync::Arc};

use bytes::Bytes;
use skald_blob::slice_joined;
use skald_cache::{PAGE_KIND, cache_key};
use skald_model::TenantId;
use skald_planner::total_bytes;
use xxhash_rust::xxh3::xxh3_64;

use super::{
    Fetcher, Object, Region,
    blocks::{self, Block},
    flights::Unit,
    range_text,
    regions::RegionKind,
};
use crate::{cost::TaskCost, error::Failure};

/// A read of one object.
pub(crate) struct Read<'a> {
    pub(crate) cost: &'a Arc<TaskCost>,
    pub(crate) tenant: &'a TenantId,
    pub(crate) object: Object<'a>,
    /// The region that has all its ranges. Without one, the bytes are cached by their place in the object.
    pub(crate) region: Option<Region>,
    /// The kind of its values in the cache.
    pub(crate) kind: &'static str,
    /// The area that is cached in blocks. Without one, the ranges are always fetched as they are.
    pub(crate) area: Option<Range<u64>>,
    /// Its ranges, in the parts that a later read may ask for again, such as those of one page.
    pub(crate) parts: Vec<&'a [Range<u64>]>,
    /// See [`StoreCost::requests`](skald_planner::StoreCost::requests).
    pub(crate) other_readers: u64,
}

/// A read that has been looked up in the cache.
pub(crate) struct Lookup<'a> {
    fetcher: &'a Fetcher,
    read: Read<'a>,
    /// The region's or the object's name in the cache, and the offset from which its keys count.
    name: Cow<'a, str>,
    origin: u64,
    /// Whether missing ranges are fetched without the rest of their blocks.
    is_exact: bool,
    /// By part, its value if the cache has it.
    parts: Vec<Option<Bytes>>,
    /// The blocks that cover the other parts.
    blocks: Vec<Block>,
    /// The blocks or ranges to fetch, in the order of the read. Blocks that only other reads need come last.
    missing: Vec<Range<u64>>,
}

impl Fetcher {
    /// Begins a read.
    pub(crate) async fn look_up<'a>(&'a self, mut read: Read<'a>) -> Lookup<'a> {
        // A section that is fetched whole must serve all kinds of reads, so they share their blocks.
        if let Some(Region { range, kind: RegionKind::RecentData, .. }) = &read.region {
            (read.kind, read.area) = (PAGE_KIND, Some(range.clone()));
        }
        let (name, origin) = match &read.region {
            Some(region) => (Cow::Owned(region.name()), region.range.start),
            None => (Cow::Borrowed(read.object.name), 0),
        };
        let all = read.area.as_ref().map(|area| read.object.blocks(area, read.parts.iter().copied().flatten()));
        let needed_bytes = read.parts.iter().copied().map(total_bytes).sum::<u64>() * (1 + read.other_readers);
        let is_exact = all.as_ref().is_none_or(|blocks| blocks::are_wasteful(blocks, needed_bytes));
        let (parts, blocks, missing) = (Vec::new(), Vec::new(), Vec::new());
        let mut lookup = Lookup { fetcher: self, read, name, origin, is_exact, parts, blocks, missing };
        match all {
            Some(blocks) if !is_exact => lookup.find_blocks(blocks).await,
            _ => lookup.find_parts().await,
        }
        lookup
    }
}

impl<'a> Lookup<'a> {
    /// Returns the bytes that the result will keep in memory.
    pub(crate) fn held_bytes(&self) -> u64 {
        let blocks = self.blocks.iter().filter(|(_, value)| value.is_some() || !self.is_exact);
        let parts = self.read.parts.iter().copied().filter(|_| self.is_exact).map(total_bytes);
        blocks.map(|(block, _)| block.end - block.start).chain(parts).sum()
    }

    /// Returns the bytes that must be transferred, with the gaps between them.
    pub(crate) fn missing_bytes(&self) -> u64 {
        total_bytes(&self.fetcher.cost_of(&self.read.object).requests(&self.missing, 0))
    }

    /// Returns the bytes of each range, in their order. All requests are sent at once.
    pub(crate) async fn finish(mut self) -> Result<Vec<Bytes>, Failure> {
        let holds_only_parts = self.is_exact;
        let _memory = self.add_due_extents().await;
        let mut fetched = self.fetch_missing().await?.into_iter();
        if !self.is_exact {
            self.blocks.iter_mut().filter(|(_, value)| value.is_none()).for_each(|(_, value)| *value = fetched.next());
        }
        let mut values = Vec::new();
        for (position, &ranges) in self.read.parts.iter().enumerate() {
            if let Some(Some(part)) = self.parts.get_mut(position) {
                // A cache may have returned a value of the wrong length.
                values.extend(
                    ranges.iter().map(|range| part.split_to(part.len().min((range.end - range.start) as usize))),
                );
                continue;
            }
            let (first, unused) = (values.len(), fetched.len());
            for range in ranges {
                let value = self.in_blocks(range).or_else(|| fetched.next());
                values.push(value.ok_or_else(|| Failure::internal("the bucket gave fewer ranges than asked"))?);
            }
            if fetched.len() < unused {
                self.put(&self.key(ranges), values[first..].concat().into()).await;
            }
        }
        if holds_only_parts && !self.is_exact {
            // Slices would keep blocks alive that `held_bytes` has not counted.
            values.iter_mut().for_each(|value| *value = Bytes::copy_from_slice(value));
        }
        Ok(values)
    }

    /// Adds all uncached blocks of the extents that it is time to fetch whole. Returns the reservation of their memory.
    async fn add_due_extents(&mut self) -> Option<impl Sized + use<'a>> {
        let (fetcher, Read { region, object, .. }) = (self.fetcher, &self.read);
        let region = region.as_ref()?;
        let extents = fetcher.due_extents(region, &self.missing);
        if extents.is_empty() {
            return None;
        }
        let mut further = object.blocks(&region.range, extents.iter().chain(&self.missing));
        further.retain(|block| !self.has_block(block));
        let mut missing: Vec<_> = self.missing_blocks().collect();
        let added_bytes = total_bytes(&further) + if self.is_exact { total_bytes(&missing) } else { 0 };
        let memory = fetcher.reserve_whole(added_bytes)?;
        let keys: Vec<_> = further.chunks(1).map(|block| self.key(block)).collect();
        let cached = fetcher.cache_for(object).get_many(&keys).await;
        missing.extend(further.into_iter().zip(cached).filter(|(_, hit)| hit.is_none()).map(|(block, _)| block));
        (self.missing, self.is_exact) = (missing, false);
        Some(memory)
    }

    fn has_block(&self, block: &Range<u64>) -> bool {
        self.blocks.binary_search_by_key(&block.start, |(own, _)| own.start).is_ok()
    }

    fn missing_blocks(&self) -> impl Iterator<Item = Range<u64>> {
        self.blocks.iter().filter(|(_, value)| value.is_none()).map(|(block, _)| block.clone())
    }

    async fn find_blocks(&mut self, blocks: Vec<Range<u64>>) {
        self.get_blocks(blocks).await;
        self.missing = self.missing_blocks().collect();
        let Read { area: Some(area), other_readers: others @ 1.., object, .. } = &self.read else { return };
        let mut between = object.blocks(area, &self.fetcher.cost_of(object).requests(&self.missing, *others));
        between.retain(|block| !self.has_block(block));
        self.missing.extend(between);
    }

    async fn find_parts(&mut self) {
        self.parts = self.get(self.read.parts.iter().map(|ranges| self.key(ranges)).collect()).await;
        let lacking = self.read.parts.iter().zip(&self.parts).filter(|(_, value)| value.is_none());
        let mut ranges: Vec<_> = lacking.flat_map(|(ranges, _)| ranges.iter().cloned()).collect();
        // A scan may have left their blocks.
        if let Some(area) = &self.read.area {
            self.get_blocks(self.read.object.blocks(area, &ranges)).await;
        }
        ranges.retain(|range| self.in_blocks(range).is_none());
        self.missing = ranges;
    }

    fn in_blocks(&self, range: &Range<u64>) -> Option<Bytes> {
        blocks::cut(range, &self.blocks).filter(|_| self.read.area.is_some() || range.is_empty())
    }

    async fn get_blocks(&mut self, blocks: Vec<Range<u64>>) {
        let values = self.get(blocks.chunks(1).map(|block| self.key(block)).collect()).await;
        self.blocks = blocks.into_iter().zip(values).collect();
    }

    async fn get(&self, keys: Vec<String>) -> Vec<Option<Bytes>> {
        if keys.is_empty() {
            return Vec::new();
        }
        let Read { cost, object, .. } = &self.read;
        cost.page_cache.requested(keys.len() as u64);
        let found = self.fetcher.cache_for(object).get_many(&keys).await;
        found.iter().flatten().for_each(|hit| cost.found(&cost.page_cache, hit.tier, hit.value.len() as u64));
        found.into_iter().map(|hit| Some(hit?.value)).collect()
    }

    async fn put(&self, key: &str, value: Bytes) {
        self.read.cost.page_cache.stored(value.len() as u64);
        self.fetcher.cache_for(&self.read.object).put(key, value).await;
    }

    /// Returns the key of the value that has the bytes of `ranges`.
    fn key(&self, ranges: &[Range<u64>]) -> String {
        // Only an empty range can lie before the origin.
        let relative =
            |range: &Range<u64>| range.start.saturating_sub(self.origin)..range.end.saturating_sub(self.origin);
        let mut place = ranges.first().map(|range| range_text(&relative(range))).unwrap_or_default();
        if let [_, rest @ ..] = ranges
            && !rest.is_empty()
        {
            let bounds: Vec<u8> = rest
                .iter()
                .map(relative)
                .flat_map(|range| [range.start, range.end])
                .flat_map(u64::to_le_bytes)
                .collect();
            place = format!("{place}+{:016x}", xxh3_64(&bounds));
        }
        cache_key(self.read.kind, self.read.tenant.as_str(), &self.name, &place)
    }

    async fn fetch_missing(&self) -> Result<Vec<Bytes>, Failure> {
        let Self { fetcher, read: Read { cost, object, .. }, missing, .. } = self;
        if missing.is_empty() {
            return Ok(Vec::new());
        }
        let units: Vec<Unit> = missing.chunks(1).map(|range| (range[0].clone(), self.key(range))).collect();
        let store = fetcher.cost_of(object);
        if object.ingester.is_none() {
            return fetcher.flights.fetch(cost, object.name, &store, &units, !self.is_exact).await;
        }
        let requests = store.requests(missing, 0);
        let responses = fetcher.read_object(cost, object, &requests).await?;
        let mut values = slice_joined(missing, &requests, &responses);
        for (value, (_, key)) in values.iter_mut().zip(&units) {
            // Copy, because a slice would keep the whole buffer alive.
            *value = Bytes::copy_from_slice(value);
            if !self.is_exact {
                self.put(key, value.clone()).await;
            }
        }
        Ok(values)
    }
}
