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
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(2);

/// The original request or its hedge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Turn {
    First,
    Second,
}

/// Time of a request's last progress.
#[derive(Clone)]
pub(crate) struct Pulse(Arc<Mutex<Instant>>);

impl Pulse {
    pub(crate) fn new() -> Pulse {
        Pulse(Arc::new(Mutex::new(Instant::now())))
    }

    /// Records progress.
    pub(crate) fn beat(&self) {
        *self.0.lock() = Instant::now();
    }

    /// Waits until there has been no progress for `duration`.
    pub(crate) async fn silence(&self, length: Duration) {
        loop {
            let last = *self.0.lock();
            sleep_until(last + length).await;
            if *self.0.lock() == last {
                return;
            }
        }
    }
}

/// Runs `request`, and hedges it if it hangs. The hedge times out after `limit`; the first attempt needs its own
/// timeout.
pub(crate) async fn hedged<T, F>(limit: Duration, ask: impl Fn(Turn, Pulse) -> F) -> Result<T>
where
    F: Future<Output = Result<T>>,
{
    let pulse = Pulse::new();
    let mut first = pin!(ask(Turn::First, pulse.clone()));
    tokio::select! {
        biased;
        answer = &mut first => return answer,
        () = pulse.silence(SILENCE_MAX) => {}
    }
    let second = pin!(async {
        let late = |_| Error::Generic { store: "object store", source: "no answer in time".into() };
        timeout(limit, ask(Turn::Second, Pulse::new())).await.map_err(late)?
    });
    match select(first, second).await {
        Either::Left((Err(error), second)) if !is_answer(&error) => second.await,
        Either::Right((Err(error), first)) if !is_answer(&error) => first.await,
        Either::Left((answer, _)) | Either::Right((answer, _)) => answer,
    }
}

/// Whether an error is about the object itself, so that the other attempt would only repeat it.
fn is_answer(error: &Error) -> bool {
    !matches!(error, Error::Generic { .. })
}

#[cfg(test)]
mod tests {
    use futures::future::pending;
    use tokio::time::sleep;

    use super::*;

    /// Behaviour of a request.
    #[derive(Clone, Copy)]
    enum Does {
        Hangs,
        Fails(u64),
        Misses(u64),
        Answers(u64),
        /// Makes progress every second.
        Drips(u64),
    }

    async fn run(does: Does, turn: Turn, pulse: Pulse) -> Result<Turn> {
        let wait = |ms| sleep(Duration::from_millis(ms));
        match does {
            Does::Hangs => pending().await,
            Does::Fails(ms) => {
                wait(ms).await;
                Err(Error::Generic { store: "test", source: "broken".into() })
            }
            Does::Misses(ms) => {
                wait(ms).await;
                Err(Error::NotFound { path: String::new(), source: "gone".into() })
            }
            Does::Answers(ms) => {
                wait(ms).await;
                Ok(turn)
            }
            Does::Drips(seconds) => {
                for _ in 0..seconds {
                    wait(1000).await;
                    pulse.beat();
                }
                Ok(turn)
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_answers_first_counts() {
        use Does::*;
        use Turn::{First, Second};
        // First attempt | second attempt | winner or error | elapsed milliseconds
        let table = [
            (Answers(1900), Hangs, Ok(First), 1900),
            (Drips(9), Hangs, Ok(First), 9000),
            (Hangs, Answers(50), Ok(Second), 2050),
            (Answers(2500), Answers(900), Ok(First), 2500),
            (Fails(3000), Answers(4000), Ok(Second), 6000),
            (Answers(5000), Fails(10), Ok(First), 5000),
            (Hangs, Misses(10), Err("gone"), 2010),
            (Fails(100), Answers(1), Err("broken"), 100),
            (Fails(15_000), Hangs, Err("in time"), 17_000),
        ];
        for (i, (first, second, expect, ms)) in table.into_iter().enumerate() {
            let start = Instant::now();
            let ask = |turn, pulse| run(if turn == First { first } else { second }, turn, pulse);
            let got = hedged(Duration::from_secs(15), ask).await;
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
