//! The read-ahead of a read: it bounds the number and the bytes of the steps that are started and not yet consumed.
//!
//! It begins with a few steps, which is best for cached data: little is decoded in vain. Steps that must wait
//! for the bucket widen it, until only the bytes limit it. So the round trips of a read follow its bytes.
//!
//! Steps are consumed in the order of their reservations. The oldest reservation never waits, so a read cannot deadlock.

use std::{collections::BTreeSet, sync::Arc};

use futures::{Stream, StreamExt, stream::BoxStream};
use parking_lot::Mutex;
use skald_memory::{Part, Share};
use skald_runtime::spawn_roaming;
use tokio::sync::Notify;

use crate::{error::Failure, fetcher::Fetcher};

/// Number of steps with which a read begins. They keep the cores of a small machine busy.
const FIRST_STEPS: usize = 4;
/// Maximum number of steps that run ahead.
const STEPS_MAX: usize = 256;

/// The read-ahead of one read.
pub(crate) struct ReadAhead {
    bytes_max: u64,
    /// Reserves the bytes in the memory of the process. Without free memory there, only the oldest step runs.
    share: Share,
    state: Mutex<State>,
    changed: Notify,
}

#[derive(Default)]
struct State {
    steps_max: usize,
    bytes: u64,
    /// The numbers of all reservations, and of those that wait for bytes.
    reservations: BTreeSet<u64>,
    waiting: BTreeSet<u64>,
    next_number: u64,
}

/// The part of the read-ahead that one step holds, until it is dropped.
pub(crate) struct Reservation {
    ahead: Arc<ReadAhead>,
    number: u64,
    bytes: u64,
}

impl ReadAhead {
    /// Creates the read-ahead for a read through `fetcher`. It begins with one step if that `probably_suffices`.
    pub(crate) fn of(fetcher: &Fetcher, probably_suffices: bool) -> Arc<Self> {
        let steps = if probably_suffices { 1 } else { FIRST_STEPS };
        Self::new(steps, fetcher.thresholds.read_ahead_bytes, fetcher.memory.share(Part::Queries))
    }

    /// Creates a read-ahead of `bytes_max` that begins with `steps`.
    fn new(steps: usize, bytes_max: u64, share: Share) -> Arc<Self> {
        // Evicting it would free nothing, since no task listens for that.
        share.settle();
        let state = Mutex::new(State { steps_max: steps, ..State::default() });
        Arc::new(Self { bytes_max, share, state, changed: Notify::new() })
    }

    /// Runs `work` for each of `steps` as soon as the bounds allow, and returns the results in order. Each runs as a task of
    /// its own, so that it makes progress while the caller waits for something else.
    pub(crate) fn run<S, T, F>(
        self: Arc<Self>,
        steps: impl Stream<Item = S> + Send + 'static,
        work: impl Fn(S, Reservation) -> F + Send + 'static,
    ) -> BoxStream<'static, Result<T, Failure>>
    where
        S: Send + 'static,
        T: Send + 'static,
        F: Future<Output = Result<T, Failure>> + Send + 'static,
    {
        let admitted = steps.then(move |step| self.clone().admit(step));
        admitted.map(move |(step, reserved)| spawn_roaming(work(step, reserved))).buffered(STEPS_MAX).boxed()
    }

    async fn admit<S>(self: Arc<Self>, step: S) -> (S, Reservation) {
        let number = self.wait_for(|state| {
            (state.reservations.len() < state.steps_max && state.waiting.is_empty()).then(|| {
                state.next_number += 1;
                state.reservations.insert(state.next_number);
                state.next_number
            })
        });
        let number = number.await;
        (step, Reservation { ahead: self, number, bytes: 0 })
    }

    /// Calls `attempt` after each change, until it succeeds.
    async fn wait_for<T>(&self, mut attempt: impl FnMut(&mut State) -> Option<T>) -> T {
        loop {
            let changed = self.changed.notified();
            let outcome = attempt(&mut self.state.lock());
            match outcome {
                Some(value) => return value,
                None => changed.await,
            }
        }
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.state.lock());
        self.changed.notify_waiters();
    }
}

impl Reservation {
    /// Returns the bytes that it holds.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Reserves the bytes for a step with buffers of its own, so that no more such steps run than a read begins with.
    pub(crate) async fn grow_for_buffers(&mut self) {
        self.grow(self.ahead.bytes_max / FIRST_STEPS as u64).await;
    }

    /// Waits until `more` bytes are free, and reserves them. Returns whether it had to wait.
    pub(crate) async fn grow(&mut self, more: u64) -> bool {
        if more == 0 {
            return false;
        }
        let (ahead, number) = (&*self.ahead, self.number);
        let taken = ahead.wait_for(|state| {
            let total = state.bytes + more;
            let is_oldest = state.reservations.first() == Some(&number);
            let is_next = state.waiting.first().is_none_or(|&first| number <= first);
            if is_oldest {
                ahead.share.force_hold(total);
            } else if !(is_next && total <= ahead.bytes_max && ahead.share.hold_if_free(total)) {
                state.waiting.insert(number);
                return None;
            }
            state.bytes = total;
            Some(state.waiting.remove(&number))
        });
        let has_waited = taken.await;
        self.bytes += more;
        if has_waited {
            self.ahead.changed.notify_waiters();
        }
        has_waited
    }

    /// Gives back all but `bytes`.
    pub(crate) fn shrink_to(&mut self, bytes: u64) {
        let freed = self.bytes.saturating_sub(bytes);
        if freed == 0 {
            return;
        }
        self.bytes = bytes;
        self.ahead.change(|state| {
            state.bytes -= freed;
            self.ahead.share.force_hold(state.bytes);
        });
    }

    /// Admits two further steps, because this one is about to wait for the bucket.
    pub(crate) fn widen(&self) {
        self.ahead.change(|state| state.steps_max = (state.steps_max + 2).min(STEPS_MAX));
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.shrink_to(0);
        self.ahead.change(|state| {
            state.reservations.remove(&self.number);
            state.waiting.remove(&self.number);
        });
    }
}

#[cfg(test)]
mod tests {
    use std::{
        sync::atomic::{AtomicU64, Ordering::Relaxed},
        time::Duration,
    };

    use futures::stream;
    use skald_memory::Memory;
    use tokio::time::{Instant, sleep};

    use super::*;

    const MB: u64 = 1 << 20;
    const ROUND_TRIP: Duration = Duration::from_millis(30);

    #[tokio::test(start_paused = true)]
    async fn round_trips_follow_the_bytes_and_not_the_steps() {
        // The MB of the stages of each of 100 steps, whether they miss the cache, the MB of the process, the most round
        // trips, and the most MB that are held at once.
        type Case<'a> = (&'a [u64], bool, u64, u32, u64);
        let cases: [Case<'static>; 7] = [
            (&[0], true, 1000, 1, 0),
            (&[1], true, 1000, 5, 21),
            (&[1], false, 1000, 25, 4),
            (&[0, 1], true, 1000, 6, 21),
            (&[1, 4], true, 1000, 60, 25),
            (&[30], true, 1000, 100, 30),
            (&[1], true, 6, 100, 6),
        ];
        for (stages, misses, memory_mb, trips_max, held_mb_max) in cases {
            let memory = Memory::new(memory_mb * MB);
            let ahead = ReadAhead::new(4, 20 * MB, memory.share(Part::Queries));
            let peak = Arc::new(AtomicU64::new(0));
            let (observed, started) = (peak.clone(), Instant::now());
            let results = ahead.run(stream::iter(0..100), move |step, mut reservation| {
                let peak = observed.clone();
                async move {
                    for megabytes in stages {
                        reservation.grow(megabytes * MB).await;
                        peak.fetch_max(reservation.ahead.state.lock().bytes, Relaxed);
                        if misses {
                            reservation.widen();
                        }
                        sleep(ROUND_TRIP).await;
                    }
                    Ok((step, reservation))
                }
            });
            let steps: Vec<i32> = results.map(|result| result.unwrap().0).collect().await;
            assert!(steps.into_iter().eq(0..100));
            let (took, peak) = (started.elapsed(), peak.load(Relaxed));
            assert!(took <= ROUND_TRIP * trips_max && peak <= held_mb_max * MB, "{stages:?}: {took:?}, {peak}");
            assert_eq!(memory.reserved(Part::Queries), 0);
        }
    }
}
