//! The rejection of queries that still wait for their [turn](crate::turns) at half their timeout.

use skald_model::ErrorCode;
use skald_wire::pb;
use tokio::time::Instant;

use super::{State, Worker};
use crate::{metrics::user, query::Phase};

/// It begins like the message for a full queue, which Loki's users know.
const OVERLOADED: &str = "too many outstanding requests: the queriers are busy, and the query still waits for its turn \
                          after half of limits_config.query_timeout; try again, or query a shorter range";

impl State {
    /// Admits or rejects the query of a task that has reached half its timeout. Returns false to be called again later.
    pub(crate) fn admit_or_reject(&mut self, number: u64, now: Instant) -> bool {
        // An outage is no overload, and the client should learn its cause.
        let works = |worker: &Worker| worker.is_serving() && worker.is_well && !self.outliers.has_failed(&worker.name);
        if !self.workers.values().any(works) {
            return false;
        }
        let running = self.running.get(&number).map(|running| &running.task);
        let Some(task) = running.or_else(|| self.queue.get(number)).or_else(|| self.retries.get(&number)) else {
            return true;
        };
        let query = self.queries.get_mut(&task.query).expect("a query is known while it has a task");
        if query.phase == Phase::Pausable {
            // A small query that only waits for the bucket has not been kept waiting by other queries.
            if query.has_turn || (query.running_max > 0 && query.demand() == 0) {
                query.phase = Phase::Admitted;
            } else {
                query.phase = Phase::Rejected;
                self.metrics.discarded.get_or_create(&user(&task.request.tenant)).inc();
            }
        }
        if query.phase == Phase::Rejected {
            let outcome = pb::TaskOutcome::failed(429, ErrorCode::Overloaded, OVERLOADED);
            self.withdraw(number, Ok(pb::TaskOutcome { slots: self.slots(), ..outcome }), now);
        }
        true
    }
}
