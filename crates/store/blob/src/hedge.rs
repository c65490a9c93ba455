//! Hedged requests. A request can hang because of a lost packet, a connection dropped by a middlebox, or a stalled
//! server. A second request is then sent alongside it, and the earlier response wins.

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{Either, select};
use object_store::{Error, Result};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until, timeout};

/// Time without progress after which a request is hedged. Buckets usually respond in a tenth of it.
pub(crate) const HEDGE_AFTER: Duration = Duration::from_secs(2);

/// The original request or its hedge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Attempt {
    First,
    Second,
}

/// Time of a request's last progress.
#[derive(Clone)]
pub(crate) struct Progress(Arc<Mutex<Instant>>);

impl Progress {
    pub(crate) fn new() -> Progress {
        Progress(Arc::new(Mutex::new(Instant::now())))
    }

    /// Records progress.
    pub(crate) fn record(&self) {
        *self.0.lock() = Instant::now();
    }

    /// Waits until there has been no progress for `duration`.
    pub(crate) async fn stalled(&self, duration: Duration) {
        loop {
            let last = *self.0.lock();
            sleep_until(last + duration).await;
            if *self.0.lock() == last {
                return;
            }
        }
    }
}

/// Runs `request`, and hedges it if it hangs. The hedge times out after `limit`; the first attempt needs its own
/// timeout.
pub(crate) async fn hedged<T, F>(limit: Duration, request: impl Fn(Attempt, Progress) -> F) -> Result<T>
where
    F: Future<Output = Result<T>>,
{
    let progress = Progress::new();
    let mut first = pin!(request(Attempt::First, progress.clone()));
    tokio::select! {
        biased;
        result = &mut first => return result,
        () = progress.stalled(HEDGE_AFTER) => {}
    }
    let second = pin!(async {
        let timed_out = |_| Error::Generic { store: "object store", source: "no answer in time".into() };
        timeout(limit, request(Attempt::Second, Progress::new())).await.map_err(timed_out)?
    });
    match select(first, second).await {
        Either::Left((Err(error), second)) if !is_definitive(&error) => second.await,
        Either::Right((Err(error), first)) if !is_definitive(&error) => first.await,
        Either::Left((result, _)) | Either::Right((result, _)) => result,
    }
}

/// Whether an error is about the object itself, so that the other attempt would only repeat it.
fn is_definitive(error: &Error) -> bool {
    !matches!(error, Error::Generic { .. })
}

#[cfg(test)]
mod tests {
    use futures::future::pending;
    use tokio::time::sleep;

    use super::*;

    /// Behaviour of a request.
    #[derive(Clone, Copy)]
    enum Behaviour {
        Hangs,
        Fails(u64),
        Misses(u64),
        Responds(u64),
        /// Makes progress every second.
        Drips(u64),
    }

    async fn run(behaviour: Behaviour, attempt: Attempt, progress: Progress) -> Result<Attempt> {
        let wait = |ms| sleep(Duration::from_millis(ms));
        match behaviour {
            Behaviour::Hangs => pending().await,
            Behaviour::Fails(ms) => {
                wait(ms).await;
                Err(Error::Generic { store: "test", source: "broken".into() })
            }
            Behaviour::Misses(ms) => {
                wait(ms).await;
                Err(Error::NotFound { path: String::new(), source: "gone".into() })
            }
            Behaviour::Responds(ms) => {
                wait(ms).await;
                Ok(attempt)
            }
            Behaviour::Drips(seconds) => {
                for _ in 0..seconds {
                    wait(1000).await;
                    progress.record();
                }
                Ok(attempt)
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn first_response_wins() {
        use Attempt::{First, Second};
        use Behaviour::*;
        // First attempt | second attempt | winner or error | elapsed milliseconds
        let table = [
            (Responds(1900), Hangs, Ok(First), 1900),
            (Drips(9), Hangs, Ok(First), 9000),
            (Hangs, Responds(50), Ok(Second), 2050),
            (Responds(2500), Responds(900), Ok(First), 2500),
            (Fails(3000), Responds(4000), Ok(Second), 6000),
            (Responds(5000), Fails(10), Ok(First), 5000),
            (Hangs, Misses(10), Err("gone"), 2010),
            (Fails(100), Responds(1), Err("broken"), 100),
            (Fails(15_000), Hangs, Err("in time"), 17_000),
        ];
        for (i, (first, second, expect, ms)) in table.into_iter().enumerate() {
            let start = Instant::now();
            let request = |attempt, progress| run(if attempt == First { first } else { second }, attempt, progress);
            let got = hedged(Duration::from_secs(15), request).await;
            match (got, expect) {
                (Ok(got), Ok(expect)) => assert_eq!(got, expect, "case {i}"),
                (Err(got), Err(text)) => assert!(got.to_string().contains(text), "case {i}: {got}"),
                (got, _) => panic!("case {i}: {got:?}"),
            }
            let took = start.elapsed().as_millis();
            assert!((ms..ms + 10).contains(&took), "case {i}: {took} ms");
        }
    }
}
