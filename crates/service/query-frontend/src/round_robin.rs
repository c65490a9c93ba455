//! Round-robin selection of schedulers that skips recently failed ones.
//!
//! The ring takes up to a heartbeat timeout to notice an unreachable scheduler, and each attempt to use one costs a
//! connection timeout.

use std::{
    collections::HashMap,
    sync::atomic::{AtomicUsize, Ordering},
    time::{Duration, Instant},
};

use parking_lot::Mutex;

/// Time for which a failed scheduler is skipped while others exist. After that, one task probes it.
const FAILURE_COOLDOWN: Duration = Duration::from_secs(10);

/// Selector of the next scheduler.
#[derive(Default)]
pub(crate) struct RoundRobin {
    next: AtomicUsize,
    /// Time of the last failure, by name. Contains only schedulers that still exist.
    failed: Mutex<HashMap<String, Instant>>,
}

impl RoundRobin {
    /// Picks the next of `schedulers`, given as (name, scheduler). Returns `None` if there are none.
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

    /// Records a failed call to the scheduler `name`.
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
