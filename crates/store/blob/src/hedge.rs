//! Hedged requests. A request can hang because of a lost packet, a connection dropped by a middlebox, or a stalled
//! server. A second request is then sent alongside it, and the earlier response wins.
//!
//! A query waits for the slowest of its hundreds of reads, so those are also hedged when they are merely slow: see [`Pace`].

use std::future::{Future, pending};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{Either, select};
use object_store::{Error, Result};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// Time without progress after which a request is hedged. Buckets usually respond in a tenth of it.
pub(crate) const HEDGE_AFTER: Duration = Duration::from_secs(2);

/// A read is slow once it has taken this many times as long as recent ones of its size.
const SLOW_FACTOR: f64 = 6.0;
/// Bounds of that time. A shorter delay may be this process's own.
const SLOW_MIN: Duration = Duration::from_millis(400);
const SLOW_MAX: Duration = Duration::from_secs(5);
/// The transfer of this many bytes takes about as long as the wait for the first.
const LATENCY_BYTES: f64 = 2e6;
/// Weight of the latest read in the usual duration.
const SMOOTHING: f64 = 1.0 / 16.0;
/// Number of reads that earn one hedge of a slow read. If all are slow, more requests would make it worse.
const READS_PER_HEDGE: u32 = 20;
/// Number of such hedges that can be saved up.
const SAVED_HEDGES_MAX: u32 = 16;

/// The speed of a bucket's recent reads of ranges, by which a slow one is recognised.
#[derive(Default)]
pub(crate) struct Pace(Mutex<Recent>);

#[derive(Default)]
struct Recent {
    /// Usual duration of a small read.
    seconds: f64,
    /// Reads that have not been spent on a hedge.
    credit: u32,
}

impl Pace {
    /// Like [`hedged`], for a read of `bytes`. It is also hedged if it is slow, whatever its progress.
    pub(crate) async fn hedged<T, F>(
        &self,
        bytes: u64,
        limit: Duration,
        request: impl Fn(Attempt, Progress) -> F,
    ) -> Result<T>
    where
        F: Future<Output = Result<T>>,
    {
        self.measured(bytes, hedged_from(self.slow(bytes), limit, request)).await
    }

    /// Runs a read of `bytes` that has timeouts of its own, and a second one if it is slow. Only the first can fail it.
    pub(crate) async fn repeated<T, E, F>(&self, bytes: u64, request: impl Fn() -> F) -> Result<T, E>
    where
        F: Future<Output = Result<T, E>>,
    {
        let second = async {
            self.slow(bytes).await;
            request().await
        };
        let earlier = async {
            tokio::select! {
                biased;
                result = request() => result,
                Ok(value) = second => Ok(value),
            }
        };
        self.measured(bytes, earlier).await
    }

    async fn measured<T, E>(&self, bytes: u64, read: impl Future<Output = Result<T, E>>) -> Result<T, E> {
        let started = Instant::now();
        let result = read.await;
        if result.is_ok() {
            let mut recent = self.0.lock();
            recent.seconds += (started.elapsed().as_secs_f64() / relative_size(bytes) - recent.seconds) * SMOOTHING;
            recent.credit = (recent.credit + 1).min(READS_PER_HEDGE * SAVED_HEDGES_MAX);
        }
        result
    }

    /// Waits until a read of `bytes` is slow. Never returns if no hedge is left then.
    async fn slow(&self, bytes: u64) {
        let seconds = self.0.lock().seconds * relative_size(bytes) * SLOW_FACTOR;
        sleep(Duration::from_secs_f64(seconds.clamp(SLOW_MIN.as_secs_f64(), SLOW_MAX.as_secs_f64()))).await;
        if !self.spend_hedge() {
            pending::<()>().await;
        }
    }

    fn spend_hedge(&self) -> bool {
        let mut recent = self.0.lock();
        let Some(left) = recent.credit.checked_sub(READS_PER_HEDGE) else { return false };
        recent.credit = left;
        true
    }
}

/// Returns the usual duration of a read of `bytes`, as a multiple of that of a small one.
fn relative_size(bytes: u64) -> f64 {
    1.0 + bytes as f64 / LATENCY_BYTES
}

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
    hedged_from(pending(), limit, request).await
}

/// Like [`hedged`], but also hedges once `slow` has returned.
async fn hedged_from<T, F>(
    slow: impl Future<Output = ()>,
    limit: Duration,
    request: impl Fn(Attempt, Progress) -> F,
) -> Result<T>
where
    F: Future<Output = Result<T>>,
{
    let progress = Progress::new();
    let mut first = pin!(request(Attempt::First, progress.clone()));
    tokio::select! {
        biased;
        result = &mut first => return result,
        () = progress.stalled(HEDGE_AFTER) => {}
        () = slow => {}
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
    async fn reads_that_are_slower_than_the_others_are_hedged_within_a_budget() {
        use Behaviour::*;
        // Number and milliseconds of earlier small reads | bytes and first attempt of two more | their milliseconds
        let table = [
            (100, 20, 0, Responds(300), [300, 300]),
            (100, 20, 0, Responds(1500), [410, 410]),
            (100, 20, 0, Drips(14), [410, 410]),
            (100, 300, 0, Responds(1500), [1500, 1500]),
            (100, 100, 8_000_000, Responds(1500), [1500, 1500]),
            (20, 20, 0, Responds(1500), [410, 1500]),
            (0, 20, 0, Hangs, [2010, 2010]),
        ];
        for (i, (count, usual_ms, bytes, first, expected)) in table.into_iter().enumerate() {
            let pace = Pace::default();
            let read = async |bytes, first| {
                let start = Instant::now();
                let request = |attempt, progress| {
                    run(if attempt == Attempt::First { first } else { Responds(10) }, attempt, progress)
                };
                pace.hedged(bytes, Duration::from_secs(15), request).await.unwrap();
                start.elapsed().as_millis()
            };
            for _ in 0..count {
                read(0, Responds(usual_ms)).await;
            }
            for ms in expected {
                let took = read(bytes, first).await;
                assert!((ms..ms + 10).contains(&took), "case {i}: {took} ms");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_read_with_its_own_timeouts_is_repeated() {
        use Behaviour::*;
        for (second, expected_ms) in [(Responds(10), 410), (Fails(10), 3000)] {
            let pace = Pace(Mutex::new(Recent { seconds: 0.02, credit: READS_PER_HEDGE }));
            let attempts = Mutex::new(vec![second, Responds(3000)]);
            let start = Instant::now();
            let request = || run(attempts.lock().pop().unwrap(), Attempt::First, Progress::new());
            pace.repeated(0, request).await.unwrap();
            assert!((expected_ms..expected_ms + 10).contains(&start.elapsed().as_millis()), "{expected_ms}");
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
