//! Delays between retries of requests.

use std::time::Duration;

use skald_runtime::Backoff;

/// Delay after the first failure. It doubles with each further failure.
const DELAY_MIN: Duration = Duration::from_millis(500);
/// Maximum delay, even if the server requests a longer one.
const DELAY_MAX: Duration = Duration::from_secs(30);

/// The backoff for one request.
pub(crate) fn backoff() -> Backoff {
    Backoff::new(DELAY_MIN, DELAY_MAX)
}

/// The backoff between the user's bounds. One that is absent or zero has its default.
pub(crate) fn backoff_within(min: Option<Duration>, max: Option<Duration>) -> Backoff {
    let [min, max] = [min, max].map(|bound| bound.filter(|bound| !bound.is_zero()));
    let min = min.unwrap_or(DELAY_MIN);
    Backoff::new(min, max.unwrap_or(DELAY_MAX).max(min))
}

/// The next delay of `backoff`, extended to the server's `Retry-After` if that is longer.
pub(crate) fn next_delay(backoff: &mut Backoff, retry_after: Option<Duration>) -> Duration {
    backoff.next_delay().max(retry_after.unwrap_or_default()).min(DELAY_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_grow_up_to_a_bound() {
        let seconds = |s| Some(Duration::from_secs(s));
        let cases = [
            (1, None, 500),
            (2, None, 1000),
            (10, None, 30_000),
            (1, seconds(3), 3000),
            (4, seconds(3), 4000),
            (1, seconds(3600), 30_000),
        ];
        for (tries, retry_after, expect) in cases {
            let mut backoff = backoff();
            let delay = (0..tries).map(|_| next_delay(&mut backoff, retry_after)).last().unwrap();
            assert_eq!(delay, Duration::from_millis(expect), "{tries} {retry_after:?}");
        }
    }
}
