//! The running tasks of one scheduler, and their states as that scheduler learns them.

use std::{collections::BTreeMap, time::Duration};

use futures::future::AbortHandle;
use skald_memory::{Memory, Part};
use skald_server::Jobs;
use skald_wire::pb;
use tokio::time::Instant;

/// Interval at which the states of the tasks are sampled.
pub(super) const SAMPLE_PERIOD: Duration = Duration::from_millis(50);
/// A task waits if it had no job in this many consecutive samples. One round trip to a healthy bucket is shorter.
const IDLE_SAMPLES: u32 = 2;
/// A task of a small query ends within this time, also with empty caches.
const LONG_AFTER: Duration = Duration::from_secs(1);

/// Waiting tasks give their CPU slots to further ones until queries hold this fraction of the memory.
const WAITING_DIVISOR: u64 = 4;
/// Bounds of the admission permits for each CPU slot. A tenant gets half of the permits, and must be able to use all slots.
const PERMITS_PER_SLOT_MIN: u64 = 2;
const PERMITS_PER_SLOT_MAX: u64 = 8;

/// Returns [`pb::WorkerReady::admission_permits`] for tasks that each fetch `read_ahead_bytes`.
pub(super) fn admission_permits(slots: u32, memory: &Memory, read_ahead_bytes: u64) -> u32 {
    let fitting = memory.limit() / WAITING_DIVISOR / read_ahead_bytes.max(1);
    let permits = fitting.clamp(PERMITS_PER_SLOT_MIN * u64::from(slots), PERMITS_PER_SLOT_MAX * u64::from(slots));
    permits.try_into().unwrap_or(u32::MAX)
}

struct Task {
    handle: AbortHandle,
    jobs: Jobs,
    started_at: Instant,
    idle_samples: u32,
}

#[derive(Default)]
pub(super) struct RunningTasks {
    tasks: BTreeMap<u64, Task>,
    reported: pb::TaskStates,
}

impl RunningTasks {
    pub(super) fn insert(&mut self, id: u64, handle: AbortHandle, jobs: Jobs) {
        self.tasks.insert(id, Task { handle, jobs, started_at: Instant::now(), idle_samples: 0 });
    }

    pub(super) fn remove(&mut self, id: u64) -> Option<AbortHandle> {
        self.reported.waiting.retain(|&other| other != id);
        self.reported.long.retain(|&other| other != id);
        self.tasks.remove(&id).map(|task| task.handle)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.tasks.is_empty()
    }

    /// Samples the tasks, and returns their states if these have changed.
    pub(super) fn sample(&mut self, memory: &Memory) -> Option<pb::TaskStates> {
        let has_memory = memory.reserved(Part::Queries) < memory.limit() / WAITING_DIVISOR;
        let mut states = pb::TaskStates::default();
        for (&id, task) in &mut self.tasks {
            task.idle_samples = if task.jobs.are_idle() { task.idle_samples.saturating_add(1) } else { 0 };
            if task.idle_samples >= IDLE_SAMPLES && has_memory {
                states.waiting.push(id);
            }
            if task.started_at.elapsed() >= LONG_AFTER {
                states.long.push(id);
            }
        }
        let before = std::mem::replace(&mut self.reported, states.clone());
        (states != before).then_some(states)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_idle_task_frees_its_slot_only_while_there_is_memory_for_another() {
        let (memory, mut tasks) = (Memory::new(1 << 30), RunningTasks::default());
        tasks.insert(7, AbortHandle::new_pair().0, Jobs::default());
        let waiting = pb::TaskStates { waiting: vec![7], long: vec![] };
        assert_eq!([(); 3].map(|()| tasks.sample(&memory)), [None, Some(waiting), None]);
        let share = memory.share(Part::Queries);
        share.force_hold(300 << 20);
        tokio::time::sleep(LONG_AFTER).await;
        assert_eq!(tasks.sample(&memory), Some(pb::TaskStates { waiting: vec![], long: vec![7] }));
    }
}
