//! The tasks at one querier, and its capacity for more. Pure.
//!
//! Rules and other queries each have all of the following for themselves, and one tenant gets half of the permits:
//!
//! - *CPU slots* for the tasks that compute.
//! - *Permits* for the tasks that compute or wait for the bucket, which bound their memory.
//! - A few *reserved permits* for queries that have no running task, so that a small query never waits for a slot. A task
//!   that turns out long gives its reserved permit back, and counts against the slots.
//!
//! A paused task holds none of these. A querier that is full pauses no task, and there a long task keeps its tenant's part of
//! the reserved permits. So each tenant can still start a task.

use std::{collections::BTreeMap, time::Duration};

use skald_pace::Class;
use skald_wire::pb;

use crate::{query::QueryId, queue::Owner};

/// Maximum number of CPU slots and of permits that a querier may announce.
pub(crate) const SLOTS_MAX: u32 = 1024;

/// The kind of permit with which a task starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Permit {
    Regular,
    Reserved,
}

/// A task that the querier has not reported as done.
pub(crate) struct AdmittedTask {
    pub(crate) owner: Owner,
    pub(crate) query: QueryId,
    permit: Option<Permit>,
    /// Whether the task waits for the bucket or for another process.
    pub(crate) is_blocked: bool,
    is_long: bool,
    cpu_time: Duration,
}

impl AdmittedTask {
    /// Records the task's total CPU time, and returns the increase.
    pub(crate) fn count_cpu(&mut self, total_ns: u64) -> Duration {
        let increase = Duration::from_nanos(total_ns).saturating_sub(self.cpu_time);
        self.cpu_time += increase;
        increase
    }
}

#[derive(Default)]
pub(crate) struct Capacity {
    slots: u32,
    permits: u32,
    is_full: bool,
    pub(crate) tasks: BTreeMap<u64, AdmittedTask>,
    /// The tasks that the querier has been told to pause, in ascending order.
    pub(crate) paused: Vec<u64>,
}

impl Capacity {
    /// Applies the numbers of a [`pb::WorkerReady`].
    pub(crate) fn resize(&mut self, slots: u32, permits: u32) {
        (self.slots, self.permits) = (slots.min(SLOTS_MAX), permits.min(SLOTS_MAX));
    }

    pub(crate) fn slots(&self) -> u32 {
        self.slots
    }

    /// Returns the number of further tasks that the querier takes of `class`, or of one `tenant` in that class.
    pub(crate) fn free(&self, permit: Permit, class: Class, tenant: Option<&str>) -> u32 {
        let (mut computing, mut held, mut held_by_tenant) = (0, 0, 0);
        for (number, task) in &self.tasks {
            if task.owner.class == class && (self.is_full || self.paused.binary_search(number).is_err()) {
                computing += u32::from(!task.is_blocked && task.permit != Some(Permit::Reserved));
                let keeps_others_out = permit == Permit::Regular || !task.is_long;
                held += u32::from(task.permit == Some(permit) && keeps_others_out);
                held_by_tenant += u32::from(task.permit == Some(permit) && tenant == Some(&task.owner.tenant));
            }
        }
        let free_of = |total: u32| total.saturating_sub(held).min(total.div_ceil(2).saturating_sub(held_by_tenant));
        match permit {
            Permit::Regular => free_of(self.permits).min(self.slots.saturating_sub(computing)),
            Permit::Reserved => free_of(self.slots.next_multiple_of(2)),
        }
    }

    pub(crate) fn admit(&mut self, number: u64, owner: Owner, query: QueryId, permit: Permit) {
        let task = AdmittedTask {
            owner,
            query,
            permit: Some(permit),
            is_blocked: false,
            is_long: false,
            cpu_time: Duration::ZERO,
        };
        self.tasks.insert(number, task);
    }

    /// Applies the querier's report, except for the CPU times.
    pub(crate) fn update(&mut self, states: &pb::TaskStates) {
        // A querier that reports no CPU times can pause no task either.
        self.is_full = states.is_full || states.cpu_ns.is_empty();
        for (number, task) in &mut self.tasks {
            task.is_blocked = states.waiting.contains(number);
            task.is_long = states.long.contains(number);
            if task.permit == Some(Permit::Reserved) && task.is_long && !self.is_full {
                task.permit = None;
            }
        }
    }
}
