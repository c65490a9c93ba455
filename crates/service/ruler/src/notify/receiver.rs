//! One Alertmanager or webhook: its settings, and the request that it takes.

use std::{sync::Arc, time::Duration};

use reqwest::{Client, RequestBuilder};
use skald_model::TenantId;
use skald_monitor::Dependency;
use skald_server::ORG_ID;
use tokio_util::sync::CancellationToken;
use xxhash_rust::xxh3::xxh3_64;

use super::{WireAlert, chat::Chat, relay::Relay, webhook};
use crate::{
    client::{ClientAuth, ClientError, Connection},
    metrics::Metrics,
};

/// Maximum number of alerts per request: large enough to send a storm in a few requests, small enough to retry.
pub(super) const BATCH: usize = 256;

/// Timeout for a receiver's response.
pub(crate) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Longest delay between attempts, unless a webhook's `Retry-After` asks for more.
pub(super) const BACKOFF_MAX: Duration = Duration::from_secs(10);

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
    pub(super) fn pause_after(self, error: Option<&ClientError>) -> Duration {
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
    /// Maximum number of alerts queued for an Alertmanager.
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
    pub(super) fn name(&self) -> &str {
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

    /// Counts and logs alerts that have left a full queue unsent.
    pub(super) fn note_overflow(&self, dropped: usize) {
        if dropped > 0 {
            self.metrics.dropped.get_or_create(&self.labels).inc_by(dropped as u64);
            tracing::warn!(
                alertmanager = self.name(),
                dropped,
                "dropped the oldest unsent alerts, because the queue is full or they are too old; check that the \
                 Alertmanager or webhook accepts alerts"
            );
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
