//! The state that the tasks of one query share. Pure.

use std::{
    ops::Deref,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, Ordering::Relaxed},
    },
};

use skald_pace::Caller;
use skald_wire::pb;

use crate::queue::Owner;

/// The identity of a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum QueryId {
    Ticket(u64),
    /// Tasks without a ticket take no place, and wait for none.
    Request(Caller),
}

impl QueryId {
    pub(crate) fn of(request: &pb::ExecuteRequest, owner: &Owner) -> Self {
        match &request.ticket {
            Some(ticket) if !request.is_rule => Self::Ticket(ticket.id),
            _ => Self::Request(Caller::new(owner.class, &owner.tenant, &request.request_id)),
        }
    }
}

/// A query, for as long as the scheduler has a task of it or expects one. The scheduler's lock guards the fields.
#[derive(Debug)]
pub(crate) struct Query {
    pub(crate) id: QueryId,
    /// The owner of its first task.
    pub(crate) owner: Owner,
    tasks: AtomicU32,
    running: AtomicU32,
    /// Running tasks that wait for the bucket or for another process.
    idle: AtomicU32,
    has_begun: AtomicBool,
    has_run: AtomicBool,
    was_preempted: AtomicBool,
    was_refused: AtomicBool,
    // The latest decision of `crate::places`.
    may_begin: AtomicBool,
    may_try: AtomicBool,
    may_preempt: AtomicBool,
}

impl Query {
    pub(crate) fn new(id: QueryId, owner: Owner) -> Self {
        Self {
            id,
            owner,
            tasks: 0.into(),
            running: 0.into(),
            idle: 0.into(),
            has_begun: matches!(id, QueryId::Request(_)).into(),
            has_run: false.into(),
            was_preempted: false.into(),
            was_refused: false.into(),
            may_begin: false.into(),
            may_try: false.into(),
            may_preempt: false.into(),
        }
    }

    /// Number of its tasks at queriers.
    pub(crate) fn running(&self) -> u32 {
        self.running.load(Relaxed)
    }

    /// Number of its other tasks.
    pub(crate) fn queued(&self) -> u32 {
        self.tasks.load(Relaxed).saturating_sub(self.running())
    }

    pub(crate) fn has_begun(&self) -> bool {
        self.has_begun.load(Relaxed)
    }

    pub(crate) fn begin(&self) {
        self.has_begun.store(true, Relaxed);
    }

    /// True if it has begun, and does not just wait for the bucket.
    pub(crate) fn holds_place(&self) -> bool {
        self.has_begun() && (self.running() == 0 || self.running() > self.idle.load(Relaxed))
    }

    /// True if it has run a preemptible task, and still waits to begin.
    pub(crate) fn is_on_trial(&self) -> bool {
        self.has_run.load(Relaxed) && !self.has_begun()
    }

    /// Sets whether it may begin, run a task on the chance that it is small, and stop another task for that.
    pub(crate) fn allow(&self, may_begin: bool, may_try: bool, may_preempt: bool) {
        self.may_begin.store(may_begin, Relaxed);
        self.may_try.store(may_try, Relaxed);
        self.may_preempt.store(may_preempt, Relaxed);
    }

    /// True if its tasks may take CPU slots.
    pub(crate) fn is_admitted(&self) -> bool {
        self.has_begun() || self.may_begin.load(Relaxed)
    }

    /// True if it may start a preemptible task: it makes no progress, and may be small.
    pub(crate) fn may_start_preemptible(&self) -> bool {
        self.running() == 0 && !self.was_preempted.load(Relaxed) && (self.is_admitted() || self.may_try.load(Relaxed))
    }

    /// True if another task may be stopped for its preemptible one.
    pub(crate) fn may_preempt(&self) -> bool {
        self.may_preempt.load(Relaxed) && self.may_start_preemptible()
    }

    pub(crate) fn note_preempted(&self) {
        self.was_preempted.store(true, Relaxed);
    }

    /// Returns whether this is the first refusal of one of its tasks.
    pub(crate) fn note_refused(&self) -> bool {
        !self.was_refused.swap(true, Relaxed)
    }

    pub(crate) fn add_task(self: &Arc<Self>) -> TaskGuard {
        self.tasks.fetch_add(1, Relaxed);
        TaskGuard(self.clone())
    }

    /// Counts one of its tasks as running. The query thereby begins, if it may.
    pub(crate) fn start_task(self: &Arc<Self>) -> RunningGuard {
        if self.is_admitted() {
            self.begin();
        }
        self.has_run.store(true, Relaxed);
        self.running.fetch_add(1, Relaxed);
        RunningGuard { query: self.clone(), is_idle: false }
    }
}

/// Counts a task of a query, until it is dropped.
#[derive(Debug)]
pub(crate) struct TaskGuard(Arc<Query>);

impl Deref for TaskGuard {
    type Target = Arc<Query>;

    fn deref(&self) -> &Arc<Query> {
        &self.0
    }
}

impl Drop for TaskGuard {
    fn drop(&mut self) {
        self.0.tasks.fetch_sub(1, Relaxed);
    }
}

/// Counts a task as running, until it is dropped.
pub(crate) struct RunningGuard {
    query: Arc<Query>,
    is_idle: bool,
}

impl RunningGuard {
    pub(crate) fn set_idle(&mut self, is_idle: bool) {
        self.query.idle.fetch_add(is_idle.into(), Relaxed);
        self.query.idle.fetch_sub(std::mem::replace(&mut self.is_idle, is_idle).into(), Relaxed);
    }
}

impl Drop for RunningGuard {
    fn drop(&mut self) {
        self.set_idle(false);
        self.query.running.fetch_sub(1, Relaxed);
    }
}
