//! Tells the failures of an overloaded store from those of a broken object, which fewer requests would not help.
//!
//! Failures show overload if several keys have them, or if the store serves other reads of the same key at the same
//! time: a query may take all its ranges from one object. They are held back for a moment, since answers take longer.

use std::{collections::VecDeque, time::Duration};

use xxhash_rust::xxh3::xxh3_64;

/// This many failing keys within [`KEYS_WITHIN`] are several.
const SEVERAL_KEYS: usize = 3;
const KEYS_WITHIN: Duration = Duration::from_secs(10);
/// A failure and an answer are simultaneous if they are no further apart.
const SIMULTANEOUS: Duration = Duration::from_secs(1);
/// Enough for the requests that can be under way.
const HELD_MAX: usize = 512;
/// Only the load of a few keys needs this evidence, so the last answers are enough.
const SERVED_MAX: usize = 16;

/// The object of a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Target {
    key: u64,
    is_retry: bool,
}

impl Target {
    /// A request for `key`. A retry repeats one that has failed.
    pub fn new(key: &str, is_retry: bool) -> Self {
        Self { key: xxh3_64(key.as_bytes()), is_retry }
    }

    pub(super) fn has_key_of(self, other: Self) -> bool {
        self.key == other.key
    }
}

/// A request that has failed, and can be repeated.
#[derive(Clone, Copy, Debug)]
pub(super) struct Failure {
    pub(super) target: Target,
    pub(super) is_throttled: bool,
    pub(super) started_at: Duration,
    pub(super) ended_at: Duration,
}

#[derive(Debug, Default)]
pub(super) struct Failures {
    /// The last keys that have failed, and the last that were read, each with the time. Newest first.
    failing: VecDeque<(u64, Duration)>,
    served: VecDeque<(u64, Duration)>,
    held: VecDeque<Failure>,
}

impl Failures {
    /// Notes a `failure`, and returns those that now show overload. The rate `is_lowered` if earlier ones have.
    pub(super) fn failed(&mut self, failure: Failure, is_lowered: bool) -> Vec<Failure> {
        let Failure { target, ended_at: now, .. } = failure;
        self.failing.retain(|&(key, at)| key != target.key && now <= at + KEYS_WITHIN);
        push_bounded(&mut self.failing, (target.key, now), SEVERAL_KEYS);
        if self.failing.len() == SEVERAL_KEYS {
            return vec![failure];
        }
        push_bounded(&mut self.held, failure, HELD_MAX);
        let is_served = self.served.iter().any(|&(key, at)| key == target.key && now <= at + SIMULTANEOUS);
        if is_served { self.release(target.key, is_lowered, now) } else { Vec::new() }
    }

    /// Notes that a read of `target` was answered, and returns the failures that now show overload.
    pub(super) fn served(&mut self, target: Target, now: Duration) -> Vec<Failure> {
        push_bounded(&mut self.served, (target.key, now), SERVED_MAX);
        self.release(target.key, target.is_retry, now)
    }

    /// One broken range fails at every retry, so retries count only with other evidence.
    fn release(&mut self, key: u64, with_retries: bool, now: Duration) -> Vec<Failure> {
        let counts = |target: Target| target.key == key && (with_retries || !target.is_retry);
        self.held.retain(|failure| now <= failure.ended_at + SIMULTANEOUS);
        let released = self.held.iter().rev().filter(|failure| counts(failure.target)).copied().collect();
        self.held.retain(|failure| !counts(failure.target));
        released
    }
}

fn push_bounded<T>(queue: &mut VecDeque<T>, item: T, len_max: usize) {
    queue.truncate(len_max - 1);
    queue.push_front(item);
}
