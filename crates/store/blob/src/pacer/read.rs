//! The one layer that repeats reads: after a refusal, after a failure, and beside a request that is slow.

use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, select};
use skald_pace::{Caller, Class, Interval, Outcome, Target};
use skald_runtime::Backoff;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

use super::{Pacer, Permit, Progress, SERVING_WITHIN, caller_or};
use crate::BlobError;

/// Time without progress after which a request is given up.
const STALL_TIMEOUT: Duration = Duration::from_secs(15);
/// The lowest speed of a read that has no deadline.
const BYTES_PER_SECOND_MIN: u64 = 8 << 10;
/// Time for which such a read is repeated while the store throttles it and serves others.
const THROTTLED_MAX: Duration = Duration::from_mins(5);

/// Retries after other failures. A caller is waiting, so they are few and quick.
const RETRIES_MAX: u32 = 3;
/// A store that serves other requests meanwhile may be limiting them without saying so.
const RETRIES_WHILE_SERVING_MAX: u32 = 10;
const RETRY_DELAY_MIN: Duration = Duration::from_millis(50);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(1);

tokio::task_local! {
    static RETRIES: Retries;
}

/// A wrapper's wish for the retries of a read.
#[derive(Clone)]
pub(crate) enum Retries {
    /// The usual ones. Each adds to this count.
    Counted(watch::Sender<u32>),
    /// None. A failure is expected, and says nothing about the store's load.
    Off,
}

impl Retries {
    /// Runs `read` with these retries.
    pub(crate) fn apply<F: Future>(self, read: F) -> impl Future<Output = F::Output> {
        RETRIES.scope(self, read)
    }
}

/// The original request or its hedge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Attempt {
    /// The original.
    First,
    /// The hedge, which should take another connection.
    Second,
}

type Request<T> = Box<dyn Fn(Attempt, Progress) -> BoxFuture<'static, Result<T, BlobError>> + Send + Sync>;

struct Read<T> {
    pacer: Pacer,
    caller: Caller,
    key: String,
    bytes: Option<u64>,
    request: Request<T>,
    retries: Option<Retries>,
    is_retry: bool,
}

impl Pacer {
    /// Reads from `key`, `bytes` if that is known. `request` sends one request, without retries or a timeout.
    ///
    /// A throttled read of a query is repeated until its future is dropped.
    pub async fn read<T: Send + 'static, F>(
        &self,
        key: &str,
        bytes: Option<u64>,
        request: impl Fn(Attempt, Progress) -> F + Send + Sync + 'static,
    ) -> Result<T, BlobError>
    where
        F: Future<Output = Result<T, BlobError>> + Send + 'static,
    {
        let request: Request<T> = Box::new(move |attempt, progress| request(attempt, progress).boxed());
        let (caller, retries) = (caller_or(Class::Catalog), RETRIES.try_with(Retries::clone).ok());
        let read = Read { pacer: self.clone(), caller, key: key.to_owned(), bytes, request, retries, is_retry: false };
        // A task of its own frees the permit even while the caller is not polled.
        let joined = AbortOnDropHandle::new(tokio::spawn(read.run())).await;
        joined.map_err(|error| BlobError::Other { key: key.to_owned(), reason: error.to_string() })?
    }
}

impl<T> Read<T> {
    async fn run(mut self) -> Result<T, BlobError> {
        let began_at = Instant::now();
        let mut backoff = Backoff::new(RETRY_DELAY_MIN, RETRY_DELAY_MAX);
        let mut retries = 0;
        loop {
            let (permit, progress) = tokio::select! {
                biased;
                begun = self.begin() => begun,
                error = self.outage(began_at) => return Err(error),
            };
            let result = self.hedged(permit, progress).await;
            match &result {
                _ if self.expects_failure() => return result,
                Err(BlobError::Throttled { .. }) if self.outwaits_throttling(began_at.elapsed()) => {
                    backoff.sleep().await
                }
                Err(BlobError::Unavailable { .. }) if retries < self.retries_max() => {
                    retries += 1;
                    backoff.sleep().await;
                    // After so long the store is down, unless the time went by in a queue.
                    if began_at.elapsed() >= STALL_TIMEOUT && !self.pacer.is_held_back() {
                        return result;
                    }
                }
                _ => return result,
            }
            self.is_retry = true;
            if let Some(Retries::Counted(count)) = &self.retries {
                count.send_modify(|count| *count += 1);
            }
        }
    }

    /// Returns once the store fails all requests. At the rate that it then gets, a long queue would take minutes to fail.
    async fn outage(&self, began_at: Instant) -> BlobError {
        sleep(SERVING_WITHIN.saturating_sub(began_at.elapsed())).await;
        loop {
            if let Some(last) = self.pacer.outage() {
                return BlobError::Unavailable { key: self.key.clone(), reason: format!("all requests fail: {last}") };
            }
            sleep(RETRY_DELAY_MAX).await;
        }
    }

    fn expects_failure(&self) -> bool {
        matches!(self.retries, Some(Retries::Off))
    }

    fn retries_max(&self) -> u32 {
        let may_get_through = self.caller.class != Class::Probe && self.pacer.is_served();
        if may_get_through { RETRIES_WHILE_SERVING_MAX } else { RETRIES_MAX }
    }

    fn has_deadline(&self) -> bool {
        matches!(self.caller.class, Class::Rule | Class::Query)
    }

    fn outwaits_throttling(&self, waited: Duration) -> bool {
        let may_get_through = self.caller.class != Class::Probe && waited < THROTTLED_MAX && self.pacer.is_served();
        self.has_deadline() || waited < SERVING_WITHIN || may_get_through
    }

    /// Sends a request, and a second one beside it if it straggles. The earlier answer wins.
    async fn hedged(&self, permit: Permit, progress: Progress) -> Result<T, BlobError> {
        let mut first = pin!(self.send(Attempt::First, permit, progress.clone()));
        let hedge = async {
            self.straggling(&progress).await;
            self.begin().await
        };
        let (permit, progress) = tokio::select! {
            biased;
            result = &mut first => return result,
            begun = hedge => begun,
        };
        let second = pin!(self.send(Attempt::Second, permit, progress));
        match select(first, second).await.factor_first() {
            (Err(error), other) if error.is_transient() => other.await,
            (result, _) => result,
        }
    }

    async fn begin(&self) -> (Permit, Progress) {
        let permit = self.pacer.admit(self.caller, Target::new(&self.key, self.is_retry)).await;
        (permit, Progress::adding_to(self.pacer.0.received.clone()))
    }

    /// Waits until the request of `progress` is a straggler, and the budget has a hedge for it.
    async fn straggling(&self, progress: &Progress) {
        let shared = &self.pacer.0;
        loop {
            let length = shared.state.lock().governor.hedge_delay(self.bytes);
            let began_at = self.pacer.now();
            let (own_before, all_before) = (progress.bytes(), shared.received.load(Relaxed));
            sleep(length).await;
            let own_bytes = progress.bytes() - own_before;
            let all_bytes = shared.received.load(Relaxed) - all_before;
            let interval = Interval { began_at, length, own_bytes, all_bytes };
            let is_straggler = shared.state.lock().governor.is_straggler(interval);
            if is_straggler && self.pacer.spend_hedge(self.caller.class) {
                return;
            }
        }
    }

    async fn send(&self, attempt: Attempt, permit: Permit, progress: Progress) -> Result<T, BlobError> {
        let reason = tokio::select! {
            biased;
            result = (self.request)(attempt, progress.clone()) => {
                if result.is_ok() || !self.expects_failure() {
                    permit.finish(&result, Outcome::Read(progress.bytes()));
                } else {
                    permit.end_with(Outcome::Unreadable);
                }
                return result;
            }
            () = progress.stalled(STALL_TIMEOUT) => format!("the read timed out, nothing arrived for {STALL_TIMEOUT:?}"),
            () = progress.slower_than(BYTES_PER_SECOND_MIN, STALL_TIMEOUT), if !self.has_deadline() => {
                format!("the read timed out, it is slower than {BYTES_PER_SECOND_MIN} bytes a second")
            }
        };
        permit.end_with(Outcome::Stalled);
        Err(BlobError::Unavailable { key: self.key.clone(), reason })
    }
}
