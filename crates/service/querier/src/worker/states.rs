//! The running tasks of one scheduler, and their states as that scheduler learns them.

use std::{collections::BTreeMap, time::Duration};

use futures::future::AbortHandle;
use skald_memory::{Memory, Part};
use skald_server::{Jobs, Workers};
use skald_wire::pb;
use tokio::time::Instant;

/// Interval at which the states of the tasks are sampled.
pub(super) const SAMPLE_PERIOD: Duration = Duration::from_millis(50);
/// A task waits if it had no job in this many consecutive samples. One round trip to a healthy bucket is shorter.
const IDLE_SAMPLES: u32 = 2;
/// A task of a small query ends within this CPU time, and within this time even with empty caches.
const LONG_FROM_CPU_NS: u64 = 50_000_000;
const LONG_AFTER: Duration = Duration::from_secs(1);
/// Maximum number of paused tasks, which each keep a thread, and of long tasks beyond the permits.
const EXTRA_TASKS_MAX: usize = 128;

/// Waiting and paused tasks make room for further ones until queries hold this fraction of the memory.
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

pub(super) struct RunningTasks {
    workers: Workers,
    /// See [`pb::WorkerReady::admission_permits`].
    permits: u32,
    tasks: BTreeMap<u64, Task>,
    /// See [`pb::PausedTasks`].
    paused: Vec<u64>,
    reported: pb::TaskStates,
}

impl RunningTasks {
    pub(super) fn new(workers: Workers, permits: u32) -> Self {
        Self { workers, permits, tasks: BTreeMap::new(), paused: Vec::new(), reported: pb::TaskStates::default() }
    }

    pub(super) fn insert(&mut self, id: u64, handle: AbortHandle, jobs: Jobs) {
        self.tasks.insert(id, Task { handle, jobs, started_at: Instant::now(), idle_samples: 0 });
    }

    /// Aborts a task unless it has ended, and returns its CPU time.
    pub(super) fn remove(&mut self, id: u64) -> Option<u64> {
        let task = self.tasks.remove(&id)?;
        task.handle.abort();
        self.workers.set_paused(&task.jobs, false);
        Some(task.jobs.cpu_ns())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.tasks.is_empty()
    }

    /// Pauses these tasks, and resumes all others.
    pub(super) fn pause(&mut self, ids: Vec<u64>) {
        self.paused = ids;
        self.apply_pauses();
    }

    /// A full querier needs its tasks to end, because only that frees their memory.
    fn apply_pauses(&self) {
        for (id, task) in &self.tasks {
            self.workers.set_paused(&task.jobs, !self.reported.is_full && self.paused.contains(id));
        }
    }

    /// Samples the tasks, and returns their states if these have changed.
    pub(super) fn sample(&mut self, memory: &Memory) -> Option<pb::TaskStates> {
        let has_too_many = self.tasks.len() > self.permits as usize + EXTRA_TASKS_MAX;
        let is_full = has_too_many
            || self.paused.len() > EXTRA_TASKS_MAX
            || memory.reserved(Part::Queries) >= memory.limit() / WAITING_DIVISOR;
        let mut states = pb::TaskStates { is_full, ..Default::default() };
        for (&id, task) in &mut self.tasks {
            let cpu_ns = task.jobs.cpu_ns();
            states.cpu_ns.insert(id, cpu_ns);
            task.idle_samples = if task.jobs.are_idle() { task.idle_samples.saturating_add(1) } else { 0 };
            if !is_full && task.idle_samples >= IDLE_SAMPLES {
                states.waiting.push(id);
            }
            if !has_too_many && (cpu_ns >= LONG_FROM_CPU_NS || task.started_at.elapsed() >= LONG_AFTER) {
                states.long.push(id);
            }
        }
        let before = std::mem::replace(&mut self.reported, states.clone());
        self.apply_pauses();
        (states != before).then_some(states)
    }
}

/// The jobs of a lost scheduler must run again to notice their cancellation.
impl Drop for RunningTasks {
    fn drop(&mut self) {
        self.pause(Vec::new());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_idle_task_makes_room_only_while_there_is_memory_for_another() {
        let (memory, mut tasks) = (Memory::new(1 << 30), RunningTasks::new(Workers::new(1), 2));
        tasks.insert(7, AbortHandle::new_pair().0, Jobs::default());
        let mut sample = || tasks.sample(&memory).map(|states| (states.waiting, states.long, states.is_full));
        assert_eq!([(); 3].map(|()| sample()), [Some((vec![], vec![], false)), Some((vec![7], vec![], false)), None]);
        tokio::time::sleep(LONG_AFTER).await;
        assert_eq!(sample(), Some((vec![7], vec![7], false)));
        let share = memory.share(Part::Queries);
        share.force_hold(300 << 20);
        assert_eq!(sample(), Some((vec![], vec![7], true)));
    }

    #[tokio::test]
    async fn a_paused_task_goes_on_when_it_is_resumed_or_removed_or_the_querier_is_full() {
        for cause in ["resumed", "removed", "full", "disconnected"] {
            let (memory, workers) = (Memory::new(1 << 30), Workers::new(1));
            let (jobs, mut tasks) = (Jobs::of_task(Default::default(), 1), RunningTasks::new(workers.clone(), 2));
            tasks.insert(7, AbortHandle::new_pair().0, jobs.clone());
            tasks.pause(vec![7]);
            let (own, share) = (workers.for_jobs(jobs), memory.share(Part::Queries));
            let mut job = Box::pin(own.run(|_| ()));
            assert!(futures::poll!(&mut job).is_pending());
            // The only core is free for a later job.
            workers.run(|_| ()).await.unwrap();
            assert!(futures::poll!(&mut job).is_pending());
            match cause {
                "resumed" => tasks.pause(Vec::new()),
                "removed" => assert_eq!(tasks.remove(7), Some(0)),
                "full" => {
                    share.force_hold(300 << 20);
                    tasks.sample(&memory);
                }
                _ => drop(tasks),
            }
            tokio::time::timeout(Duration::from_secs(60), job).await.expect(cause).unwrap();
        }
    }
}
