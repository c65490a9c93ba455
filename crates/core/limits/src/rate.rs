//! A token bucket that takes the time as an argument, so it can be tested and simulated.

use std::time::Duration;

use skald_model::Timestamp;

/// Allows `rate` units per second on average and up to `burst` units at once.
///
/// The bucket starts full. A request larger than `burst` needs a full bucket and leaves a debt, so a client that cannot
/// split its batches still gets `rate` on average.
#[derive(Clone, Debug)]
pub struct RateLimiter {
    /// Units per second.
    rate: f64,
    /// Size of the bucket in units.
    burst: f64,
    /// Units in the bucket at `at`. Negative after a reservation or a request above the burst.
    tokens: f64,
    /// When `tokens` was computed.
    at: Timestamp,
}

impl RateLimiter {
    /// A full bucket at `now`. Negative or non-finite values count as zero.
    pub fn new(rate: f64, burst: f64, now: Timestamp) -> Self {
        let (rate, burst) = (usable(rate), usable(burst));
        Self { rate, burst, tokens: burst, at: now }
    }

    /// Takes `n` units if they are there; takes nothing otherwise.
    pub fn allow(&mut self, now: Timestamp, n: u64) -> bool {
        let allowed = self.missing(now, n) <= 0.0;
        if allowed {
            self.tokens -= n as f64;
        }
        allowed
    }

    /// Takes `n` units in advance, and returns the time until they have accumulated. Takes nothing and returns `None`
    /// if that is longer than `wait_max`. Later reservations wait for earlier ones.
    pub fn reserve(&mut self, now: Timestamp, n: u64, wait_max: Duration) -> Option<Duration> {
        let missing = self.missing(now, n);
        let wait = if missing > 0.0 { Duration::try_from_secs_f64(missing / self.rate).ok()? } else { Duration::ZERO };
        (wait <= wait_max).then(|| {
            self.tokens -= n as f64;
            wait
        })
    }

    /// Returns `n` units that were taken but not used.
    pub fn refund(&mut self, n: u64) {
        self.tokens = (self.tokens + n as f64).min(self.burst);
    }

    /// Changes rate and burst from `now` on. Accumulated tokens are kept, up to the new burst.
    pub fn set(&mut self, rate: f64, burst: f64, now: Timestamp) {
        self.refill(now);
        (self.rate, self.burst) = (usable(rate), usable(burst));
        self.tokens = self.tokens.min(self.burst);
    }

    /// Units per second.
    pub fn rate(&self) -> f64 {
        self.rate
    }

    /// Size of the bucket in units.
    pub fn burst(&self) -> f64 {
        self.burst
    }

    /// The units that must still accumulate before `n` may be taken.
    fn missing(&mut self, now: Timestamp, n: u64) -> f64 {
        self.refill(now);
        match n {
            0 => 0.0,
            // A bucket without a size would always be full.
            _ if self.burst == 0.0 => f64::INFINITY,
            _ => (n as f64).min(self.burst) - self.tokens,
        }
    }

    /// Adds tokens for the elapsed time. A backward clock step neither adds nor removes any.
    fn refill(&mut self, now: Timestamp) {
        let elapsed_ns = now.as_nanos().saturating_sub(self.at.as_nanos());
        if elapsed_ns > 0 {
            self.tokens = (self.tokens + self.rate * elapsed_ns as f64 / 1e9).min(self.burst);
        }
        self.at = now;
    }
}

fn usable(value: f64) -> f64 {
    if value.is_finite() { value.max(0.0) } else { 0.0 }
}

#[cfg(test)]
mod tests {
    use super::{Duration, RateLimiter, Timestamp};

    #[test]
    fn bucket() {
        let at = |ms: i64| Timestamp::from_millis(ms);
        let mut limiter = RateLimiter::new(100.0, 200.0, at(0));
        // (time in ms, units asked, allowed)
        let cases = [
            (0, 200, true),
            (0, 1, false),
            (500, 51, false),
            (500, 50, true),
            (400, 1, false),
            (1_400, 100, true),
            (100_000, 200, true),
            (100_000, 1, false),
            // Above the burst.
            (101_900, 500, false),
            (102_000, 500, true),
            (102_000, 0, true),
            (105_000, 1, false),
            (106_000, 100, true),
        ];
        for (ms, n, allowed) in cases {
            assert_eq!(limiter.allow(at(ms), n), allowed, "{ms} ms, {n} units");
        }
        limiter.set(10.0, 5.0, at(200_000));
        assert!(limiter.allow(at(200_000), 5));
        assert!(!limiter.allow(at(200_000), 1));
    }

    #[test]
    fn reservations_queue_up() {
        let mut limiter = RateLimiter::new(100.0, 200.0, Timestamp(0));
        let reserve = |limiter: &mut RateLimiter, ms, n| {
            limiter.reserve(Timestamp::from_millis(ms), n, Duration::from_secs(2)).map(|wait| wait.as_millis())
        };
        // (time in ms, units, wait in ms)
        for (ms, n, wait) in [(0, 150, Some(0)), (0, 100, Some(500)), (0, 151, None), (500, 200, Some(2000))] {
            assert_eq!(reserve(&mut limiter, ms, n), wait, "{ms} ms, {n} units");
        }
        limiter.refund(200);
        assert_eq!(reserve(&mut limiter, 500, 100), Some(1000));
        for (ms, n, wait) in [(2500, 900, Some(1000)), (8500, 100, None), (9500, 100, Some(2000))] {
            assert_eq!(reserve(&mut limiter, ms, n), wait, "{ms} ms, {n} units");
        }
        assert_eq!(reserve(&mut RateLimiter::new(0.0, 0.0, Timestamp(0)), 0, 1), None);
    }

    #[test]
    fn nonsense_rates_allow_nothing() {
        let mut limiter = RateLimiter::new(f64::NAN, -1.0, Timestamp(0));
        assert!(!limiter.allow(Timestamp(0), 1));
    }
}
