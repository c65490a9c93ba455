//! The requests that `distributor.send_quorum_only` holds back, until a replica fails, refuses a stream or is late.
//!
//! The timer decides only when a spare is called. A stream is still acknowledged by its quorum, from any of its replicas.

use std::time::Duration;

use tokio::{
    sync::{OwnedSemaphorePermit, mpsc},
    time::Instant,
};

use super::request::{Call, Request, Response};

/// A small request is late after this time, which is many times that of an fdatasync.
const LATE_AFTER: Duration = Duration::from_millis(200);

/// A larger request may take as much longer as its frames need at this rate, since their owner must decode them.
const BYTES_PER_SECOND: f64 = 5e6;

/// The time after which requests of up to `bytes` are late. It leaves most of the `timeout` to the spares.
pub(super) fn late_after(bytes: usize, timeout: Duration) -> Duration {
    (LATE_AFTER + Duration::from_secs_f64(bytes as f64 / BYTES_PER_SECOND)).min(timeout / 4)
}

/// The requests of one push to its spare replicas.
pub(super) struct Spares {
    /// Each with the index of its assignment.
    pub(super) requests: Vec<(usize, Request)>,
    /// Covers all of them from the start, so that none waits for memory when it is needed.
    pub(super) permit: OwnedSemaphorePermit,
    pub(super) responses: mpsc::Sender<Response>,
    /// The end of the timeout of the first calls. A spare does not prolong a push.
    pub(super) deadline: Instant,
    pub(super) late_after: Duration,
}

impl Spares {
    /// Removes the requests whose assignment `is_needed`, and returns their calls.
    pub(super) fn take(&mut self, is_needed: impl Fn(usize) -> bool) -> Vec<Call> {
        let needed = self.requests.extract_if(.., |(assignment, _)| is_needed(*assignment));
        let calls = needed.map(|(assignment, request)| {
            let permits = request.content.bytes().min(self.permit.num_permits());
            Call {
                assignment,
                request,
                permit: self.permit.split(permits).expect("it has as many"),
                responses: self.responses.clone(),
                timeout: self.deadline.saturating_duration_since(Instant::now()),
                late_after: Some(self.late_after),
            }
        });
        calls.collect()
    }
}

#[cfg(test)]
mod tests;
