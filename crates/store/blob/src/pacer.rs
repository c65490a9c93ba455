//! Carries out the decisions of the [`Governor`]. Every request to a cloud backend waits here for its start.
//!
//! - `read`: the retries, hedges and timeouts of reads. Those of writes are in [`crate::upload`].
//! - `progress`: the bytes that a request has moved.

mod progress;
mod read;
#[cfg(test)]
mod tests;

use std::fmt;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use parking_lot::Mutex;
use skald_pace::{Caller, Class, Governor, GovernorStatus, Outcome, Target, Ticket};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until};

pub use progress::Progress;
pub use read::Attempt;
pub(crate) use read::Retries;

use crate::BlobError;
use crate::error::NO_WRITE_QUORUM;
use crate::transport::is_unconnected;

/// A store that serves no request for this long is not limiting them: it is down.
const SERVING_WITHIN: Duration = Duration::from_secs(3);

tokio::task_local! {
    /// It passes through all wrappers of a store, which know nothing of callers.
    static CALLER: Caller;
}

/// Runs `work`, whose requests to the bucket are those of `caller`. Tasks that it spawns do not inherit that.
///
/// Other reads are of [`Class::Catalog`], and other writes of [`Class::Commit`].
pub fn on_behalf_of<F: Future>(caller: impl Into<Caller>, work: F) -> impl Future<Output = F::Output> {
    CALLER.scope(caller.into(), work)
}

fn caller_or(class: Class) -> Caller {
    CALLER.try_with(|caller| *caller).unwrap_or(class.into())
}

/// An event for metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PaceEvent {
    /// A request has started after waiting this long.
    Started(Class, Duration),
    /// The store has refused a request as too many.
    Throttled,
    /// A slow request is sent a second time.
    Hedged,
}

/// The gate for the requests of one process to one bucket. Clones share it.
#[derive(Clone)]
pub struct Pacer(Arc<Shared>);

struct Shared {
    state: Mutex<State>,
    origin: Instant,
    /// Bytes that all reads have received.
    received: Arc<AtomicU64>,
    observer: Box<dyn Fn(PaceEvent) + Send + Sync>,
}

struct State {
    /// The read-ahead of the admitted tasks bounds its queue.
    governor: Governor<oneshot::Sender<()>>,
    /// The earliest time for which a timer is set.
    timer_at: Duration,
    /// The reason of the last [`Outcome::Failed`].
    last_failure: String,
    /// See [`Pacer::failures`].
    failures: u64,
}

impl fmt::Debug for Pacer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.status().fmt(f)
    }
}

impl Default for Pacer {
    fn default() -> Self {
        Self::new(None, |_| ())
    }
}

impl Pacer {
    /// Creates a pacer that starts at most `rate_max` requests a second.
    pub fn new(rate_max: Option<NonZeroU32>, observer: impl Fn(PaceEvent) + Send + Sync + 'static) -> Self {
        let state = Mutex::new(State {
            governor: Governor::new(rate_max),
            timer_at: Duration::ZERO,
            last_failure: String::new(),
            failures: 0,
        });
        Self(Arc::new(Shared { state, origin: Instant::now(), received: Arc::default(), observer: Box::new(observer) }))
    }

    /// The current limits and load.
    pub fn status(&self) -> GovernorStatus {
        self.0.state.lock().governor.status(self.now())
    }

    /// True if the store has served a request in the last seconds, apart from probes.
    pub fn is_served(&self) -> bool {
        let answered_at = self.0.state.lock().governor.answered_at();
        answered_at.is_some_and(|at| self.now() <= at + SERVING_WITHIN)
    }

    /// Whether the store works, but throttles or queues this process's requests.
    pub fn is_held_back(&self) -> bool {
        self.is_served() && self.status().is_lowered
    }

    /// The number of attempts that the store has failed or throttled, including those that a retry has made up for.
    pub fn failures(&self) -> u64 {
        self.0.state.lock().failures
    }

    /// The last error of a store that fails all requests, if it does.
    fn outage(&self) -> Option<String> {
        let is_served = self.is_served();
        let state = self.0.state.lock();
        (!is_served && state.governor.is_failing(self.now())).then(|| state.last_failure.clone())
    }

    /// Waits for the permit for one request that writes.
    pub(crate) async fn admit_write(&self, key: &str) -> Permit {
        self.admit(caller_or(Class::Commit), Target::new(key, false)).await
    }

    /// Takes a hedge for a write from the budget, if there is one.
    pub(crate) fn may_hedge_write(&self) -> bool {
        self.spend_hedge(caller_or(Class::Commit).class)
    }

    fn spend_hedge(&self, class: Class) -> bool {
        let has_one = self.0.state.lock().governor.spend_hedge(class, self.now());
        if has_one {
            (self.0.observer)(PaceEvent::Hedged);
        }
        has_one
    }

    async fn admit(&self, caller: Caller, target: Target) -> Permit {
        let queued_at = Instant::now();
        let (start, started) = oneshot::channel();
        let ticket = self.change(|governor, _| governor.enqueue(caller, start));
        let permit = Permit { pacer: self.clone(), ticket, target, outcome: Outcome::Abandoned };
        started.await.expect("the sender stays queued while its permit exists");
        (self.0.observer)(PaceEvent::Started(caller.class, queued_at.elapsed()));
        permit
    }

    /// Applies a `change`, and starts the requests that the limits now allow.
    fn change<T>(&self, change: impl FnOnce(&mut Governor<oneshot::Sender<()>>, Duration) -> T) -> T {
        let mut state = self.0.state.lock();
        let now = self.now();
        let result = change(&mut state.governor, now);
        while let Some((_, start)) = state.governor.start_next(now) {
            // A request that has just been cancelled frees its permit itself.
            let _ = start.send(());
        }
        if let Some(wake_at) = state.governor.wake_at(now)
            && (state.timer_at <= now || wake_at < state.timer_at)
            && let Ok(runtime) = Handle::try_current()
        {
            state.timer_at = wake_at;
            runtime.spawn(self.clone().wake(wake_at));
        }
        result
    }

    async fn wake(self, at: Duration) {
        sleep_until(self.0.origin + at).await;
        self.change(|_, _| ());
    }

    fn now(&self) -> Duration {
        self.0.origin.elapsed()
    }
}

/// The admission permit of one request. Dropping it frees the permit, or takes a waiting request out of the queue.
pub(crate) struct Permit {
    pacer: Pacer,
    ticket: Ticket,
    target: Target,
    outcome: Outcome,
}

impl Permit {
    /// Frees the permit of a request with this `result`. If the store has served it, its outcome is `served`.
    pub(crate) fn finish<T>(mut self, result: &Result<T, BlobError>, served: Outcome) {
        if let Err(BlobError::Throttled { .. } | BlobError::Unavailable { .. } | BlobError::Ambiguous { .. }) = result {
            self.pacer.0.state.lock().failures += 1;
        }
        self.outcome = match result {
            Ok(_) | Err(BlobError::NotFound { .. } | BlobError::AlreadyExists { .. }) => served,
            Err(BlobError::Throttled { .. }) => {
                (self.pacer.0.observer)(PaceEvent::Throttled);
                Outcome::Throttled
            }
            Err(BlobError::Unavailable { reason, .. } | BlobError::Ambiguous { reason, .. })
                if !is_unconnected(reason) && !reason.contains(NO_WRITE_QUORUM) =>
            {
                self.pacer.0.state.lock().last_failure.clone_from(reason);
                Outcome::Failed
            }
            Err(_) => Outcome::Abandoned,
        };
    }

    fn end_with(mut self, outcome: Outcome) {
        self.outcome = outcome;
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.pacer.change(|governor, now| governor.finish(self.ticket, self.target, self.outcome, now));
    }
}
