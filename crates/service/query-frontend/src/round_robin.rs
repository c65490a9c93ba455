//! Whose turn it is: the schedulers one after the other, without those that have just failed.
//!
//! The ring takes up to a heartbeat timeout to notice that somebody was cut off, and each attempt at one that is gone
//! costs the time of a connection that nobody accepts.

use std::{
    collections::HashMap,
    sync::atomic::{AtomicUsize, Ordering},
    time::{Duration, Instant},
};

use parking_lot::Mutex;

/// How long one that failed is passed over while there are others. After that one task finds out whether it is back.
const FAILURE_COOLDOWN: Duration = Duration::from_secs(10);

/// See the module.
#[derive(Default)]
pub(crate) struct RoundRobin {
    next: AtomicUsize,
    /// By name, when it failed last; only of schedulers that exist.
    failed: Mutex<HashMap<String, Instant>>,
}

impl RoundRobin {
    /// The next of `known`, which are (name, scheduler); `None` when there is none.
    pub(crate) fn pick<T>(&self, mut schedulers: Vec<(String, T)>, now: Instant) -> Option<(String, T)> {
        let mut failed = self.failed.lock();
        failed.retain(|name, at| {
            now.duration_since(*at) < FAILURE_COOLDOWN && schedulers.iter().any(|(other, _)| other == name)
        });
        if schedulers.iter().any(|(name, _)| !failed.contains_key(name)) {
            schedulers.retain(|(name, _)| !failed.contains_key(name));
        }
        let index = self.next.fetch_add(1, Ordering::Relaxed).checked_rem(schedulers.len())?;
        Some(schedulers.swap_remove(index))
    }

    /// Notes that the scheduler `name` did not do what it was asked for.
    pub(crate) fn note_failure(&self, name: String, now: Instant) {
        self.failed.lock().insert(name, now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_scheduler_is_skipped_while_others_exist() {
        let (round_robin, start) = (RoundRobin::default(), Instant::now());
        let pick = |names: &str, seconds| {
            let schedulers = names.chars().map(|name| (name.to_string(), ())).collect();
            round_robin
                .pick(schedulers, start + Duration::from_secs(seconds))
                .map_or_else(String::new, |(name, ())| name)
        };
        let fail = |name: &str, seconds| round_robin.note_failure(name.into(), start + Duration::from_secs(seconds));
        assert_eq!([pick("ab", 0), pick("ab", 0), pick("ab", 0)], ["a", "b", "a"]);
        fail("b", 0);
        assert_eq!([pick("ab", 1), pick("ab", 9), pick("ab", 9)], ["a", "a", "a"]);
        assert_eq!([pick("ab", 10), pick("ab", 10)], ["a", "b"], "it may be back");
        fail("a", 20);
        fail("b", 20);
        assert_eq!([pick("ab", 21), pick("ab", 21)], ["a", "b"], "there is nobody else");
        assert_eq!(pick("", 22), "");
        assert!(round_robin.failed.lock().is_empty(), "those that are gone are forgotten");
    }
}
