//! The choice of requests to send twice, and their budget.
//!
//! A query waits for the slowest of its hundreds of reads, which may have lost a packet or met a stalled server. But if
//! a read is slow because all are, a second one makes it worse.

use std::{collections::VecDeque, time::Duration};

use super::{Read, relative_size};
use crate::Class;

/// A read is slow if others are this many times as fast.
const SLOW_FACTOR: f64 = 6.0;
/// Bounds of the time after which a read may be hedged. A shorter delay may be this process's own.
const HEDGE_DELAY_MIN: Duration = Duration::from_millis(400);
const HEDGE_DELAY_MAX: Duration = Duration::from_secs(5);
/// The hedge delay of a read that cannot be compared with others. Buckets usually respond in a tenth of it.
const HEDGE_DELAY_DEFAULT: Duration = Duration::from_secs(2);
/// Number of reads with which a read is compared.
const RECENT_MAX: usize = 32;

/// A hedge is earned by this many answers, or by this many seconds for the sake of quiet processes.
const ANSWERS_PER_HEDGE: f64 = 20.0;
const SECONDS_PER_HEDGE: f64 = 5.0;
const SAVED_MAX: f64 = 16.0;
/// Queries and background work leave these to flushes and the catalog.
const RESERVED: f64 = 4.0;

/// A time range for which a running read was watched.
#[derive(Clone, Copy, Debug)]
pub struct Interval {
    /// Its start.
    pub began_at: Duration,
    /// Its length.
    pub length: Duration,
    /// Bytes that the read has received in it.
    pub own_bytes: u64,
    /// Bytes that all reads of the process have received in it.
    pub all_bytes: u64,
}

#[derive(Debug)]
pub(super) struct Hedges {
    recent: VecDeque<Read>,
    saved: f64,
    counted_at: Duration,
}

impl Hedges {
    pub(super) fn new() -> Self {
        Self { recent: VecDeque::new(), saved: SAVED_MAX, counted_at: Duration::ZERO }
    }

    pub(super) fn observe(&mut self, read: Read) {
        self.recent.truncate(RECENT_MAX - 1);
        self.recent.push_front(read);
    }

    pub(super) fn hedge_delay(&self, bytes: Option<u64>) -> Duration {
        let Some(bytes) = bytes else { return HEDGE_DELAY_DEFAULT };
        if self.recent.is_empty() {
            return HEDGE_DELAY_DEFAULT;
        }
        let seconds: f64 = self.recent.iter().map(|read| read.took.as_secs_f64() / relative_size(read.bytes)).sum();
        let slow = seconds / self.recent.len() as f64 * relative_size(bytes) * SLOW_FACTOR;
        Duration::from_secs_f64(slow.clamp(HEDGE_DELAY_MIN.as_secs_f64(), HEDGE_DELAY_MAX.as_secs_f64()))
    }

    pub(super) fn is_straggler(&self, interval: Interval) -> bool {
        let mut later = self.recent.iter().filter(|read| read.started_at >= interval.began_at + interval.length / 2);
        let is_overtaken = later.any(|read| read.bytes as f64 > interval.own_bytes as f64 * SLOW_FACTOR);

        // All reads together are slower than one usually is, so they do not hold each other up.
        let bytes: u64 = self.recent.iter().map(|read| read.bytes).sum();
        let took: Duration = self.recent.iter().map(|read| read.took).sum();
        let usual_bytes = if took.is_zero() { 0.0 } else { bytes as f64 * interval.length.div_duration_f64(took) };
        is_overtaken || interval.all_bytes as f64 * SLOW_FACTOR <= usual_bytes
    }

    pub(super) fn earn(&mut self) {
        self.saved += 1.0 / ANSWERS_PER_HEDGE;
    }

    pub(super) fn spend(&mut self, class: Class, now: Duration) -> bool {
        let passed = now.saturating_sub(std::mem::replace(&mut self.counted_at, now));
        self.saved = (self.saved + passed.as_secs_f64() / SECONDS_PER_HEDGE).min(SAVED_MAX);
        let reserved = if class <= Class::Catalog { 0.0 } else { RESERVED };
        let has_one = self.saved >= reserved + 1.0;
        if has_one {
            self.saved -= 1.0;
        }
        has_one
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_read_that_is_slow_by_itself_is_a_straggler() {
        let ms = Duration::from_millis;
        // The start of another read, of 100 kB in 100 ms | own kB and all kB in the second second | the verdict
        for (name, other_ms, own_kb, all_kb, expect) in [
            ("hangs alone", 0, 0, 0, true),
            ("drips alone", 0, 5, 5, true),
            ("hangs among quick ones", 1800, 0, 9000, true),
            ("drips among quick ones", 1800, 5, 9000, true),
            ("waits in a queue", 0, 0, 1000, false),
            ("shares a full link", 0, 10, 1000, false),
            ("is large", 1800, 900, 1000, false),
        ] {
            let mut hedges = Hedges::new();
            hedges.observe(Read { started_at: ms(other_ms), took: ms(100), bytes: 100_000 });
            let (own_bytes, all_bytes) = (own_kb * 1000, all_kb * 1000);
            let interval = Interval { began_at: ms(1000), length: ms(1000), own_bytes, all_bytes };
            assert_eq!(hedges.is_straggler(interval), expect, "{name}");
        }
    }

    #[test]
    fn all_classes_share_a_budget_that_answers_and_time_refill() {
        let spent = |hedges: &mut Hedges, class, seconds| {
            (0..100).filter(|_| hedges.spend(class, Duration::from_secs(seconds))).count()
        };
        let hedges = &mut Hedges::new();
        assert_eq!([Class::Query, Class::Rule, Class::Commit].map(|class| spent(hedges, class, 0)), [12, 0, 4]);
        (0..41).for_each(|_| hedges.earn());
        assert_eq!([0, 15, 1000].map(|seconds| spent(hedges, Class::Commit, seconds)), [2, 3, 16]);
    }
}
