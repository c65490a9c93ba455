//! The error with which flushes keep failing, for `/status`.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Flushes that fail for less time are only retried, as during a restart of the object store.
const REPORTED_AFTER: Duration = Duration::from_secs(30);

/// The time of the first failure since the last success, and the last error.
#[derive(Default)]
pub(crate) struct FlushFailure(Mutex<Option<(Instant, String)>>);

impl FlushFailure {
    /// Records the outcome of an attempt: its error, or `None` for a success.
    pub(crate) fn record(&self, error: Option<String>) {
        let mut state = self.0.lock();
        let since = state.as_ref().map_or_else(Instant::now, |(since, _)| *since);
        *state = error.map(|error| (since, error));
    }

    pub(crate) fn lasting(&self) -> Option<String> {
        let (since, error) = self.0.lock().clone()?;
        (since.elapsed() >= REPORTED_AFTER).then_some(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_failures_without_a_success_between_them_are_reported() {
        let failure = FlushFailure::default();
        // The error of an attempt, and the report 20 s later.
        for (error, expect) in [(Some("a"), None), (Some("b"), Some("b")), (None, None), (Some("c"), None)] {
            failure.record(error.map(String::from));
            tokio::time::advance(Duration::from_secs(20)).await;
            assert_eq!(failure.lasting().as_deref(), expect);
        }
    }
}
