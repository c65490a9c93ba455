//! One configured URL with the queues of its Alertmanagers. An SRV name is looked up in the background, so that a name
//! server that hangs delays no alert.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use reqwest::Url;
use skald_runtime::{Backoff, restarting};
use tokio::time::sleep;
use tokio_util::sync::DropGuard;

use super::{
    WireAlert,
    delivery::Attempt,
    discovery::{Discovery, Endpoint, service_url},
    queue::AlertQueue,
    receiver::AlertQueueParts,
};
use crate::senders::Senders;

/// Interval for resolving SRV records again, and the first delay after a failure.
const LOOKUP_PERIOD: Duration = Duration::from_mins(1);
const BACKOFF_MIN: Duration = Duration::from_millis(500);

/// Dropping it stops its lookups and its queues.
pub(super) struct Target {
    shared: Arc<Shared>,
    _lookups: Option<DropGuard>,
}

struct Shared {
    parts: AlertQueueParts,
    senders: Senders,
    queues: Mutex<BTreeMap<Endpoint, AlertQueue>>,
    /// Holds the alerts until the first Alertmanager is found.
    waiting: AlertQueue,
}

impl Target {
    /// Starts sending to `parts.url`.
    pub(super) fn start(parts: AlertQueueParts, senders: &Senders, discovery: &Arc<Discovery>) -> Self {
        let waiting = AlertQueue::without_sender(parts.clone());
        let shared = Arc::new(Shared { parts, senders: senders.clone(), queues: Mutex::default(), waiting });
        let Some(service) = service_url(&shared.parts.url) else {
            shared.set(BTreeSet::from([Endpoint(shared.parts.url.clone())]));
            return Self { shared, _lookups: None };
        };
        let state = (Arc::clone(&shared), Arc::clone(discovery));
        let lookups = senders.spawn(restarting("Alertmanager discovery", state, move |(shared, discovery)| {
            Box::pin(look_up(shared.clone(), discovery.clone(), service.clone()))
        }));
        Self { shared, _lookups: Some(lookups.drop_guard()) }
    }

    pub(super) fn push(&self, alerts: &[Arc<WireAlert>]) {
        let queues = self.shared.queues.lock();
        if queues.is_empty() {
            self.shared.waiting.push(alerts);
            self.shared.waiting.record_failure(alerts, "not sent, because the name server knows no address");
            self.shared.parts.suspect();
        }
        for queue in queues.values() {
            queue.push(alerts);
        }
    }

    /// See [`AlertQueue::last_attempt`]. Until an Alertmanager is found, the URL itself counts as one.
    pub(super) fn last_attempts(&self) -> Vec<(u64, Option<Attempt>)> {
        let queues = self.shared.queues.lock();
        let waiting = queues.is_empty().then_some(&self.shared.waiting);
        queues.values().chain(waiting).map(AlertQueue::last_attempt).collect()
    }
}

async fn look_up(shared: Arc<Shared>, discovery: Arc<Discovery>, service: Url) {
    let mut backoff = Backoff::new(BACKOFF_MIN, LOOKUP_PERIOD);
    loop {
        let found = discovery.endpoints(&service).await;
        // An empty result probably means that the name server is down, so the old endpoints are kept.
        let delay = if found.is_empty() {
            backoff.next_delay()
        } else {
            shared.set(found);
            backoff.reset();
            LOOKUP_PERIOD
        };
        if shared.parts.drain.run_until_cancelled(sleep(delay)).await.is_none() {
            return;
        }
    }
}

impl Shared {
    fn set(&self, endpoints: BTreeSet<Endpoint>) {
        let mut queues = self.queues.lock();
        let added = endpoints.len() as i64 - queues.len() as i64;
        self.parts.metrics.alertmanagers.get_or_create(&self.parts.labels).inc_by(added);
        queues.retain(|endpoint, _| endpoints.contains(endpoint));
        let waiting = self.waiting.take_all();
        for endpoint in endpoints {
            let parts = AlertQueueParts { url: endpoint.alerts_url(), ..self.parts.clone() };
            queues.entry(endpoint).or_insert_with(|| AlertQueue::start(parts, &self.senders)).push(&waiting);
        }
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.parts.metrics.alertmanagers.get_or_create(&self.parts.labels).dec_by(self.queues.lock().len() as i64);
    }
}
