//! Attempts to post alerts to one receiver, directly or through another ruler, and the delays between them.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_ring::Instance;
use skald_runtime::Backoff;
use tokio::time::Instant;

use super::{
    WireAlert,
    delivery::Attempt,
    receiver::{AlertQueueParts, BACKOFF_MAX, RESPONSE_TIMEOUT},
    relay::Relayed,
};
use crate::client::{ClientError, Connection, is_transient};

/// Attempts in one round. The receiver may be restarting. Only a webhook gets further rounds.
const ATTEMPTS: u32 = 5;

/// Delay before the first retry. It doubles for each further one.
const BACKOFF_MIN: Duration = Duration::from_millis(250);

/// Time after which a queue that uses another ruler tries the direct way again.
const RELAY_TIME: Duration = Duration::from_mins(1);

/// A receiver, with the last attempt to post to it.
pub(super) struct Destination {
    pub(super) parts: AlertQueueParts,
    last_attempt: Mutex<Option<Attempt>>,
}

impl Destination {
    pub(super) fn new(parts: AlertQueueParts) -> Self {
        Self { parts, last_attempt: Mutex::default() }
    }

    /// The key of the receiver, and the last attempt.
    pub(super) fn last_attempt(&self) -> (u64, Option<Attempt>) {
        (self.parts.key(), self.last_attempt.lock().clone())
    }

    pub(super) fn record(&self, alerts: &[Arc<WireAlert>], attempt: Attempt) {
        for reporter in alerts.iter().filter_map(|alert| alert.reporter.as_ref()) {
            reporter.send_modify(|attempts| _ = attempts.insert(self.parts.key(), attempt.clone()));
        }
        let is_refusal = attempt.is_refusal;
        *self.last_attempt.lock() = Some(attempt);
        if is_refusal {
            self.parts.suspect();
        }
    }
}

/// The way to a receiver.
pub(super) struct Route<'d> {
    destination: &'d Destination,
    direct: Connection,
    /// The ruler that relays the alerts, and since when.
    relayed_by: Option<(Arc<Instance>, Instant)>,
    failed_relays: usize,
    /// The failed attempts of this round.
    failures: u32,
    backoff: Backoff,
}

impl<'d> Route<'d> {
    pub(super) fn new(destination: &'d Destination) -> Self {
        let direct = Connection::new(destination.parts.auth.clone(), RESPONSE_TIMEOUT);
        let backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
        Self { destination, direct, relayed_by: None, failed_relays: 0, failures: 0, backoff }
    }

    /// Begins a round of attempts.
    pub(super) fn begin(&mut self) {
        self.failures = 0;
        self.backoff.reset();
        self.relayed_by.take_if(|(_, since)| since.elapsed() >= RELAY_TIME);
    }

    /// Makes one attempt, and records it.
    pub(super) async fn attempt(&mut self, batch: &[Arc<WireAlert>]) -> Result<(), ClientError> {
        let parts = &self.destination.parts;
        let outcome = match self.relayed_by.as_ref().zip(parts.relay.as_ref()) {
            None => parts.post(&mut self.direct, batch).await,
            Some(((ruler, _), relay)) => {
                let alerts = batch.iter().map(|alert| (Arc::clone(alert), alert.is_resolved)).collect();
                let request = Relayed { tenant: Some(parts.tenant.to_string()), receiver: parts.key(), alerts };
                relay.send(ruler, &request, RESPONSE_TIMEOUT).await
            }
        };
        self.destination.record(batch, Attempt::of(&outcome));
        outcome
    }

    /// Returns the delay until the next attempt after `error`, or `None` if the round is over.
    pub(super) async fn retry_after(&mut self, error: &ClientError, count: usize) -> Option<Duration> {
        let parts = &self.destination.parts;
        parts.metrics.errors.get_or_create(&parts.labels).inc();
        self.failures += 1;
        let is_rerouted = error.may_be_local() && self.reroute().await;
        if (is_retryable(error) || is_rerouted) && self.failures < ATTEMPTS {
            return Some(self.backoff.next_delay().max(parts.receiver.pause_after(Some(error))));
        }
        tracing::warn!(
            alertmanager = parts.name(), %error, count,
            "alerts could not be sent to the Alertmanager or webhook; check its address, credentials and certificate"
        );
        None
    }

    /// Alternates between the direct way and other rulers. Returns whether the route has changed.
    async fn reroute(&mut self) -> bool {
        if self.relayed_by.take().is_some() {
            self.failed_relays += 1;
            return true;
        }
        let parts = &self.destination.parts;
        parts.suspect();
        let Some(relay) = &parts.relay else { return false };
        let ruler = relay.find(&parts.tenant, parts.key(), self.failed_relays).await;
        self.relayed_by = ruler.map(|ruler| (ruler, Instant::now()));
        self.relayed_by.is_some()
    }
}

/// Returns true if a retry may succeed. Alertmanager rejects alerts permanently with 400 and fails with 500
/// (`api/v2/openapi.yaml`). The other statuses come from proxies in front of it.
pub(super) fn is_retryable(error: &ClientError) -> bool {
    match error {
        ClientError::Rejected(rejection) => is_transient(rejection.status),
        ClientError::File { .. }
        | ClientError::Http(_)
        | ClientError::Timeout(_)
        | ClientError::Interrupted(_)
        | ClientError::Unrelayed(_) => true,
    }
}
