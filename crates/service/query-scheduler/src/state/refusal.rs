//! The refusal of queries that have waited too long for a [place](crate::places).

use skald_model::ErrorCode;
use skald_wire::pb;
use tokio::time::Instant;

use super::{State, Task, Worker};
use crate::metrics::user;

/// It begins like the message for a full queue, which Loki's users know.
const OVERLOADED: &str = "too many outstanding requests: the queriers are busy, and the query has not begun within half of \
                          limits_config.query_timeout";

impl State {
    /// Returns whether there is such a task, and its query has not begun.
    pub(crate) fn waits_to_begin(&self, number: u64) -> bool {
        self.task(number).is_some_and(|task| !task.query.has_begun())
    }

    /// Refuses a task whose time to begin has passed, unless its query runs.
    pub(crate) fn refuse_if_waiting(&mut self, number: u64, now: Instant) {
        let Some(Task { query, .. }) = self.task(number).filter(|task| !task.query.has_begun()) else { return };
        if query.running() > 0 {
            // It has a preemptible task, whose work would be lost.
            query.begin();
            return self.dispatch(now);
        }
        // An outage is no overload, and the client should learn its cause.
        let works = |worker: &Worker| worker.is_serving() && worker.is_well && !self.outliers.has_failed(&worker.name);
        if !self.workers.values().any(works) {
            return;
        }
        let Some(task) = self.take_queued(number) else { return };
        let tenant = &task.request.tenant;
        if task.query.note_refused() {
            self.metrics.discarded.get_or_create(&user(tenant)).inc();
        }
        self.queries.note_refusal(now);
        self.update_gauges(tenant);
        let error =
            pb::TaskError { status: 429, message: OVERLOADED.into(), code: ErrorCode::Overloaded.name().into() };
        let outcome = Some(pb::task_outcome::Outcome::Error(error));
        let _ = task.response.send(Ok(pb::TaskOutcome { outcome, slots: self.slots(), ..Default::default() }));
    }

    fn task(&self, number: u64) -> Option<&Task> {
        let running = self.running.get(&number).map(|running| &running.task);
        running.or_else(|| self.queue.get(number)).or_else(|| self.retries.get(&number))
    }
}
