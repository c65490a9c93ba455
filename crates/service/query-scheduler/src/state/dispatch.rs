//! Sends queued tasks to the queriers that have [capacity](crate::capacity) for them.

use std::time::Duration;

use skald_pace::Order;
use skald_wire::pb::{self, scheduler_message::Message};
use tokio::time::Instant;

use super::{Running, State, Task, Worker};
use crate::{
    capacity::Permit,
    choice::{Candidate, affinity, choose},
    turns,
};

/// Maximum number of retries that wait for particular queriers. Further ones take any free slot.
const RETRIES_WAITING_MAX: usize = 256;

impl State {
    /// Decides which queries run. Then dispatches the waiting retries and the queued tasks, while queriers have capacity.
    pub(crate) fn dispatch(&mut self, now: Instant) {
        self.count_running();
        let slots = self.slots();
        turns::assign(&mut self.queries, slots, now);
        self.send_pauses();
        for (number, task) in std::mem::take(&mut self.retries) {
            self.assign(number, task, now);
        }
        while let Some(number) = self.next(Permit::Regular).or_else(|| self.next(Permit::Reserved)) {
            let task = self.queue.remove(number).expect("it has just been found");
            self.assign(number, task, now);
        }
    }

    fn count_running(&mut self) {
        for query in self.queries.values_mut() {
            (query.running, query.blocked) = (0, 0);
        }
        for (number, Running { worker, task, .. }) in &self.running {
            let query = self.queries.get_mut(&task.query).expect("a query is known while it has a task");
            query.running += 1;
            query.blocked += u32::from(self.workers[worker].capacity.tasks[number].is_blocked);
        }
    }

    /// Tells each querier which of its tasks belong to paused queries, if that has changed.
    fn send_pauses(&mut self) {
        for worker in self.workers.values_mut() {
            // A querier without slots is leaving, and waits for its tasks to end.
            let may_pause = worker.capacity.slots() > 0;
            let is_paused = |id| may_pause && self.queries.get(id).is_some_and(|query| query.running_max == 0);
            let paused = worker.capacity.tasks.iter().filter(|(_, task)| is_paused(&task.query));
            let ids: Vec<u64> = paused.map(|(&number, _)| number).collect();
            if ids != worker.capacity.paused && worker.send(Message::Paused(pb::PausedTasks { ids: ids.clone() })) {
                worker.capacity.paused = ids;
            }
        }
    }

    /// Returns the next task that may take such a `permit`, and for which some querier has one.
    fn next(&self, permit: Permit) -> Option<u64> {
        let order = match permit {
            Permit::Regular => Order::OldestFirst,
            // So a small query does not wait for the start of each panel of an open dashboard.
            Permit::Reserved => Order::NewestFirst,
        };
        let has_capacity = |class, tenant: Option<&str>| {
            self.choose(|worker| worker.capacity.free(permit, class, tenant), &[], 0).is_some()
        };
        self.queue.find(order, has_capacity, |task| self.may_take(task, permit)).map(|(number, _)| number)
    }

    fn may_take(&self, task: &Task, permit: Permit) -> bool {
        let query = &self.queries[&task.query];
        query.running < query.running_max && (permit == Permit::Regular || query.running == 0)
    }

    /// Starts a task that has left the queue, or sets it aside until a querier that it does not avoid has capacity.
    fn assign(&mut self, number: u64, task: Task, now: Instant) {
        let (class, tenant) = (task.owner.class, task.owner.tenant.clone());
        let may_wait = self.retries.len() < RETRIES_WAITING_MAX;
        let avoided: &[String] = if may_wait { &task.request.avoided_queriers } else { &[] };
        let admit = |permit| {
            // A querier that is still stopping this task would report that as its outcome.
            let free = |Worker { capacity, .. }: &Worker| {
                if capacity.tasks.contains_key(&number) { 0 } else { capacity.free(permit, class, Some(&tenant)) }
            };
            Some((self.choose(free, avoided, affinity(&task.request))?, permit))
        };
        let permits = [Permit::Regular, Permit::Reserved].into_iter();
        match permits.filter(|&permit| self.may_take(&task, permit)).find_map(admit) {
            Some((worker, permit)) => self.start(worker, permit, number, task, now),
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

    fn start(&mut self, id: u64, permit: Permit, number: u64, task: Task, now: Instant) {
        let waited = now.saturating_duration_since(task.queued_at);
        let mut request = task.request.clone();
        if request.timeout_ms > 0 {
            let left = Duration::from_millis(request.timeout_ms).saturating_sub(waited);
            request.timeout_ms = (left.as_millis() as u64).max(1);
        }
        let start = pb::TaskStart { id: number, request: Some(request), queued_ns: waited.as_nanos() as u64 };
        let worker = self.workers.get_mut(&id).expect("the worker was selected from this map");
        if worker.send(Message::Start(start)) {
            worker.capacity.admit(number, task.owner.clone(), task.query, permit);
            worker.task_started.notify_one();
            self.metrics.queue_seconds.observe(waited.as_secs_f64());
            let query = self.query_of(&task);
            query.running += 1;
            query.has_started = true;
            self.running.insert(number, Running { worker: id, since: now, task });
        } else {
            // The querier is stuck or has just disconnected. Stop using it and requeue the task.
            worker.capacity.resize(0, 0);
            self.enqueue(number, task);
        }
    }
}
