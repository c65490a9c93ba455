//! Rate limits per stream, and the measurements that find hot streams and streams that are behind.

use std::{
    collections::HashMap,
    hash::{BuildHasher, BuildHasherDefault, Hasher, RandomState},
    time::Duration,
};

use parking_lot::Mutex;
use skald_limits::{Limits, RateLimiter};
use skald_model::{Labels, TenantId, Timestamp};

/// Maximum number of tracked streams. When the table is full, idle streams are evicted. If none is idle, a new stream
/// is treated as slow and is not sharded.
const STREAMS_MAX: usize = 200_000;

/// Idle time after which a stream may be evicted. It then restarts with an average of zero.
const IDLE_NS: i64 = 60 * 1_000_000_000;

/// Minimum interval between evictions, each of which scans all streams.
const SWEEP_NS: i64 = 1_000_000_000;

/// Time constant of a stream's moving average.
const AVERAGE_NS: f64 = 10.0 * 1e9;

/// Maximum rate of one shard, in bytes per second (Loki's `desired_rate`). A faster stream is sharded, because it would
/// fill one ingester's memtables while the others are idle.
const SHARD_RATE_MAX: u64 = 1536 << 10;

/// After a push older than `catch_up.min_age`, a stream's lines are backlog for this long, unless they are younger than
/// [`CAUGHT_UP_AGE`]. Otherwise the last `min_age` of a backlog would hit the limits for fresh lines all at once.
const CATCHING_UP: Duration = Duration::from_mins(5);

/// Twice the time for which agents usually collect a batch.
const CAUGHT_UP_AGE: Duration = Duration::from_secs(2);

/// Decision for one stream of one push.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StreamVerdict {
    /// Rejected by the rate limit. Retryable.
    Limited,
    /// Accepted, and spread over this many shards (1 means unsharded).
    Shards(u32),
    /// Accepted as backlog, to which the stream's limit does not apply, and spread over this many shards.
    Backlog(u32),
}

/// Rates of streams, as measured by this distributor.
#[derive(Debug, Default)]
pub(crate) struct StreamRates {
    table: Mutex<StreamTable>,
    hasher: RandomState,
}

#[derive(Debug, Default)]
struct StreamTable {
    /// Keyed by a hash of tenant and stream. Colliding streams would share a rate. Among a million streams, the chance
    /// of any collision is one in thirty million.
    streams: HashMap<u64, StreamRate, BuildHasherDefault<IdentityHasher>>,
    swept: Option<Timestamp>,
}

/// Hasher for keys that are already hashes.
#[derive(Debug, Default)]
struct IdentityHasher(u64);

impl Hasher for IdentityHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, _: &[u8]) {
        unreachable!("the keys are numbers of 64 bits")
    }

    fn write_u64(&mut self, hash: u64) {
        self.0 = hash;
    }
}

impl StreamTable {
    /// Returns the entry of a stream, or `None` if the stream is new and the table is full.
    fn stream(&mut self, key: u64, now: Timestamp, new: impl FnOnce() -> StreamRate) -> Option<&mut StreamRate> {
        if self.streams.len() >= STREAMS_MAX && !self.streams.contains_key(&key) {
            let since = |at: Timestamp| now.as_nanos().saturating_sub(at.as_nanos());
            if self.swept.is_none_or(|at| since(at) >= SWEEP_NS) {
                self.streams.retain(|_, stream| since(stream.at) < IDLE_NS);
                self.swept = Some(now);
            }
            if self.streams.len() >= STREAMS_MAX {
                return None;
            }
        }
        Some(self.streams.entry(key).or_insert_with(new))
    }
}

#[derive(Debug)]
struct StreamRate {
    /// Bytes per second, averaged.
    average: f64,
    at: Timestamp,
    limiter: RateLimiter,
    /// End of [`CATCHING_UP`].
    behind_until: Timestamp,
}

impl StreamRate {
    fn new(rate: f64, burst: f64, now: Timestamp) -> Self {
        Self { average: 0.0, at: now, limiter: RateLimiter::new(rate, burst, now), behind_until: Timestamp::MIN }
    }
}

impl StreamRates {
    /// Adds `bytes` to the rate of the stream `labels`, whose newest line is at `newest`, and returns the decision.
    pub(crate) fn admit(
        &self,
        tenant: &TenantId,
        labels: &Labels,
        bytes: u64,
        newest: Timestamp,
        limits: &Limits,
        now: Timestamp,
    ) -> StreamVerdict {
        let rate_max = limits.per_stream_rate_limit.0 as f64;
        let burst = limits.per_stream_rate_limit_burst.0 as f64;
        let key = self.hasher.hash_one((tenant.as_str(), labels.hash64()));
        let is_older = |age| limits.catch_up.enabled && newest < now.earlier_by(age);
        let is_old = is_older(limits.catch_up.min_age.0);
        let mut table = self.table.lock();
        let Some(stream) = table.stream(key, now, || StreamRate::new(rate_max, burst, now)) else {
            return if is_old { StreamVerdict::Backlog(1) } else { StreamVerdict::Shards(1) };
        };
        let elapsed = now.as_nanos().saturating_sub(stream.at.as_nanos()).max(0) as f64;
        let step = bytes as f64 / (AVERAGE_NS / 1e9);
        stream.average = stream.average * (-elapsed / AVERAGE_NS).exp() + step;
        stream.at = now;
        // The average jumps at each push and decays until the next, so the rate is in the middle of the jump.
        let shards = shards_for(stream.average - step / 2.0, limits);
        if is_old {
            stream.behind_until = now.later_by(CATCHING_UP);
        }
        if is_old || (now < stream.behind_until && is_older(CAUGHT_UP_AGE)) {
            return StreamVerdict::Backlog(shards);
        }
        if stream.limiter.rate() != rate_max || stream.limiter.burst() != burst {
            stream.limiter.set(rate_max, burst, now);
        }
        // The limit applies to each shard separately. The average lags behind a stream that speeds up, so this push also
        // counts as a second's worth: a large push must not be rejected for lack of shards.
        let share = bytes.div_ceil(u64::from(shards_for(stream.average + bytes as f64, limits)));
        match rate_max == 0.0 || burst == 0.0 || stream.limiter.allow(now, share) {
            true => StreamVerdict::Shards(shards),
            false => StreamVerdict::Limited,
        }
    }
}

/// Number of shards for a stream of `rate` bytes per second.
fn shards_for(rate: f64, limits: &Limits) -> u32 {
    match limits.shard_streams.enabled {
        true => (rate / shard_rate(limits)).ceil().clamp(1.0, f64::from(u16::MAX)) as u32,
        false => 1,
    }
}

/// Target rate of one shard: at most half the stream limit, so that a stream is sharded before it is rejected.
fn shard_rate(limits: &Limits) -> f64 {
    match limits.per_stream_rate_limit.0 {
        0 => SHARD_RATE_MAX as f64,
        limit => (limit as f64 / 2.0).min(SHARD_RATE_MAX as f64),
    }
}

#[cfg(test)]
mod tests {
    use skald_limits::{ByteSize, ShardStreams};

    use super::*;

    const SECOND: i64 = 1_000_000_000;

    #[test]
    fn a_hot_stream_is_split_and_cools_down() {
        let limits = Limits {
            per_stream_rate_limit: ByteSize(200),
            per_stream_rate_limit_burst: ByteSize::mib(1),
            ..Limits::default()
        };
        let rates = StreamRates::default();
        let tenant = TenantId::new("a").expect("valid");
        let labels = Labels::from_pairs([("app", "x")]);
        let at = |second: i64, bytes| {
            let now = Timestamp(second * SECOND);
            rates.admit(&tenant, &labels, bytes, now, &limits, now)
        };
        assert_eq!(at(0, 50), StreamVerdict::Shards(1));
        for second in 1..60 {
            at(second, 350);
        }
        assert_eq!(at(60, 350), StreamVerdict::Shards(4));
        assert_eq!(at(600, 50), StreamVerdict::Shards(1));
    }

    #[test]
    fn the_rate_decides_the_split_whatever_the_size_of_pushes() {
        let limits = Limits::default();
        let tenant = TenantId::new("a").expect("valid");
        let labels = Labels::from_pairs([("app", "x")]);
        for (kib_per_second, expect) in [(700, 1), (1500, 1), (1570, 2), (3000, 2), (3150, 3), (7000, 5)] {
            for push_kib in [256, 1024, 4096] {
                let rates = StreamRates::default();
                let mut most = 0;
                for push in 0..60 * kib_per_second / push_kib {
                    let now = Timestamp(push * push_kib * SECOND / kib_per_second);
                    match rates.admit(&tenant, &labels, push_kib as u64 * 1024, now, &limits, now) {
                        StreamVerdict::Shards(shards) => most = most.max(shards),
                        other => panic!("{other:?} at {kib_per_second} KiB/s in pushes of {push_kib} KiB"),
                    }
                }
                assert_eq!(most, expect, "{kib_per_second} KiB/s in pushes of {push_kib} KiB");
            }
        }
    }

    #[test]
    fn a_full_table_keeps_tracked_streams_and_evicts_idle_ones() {
        let mut table = StreamTable::default();
        let mut at = |key: u64, second: i64| {
            let now = Timestamp(second * SECOND);
            let stream = table.stream(key, now, || StreamRate::new(1.0, 1.0, now));
            stream.map(|stream| stream.at = now).is_some()
        };
        let full = STREAMS_MAX as u64;
        assert!((0..full).all(|key| at(key, 0)));
        assert_eq!((at(full, 1), at(7, 59), at(full, 59)), (false, true, false));
        assert_eq!((at(full, 61), at(7, 61)), (true, true), "all but one were idle for a minute");
    }

    #[test]
    fn a_stream_has_its_own_limit_except_for_backlog() {
        let limits = Limits {
            shard_streams: ShardStreams { enabled: false },
            per_stream_rate_limit: ByteSize(10),
            per_stream_rate_limit_burst: ByteSize(100),
            ..Limits::default()
        };
        let rates = StreamRates::default();
        let tenant = TenantId::new("a").expect("valid");
        let labels = Labels::from_pairs([("app", "x")]);
        use StreamVerdict::{Backlog, Limited, Shards};
        // (second, bytes, age of the newest line in seconds, verdict)
        for (second, bytes, age, expect) in [
            (0, 100, 0, Shards(1)),
            (0, 1, 60, Limited),
            (1, 101, 0, Limited),
            (1, 101, 61, Backlog(1)),
            // The end of a backlog is younger than `catch_up.min_age`.
            (2, 101, 3, Backlog(1)),
            (2, 20, 1, Shards(1)),
            // Above the burst.
            (301, 150, 3, Shards(1)),
            (306, 1, 0, Limited),
            (307, 10, 0, Shards(1)),
        ] {
            let (newest, now) = (Timestamp::from_secs(second - age), Timestamp::from_secs(second));
            assert_eq!(rates.admit(&tenant, &labels, bytes, newest, &limits, now), expect, "{second} {bytes} {age}");
        }
    }
}
