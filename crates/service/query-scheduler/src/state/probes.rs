//! Suspicion of slow queriers, and the sending of probes.

use std::collections::BTreeSet;

use skald_outliers::{SLOW_CALL, probe};
use skald_wire::pb::{self, scheduler_message::Message};
use tokio::{sync::oneshot, time::Instant};

use super::State;

impl State {
    /// The names of the queriers that take tasks.
    pub(crate) fn querier_names(&self) -> BTreeSet<String> {
        self.workers.values().filter(|worker| worker.is_serving()).map(|worker| worker.name.clone()).collect()
    }

    /// Suspects a querier if one of its tasks takes long. Returns whether it has any tasks.
    pub(crate) fn suspect_if_slow(&self, id: u64, now: Instant) -> bool {
        let Some(worker) = self.workers.get(&id) else { return false };
        if worker.capacity.tasks.keys().any(|&number| self.is_slow(id, number, now)) {
            self.outliers.suspect(&worker.name);
        }
        !worker.capacity.tasks.is_empty()
    }

    pub(super) fn is_slow(&self, worker: u64, number: u64, now: Instant) -> bool {
        self.running.get(&number).is_some_and(|running| running.worker == worker && now - running.since >= SLOW_CALL)
    }

    /// Sends a probe over the querier's newest connection. It needs no capacity, or a busy querier would fail it.
    pub(crate) fn probe(&mut self, name: &str) -> Option<oneshot::Receiver<pb::TaskOutcome>> {
        let worker = self.workers.values_mut().rfind(|worker| worker.name == name && worker.is_serving())?;
        self.last_number += 1;
        let start = pb::TaskStart { id: self.last_number, request: Some(probe::task()), queued_ns: 0 };
        if !worker.send(Message::Start(start)) {
            return None;
        }
        let (sender, outcome) = oneshot::channel();
        worker.probe = Some((self.last_number, sender));
        Some(outcome)
    }

    /// Lets a querier pass the request of a probe, whose answer is queued behind results.
    pub(crate) fn pass_probe(&mut self, worker: u64) {
        if let Some((_, prober)) = self.workers.get_mut(&worker).and_then(|worker| worker.probe.take()) {
            // The probe may have timed out.
            let _ = prober.send(pb::TaskOutcome::default());
        }
    }
}
