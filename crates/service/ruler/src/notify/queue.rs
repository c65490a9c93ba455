//! A bounded queue of alerts for one Alertmanager or webhook, and the task that sends them.

use std::{mem::DropGuard, sync::Arc, time::Duration};

use parking_lot::Mutex;
use reqwest::{Client, RequestBuilder, StatusCode};
use skald_model::TenantId;
use skald_monitor::Dependency;
use skald_ring::Instance;
use skald_runtime::{Backoff, restarting};
use skald_server::ORG_ID;
use tokio::{
    sync::Notify,
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;
use xxhash_rust::xxh3::xxh3_64;

use super::{
    WireAlert,
    backlog::Backlog,
    chat::Chat,
    delivery::Attempt,
    relay::{Relay, Relayed},
    webhook,
};
use crate::{
    client::{ClientAuth, ClientError, Connection, is_transient},
    metrics::Metrics,
    senders::Senders,
};

/// Maximum number of alerts per request: large enough to send a storm in a few requests, small enough to retry.
const BATCH: usize = 256;

/// Attempts for one batch. The Alertmanager may be restarting. A webhook then gets further rounds of attempts.
const ATTEMPTS: u32 = 5;

/// Timeout for an Alertmanager's response.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Delay before the first retry. It doubles for each further one.
const BACKOFF_MIN: Duration = Duration::from_millis(250);

/// Longest delay, unless a webhook's `Retry-After` asks for more. Firing alerts are resent every minute anyway.
const BACKOFF_MAX: Duration = Duration::from_secs(10);

/// Time after which a queue that uses another ruler tries the direct way again.
const RELAY_TIME: Duration = Duration::from_mins(1);

/// Kind of server at the end of a queue.
#[derive(Clone, Copy)]
pub(super) enum Receiver {
    Alertmanager,
    /// A webhook that takes Alertmanager's message.
    Webhook,
    Chat(Chat),
}

impl Receiver {
    pub(super) fn is_webhook(self) -> bool {
        !matches!(self, Self::Alertmanager)
    }

    /// Least time from a request, which may have ended in `error`, to the next request. Services ban senders that ignore their limits.
    fn pause_after(self, error: Option<&ClientError>) -> Duration {
        let asked = match error {
            Some(ClientError::Rejected(rejection)) => rejection.retry_after.unwrap_or_default(),
            _ => Duration::ZERO,
        };
        match self {
            Self::Alertmanager => asked.min(BACKOFF_MAX),
            Self::Webhook => asked,
            Self::Chat(chat) => asked.max(chat.interval),
        }
    }
}

#[derive(Clone)]
pub(super) struct AlertQueueParts {
    pub(super) auth: ClientAuth,
    pub(super) url: String,
    pub(super) receiver: Receiver,
    pub(super) tenant: TenantId,
    /// Maximum number of queued alerts.
    pub(super) capacity: usize,
    /// Older alerts for an Alertmanager are dropped. A webhook that is down is tried again within this time.
    pub(super) age_max: Duration,
    /// Labels of its metrics.
    pub(super) labels: [(&'static str, String); 1],
    pub(super) metrics: Metrics,
    /// Once cancelled, the task exits when the queue is empty.
    pub(super) drain: CancellationToken,
    pub(super) relay: Option<Arc<Relay>>,
}

impl AlertQueueParts {
    /// The receiver, for the log. The path of a webhook is usually its key.
    fn name(&self) -> &str {
        if self.receiver.is_webhook() { "webhook_url" } else { &self.url }
    }

    /// Identifies the receiver among rulers.
    pub(super) fn key(&self) -> u64 {
        xxh3_64(self.url.as_bytes())
    }

    /// Asks for a probe of the cluster's receivers. Only that decides on health, so a tenant's own receiver cannot.
    pub(super) fn suspect(&self) {
        if let Some(relay) = &self.relay {
            relay.monitor.suspect(Dependency::Receivers);
        }
    }

    /// Makes one attempt to post `batch` to the receiver.
    pub(super) async fn post(&self, connection: &mut Connection, batch: &[Arc<WireAlert>]) -> Result<(), ClientError> {
        connection.send(|client| self.request(client, batch)).await.map_err(ClientError::without_url)
    }

    fn request(&self, client: &Client, batch: &[Arc<WireAlert>]) -> RequestBuilder {
        let Self { url, tenant, receiver, .. } = self;
        let request = client.post(url).header(ORG_ID, tenant.as_str());
        match receiver {
            Receiver::Alertmanager => request.json(batch),
            Receiver::Webhook => request.json(&webhook::message(tenant, batch)),
            Receiver::Chat(chat) => chat.message(request, tenant, batch),
        }
    }
}

/// The way to the receiver.
struct Route {
    direct: Connection,
    /// The ruler that relays the alerts, and since when.
    relayed_by: Option<(Arc<Instance>, Instant)>,
    failed_relays: usize,
}

/// Handle of the queue. Dropping it stops the task.
pub(super) struct AlertQueue {
    shared: Arc<Shared>,
    stop: CancellationToken,
}

struct Shared {
    parts: AlertQueueParts,
    queue: Mutex<Backlog>,
    filled: Notify,
    last_attempt: Mutex<Option<Attempt>>,
}

impl AlertQueue {
    pub(super) fn start(parts: AlertQueueParts, senders: &Senders) -> Self {
        let mut queue = Self::without_sender(parts);
        let task = Arc::clone(&queue.shared);
        // Cancellation loses the queued alerts, which is why shutdown drains first.
        queue.stop = senders.spawn(restarting("notifications", task, |task| Box::pin(task.run())));
        queue
    }

    /// A queue that only holds alerts, for [`AlertQueue::take_all`].
    pub(super) fn without_sender(parts: AlertQueueParts) -> Self {
        let shared =
            Arc::new(Shared { parts, queue: Mutex::default(), filled: Notify::new(), last_attempt: Mutex::default() });
        Self { shared, stop: CancellationToken::new() }
    }

    /// The key of its receiver, and the last attempt to post to that.
    pub(super) fn last_attempt(&self) -> (u64, Option<Attempt>) {
        let Shared { parts, queue, last_attempt, .. } = &*self.shared;
        let mut attempt = last_attempt.lock().clone();
        if parts.receiver.is_webhook() {
            let queue = queue.lock();
            attempt = attempt.map(|attempt| attempt.with_backlog(queue.alerts.len(), queue.given_up()));
        }
        (parts.key(), attempt)
    }

    /// Records that the `alerts` cannot be sent yet.
    pub(super) fn record_failure(&self, alerts: &[Arc<WireAlert>], result: &str) {
        self.shared.record(alerts, Attempt::failed(result));
    }

    pub(super) fn take_all(&self) -> Vec<Arc<WireAlert>> {
        self.shared.change(Backlog::take_all)
    }

    /// Queues alerts. Drops the oldest if the queue is full, and those that are too old for an Alertmanager.
    pub(super) fn push(&self, alerts: &[Arc<WireAlert>]) {
        let parts = &self.shared.parts;
        let excess = self.shared.change(|backlog| {
            if parts.receiver.is_webhook() {
                return backlog.add_events(alerts, parts.capacity);
            }
            let queue = &mut backlog.alerts;
            queue.extend(alerts.iter().cloned());
            let outdated = queue.iter().take_while(|alert| alert.created.elapsed() > parts.age_max).count();
            let excess = queue.len().saturating_sub(parts.capacity).max(outdated);
            queue.drain(..excess);
            excess
        });
        if excess > 0 {
            parts.metrics.dropped.get_or_create(&parts.labels).inc_by(excess as u64);
            tracing::warn!(
                alertmanager = parts.name(),
                dropped = excess,
                "dropped the oldest unsent alerts, because the queue is full or they are too old; check that the \
                 Alertmanager or webhook accepts alerts"
            );
        }
        self.shared.filled.notify_one();
    }
}

impl Drop for AlertQueue {
    fn drop(&mut self) {
        self.stop.cancel();
        let parts = &self.shared.parts;
        let left = self.take_all().len();
        parts.metrics.dropped.get_or_create(&parts.labels).inc_by(left as u64);
    }
}

impl Shared {
    async fn run(&self) {
        let AlertQueueParts { drain, auth, receiver, .. } = &self.parts;
        let mut route =
            Route { direct: Connection::new(auth.clone(), RESPONSE_TIMEOUT), relayed_by: None, failed_relays: 0 };
        let mut batch_max = BATCH;
        loop {
            let batch = self.next_batch(batch_max);
            if batch.is_empty() {
                let drained = drain.run_until_cancelled(self.filled.notified()).await.is_none();
                // Alerts queued just before the drain are still sent.
                if drained && self.queue.lock().alerts.is_empty() {
                    return;
                }
                continue;
            }
            let count = batch.len();
            let outcome = match receiver {
                Receiver::Alertmanager => self.send_to_alertmanager(&mut route, batch).await,
                Receiver::Webhook | Receiver::Chat(_) => self.send_to_webhook(&mut route, batch).await,
            };
            let mut pause = receiver.pause_after(outcome.as_ref().err());
            batch_max = BATCH;
            if let Err(error) = &outcome {
                tracing::warn!(
                    alertmanager = self.parts.name(), %error, count,
                    "alerts could not be sent to the Alertmanager or webhook; check its address, credentials and \
                     certificate"
                );
                if receiver.is_webhook() && is_retryable(error) {
                    if drain.is_cancelled() {
                        return;
                    }
                    pause = pause.max(self.parts.age_max.min(BACKOFF_MAX));
                    // The webhook may be up, and fail over one alert. That must not hold back the others for ever.
                    if matches!(error, ClientError::Rejected(it) if it.status == StatusCode::INTERNAL_SERVER_ERROR) {
                        if count == 1 {
                            self.change(Backlog::rotate);
                        }
                        batch_max = 1;
                    }
                }
            }
            if !pause.is_zero() {
                // A shutdown has no time for the pause, and services tolerate a short burst.
                drain.run_until_cancelled(sleep(pause)).await;
            }
        }
    }

    /// Changes the queue, and its length in the metrics.
    fn change<T>(&self, change: impl FnOnce(&mut Backlog) -> T) -> T {
        let mut queue = self.queue.lock();
        let before = queue.alerts.len() as i64;
        let result = change(&mut queue);
        self.parts.metrics.queued.get_or_create(&self.parts.labels).inc_by(queue.alerts.len() as i64 - before);
        result
    }

    /// Returns the alerts for the next request. Those for a webhook stay in the queue.
    fn next_batch(&self, batch_max: usize) -> Vec<Arc<WireAlert>> {
        self.change(|queue| match self.parts.receiver {
            Receiver::Alertmanager => queue.alerts.drain(..queue.alerts.len().min(batch_max)).collect(),
            // A chat message counts any number of alerts, and lists those of a rule in order.
            Receiver::Chat(chat) if batch_max > 1 => {
                let mut batch = Vec::from_iter(queue.alerts.iter().cloned());
                chat.remove_surplus(&mut batch);
                batch
            }
            Receiver::Webhook | Receiver::Chat(_) => queue.distinct(batch_max),
        })
    }

    async fn send_to_alertmanager(&self, route: &mut Route, mut batch: Vec<Arc<WireAlert>>) -> Result<(), ClientError> {
        let (AlertQueueParts { metrics, labels, .. }, alerts) = (&self.parts, batch.len() as u64);
        // The alerts count as sent or dropped even if the task is cancelled.
        let mut sent = DropGuard::new(0, |sent| {
            metrics.sent.get_or_create(labels).inc_by(sent);
            metrics.dropped.get_or_create(labels).inc_by(alerts - sent);
        });
        self.deliver(route, &mut batch, self.parts.age_max).await?;
        *sent = batch.len() as u64;
        Ok(())
    }

    /// Sends a batch, and removes it from the queue unless a later attempt may succeed.
    async fn send_to_webhook(&self, route: &mut Route, mut batch: Vec<Arc<WireAlert>>) -> Result<(), ClientError> {
        let AlertQueueParts { metrics, labels, .. } = &self.parts;
        let outcome = self.deliver(route, &mut batch, Duration::MAX).await;
        let Err(error) = &outcome else {
            self.change(|queue| queue.accept(&batch));
            metrics.sent.get_or_create(labels).inc_by(batch.len() as u64);
            return outcome;
        };
        if is_retryable(error) {
            // The sender of a test message waits until no queue has it.
            batch.retain(|alert| alert.reporter.is_some());
        }
        let dropped = self.change(|queue| queue.give_up(&batch));
        metrics.dropped.get_or_create(labels).inc_by(dropped as u64);
        outcome
    }

    /// Sends a batch, with retries. Removes the alerts that become older than `age_max`.
    async fn deliver(
        &self,
        route: &mut Route,
        batch: &mut Vec<Arc<WireAlert>>,
        age_max: Duration,
    ) -> Result<(), ClientError> {
        let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
        let mut attempt = 1;
        route.relayed_by.take_if(|(_, since)| since.elapsed() >= RELAY_TIME);
        loop {
            batch.retain(|alert| alert.created.elapsed() <= age_max);
            if batch.is_empty() {
                return Ok(());
            }
            let outcome = self.attempt(route, batch).await;
            self.record(batch, Attempt::of(&outcome));
            let Err(error) = outcome else { return Ok(()) };
            self.parts.metrics.errors.get_or_create(&self.parts.labels).inc();
            let is_rerouted = error.may_be_local() && self.reroute(route).await;
            if !(is_retryable(&error) || is_rerouted) || attempt == ATTEMPTS {
                return Err(error);
            }
            sleep(backoff.next_delay().max(self.parts.receiver.pause_after(Some(&error)))).await;
            attempt += 1;
        }
    }

    fn record(&self, alerts: &[Arc<WireAlert>], attempt: Attempt) {
        for reporter in alerts.iter().filter_map(|alert| alert.reporter.as_ref()) {
            reporter.send_modify(|attempts| _ = attempts.insert(self.parts.key(), attempt.clone()));
        }
        let is_refusal = attempt.is_refusal;
        *self.last_attempt.lock() = Some(attempt);
        if is_refusal {
            self.parts.suspect();
        }
    }

    async fn attempt(&self, route: &mut Route, batch: &[Arc<WireAlert>]) -> Result<(), ClientError> {
        let Some(((ruler, _), relay)) = route.relayed_by.as_ref().zip(self.parts.relay.as_ref()) else {
            return self.parts.post(&mut route.direct, batch).await;
        };
        let alerts = batch.iter().map(|alert| (Arc::clone(alert), alert.is_resolved)).collect();
        let request = Relayed { tenant: Some(self.parts.tenant.to_string()), receiver: self.parts.key(), alerts };
        relay.send(ruler, &request, RESPONSE_TIMEOUT).await
    }

    /// Alternates between the direct way and other rulers. Returns whether the route has changed.
    async fn reroute(&self, route: &mut Route) -> bool {
        if route.relayed_by.take().is_some() {
            route.failed_relays += 1;
            return true;
        }
        self.parts.suspect();
        let Some(relay) = &self.parts.relay else { return false };
        route.relayed_by = relay
            .find(&self.parts.tenant, self.parts.key(), route.failed_relays)
            .await
            .map(|ruler| (ruler, Instant::now()));
        route.relayed_by.is_some()
    }
}

/// Returns true if a retry may succeed. Alertmanager rejects alerts permanently with 400 and fails with 500
/// (`api/v2/openapi.yaml`). The other statuses come from proxies in front of it.
fn is_retryable(error: &ClientError) -> bool {
    match error {
        ClientError::Rejected(rejection) => is_transient(rejection.status),
        ClientError::File { .. }
        | ClientError::Http(_)
        | ClientError::Timeout(_)
        | ClientError::Interrupted(_)
        | ClientError::Unrelayed(_) => true,
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::registry::Registry;
    use skald_model::{Labels, TenantId};
    use skald_rules::Notification;

    use super::*;
    use crate::{metrics::user, mock_server::MockServer};

    #[tokio::test]
    async fn retries_and_drops() {
        let notice =
            Notification { labels: Labels::empty(), annotations: Default::default(), starts_at: 1, ends_at: 2 };
        let alert = Arc::new(WireAlert::new(notice, &Default::default(), String::new()));
        // (first response statuses, alerts, request sizes, sent, dropped, failed requests)
        for (statuses, alerts, requests, sent, dropped, errors) in [
            (&[][..], 600, &[256, 244][..], 500, 100, 0),
            (&[500, 503], 3, &[3, 3, 3], 3, 0, 2),
            (&[429, 408], 3, &[3, 3, 3], 3, 0, 2),
            (&[400], 300, &[256, 44], 44, 256, 1),
            (&[401], 3, &[3], 0, 3, 1),
        ] {
            let (server, senders) = (MockServer::start(statuses).await, Senders::default());
            let metrics = Metrics::new(&mut Registry::default());
            let labels = user(&TenantId::new("t").unwrap());
            let parts = AlertQueueParts {
                auth: ClientAuth::default(),
                receiver: Receiver::Alertmanager,
                url: format!("{}/api/v2/alerts", server.url),
                tenant: TenantId::new("t").unwrap(),
                capacity: 500,
                age_max: Duration::MAX,
                labels: labels.clone(),
                metrics: metrics.clone(),
                drain: senders.drain(),
                relay: None,
            };
            let queue = AlertQueue::start(parts, &senders);
            // The task is already waiting when the alerts arrive, and shutdown follows immediately.
            tokio::task::yield_now().await;
            queue.push(&vec![Arc::clone(&alert); alerts]);
            senders.shutdown().await;
            let size = |body: &[u8]| serde_json::from_slice::<Vec<serde_json::Value>>(body).unwrap().len();
            assert_eq!(server.requests().iter().map(|request| size(&request.body)).collect::<Vec<_>>(), requests);
            let counters = [&metrics.sent, &metrics.dropped, &metrics.errors];
            let counted = counters.map(|counter| counter.get_or_create(&labels).get());
            assert_eq!(counted, [sent, dropped, errors], "{statuses:?}");
            assert_eq!(metrics.queued.get_or_create(&labels).get(), 0, "{statuses:?}");
        }
    }

    #[tokio::test]
    async fn an_outdated_alert_is_not_retried() {
        let server = MockServer::responding([(503, Some((http::header::RETRY_AFTER, "1".to_owned())))]).await;
        let senders = Senders::default();
        let parts = AlertQueueParts {
            auth: ClientAuth::default(),
            receiver: Receiver::Alertmanager,
            url: server.url.clone(),
            tenant: TenantId::new("t").unwrap(),
            capacity: 500,
            age_max: Duration::from_secs(1),
            labels: user(&TenantId::new("t").unwrap()),
            metrics: Metrics::new(&mut Registry::default()),
            drain: senders.drain(),
            relay: None,
        };
        let queue = AlertQueue::start(parts.clone(), &senders);
        let notice =
            Notification { labels: Labels::empty(), annotations: Default::default(), starts_at: 1, ends_at: 2 };
        queue.push(&[Arc::new(WireAlert::new(notice, &Default::default(), String::new()))]);
        senders.shutdown().await;
        assert!(server.requests().len() <= 1);
        assert_eq!(parts.metrics.dropped.get_or_create(&parts.labels).get(), 1);
    }

    /// A proxy redirects every request. Alerts are delivered only if they arrive by POST: Alertmanager responds to a
    /// GET of the same path with 200 and its list of alerts (`api/v2/openapi.yaml`).
    #[tokio::test]
    async fn redirects_keep_the_alerts_or_are_errors() {
        let notice =
            Notification { labels: Labels::empty(), annotations: Default::default(), starts_at: 1, ends_at: 2 };
        let alert = Arc::new(WireAlert::new(notice, &Default::default(), String::new()));
        for (status, sent, dropped) in [(301, 0, 1), (302, 0, 1), (303, 0, 1), (307, 1, 0), (308, 1, 0)] {
            let (server, senders) = (MockServer::start(&[]).await, Senders::default());
            let proxy = MockServer::redirecting(status, &format!("{}/api/v2/alerts", server.url)).await;
            let metrics = Metrics::new(&mut Registry::default());
            let labels = user(&TenantId::new("t").unwrap());
            let parts = AlertQueueParts {
                auth: ClientAuth::default(),
                receiver: Receiver::Alertmanager,
                url: format!("{}/api/v2/alerts", proxy.url),
                tenant: TenantId::new("t").unwrap(),
                capacity: 500,
                age_max: Duration::MAX,
                labels: labels.clone(),
                metrics: metrics.clone(),
                drain: senders.drain(),
                relay: None,
            };
            let queue = AlertQueue::start(parts, &senders);
            queue.push(&[Arc::clone(&alert)]);
            senders.shutdown().await;
            let counted = [&metrics.sent, &metrics.dropped].map(|counter| counter.get_or_create(&labels).get());
            assert_eq!(counted, [sent, dropped], "{status}");
            let arrived = server.requests();
            assert_eq!(arrived.len() as u64, sent, "{status}");
            assert!(
                arrived.iter().all(|request| request.method == "POST" && request.body.starts_with(b"[{")),
                "{status}"
            );
        }
    }
}
