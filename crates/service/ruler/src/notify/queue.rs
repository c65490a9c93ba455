//! A bounded queue of alerts for one Alertmanager, and the task that sends them. It is in memory, because every firing
//! alert is sent again within a minute.

use std::{collections::VecDeque, mem::DropGuard, sync::Arc};

use parking_lot::Mutex;
use skald_runtime::restarting;
use tokio::{sync::Notify, time::sleep};
use tokio_util::sync::CancellationToken;

use super::{
    WireAlert,
    delivery::Attempt,
    receiver::{AlertQueueParts, BATCH},
    route::{Destination, Route},
};
use crate::{client::ClientError, senders::Senders};

/// Handle of the queue. Dropping it stops the task.
pub(super) struct AlertQueue {
    shared: Arc<Shared>,
    stop: CancellationToken,
}

struct Shared {
    destination: Destination,
    queue: Mutex<VecDeque<Arc<WireAlert>>>,
    filled: Notify,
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
        let shared = Shared { destination: Destination::new(parts), queue: Mutex::default(), filled: Notify::new() };
        Self { shared: Arc::new(shared), stop: CancellationToken::new() }
    }

    /// See [`Destination::last_attempt`].
    pub(super) fn last_attempt(&self) -> (u64, Option<Attempt>) {
        self.shared.destination.last_attempt()
    }

    /// Records that the `alerts` cannot be sent yet.
    pub(super) fn record_failure(&self, alerts: &[Arc<WireAlert>], result: &str) {
        self.shared.destination.record(alerts, Attempt::failed(result));
    }

    pub(super) fn take_all(&self) -> Vec<Arc<WireAlert>> {
        self.shared.change(std::mem::take).into()
    }

    /// Queues alerts. Drops the oldest if the queue is full, and those that are too old.
    pub(super) fn push(&self, alerts: &[Arc<WireAlert>]) {
        let parts = &self.shared.destination.parts;
        parts.note_overflow(self.shared.change(|queue| {
            queue.extend(alerts.iter().cloned());
            let outdated = queue.iter().take_while(|alert| alert.created.elapsed() > parts.age_max).count();
            let excess = queue.len().saturating_sub(parts.capacity).max(outdated);
            queue.drain(..excess);
            excess
        }));
        self.shared.filled.notify_one();
    }
}

impl Drop for AlertQueue {
    fn drop(&mut self) {
        self.stop.cancel();
        let parts = &self.shared.destination.parts;
        let left = self.take_all().len();
        parts.metrics.dropped.get_or_create(&parts.labels).inc_by(left as u64);
    }
}

impl Shared {
    async fn run(&self) {
        let AlertQueueParts { drain, receiver, .. } = &self.destination.parts;
        let mut route = Route::new(&self.destination);
        loop {
            let batch: Vec<_> = self.change(|queue| queue.drain(..queue.len().min(BATCH)).collect());
            if batch.is_empty() {
                let drained = drain.run_until_cancelled(self.filled.notified()).await.is_none();
                // Alerts queued just before the drain are still sent.
                if drained && self.queue.lock().is_empty() {
                    return;
                }
            } else if let Err(error) = self.deliver(&mut route, batch).await {
                drain.run_until_cancelled(sleep(receiver.pause_after(Some(&error)))).await;
            }
        }
    }

    /// Changes the queue, and its length in the metrics.
    fn change<T>(&self, change: impl FnOnce(&mut VecDeque<Arc<WireAlert>>) -> T) -> T {
        let (AlertQueueParts { metrics, labels, .. }, mut queue) = (&self.destination.parts, self.queue.lock());
        let before = queue.len() as i64;
        let result = change(&mut queue);
        metrics.queued.get_or_create(labels).inc_by(queue.len() as i64 - before);
        result
    }

    /// Sends a batch, with retries. Leaves out the alerts that become too old.
    async fn deliver(&self, route: &mut Route<'_>, mut batch: Vec<Arc<WireAlert>>) -> Result<(), ClientError> {
        let (AlertQueueParts { metrics, labels, age_max, .. }, alerts) = (&self.destination.parts, batch.len() as u64);
        // The alerts count as sent or dropped even if the task is cancelled.
        let mut sent = DropGuard::new(0, |sent| {
            metrics.sent.get_or_create(labels).inc_by(sent);
            metrics.dropped.get_or_create(labels).inc_by(alerts - sent);
        });
        route.begin();
        loop {
            batch.retain(|alert| alert.created.elapsed() <= *age_max);
            if batch.is_empty() {
                return Ok(());
            }
            let Err(error) = route.attempt(&batch).await else { break };
            let Some(delay) = route.retry_after(&error, batch.len()).await else { return Err(error) };
            sleep(delay).await;
        }
        *sent = batch.len() as u64;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use prometheus_client::registry::Registry;
    use skald_model::{Labels, TenantId};
    use skald_rules::Notification;

    use super::*;
    use crate::{
        client::ClientAuth,
        metrics::{Metrics, user},
        mock_server::MockServer,
        notify::receiver::Receiver,
    };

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
