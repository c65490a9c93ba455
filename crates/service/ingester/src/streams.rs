//! Active streams per tenant, for enforcing the stream limit.
//!
//! A stream is active if it has received rows recently, even if they have been flushed, so the count does not drop at
//! every flush. Streams are known by hashes: their labels would take half a kilobyte each, which no flush frees.

mod limit;

use std::{
    hash::{BuildHasher, Hash, Hasher},
    num::NonZeroU64,
};

use hashbrown::{DefaultHashBuilder, HashMap, HashTable};
use parking_lot::Mutex;
use skald_model::{Labels, TenantId};

pub(crate) use self::limit::StreamLimit;

/// The active streams of all tenants.
#[derive(Default)]
pub(crate) struct Streams {
    tenants: Mutex<HashMap<TenantId, Active>>,
    /// Clients can choose the hashes of label sets, so those are hashed again.
    hasher: DefaultHashBuilder,
}

/// The active streams of one tenant.
#[derive(Default)]
struct Active {
    streams: HashTable<Stream>,
    /// A version of the placement, and the number of `streams` that it puts here. `None` until they are counted again.
    placed: Option<(u64, usize)>,
}

impl Active {
    /// Returns whether the streams with the hashes `new` are within `limit`. If so, the caller must insert them.
    fn reserve(&mut self, new: &[u64], limit: Option<&StreamLimit>) -> bool {
        let total = self.streams.len() + new.len();
        if limit.is_some_and(|limit| total > limit.global) {
            return false;
        }
        let Some(limit) = limit.filter(|limit| total > limit.local()) else {
            self.placed = None;
            return true;
        };
        let version = limit.placement_version();
        let before = match self.placed {
            Some((counted_in, count)) if counted_in == version => count,
            _ => self.streams.iter().filter(|stream| limit.counts(stream.hash)).count(),
        };
        let after = before + new.iter().filter(|&&hash| limit.counts(hash)).count();
        let fits = after == before || after <= limit.local();
        self.placed = Some((version, if fits { after } else { before }));
        fits
    }
}

struct Stream {
    /// [`Labels::hash64`].
    hash: u64,
    /// See [`Streams::fingerprint`]. `None` while the stream has only been in standby frames.
    fingerprint: Option<NonZeroU64>,
    last_ns: i64,
}

impl Stream {
    fn is(&self, hash: u64, fingerprint: NonZeroU64) -> bool {
        self.hash == hash && self.fingerprint.is_none_or(|known| known == fingerprint)
    }
}

impl Streams {
    /// Returns for each stream of a push whether it is admitted, and the number of new streams.
    pub(crate) fn admit<'a>(
        &self,
        tenant: &TenantId,
        streams: impl Iterator<Item = &'a Labels>,
        limit: Option<&StreamLimit>,
        now_ns: i64,
    ) -> (Vec<bool>, u64) {
        let streams: Vec<_> = streams.map(|labels| (labels.hash64(), self.fingerprint(labels))).collect();
        let mut tenants = self.tenants.lock();
        let active = tenants.entry_ref(tenant).or_default();
        let mut created = 0;
        let admitted = streams.into_iter().map(|(hash, fingerprint)| {
            let known = active.streams.find_mut(self.hasher.hash_one(hash), |stream| stream.is(hash, fingerprint));
            if let Some(stream) = known {
                stream.last_ns = now_ns;
                stream.fingerprint = Some(fingerprint);
                return true;
            }
            if !active.reserve(&[hash], limit) {
                return false;
            }
            created += 1;
            self.insert(active, Stream { hash, fingerprint: Some(fingerprint), last_ns: now_ns });
            true
        });
        (admitted.collect(), created)
    }

    /// Admits all streams of a standby frame and returns the number of new ones, or admits no new one if they would
    /// exceed `limit`.
    pub(crate) fn admit_hashes(
        &self,
        tenant: &TenantId,
        hashes: impl Iterator<Item = u64>,
        limit: Option<&StreamLimit>,
        now_ns: i64,
    ) -> Option<u64> {
        let mut tenants = self.tenants.lock();
        let active = tenants.entry_ref(tenant).or_default();
        let mut new = Vec::new();
        for hash in hashes {
            match active.streams.find_mut(self.hasher.hash_one(hash), |stream| stream.hash == hash) {
                Some(stream) => stream.last_ns = now_ns,
                None => new.push(hash),
            }
        }
        new.sort_unstable();
        new.dedup();
        if !new.is_empty() && !active.reserve(&new, limit) {
            return None;
        }
        for &hash in &new {
            self.insert(active, Stream { hash, fingerprint: None, last_ns: now_ns });
        }
        Some(new.len() as u64)
    }

    /// Returns a hash of `labels` that clients cannot choose, so that they cannot pass many streams off as one.
    fn fingerprint(&self, labels: &Labels) -> NonZeroU64 {
        let mut hasher = self.hasher.build_hasher();
        labels.iter().for_each(|pair| pair.hash(&mut hasher));
        NonZeroU64::MIN | hasher.finish()
    }

    fn insert(&self, active: &mut Active, stream: Stream) {
        active
            .streams
            .insert_unique(self.hasher.hash_one(stream.hash), stream, |other| self.hasher.hash_one(other.hash));
    }

    /// Removes streams whose last rows arrived before `before_ns`. Returns the numbers of removed and remaining streams
    /// per tenant.
    pub(crate) fn expire(&self, before_ns: i64) -> Vec<(TenantId, u64, usize)> {
        let mut tenants = self.tenants.lock();
        let mut report = Vec::with_capacity(tenants.len());
        tenants.retain(|tenant, Active { streams, placed }| {
            let count_before = streams.len();
            streams.retain(|stream| stream.last_ns >= before_ns);
            report.push((tenant.clone(), (count_before - streams.len()) as u64, streams.len()));
            if streams.len() < count_before {
                *placed = None;
            }
            if streams.capacity() > 4 * streams.len() {
                streams.shrink_to_fit(|stream| self.hasher.hash_one(stream.hash));
            }
            !streams.is_empty()
        });
        report
    }
}

#[cfg(test)]
mod tests;
