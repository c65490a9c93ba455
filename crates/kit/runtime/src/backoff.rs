//! Exponential backoff between retries.

use std::time::Duration;

use backon::{BackoffBuilder, ExponentialBackoff, ExponentialBuilder};

/// Delays that double from a minimum up to a maximum. The caller decides when to give up.
#[derive(Debug)]
pub struct Backoff {
    builder: ExponentialBuilder,
    delays: ExponentialBackoff,
}

impl Backoff {
    /// Delays of `min`, twice `min` and so on, up to `max`.
    pub fn new(min: Duration, max: Duration) -> Self {
        Self::from_builder(ExponentialBuilder::new().with_min_delay(min).with_max_delay(max).without_max_times())
    }

    /// Lengthens each delay by a random 0 to 100 %, so that processes that failed together do not retry together.
    /// Equal seeds give equal delays.
    #[must_use]
    pub fn with_jitter(self, seed: u64) -> Self {
        Self::from_builder(self.builder.with_jitter().with_jitter_seed(seed))
    }

    fn from_builder(builder: ExponentialBuilder) -> Self {
        Self { builder, delays: builder.build() }
    }

    /// The delay before the next attempt, in whole milliseconds.
    pub fn next_delay(&mut self) -> Duration {
        let delay = self.delays.next().expect("the number of delays has no limit");
        // `backon` multiplies in `f32`, and tokio's timers would round its excess nanoseconds up to a millisecond.
        Duration::from_millis((delay.as_secs_f64() * 1e3).round() as u64)
    }

    /// Sleeps for the next delay.
    pub async fn sleep(&mut self) {
        tokio::time::sleep(self.next_delay()).await;
    }

    /// Starts again from the minimum, as after a success.
    pub fn reset(&mut self) {
        self.delays = self.builder.build();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn backoff() -> Backoff {
        Backoff::new(Duration::from_millis(100), Duration::from_secs(1))
    }

    fn delays_ms(backoff: &mut Backoff, count: usize) -> Vec<u128> {
        (0..count).map(|_| backoff.next_delay().as_millis()).collect()
    }

    #[test]
    fn delays_double_up_to_the_maximum_until_a_reset() {
        let mut backoff = backoff();
        assert_eq!(delays_ms(&mut backoff, 6), [100, 200, 400, 800, 1000, 1000]);
        assert_eq!(delays_ms(&mut backoff, 1000), [1000; 1000]);
        backoff.reset();
        assert_eq!(delays_ms(&mut backoff, 2), [100, 200]);
    }

    #[test]
    fn jitter_depends_on_the_seed_and_at_most_doubles_a_delay() {
        let jittered = |seed| delays_ms(&mut backoff().with_jitter(seed), 6);
        assert_eq!(jittered(1), jittered(1));
        assert_ne!(jittered(1), jittered(2));
        for (plain, jittered) in delays_ms(&mut backoff(), 6).into_iter().zip(jittered(1)) {
            assert!((plain..=2 * plain).contains(&jittered), "{jittered} for {plain}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn sleep_follows_the_time_of_the_runtime() {
        let (mut backoff, start) = (backoff(), tokio::time::Instant::now());
        backoff.sleep().await;
        backoff.sleep().await;
        assert_eq!(start.elapsed(), Duration::from_millis(300));
    }
}
