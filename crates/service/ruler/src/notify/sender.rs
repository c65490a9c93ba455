//! The task that posts a backlog to its webhook.

use std::{mem::DropGuard, sync::Arc, time::Duration};

use parking_lot::Mutex;
use reqwest::StatusCode;
use skald_runtime::restarting;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::{
    WireAlert,
    backlog::Backlog,
    delivery::Attempt,
    receiver::{AlertQueueParts, BACKOFF_MAX, BATCH},
    route::{Destination, Route, is_retryable},
};
use crate::{client::ClientError, senders::Senders};

/// Handle of the task. Dropping it stops the task, and leaves the backlog as it is.
pub(super) struct WebhookSender {
    shared: Arc<Shared>,
    stop: CancellationToken,
}

struct Shared {
    destination: Destination,
    backlog: Arc<Backlog>,
    /// Its share of the metric of queued alerts.
    counted: Mutex<i64>,
}

impl WebhookSender {
    pub(super) fn start(parts: AlertQueueParts, backlog: Arc<Backlog>, senders: &Senders) -> Self {
        let shared = Arc::new(Shared { destination: Destination::new(parts), backlog, counted: Mutex::default() });
        let stop = senders.spawn(restarting("webhook", Arc::clone(&shared), |task| Box::pin(task.run())));
        Self { shared, stop }
    }

    /// See [`Destination::last_attempt`].
    pub(super) fn last_attempt(&self) -> (u64, Option<Attempt>) {
        let (Shared { backlog, .. }, (key, attempt)) = (&*self.shared, self.shared.destination.last_attempt());
        (key, attempt.map(|attempt| attempt.with_backlog(backlog.count(), backlog.given_up())))
    }

    /// Call it whenever the backlog may have grown.
    pub(super) fn wake(&self) {
        self.shared.destination.parts.note_overflow(self.shared.backlog.trim());
        if self.shared.count() > 0 {
            self.shared.backlog.filled.notify_one();
        }
    }
}

impl Drop for WebhookSender {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        let AlertQueueParts { metrics, labels, .. } = &self.destination.parts;
        metrics.queued.get_or_create(labels).dec_by(*self.counted.get_mut());
    }
}

impl Shared {
    /// Each attempt takes its batch anew, since a group may have moved to another ruler.
    async fn run(&self) {
        let AlertQueueParts { drain, receiver, metrics, labels, .. } = &self.destination.parts;
        let mut route = Route::new(&self.destination);
        let (mut count_max, mut is_retry) = (BATCH, false);
        loop {
            let is_draining = drain.is_cancelled();
            let batch = self.backlog.begin_request(*receiver, count_max);
            if batch.is_empty() {
                if is_draining {
                    return;
                }
                drain.run_until_cancelled(self.backlog.filled.notified()).await;
                (count_max, is_retry) = (BATCH, false);
                continue;
            }
            if !std::mem::take(&mut is_retry) {
                route.begin();
            }
            let request = DropGuard::new(&self.backlog, |backlog| backlog.end_request());
            let outcome = route.attempt(&batch).await;
            if outcome.is_ok() {
                self.backlog.accept(&batch);
                metrics.sent.get_or_create(labels).inc_by(batch.len() as u64);
                count_max = BATCH;
            }
            drop(request);
            let mut pause = receiver.pause_after(outcome.as_ref().err());
            if let Err(error) = &outcome {
                if let Some(delay) = route.retry_after(error, batch.len()).await {
                    (pause, is_retry) = (delay, true);
                } else {
                    count_max = self.end_round(batch, error, &mut pause);
                }
            }
            self.count();
            // A shutdown has no time for the pause, and services tolerate a short burst. After a failure, the next ruler
            // goes on.
            if drain.run_until_cancelled(sleep(pause)).await.is_none() && outcome.is_err() {
                return;
            }
        }
    }

    /// Gives up what no later round can deliver. Returns the size of the next batch.
    fn end_round(&self, mut batch: Vec<Arc<WireAlert>>, error: &ClientError, pause: &mut Duration) -> usize {
        let AlertQueueParts { metrics, labels, age_max, .. } = &self.destination.parts;
        // The webhook may be up, and fail over one alert. That must not hold back the others for ever.
        let is_suspect = matches!(error, ClientError::Rejected(it) if it.status == StatusCode::INTERNAL_SERVER_ERROR);
        if is_suspect && let [alert] = &batch[..] {
            self.backlog.defer(alert);
        }
        if is_retryable(error) {
            *pause = BACKOFF_MAX.min(*age_max).max(*pause);
            // The sender of a test message waits until no queue has it.
            batch.retain(|alert| alert.reporter.is_some());
        }
        self.backlog.give_up(&batch);
        metrics.dropped.get_or_create(labels).inc_by(batch.len() as u64);
        if is_suspect { 1 } else { BATCH }
    }

    /// Updates the metric of queued alerts, and returns their number.
    fn count(&self) -> i64 {
        let (AlertQueueParts { metrics, labels, .. }, mut counted) = (&self.destination.parts, self.counted.lock());
        let count = self.backlog.count() as i64;
        metrics.queued.get_or_create(labels).inc_by(count - std::mem::replace(&mut *counted, count));
        count
    }
}
