//! Queued and running tasks, and connected queriers. One lock guards the state, and no method waits.
//!
//! A task is either queued, running at a querier, or finished (completed or cancelled). It takes capacity at a querier
//! from dispatch until the querier reports it as done. This also holds for a cancelled task, because only the querier
//! knows when the work has stopped.

mod dispatch;
mod probes;
mod rejection;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use skald_outliers::{Outliers, probe};
use skald_wire::{
    RpcError,
    pb::{self, scheduler_message::Message},
};
use tokio::{
    sync::{Notify, mpsc, oneshot},
    time::Instant,
};
use tokio_util::task::{TaskTracker, task_tracker::TaskTrackerToken};

use crate::{
    capacity::{AdmittedTask, Capacity, SLOTS_MAX},
    metrics::{Metrics, user},
    query::{Phase, Query, QueryId},
    queue::{Owner, TaskQueue},
    turns::Queries,
};

/// Number of lost queriers after which a task fails. A task that crashes queriers must not crash them all.
pub(crate) const ATTEMPTS_MAX: u32 = 3;

/// Capacity of the channel to a querier. It holds a start and a cancellation for each permit of both classes, twice over.
pub(crate) const MESSAGES_MAX: usize = 8 * SLOTS_MAX as usize;

pub(crate) type Response = Result<pb::TaskOutcome, RpcError>;

/// A queued or running task.
#[derive(Debug)]
struct Task {
    request: pb::ExecuteRequest,
    owner: Owner,
    query: QueryId,
    response: oneshot::Sender<Response>,
    queued_at: Instant,
    /// Number of queriers that disconnected while running it.
    lost: u32,
    _accepted: TaskTrackerToken,
}

/// A task at a querier.
struct Running {
    worker: u64,
    since: Instant,
    task: Task,
}

struct Worker {
    name: String,
    is_well: bool,
    messages: mpsc::Sender<pb::SchedulerMessage>,
    /// Those of its tasks that are missing from `State::running` were cancelled or have moved.
    capacity: Capacity,
    task_started: Arc<Notify>,
    /// The number of its latest probe, and the receiver of the outcome.
    probe: Option<(u64, oneshot::Sender<pb::TaskOutcome>)>,
}

impl Worker {
    fn is_serving(&self) -> bool {
        self.capacity.slots() > 0 && !self.messages.is_closed()
    }

    /// Returns false if the querier is stuck or dead.
    fn send(&self, message: Message) -> bool {
        self.messages.try_send(pb::SchedulerMessage { message: Some(message) }).is_ok()
    }
}

pub(crate) fn stopping() -> RpcError {
    RpcError::Unavailable("the query scheduler is stopping".into())
}

/// Charges the CPU time that `task` has used since its last report to its owners and to its query.
fn charge(queue: &mut TaskQueue<Task>, queries: &mut Queries, task: &mut AdmittedTask, total_ns: u64) {
    let cpu_time = task.count_cpu(total_ns);
    queue.charge(&task.owner, cpu_time);
    if let Some(query) = queries.get_mut(&task.query) {
        query.charge(cpu_time);
    }
}

/// State of the scheduler.
pub(crate) struct State {
    /// Queued tasks, by number.
    queue: TaskQueue<Task>,
    queries: Queries,
    /// Tasks that have left the queue, and wait for a querier at which they have not failed. They hold up no others.
    retries: BTreeMap<u64, Task>,
    running: HashMap<u64, Running>,
    workers: BTreeMap<u64, Worker>,
    /// By name, so that a querier stays ejected when it connects again.
    outliers: Outliers,
    /// Tasks and queriers share one sequence of numbers.
    last_number: u64,
    /// Counts the tasks, wherever they are. It is closed once the scheduler stops.
    accepted: TaskTracker,
    metrics: Metrics,
}

impl State {
    pub(crate) fn new(tasks_per_tenant_max: usize, outliers: Outliers, metrics: Metrics) -> Self {
        Self {
            queue: TaskQueue::new(tasks_per_tenant_max),
            queries: Queries::default(),
            retries: BTreeMap::new(),
            running: HashMap::new(),
            workers: BTreeMap::new(),
            outliers,
            last_number: 0,
            accepted: TaskTracker::new(),
            metrics,
        }
    }

    pub(crate) fn ejected(&self) -> Vec<(String, bool)> {
        self.outliers.ejected()
    }

    /// Queues a task and returns its number.
    pub(crate) fn add(
        &mut self,
        request: pb::ExecuteRequest,
        response: oneshot::Sender<Response>,
        now: Instant,
    ) -> Result<u64, RpcError> {
        if self.accepted.is_closed() {
            return Err(stopping());
        }
        let owner = Owner::of(&request);
        if let Err(full) = self.queue.check_limit(&owner) {
            self.metrics.discarded.get_or_create(&user(&request.tenant)).inc();
            return Err(full);
        }
        self.last_number += 1;
        let number = self.last_number;
        let id = QueryId::of(&request, &owner);
        let query = self.queries.entry(id).or_insert_with(|| Query::new(number, &request, &owner, now));
        // A search of the queue for each task of an overload would take quadratic time.
        let mut is_paused = query.tasks > 0 && query.running_max == 0;
        query.tasks += 1;
        if request.ticket.is_some_and(|ticket| ticket.has_begun) && query.phase != Phase::Admitted {
            (query.phase, is_paused) = (Phase::Exempt, false);
        }
        let _accepted = self.accepted.token();
        self.enqueue(number, Task { request, owner, query: id, response, queued_at: now, lost: 0, _accepted });
        if !is_paused {
            self.dispatch(now);
        }
        Ok(number)
    }

    /// Ends a task before its querier has finished it, unless the task has ended already.
    pub(crate) fn withdraw(&mut self, number: u64, response: Response, now: Instant) {
        if let Some(Running { worker, task, .. }) = self.running.remove(&number) {
            self.send_cancel(worker, number);
            self.end(task, response, now);
            self.dispatch(now);
        } else if let Some(task) = self.queue.remove(number).or_else(|| self.retries.remove(&number)) {
            let frees_turn = matches!(self.query_of(&task), Query { tasks: 1, running_max: 1.., .. });
            self.end(task, response, now);
            if frees_turn {
                self.dispatch(now);
            }
        }
    }

    /// Registers a querier. It receives no tasks until it announces its slots.
    pub(crate) fn connect(
        &mut self,
        messages: mpsc::Sender<pb::SchedulerMessage>,
        task_started: Arc<Notify>,
    ) -> Result<u64, RpcError> {
        if self.accepted.is_closed() {
            return Err(stopping());
        }
        self.last_number += 1;
        let capacity = Capacity::default();
        let worker = Worker { name: String::new(), is_well: true, messages, capacity, task_started, probe: None };
        self.workers.insert(self.last_number, worker);
        self.metrics.queriers.set(self.workers.len() as i64);
        Ok(self.last_number)
    }

    /// Sets a querier's number of CPU slots and its health. A querier announces 0 slots before it leaves.
    pub(crate) fn ready(&mut self, worker: u64, ready: pb::WorkerReady, now: Instant) {
        if let Some(worker) = self.workers.get_mut(&worker) {
            worker.name = ready.querier;
            worker.capacity.resize(ready.slots, ready.admission_permits);
            worker.is_well = ready.is_well != Some(false);
        }
        self.requeue_from_unhealthy();
        self.dispatch(now);
    }

    /// Records the states and CPU times of a querier's tasks.
    pub(crate) fn update(&mut self, worker: u64, states: &pb::TaskStates, now: Instant) {
        let Some(Worker { capacity, .. }) = self.workers.get_mut(&worker) else { return };
        capacity.update(states);
        for (number, &cpu_ns) in &states.cpu_ns {
            if let Some(task) = capacity.tasks.get_mut(number) {
                charge(&mut self.queue, &mut self.queries, task, cpu_ns);
            }
        }
        self.dispatch(now);
    }

    /// Records that a querier has finished a task or stopped a cancelled one.
    pub(crate) fn done(&mut self, worker: u64, done: pb::TaskDone, now: Instant) {
        let Some(entry) = self.workers.get_mut(&worker) else { return };
        if let Some((_, prober)) = entry.probe.take_if(|(number, _)| *number == done.id) {
            // The probe may have timed out.
            let _ = prober.send(done.outcome.unwrap_or_default());
            return;
        }
        if let Some(mut task) = entry.capacity.tasks.remove(&done.id) {
            charge(&mut self.queue, &mut self.queries, &mut task, done.cpu_ns);
        }
        let querier = entry.name.clone();
        let has_failed = done.outcome.as_ref().is_some_and(|outcome| probe::check(outcome).is_err());
        if has_failed || self.is_slow(worker, done.id, now) {
            self.outliers.suspect(&querier);
        }
        let slots = self.slots();
        if let Some(task) = self.take_running(worker, done.id) {
            let query = self.query_of(&task);
            let outcome = done.outcome.as_ref().and_then(|outcome| outcome.outcome.as_ref());
            query.is_large |= matches!(outcome, Some(pb::task_outcome::Outcome::Shards(_)));
            let has_begun = matches!(query.phase, Phase::Admitted | Phase::Exempt);
            let outcome = done.outcome.map(|outcome| pb::TaskOutcome { querier, slots, has_begun, ..outcome });
            let missing = || RpcError::Internal("querier sent an empty outcome".into());
            self.end(task, outcome.ok_or_else(missing), now);
        }
        self.dispatch(now);
    }

    /// Removes a querier and requeues its tasks at their old positions.
    pub(crate) fn disconnect(&mut self, worker: u64, now: Instant) {
        let Some(removed) = self.workers.remove(&worker) else { return };
        self.metrics.queriers.set(self.workers.len() as i64);
        if removed.capacity.slots() > 0 && !self.accepted.is_closed() {
            self.outliers.eject(&removed.name, "its connection broke");
        }
        for number in removed.capacity.tasks.into_keys() {
            let Some(mut task) = self.take_running(worker, number) else { continue };
            task.lost += 1;
            if task.lost >= ATTEMPTS_MAX || self.accepted.is_closed() {
                let tenant = &task.request.tenant;
                tracing::warn!(
                    querier = %removed.name, %tenant, queriers = task.lost,
                    "query task given up: its querier disconnected; check the queriers for restarts and out-of-memory \
                     kills"
                );
                self.end(task, Err(RpcError::Unavailable("the querier working on this query went away".into())), now);
            } else {
                self.metrics.requeued.inc();
                self.enqueue(number, task);
            }
        }
        self.dispatch(now);
    }

    /// Rejects new tasks and queriers from now on. Returns the tracker of the remaining tasks.
    pub(crate) fn close(&self) -> TaskTracker {
        self.accepted.close();
        self.accepted.clone()
    }

    /// Drops all remaining tasks, which fails their callers, and ends every querier's stream.
    pub(crate) fn abandon(&mut self) {
        self.queue.clear();
        self.retries.clear();
        self.running.clear();
        self.workers.clear();
        self.metrics.queriers.set(0);
        self.metrics.inflight.set(0);
    }

    fn enqueue(&mut self, number: u64, task: Task) {
        let owner = task.owner.clone();
        self.queue.push(&owner, number, task);
        self.update_gauges(&owner.tenant);
    }

    /// Sends the response of a task that is neither queued nor running any more.
    fn end(&mut self, task: Task, response: Response, now: Instant) {
        let query = self.query_of(&task);
        query.tasks -= 1;
        query.last_task_ended_at = now;
        self.update_gauges(&task.request.tenant);
        // The caller may have dropped the receiver.
        let _ = task.response.send(response);
    }

    fn query_of(&mut self, task: &Task) -> &mut Query {
        self.queries.get_mut(&task.query).expect("a query is known while it has a task")
    }

    /// The slots of all queriers.
    fn slots(&self) -> u32 {
        self.workers.values().map(|worker| worker.capacity.slots()).sum()
    }

    /// Takes the running tasks of unhealthy queriers back, if a healthy one is connected. They may hang until their deadline.
    fn requeue_from_unhealthy(&mut self) {
        if !self.workers.values().any(|worker| worker.is_serving() && worker.is_well) {
            return;
        }
        let unhealthy = self.workers.iter().filter(|(_, worker)| !worker.is_well);
        let tasks: Vec<_> =
            unhealthy.flat_map(|(&id, worker)| worker.capacity.tasks.keys().map(move |&number| (id, number))).collect();
        for (worker, number) in tasks {
            let Some(task) = self.take_running(worker, number) else { continue };
            self.send_cancel(worker, number);
            self.metrics.requeued.inc();
            self.enqueue(number, task);
        }
    }

    /// Removes a running task, unless it has moved from `worker` to another querier.
    fn take_running(&mut self, worker: u64, number: u64) -> Option<Task> {
        self.running.get(&number).filter(|running| running.worker == worker)?;
        self.running.remove(&number).map(|running| running.task)
    }

    fn send_cancel(&self, worker: u64, number: u64) {
        // If this fails, the querier's disconnect frees all slots.
        self.workers[&worker].send(Message::Cancel(pb::TaskCancel { id: number }));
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
