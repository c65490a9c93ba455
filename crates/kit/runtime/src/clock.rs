//! Clocks as values, so that tests and simulations can replace them.

use std::{
    fmt,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

/// The wall clock. Clones share the source.
#[derive(Clone)]
pub struct Clock(Arc<dyn Fn() -> i64 + Send + Sync>);

impl Clock {
    /// The system clock. It reads 0 before 1970 and `i64::MAX` after 2262.
    pub fn system() -> Self {
        Self::new(|| {
            let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            i64::try_from(elapsed.as_nanos()).unwrap_or(i64::MAX)
        })
    }

    /// A clock that calls `now_ns` for the nanoseconds since the Unix epoch.
    pub fn new(now_ns: impl Fn() -> i64 + Send + Sync + 'static) -> Self {
        Self(Arc::new(now_ns))
    }

    /// A clock that always reads `now_ns`.
    pub fn fixed(now_ns: i64) -> Self {
        Self::new(move || now_ns)
    }

    /// Nanoseconds since the Unix epoch.
    pub fn now_ns(&self) -> i64 {
        (self.0)()
    }

    /// Milliseconds since the Unix epoch, rounded down.
    pub fn now_ms(&self) -> i64 {
        self.now_ns().div_euclid(1_000_000)
    }

    /// Time until the clock next reads a multiple of `period`. Polls that wait for such a moment share one wake-up.
    pub fn until_multiple(&self, period: Duration) -> Duration {
        let period_ns = i64::try_from(period.as_nanos()).unwrap_or(i64::MAX).max(1);
        Duration::from_nanos((period_ns - self.now_ns().rem_euclid(period_ns)).unsigned_abs())
    }

    /// Ticks at once, and then at the [multiples](Clock::until_multiple) of `period`.
    ///
    /// # Panics
    /// If `period` is zero.
    pub fn ticks(&self, period: Duration) -> Interval {
        let now = Instant::now();
        let last = now.checked_sub(period.saturating_sub(self.until_multiple(period)));
        let mut ticks = interval_at(last.unwrap_or(now), period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        ticks
    }
}

impl fmt::Debug for Clock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Clock").finish_non_exhaustive()
    }
}

/// The system's clock that also runs while the machine is suspended.
#[cfg(not(target_vendor = "apple"))]
const SINCE_BOOT: rustix::time::ClockId = rustix::time::ClockId::Boottime;
/// Apple's systems have no `Boottime`. Unlike that of Linux, their monotonic clock runs during sleep.
#[cfg(target_vendor = "apple")]
const SINCE_BOOT: rustix::time::ClockId = rustix::time::ClockId::Monotonic;

/// A clock that never goes back and, unlike [`std::time::Instant`], must also run while the machine is suspended.
/// Leases and grace periods rely on that.
#[derive(Clone)]
pub struct MonotonicClock(Arc<dyn Fn() -> Duration + Send + Sync>);

impl MonotonicClock {
    /// The time since the machine booted.
    pub fn system() -> Self {
        Self::new(|| {
            let now = rustix::time::clock_gettime(SINCE_BOOT);
            Duration::new(now.tv_sec.unsigned_abs(), u32::try_from(now.tv_nsec).unwrap_or(0))
        })
    }

    /// A clock that calls `now` for the time since some fixed moment.
    pub fn new(now: impl Fn() -> Duration + Send + Sync + 'static) -> Self {
        Self(Arc::new(now))
    }

    /// Time since the clock's fixed moment.
    pub fn now(&self) -> Duration {
        (self.0)()
    }
}

impl fmt::Debug for MonotonicClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MonotonicClock").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn milliseconds_round_down() {
        for (ns, ms) in [(0, 0), (999_999, 0), (1_000_000, 1), (-1, -1)] {
            assert_eq!(Clock::fixed(ns).now_ms(), ms, "{ns} ns");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn ticks_that_began_at_different_times_coincide() {
        let start = Instant::now();
        let clock = Clock::new(move || start.elapsed().as_nanos() as i64);
        for (pause_ms, expect_ms) in [(300, [300, 1000, 2000]), (0, [2000, 3000, 4000]), (999, [4999, 5000, 6000])] {
            tokio::time::advance(Duration::from_millis(pause_ms)).await;
            let mut ticks = clock.ticks(Duration::from_secs(1));
            for expect_ms in expect_ms {
                ticks.tick().await;
                assert_eq!(clock.now_ms(), expect_ms);
            }
        }
    }

    #[test]
    fn system_clock_counts_nanoseconds_since_1970() {
        let now = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_nanos() as i64;
        let (before, read, after) = (now(), Clock::system().now_ns(), now());
        assert!((before..=after).contains(&read));
    }
}
