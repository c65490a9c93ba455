//! Reads just the stripes of text filters that a search needs.
//!
//! [`Fetcher::filters`] also fetches the bytes between them, about twenty times as many. That saves requests and serves later
//! searches, but over many large sections it would take longer and evict the cache.

use std::ops::Range;

use bytes::Bytes;
use futures::future::try_join_all;
use skald_blob::{RANGE_JOIN_BYTES_MAX, join_ranges, slice_joined};
use skald_model::TenantId;

use super::{Fetcher, filter_key};
use crate::{cost::TaskCost, error::Failure};

/// Stripes closer than this share a request.
const GAP_BYTES: u64 = 2 << 10;

impl Fetcher {
    /// Returns ascending `ranges` of the text filters in a stored object.
    pub(crate) async fn stripes(
        &self,
        cost: &TaskCost,
        tenant: &TenantId,
        object: &str,
        ranges: &[Range<u64>],
    ) -> Result<Vec<Bytes>, Failure> {
        let requests = join_ranges(ranges, GAP_BYTES, RANGE_JOIN_BYTES_MAX);
        let keys: Vec<String> = requests.iter().map(|range| filter_key(tenant, object, range)).collect();
        cost.page_cache.requested(keys.len() as u64);
        let cached = self.cache.get_many(&keys).await;
        let mut reads = Vec::with_capacity(keys.len());
        for ((range, key), hit) in requests.iter().zip(&keys).zip(cached) {
            reads.push(async move {
                let Some(hit) = hit else { return self.fetch_stripe(cost, object, range, key).await };
                cost.found(&cost.page_cache, hit.tier, hit.value.len() as u64);
                Ok(hit.value)
            });
        }
        let fetched = try_join_all(reads).await?;
        Ok(slice_joined(ranges, &requests, &fetched))
    }

    async fn fetch_stripe(
        &self,
        cost: &TaskCost,
        object: &str,
        range: &Range<u64>,
        key: &str,
    ) -> Result<Bytes, Failure> {
        let _permit = self.small_reads.acquire().await;
        // Copy, because the cache would keep the connection's whole buffer alive.
        let bytes = Bytes::from(self.read(cost, object, std::slice::from_ref(range)).await?.concat());
        cost.page_cache.stored(bytes.len() as u64);
        self.cache.put(key, bytes.clone()).await;
        Ok(bytes)
    }
}
