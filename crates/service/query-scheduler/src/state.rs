//! Queued and running tasks, and connected queriers. One lock guards the state, and no method waits.
//!
//! A task is either queued, running at a querier, or finished (completed or cancelled). It occupies a querier's slot
//! from dispatch until the querier reports it as done. This also holds for a cancelled task, because only the querier
//! knows when the work has stopped.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
    time::{Duration, Instant},
};

use skald_wire::{RpcError, pb};
use tokio::sync::{mpsc, oneshot};

use crate::{
    choice::{Candidate, affinity, choose},
    metrics::{Metrics, user},
    queue::{FairQueue, Queued},
};

/// Number of lost queriers after which a task fails. A task that crashes queriers must not crash them all.
pub(crate) const ATTEMPTS_MAX: u32 = 3;

/// Maximum number of slots that a querier may announce.
pub(crate) const SLOTS_MAX: u32 = 1024;

/// Capacity of the channel to a querier: one start and one cancellation per slot.
pub(crate) const MESSAGES_MAX: usize = 2 * SLOTS_MAX as usize;

/// Maximum number of retries that wait for particular queriers. Further ones take any free slot.
const RETRIES_WAITING_MAX: usize = 256;

pub(crate) type Response = Result<pb::TaskOutcome, RpcError>;

/// A queued or running task.
#[derive(Debug)]
struct Task {
    request: pb::ExecuteRequest,
    response: oneshot::Sender<Response>,
    queued_at: Instant,
    deadline: Option<Instant>,
    /// Number of queriers that disconnected while running it.
    lost: u32,
}

impl Queued for Task {
    fn actors(&self) -> &[String] {
        &self.request.actors
    }
}

/// A task at a querier.
struct Running {
    worker: u64,
    tenant: Arc<str>,
    task: Task,
}

struct Worker {
    name: String,
    slots: u32,
    is_well: bool,
    messages: mpsc::Sender<pb::SchedulerMessage>,
    /// Tasks not yet reported as done. Those missing from `State::running` were cancelled or have moved.
    busy: HashSet<u64>,
}

impl Worker {
    fn is_serving(&self) -> bool {
        self.slots > 0 && !self.messages.is_closed()
    }

    fn free(&self) -> u32 {
        self.slots.saturating_sub(self.busy.len() as u32)
    }
}

/// State of the scheduler.
pub(crate) struct State {
    /// Queued tasks, by number.
    queue: FairQueue<Task>,
    /// Tasks that have had their turn, and wait for a querier at which they have not failed. They hold up no others.
    retries: BTreeMap<u64, (Arc<str>, Task)>,
    running: HashMap<u64, Running>,
    workers: BTreeMap<u64, Worker>,
    /// Tasks and queriers share one sequence of numbers.
    last_number: u64,
    closing: bool,
    metrics: Metrics,
}

impl State {
    pub(crate) fn new(tasks_per_tenant_max: usize, metrics: Metrics) -> Self {
        Self {
            queue: FairQueue::new(tasks_per_tenant_max),
            retries: BTreeMap::new(),
            running: HashMap::new(),
            workers: BTreeMap::new(),
            last_number: 0,
            closing: false,
            metrics,
        }
    }

    /// Queues a task and returns its number.
    pub(crate) fn add(
        &mut self,
        request: pb::ExecuteRequest,
        response: oneshot::Sender<Response>,
        now: Instant,
    ) -> Result<u64, RpcError> {
        if self.closing {
            return Err(RpcError::Unavailable("the query scheduler is stopping".into()));
        }
        let tenant: Arc<str> = request.tenant.as_str().into();
        let deadline = (request.timeout_ms > 0).then(|| now + Duration::from_millis(request.timeout_ms));
        self.last_number += 1;
        let number = self.last_number;
        let task = Task { request, response, queued_at: now, deadline, lost: 0 };
        if let Err(full) = self.queue.push(&tenant, number, task) {
            self.metrics.discarded.get_or_create(&user(&tenant)).inc();
            return Err(RpcError::Exhausted(full.to_string()));
        }
        self.update_gauges(&tenant);
        self.dispatch(now);
        Ok(number)
    }

    /// Cancels a task whose caller has stopped waiting.
    pub(crate) fn cancel(&mut self, tenant: &str, number: u64) {
        if self.queue.remove(number).is_none()
            && self.retries.remove(&number).is_none()
            && let Some(running) = self.running.remove(&number)
        {
            self.send_cancel(running.worker, number);
        }
        self.update_gauges(tenant);
    }

    /// Registers a querier. It receives no tasks until it announces its slots.
    pub(crate) fn connect(&mut self, messages: mpsc::Sender<pb::SchedulerMessage>) -> Result<u64, RpcError> {
        if self.closing {
            return Err(RpcError::Unavailable("the query scheduler is stopping".into()));
        }
        self.last_number += 1;
        let worker = Worker { name: String::new(), slots: 0, is_well: true, messages, busy: HashSet::new() };
        self.workers.insert(self.last_number, worker);
        self.metrics.queriers.set(self.workers.len() as i64);
        Ok(self.last_number)
    }

    /// Sets a querier's number of slots and its health. A querier announces 0 slots before it leaves.
    pub(crate) fn ready(&mut self, worker: u64, ready: pb::WorkerReady, now: Instant) {
        if let Some(worker) = self.workers.get_mut(&worker) {
            worker.name = ready.querier;
            worker.slots = ready.slots.min(SLOTS_MAX);
            worker.is_well = ready.is_well != Some(false);
        }
        self.relieve_sick();
        self.dispatch(now);
    }

    /// Records that a querier has finished a task or stopped a cancelled one.
    pub(crate) fn done(&mut self, worker: u64, done: pb::TaskDone, now: Instant) {
        let Some(entry) = self.workers.get_mut(&worker) else { return };
        entry.busy.remove(&done.id);
        let querier = entry.name.clone();
        let slots = self.workers.values().map(|worker| worker.slots).sum();
        if let Some(Running { tenant, task, .. }) = self.take_running(worker, done.id) {
            let outcome = done.outcome.map(|outcome| pb::TaskOutcome { querier, slots, ..outcome });
            let missing = || RpcError::Internal("querier sent an empty outcome".into());
            // The caller may have dropped the receiver just before its guard runs.
            let _ = task.response.send(outcome.ok_or_else(missing));
            self.update_gauges(&tenant);
        }
        self.dispatch(now);
    }

    /// Removes a querier and requeues its tasks at their old positions.
    pub(crate) fn disconnect(&mut self, worker: u64, now: Instant) {
        let Some(removed) = self.workers.remove(&worker) else { return };
        self.metrics.queriers.set(self.workers.len() as i64);
        for number in removed.busy {
            let Some(Running { tenant, mut task, .. }) = self.take_running(worker, number) else { continue };
            task.lost += 1;
            if task.lost >= ATTEMPTS_MAX || self.closing {
                tracing::warn!(querier = %removed.name, %tenant, queriers = task.lost, "task given up: its querier vanished");
                let _ = task
                    .response
                    .send(Err(RpcError::Unavailable("the querier working on this query went away".into())));
            } else {
                self.metrics.requeued.inc();
                self.queue.requeue(&tenant, number, task);
            }
            self.update_gauges(&tenant);
        }
        self.dispatch(now);
    }

    /// Rejects new tasks and queriers from now on.
    pub(crate) fn close(&mut self) {
        self.closing = true;
    }

    /// Returns whether no task is queued or running.
    pub(crate) fn is_idle(&self) -> bool {
        self.queue.is_empty() && self.retries.is_empty() && self.running.is_empty()
    }

    /// Fails all remaining tasks and ends every querier's stream.
    pub(crate) fn abandon(&mut self) {
        let stopping = || Err(RpcError::Unavailable("the query scheduler is stopping".into()));
        let retries = std::mem::take(&mut self.retries).into_values().map(|(_, task)| task);
        for task in self.queue.drain().into_iter().chain(retries) {
            let _ = task.response.send(stopping());
        }
        for (_, running) in self.running.drain() {
            let _ = running.task.response.send(stopping());
        }
        self.workers.clear();
        self.metrics.queriers.set(0);
        self.metrics.inflight.set(0);
    }

    /// Dispatches the waiting retries, then queued tasks, while queriers have free slots for them.
    fn dispatch(&mut self, now: Instant) {
        if !self.has_room() {
            return;
        }
        for (number, (tenant, task)) in std::mem::take(&mut self.retries) {
            self.place(tenant, number, task, now);
        }
        while self.has_room()
            && let Some((tenant, number, task)) = self.queue.pop()
        {
            self.place(tenant, number, task, now);
        }
    }

    /// Starts a task whose turn has come, or sets it aside until a querier that it does not avoid is free.
    fn place(&mut self, tenant: Arc<str>, number: u64, task: Task, now: Instant) {
        let may_wait = self.retries.len() < RETRIES_WAITING_MAX;
        let avoided: &[String] = if may_wait { &task.request.avoided_queriers } else { &[] };
        match self.choose(avoided, affinity(&task.request)) {
            Some(worker) => self.start(worker, &tenant, number, task, now),
            None => _ = self.retries.insert(number, (tenant.clone(), task)),
        }
        self.update_gauges(&tenant);
    }

    fn has_room(&self) -> bool {
        self.choose(&[], 0).is_some()
    }

    fn choose(&self, avoided: &[String], affinity: u64) -> Option<u64> {
        let serving = self.workers.iter().filter(|(_, worker)| worker.is_serving());
        let candidates = serving.map(|(&number, worker)| Candidate {
            number,
            name: &worker.name,
            free_slots: worker.free(),
            is_well: worker.is_well,
        });
        choose(candidates.collect(), avoided, affinity)
    }

    fn start(&mut self, id: u64, tenant: &Arc<str>, number: u64, mut task: Task, now: Instant) {
        let waited = now.saturating_duration_since(task.queued_at);
        if let Some(deadline) = task.deadline {
            let left = deadline.saturating_duration_since(now);
            task.request.timeout_ms = (left.as_millis() as u64).max(1);
        }
        let start =
            pb::TaskStart { id: number, request: Some(task.request.clone()), queued_ns: waited.as_nanos() as u64 };
        let message = pb::SchedulerMessage { message: Some(pb::scheduler_message::Message::Start(start)) };
        let worker = self.workers.get_mut(&id).expect("the worker was selected from this map");
        if worker.messages.try_send(message).is_ok() {
            worker.busy.insert(number);
            self.metrics.queue_seconds.observe(waited.as_secs_f64());
            self.running.insert(number, Running { worker: id, tenant: tenant.clone(), task });
        } else {
            // The querier is stuck or has just disconnected. Stop using it and requeue the task.
            worker.slots = 0;
            self.queue.requeue(tenant, number, task);
        }
    }

    /// Takes the running tasks of sick queriers back, if a well one is connected. They may hang until their deadline.
    fn relieve_sick(&mut self) {
        if !self.workers.values().any(|worker| worker.is_serving() && worker.is_well) {
            return;
        }
        let sick = self.workers.iter().filter(|(_, worker)| !worker.is_well);
        let tasks: Vec<_> =
            sick.flat_map(|(&id, worker)| worker.busy.iter().map(move |&number| (id, number))).collect();
        for (worker, number) in tasks {
            let Some(Running { tenant, task, .. }) = self.take_running(worker, number) else { continue };
            self.send_cancel(worker, number);
            self.metrics.requeued.inc();
            self.queue.requeue(&tenant, number, task);
            self.update_gauges(&tenant);
        }
    }

    /// Removes a running task, unless it has moved from `worker` to another querier.
    fn take_running(&mut self, worker: u64, number: u64) -> Option<Running> {
        self.running.get(&number).filter(|running| running.worker == worker)?;
        self.running.remove(&number)
    }

    fn send_cancel(&self, worker: u64, number: u64) {
        let Some(worker) = self.workers.get(&worker) else { return };
        let cancel = pb::scheduler_message::Message::Cancel(pb::TaskCancel { id: number });
        // A full or closed channel means that the querier is stuck or dead. Its disconnect frees all slots.
        let _ = worker.messages.try_send(pb::SchedulerMessage { message: Some(cancel) });
    }

    fn update_gauges(&self, tenant: &str) {
        let waiting = self.queue.len_of(tenant) as i64;
        if waiting == 0 {
            // Idle tenants get no series, because there may be very many of them.
            self.metrics.queue_length.remove(&user(tenant));
        } else {
            self.metrics.queue_length.get_or_create(&user(tenant)).set(waiting);
        }
        self.metrics.inflight.set((self.queue.len() + self.retries.len() + self.running.len()) as i64);
    }
}
