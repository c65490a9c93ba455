//! Active streams per tenant, for enforcing the stream limit.
//!
//! A stream is active if it has received rows recently, even if they have been flushed, so the count does not drop at
//! every flush. Streams are known by hashes: their labels would take half a kilobyte each, which no flush frees.

use std::{
    hash::{BuildHasher, Hash, Hasher},
    num::NonZeroU64,
    time::Duration,
};

use hashbrown::{DefaultHashBuilder, HashMap, HashTable};
use parking_lot::Mutex;
use skald_model::{Labels, TenantId, Timestamp};

/// The active streams of all tenants.
#[derive(Default)]
pub(crate) struct Streams {
    tenants: Mutex<HashMap<TenantId, HashTable<Stream>>>,
    /// Clients can choose the hashes of label sets, so those are hashed again.
    hasher: DefaultHashBuilder,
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
    pub(crate) fn is_empty(&self) -> bool {
        self.tenants.lock().values().all(HashTable::is_empty)
    }

    /// Returns for each stream of a push whether it is admitted, and the number of new streams.
    ///
    /// A new stream is refused if the tenant already has `limit` active streams. A limit of 0 means unlimited.
    pub(crate) fn admit<'a>(
        &self,
        tenant: &TenantId,
        streams: impl Iterator<Item = &'a Labels>,
        limit: usize,
        now_ns: i64,
    ) -> (Vec<bool>, u64) {
        let streams: Vec<_> = streams.map(|labels| (labels.hash64(), self.fingerprint(labels))).collect();
        let mut tenants = self.tenants.lock();
        let active = tenants.entry_ref(tenant).or_default();
        let mut created = 0;
        let admitted = streams.into_iter().map(|(hash, fingerprint)| {
            if let Some(stream) = active.find_mut(self.hasher.hash_one(hash), |stream| stream.is(hash, fingerprint)) {
                stream.last_ns = now_ns;
                stream.fingerprint = Some(fingerprint);
                return true;
            }
            if limit > 0 && active.len() >= limit {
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
        limit: usize,
        now_ns: i64,
    ) -> Option<u64> {
        let mut tenants = self.tenants.lock();
        let active = tenants.entry_ref(tenant).or_default();
        let mut new = Vec::new();
        for hash in hashes {
            match active.find_mut(self.hasher.hash_one(hash), |stream| stream.hash == hash) {
                Some(stream) => stream.last_ns = now_ns,
                None => new.push(hash),
            }
        }
        new.sort_unstable();
        new.dedup();
        if limit > 0 && new.len() > limit.saturating_sub(active.len()) {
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

    fn insert(&self, active: &mut HashTable<Stream>, stream: Stream) {
        active.insert_unique(self.hasher.hash_one(stream.hash), stream, |other| self.hasher.hash_one(other.hash));
    }

    /// Removes streams whose last rows arrived before `before_ns`. Returns the numbers of removed and remaining streams
    /// per tenant.
    pub(crate) fn expire(&self, before_ns: i64) -> Vec<(TenantId, u64, usize)> {
        let mut tenants = self.tenants.lock();
        let mut report = Vec::with_capacity(tenants.len());
        tenants.retain(|tenant, active| {
            let count_before = active.len();
            active.retain(|stream| stream.last_ns >= before_ns);
            report.push((tenant.clone(), (count_before - active.len()) as u64, active.len()));
            if active.capacity() > 4 * active.len() {
                active.shrink_to_fit(|stream| self.hasher.hash_one(stream.hash));
            }
            !active.is_empty()
        });
        report
    }
}

/// Tells whether this ingester may still count streams that have moved to other ingesters.
#[derive(Default)]
pub(crate) struct Moves(Mutex<Placement>);

#[derive(Default)]
struct Placement {
    version: Option<u64>,
    /// Time at which the streams of earlier placements are no longer active.
    overlap_end_ns: i64,
}

impl Moves {
    /// Notes the [version of the placement](skald_ring::RingView::placement_version). A stream stays active for `idle`.
    pub(crate) fn observe(&self, version: Option<u64>, has_streams: bool, now_ns: i64, idle: Duration) {
        /// Distributors hear of a change at different times, and idle streams are removed only now and then.
        const MARGIN: Duration = Duration::from_secs(300);
        let mut placement = self.0.lock();
        if version.is_none() || version != placement.version && has_streams {
            placement.overlap_end_ns = Timestamp(now_ns).later_by(idle + MARGIN).0;
        }
        placement.version = version;
    }

    /// The number of placements whose streams may be active. Moved streams must not be refused as too many.
    pub(crate) fn placements(&self, now_ns: i64) -> usize {
        if now_ns < self.0.lock().overlap_end_ns { 2 } else { 1 }
    }
}

/// This ingester's share of a tenant's `global` stream limit (0 means unlimited). Each stream is stored on `replicas`
/// of the `shard` ingesters that receive the tenant's rows.
pub(crate) fn local_limit(global: u64, replicas: usize, shard: usize) -> usize {
    if global == 0 {
        return 0;
    }
    let local = global.saturating_mul(replicas as u64).div_ceil(shard.max(1) as u64);
    usize::try_from(local.min(global)).unwrap_or(usize::MAX).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_counts_active_streams_only() {
        let streams = Streams::default();
        let tenant = TenantId::new("t").unwrap();
        let labels = |v: &str| Labels::from_pairs([("app", v)]);
        let admit = |names: &[&str], now| {
            let pushed: Vec<Labels> = names.iter().map(|n| labels(n)).collect();
            streams.admit(&tenant, pushed.iter(), 2, now)
        };
        assert_eq!(admit(&["a", "b", "c"], 1), (vec![true, true, false], 2));
        assert_eq!(admit(&["b", "c"], 5), (vec![true, false], 0));
        assert_eq!(streams.expire(5), [(tenant.clone(), 1, 1)]);
        assert_eq!(admit(&["c", "a"], 6), (vec![true, false], 1));
        assert_eq!(streams.expire(7), [(tenant.clone(), 2, 0)]);
    }

    #[test]
    fn a_stream_counts_once_whether_it_is_owned_or_in_standby_frames() {
        let streams = Streams::default();
        let tenant = TenantId::new("t").unwrap();
        let [a, b, c] = ["a", "b", "c"].map(|app| Labels::from_pairs([("app", app)]));
        assert_eq!(streams.admit(&tenant, [&a].into_iter(), 2, 1).1, 1);
        for (frame, limit, created) in [([&a, &b, &c], 2, None), ([&a, &b, &b], 2, Some(1)), ([&a, &b, &b], 1, Some(0))]
        {
            assert_eq!(streams.admit_hashes(&tenant, frame.into_iter().map(Labels::hash64), limit, 2), created);
        }
        assert_eq!(streams.admit(&tenant, [&b, &c].into_iter(), 2, 3), (vec![true, false], 0));
        assert_eq!(streams.expire(2), [(tenant, 0, 2)]);
    }

    #[test]
    fn shares_of_the_global_limit() {
        for (global, replicas, shard, expect) in
            [(0, 3, 3, 0), (5000, 3, 3, 5000), (5000, 3, 10, 1500), (5000, 1, 3, 1667), (1, 1, 100, 1), (10, 3, 0, 10)]
        {
            assert_eq!(local_limit(global, replicas, shard), expect, "{global} {replicas} {shard}");
        }
    }

    #[test]
    fn two_placements_count_until_the_moved_streams_are_idle() {
        const MINUTE: i64 = 60_000_000_000;
        let moves = Moves::default();
        let steps = [
            (0, Some(0), 1),
            (1, Some(1), 2),
            (35, Some(1), 2),
            (36, Some(1), 1),
            (40, Some(2), 2),
            (80, None, 2),
            (200, None, 2),
        ];
        for (minute, version, expect) in steps {
            moves.observe(version, minute > 0, minute * MINUTE, Duration::from_secs(1800));
            assert_eq!(moves.placements(minute * MINUTE), expect, "minute {minute}");
        }
    }
}
