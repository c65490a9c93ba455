//! Delays between retries of requests.

use std::time::Duration;

/// Delay after the first failure. It doubles with each further failure.
const PAUSE_MIN: Duration = Duration::from_millis(500);
/// Maximum delay, even if the server requests a longer one.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Between try number `tries` and the next; `asked` is what the server wants.
pub(crate) fn pause(tries: u32, asked: Option<Duration>) -> Duration {
    let own = PAUSE_MIN * 2u32.saturating_pow(tries - 1);
    own.max(asked.unwrap_or_default()).min(PAUSE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_up_to_a_bound() {
        let seconds = |s| Some(Duration::from_secs(s));
        let cases = [
            (1, None, 500),
            (2, None, 1000),
            (10, None, 30_000),
            (1, seconds(3), 3000),
            (4, seconds(3), 4000),
            (1, seconds(3600), 30_000),
        ];
        for (tries, asked, expect) in cases {
            assert_eq!(pause(tries, asked), Duration::from_millis(expect), "{tries} {asked:?}");
        }
    }
}
