//! Sends queued tasks to the queriers that have [capacity](crate::capacity) for them.

use skald_pace::Order;
use skald_wire::pb;
use tokio::time::Instant;

use super::{Running, State, Task, Worker};
use crate::{
    capacity::Admission,
    choice::{Candidate, affinity, choose},
};

/// Maximum number of retries that wait for particular queriers. Further ones take any free slot.
const RETRIES_WAITING_MAX: usize = 256;

impl State {
    /// Dispatches the waiting retries, then queued tasks, while queriers have capacity for them.
    pub(crate) fn dispatch(&mut self, now: Instant) {
        self.queries.review(self.slots(), now);
        for (number, task) in std::mem::take(&mut self.retries) {
            self.assign(number, task, now);
        }
        while let Some(number) = self.next_regular().or_else(|| self.next_preemptible()) {
            let task = self.queue.remove(number).expect("it has just been found");
            self.assign(number, task, now);
        }
        self.preempt();
    }

    fn next_regular(&self) -> Option<u64> {
        // The slot of a waiting task is for other queries. More tasks of its own query would only wait as well.
        let slots = self.slots();
        self.next(Admission::Regular, Order::OldestFirst, |task| {
            task.query.is_admitted() && task.query.running() < slots
        })
    }

    /// The newest goes first, so that a small query does not wait for the trial of each panel of an open dashboard.
    fn next_preemptible(&self) -> Option<u64> {
        self.next(Admission::Preemptible, Order::NewestFirst, |task| task.query.may_start_preemptible())
    }

    /// Returns the next task that is `ready`, and that some querier can admit.
    fn next(&self, admission: Admission, order: Order, ready: impl Fn(&Task) -> bool) -> Option<u64> {
        let has_capacity = |class, tenant: Option<&str>| {
            self.choose(|worker| worker.capacity.free(admission, class, tenant), &[], 0).is_some()
        };
        self.queue.find(order, has_capacity, ready).map(|(number, _)| number)
    }

    /// Takes a long preemptible task back, if it keeps another query from starting.
    fn preempt(&mut self) {
        let serving = self.workers.iter().filter(|(_, worker)| worker.is_serving());
        let queriers: Vec<_> = serving.filter(|(_, worker)| worker.capacity.has_long_preemptible()).collect();
        let victim = |class, tenant: &str| {
            queriers.iter().find_map(|&(&id, worker)| Some((id, worker.capacity.task_to_preempt(class, tenant)?)))
        };
        let can_preempt = |class, tenant: Option<&str>| {
            !queriers.is_empty() && tenant.is_none_or(|tenant| victim(class, tenant).is_some())
        };
        let next = self.queue.find(Order::NewestFirst, can_preempt, |task| task.query.may_preempt());
        let Some((_, Task { owner, .. })) = next else { return };
        let Some((worker, number)) = victim(owner.class, &owner.tenant) else { return };
        let Some(task) = self.take_running(worker, number) else { return };
        self.send_cancel(worker, number);
        self.metrics.preempted.inc();
        task.query.note_preempted();
        self.enqueue(number, task);
    }

    /// Starts a task that has left the queue, or sets it aside until a querier that it does not avoid has capacity.
    fn assign(&mut self, number: u64, task: Task, now: Instant) {
        let (class, tenant) = (task.owner.class, task.owner.tenant.clone());
        let may_wait = self.retries.len() < RETRIES_WAITING_MAX;
        let avoided: &[String] = if may_wait { &task.request.avoided_queriers } else { &[] };
        let admit = |admission| {
            // A querier that is still stopping this task would report that as its outcome.
            let free = |worker: &Worker| {
                if worker.capacity.has(number) { 0 } else { worker.capacity.free(admission, class, Some(&tenant)) }
            };
            Some((self.choose(free, avoided, affinity(&task.request))?, admission))
        };
        let regular = if task.query.is_admitted() { admit(Admission::Regular) } else { None };
        let admitted = regular.or_else(|| admit(Admission::Preemptible).filter(|_| task.query.may_start_preemptible()));
        match admitted {
            Some((worker, admission)) => self.start(worker, admission, number, task, now),
            None => _ = self.retries.insert(number, task),
        }
        self.update_gauges(&tenant);
    }

    fn choose(&self, free: impl Fn(&Worker) -> u32, avoided: &[String], affinity: u64) -> Option<u64> {
        let serving = self.workers.iter().filter(|(_, worker)| worker.is_serving());
        let candidates = serving.map(|(&number, worker)| Candidate {
            number,
            name: &worker.name,
            free_slots: free(worker),
            is_well: worker.is_well,
        });
        let remove_ejected = |candidates: &mut Vec<Candidate<'_>>| {
            self.outliers.remove_ejected(candidates, |candidate| candidate.name);
        };
        choose(candidates.collect(), avoided, remove_ejected, affinity)
    }

    fn start(&mut self, id: u64, admission: Admission, number: u64, mut task: Task, now: Instant) {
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
            worker.capacity.admit(number, task.owner.clone(), admission, now);
            worker.task_started.notify_one();
            self.metrics.queue_seconds.observe(waited.as_secs_f64());
            self.running.insert(number, Running { worker: id, since: now, counted: task.query.start_task(), task });
            self.queries.review(self.slots(), now);
        } else {
            // The querier is stuck or has just disconnected. Stop using it and requeue the task.
            worker.capacity.resize(0, 0);
            self.enqueue(number, task);
        }
    }
}
