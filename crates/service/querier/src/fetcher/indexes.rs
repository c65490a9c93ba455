//! Fetches and decodes the head of an index: all of it, unless it has many streams in blocks that are loaded by need.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use skald_cache::cache_key;
use skald_logql::Reservation;
use skald_model::TenantId;
use skald_segment::{IndexSize, SectionEntry, SectionIndex};

use super::{Fetcher, Object, range_text};
use crate::{
    caches::{CachedIndexPart, ContentHash, Decoded, SectionId},
    cost::TaskCost,
    cpu::Compute,
    error::Failure,
};

/// The index of one section, and the task that needs it.
pub(crate) struct IndexRead<'a> {
    pub(crate) cost: &'a Arc<TaskCost>,
    pub(crate) tenant: &'a TenantId,
    pub(crate) object: &'a Object<'a>,
    pub(crate) entry: &'a SectionEntry,
    /// The range to fetch on a miss: its first read, and adjacent ones that are also needed.
    pub(crate) around: Range<u64>,
    /// Grows by the memory of an index that this task decodes, before it does.
    pub(crate) reservation: &'a Reservation,
}

impl Fetcher {
    /// Returns the head of an index. Concurrent callers share one fetch and decode.
    pub(crate) async fn index_head(self: &Arc<Self>, read: IndexRead<'_>) -> Result<Arc<CachedIndexPart>, Failure> {
        let mut was_cached = true;
        let decode = async {
            was_cached = false;
            // Other tasks wait for this head in the cache.
            let _no_pause = self.workers.for_jobs(read.cost.jobs.clone()).prevent_pause();
            Box::pin(self.decode_head(&read)).await
        };
        let section = SectionId::of(read.object.name, read.entry);
        let has_many_streams = read.entry.streams > self.thresholds.whole_streams_max;
        let head = self.caches.indexes.head(section, has_many_streams, read.cost.is_rule(), decode).await?;
        if was_cached {
            let Range { start, end } = self.thresholds.first_read(read.entry);
            read.cost.index_cache.requested(1);
            read.cost.found(&read.cost.index_cache, "memory", end - start);
        }
        Ok(head)
    }

    async fn decode_head(self: &Arc<Self>, read: &IndexRead<'_>) -> Result<Arc<CachedIndexPart>, Failure> {
        let region_len = read.entry.index.end - read.entry.index.start;
        let mut bytes = self.index_bytes(read, self.thresholds.first_read(read.entry), read.around.clone()).await?;
        let mut len = self.thresholds.first_read_bytes;
        let size = loop {
            if let Some(size) = IndexSize::of(read.entry, &bytes)? {
                break size;
            }
            if len >= region_len {
                return Err(Failure::internal("the bucket gave fewer bytes of an index than asked"));
            }
            len = region_len.min(2 * len);
            bytes = self.extend(read, bytes, len).await?;
        };
        let is_whole = bytes.len() as u64 == region_len;
        let decoded_bytes = if is_whole { size.whole_bytes } else { size.head_bytes };
        read.reservation.grow(decoded_bytes.saturating_add(size.head_len))?;
        if size.head_len > bytes.len() as u64 {
            bytes = self.extend(read, bytes, size.head_len).await?;
        }
        let entry = read.entry.clone();
        let workers = Arc::new(self.workers.for_jobs(read.cost.jobs.clone()));
        let job = workers.compute(move |_, _| {
            let decode = if is_whole { SectionIndex::decode } else { SectionIndex::decode_head };
            let index = Arc::new(decode(&entry, &bytes)?);
            Ok(CachedIndexPart::new(Decoded::Head(index, ContentHash::of(&entry, &bytes), Default::default())))
        });
        job.await
    }

    /// Extends a `prefix` of the index region to `len` bytes.
    async fn extend(&self, read: &IndexRead<'_>, prefix: Bytes, len: u64) -> Result<Bytes, Failure> {
        let start = read.entry.index.start;
        let rest = start + prefix.len() as u64..start + len;
        Ok([prefix, self.index_bytes(read, rest.clone(), rest).await?].concat().into())
    }

    /// Returns `region`, for which it fetches `around` on a miss.
    async fn index_bytes(
        &self,
        read: &IndexRead<'_>,
        region: Range<u64>,
        around: Range<u64>,
    ) -> Result<Bytes, Failure> {
        let IndexRead { cost, tenant, object, .. } = *read;
        if object.ingester.is_some() {
            // Copy, because within one process the slice would keep the whole object alive.
            return Ok(self.read_object(cost, object, std::slice::from_ref(&region)).await?.concat().into());
        }
        // Keyed by the object, because only these bytes tell the content of the section.
        let key = cache_key("index", tenant.as_str(), object.name, &range_text(&region));
        let (bucket, neighbours) = (self.bucket.clone(), self.neighbours.clone());
        let (cost_of_fetch, object) = (cost.clone(), object.name.to_owned());
        let read = self.indexes.get_or_fetch(&key, async move {
            let within = (region.start - around.start) as usize..(region.end - around.start) as usize;
            let joined_key = format!("{object}/{}", range_text(&around));
            let fetch = async move { bucket.get(&cost_of_fetch, &object, Some(around)).await };
            let (bytes, _) = neighbours.get_or_fetch(&joined_key, fetch).await?;
            // Copy, because a cached slice would keep the whole buffer alive.
            Ok(if within.len() == bytes.len() { bytes } else { Bytes::copy_from_slice(&bytes[within]) })
        });
        let (bytes, tier) = read.await?;
        cost.index_cache.requested(1);
        match tier {
            Some(tier) => cost.found(&cost.index_cache, tier, bytes.len() as u64),
            None => cost.index_cache.stored(bytes.len() as u64),
        }
        Ok(bytes)
    }
}
