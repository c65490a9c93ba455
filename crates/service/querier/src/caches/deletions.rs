//! Compiled delete requests between the tasks that use them. Compiling hundreds takes longer than most queries.

use std::collections::VecDeque;

use parking_lot::Mutex;
use skald_memory::{Shrinkable, UseMark};
use skald_retention::Deletions;
use skald_wire::pb;

use super::MEMORY_PART;

/// Fewer requests are compiled for each task.
const REQUESTS_MIN: usize = 8;
/// Memory limit, and the estimate for a request with a regular expression.
const BYTES_MAX: u64 = 128 << 20;
const REQUEST_BYTES: u64 = 32 << 10;

/// Pipelines have buffers, so a task takes a set out while it runs.
pub(crate) struct IdleDeletions {
    /// Oldest first, each with the requests that it was compiled from.
    sets: Mutex<VecDeque<Set>>,
    bytes_max: u64,
}

type Set = (Vec<pb::Deletion>, Deletions, UseMark);

impl IdleDeletions {
    /// Creates the cache of a process that may use `memory` bytes.
    pub(crate) fn new(memory: u64) -> Self {
        Self { sets: Mutex::default(), bytes_max: BYTES_MAX.min(memory / MEMORY_PART) }
    }

    pub(crate) fn take(&self, requests: &[pb::Deletion]) -> Option<Deletions> {
        let mut sets = self.sets.lock();
        let position = sets.iter().rposition(|(sources, ..)| sources == requests)?;
        sets.remove(position).map(|(_, compiled, _)| compiled)
    }

    pub(crate) fn put_back(&self, requests: Vec<pb::Deletion>, compiled: Deletions) {
        if requests.len() >= REQUESTS_MIN && compiled.are_reusable() {
            self.sets.lock().push_back((requests, compiled, UseMark::default()));
            self.resize(1);
        }
    }
}

fn bytes_of(sets: &VecDeque<Set>) -> u64 {
    sets.iter().map(|(requests, ..)| requests.len() as u64 * REQUEST_BYTES).sum()
}

impl Shrinkable for IdleDeletions {
    fn held_bytes(&self) -> u64 {
        bytes_of(&self.sets.lock())
    }

    fn resize(&self, divisor: u64) {
        let mut sets = self.sets.lock();
        while bytes_of(&sets) > self.bytes_max / divisor {
            sets.pop_front();
        }
    }

    fn clear(&self) {
        self.sets.lock().clear();
    }

    fn evict_unused(&self) {
        self.sets.lock().retain(|(.., mark)| mark.take());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_set_serves_one_task_at_a_time_with_the_same_requests() {
        let requests = |arrived_by| vec![pb::Deletion { arrived_by, ..Default::default() }; 10];
        let idle = IdleDeletions::new(25 * REQUEST_BYTES * MEMORY_PART);
        (0..3).for_each(|arrived_by| idle.put_back(requests(arrived_by), Deletions::default()));
        assert_eq!([0, 3, 1, 1, 2].map(|it| idle.take(&requests(it)).is_some()), [false, false, true, false, true]);
    }
}
