//! Delivery of alerts to Alertmanagers and webhooks.
//!
//! Each of a tenant's Alertmanagers has its own `queue` and task, so one that hangs does not delay the others.
//! Each `target` finds their addresses through `discovery`. Queues are bounded. Dropped alerts are counted, and those
//! that still fire are sent again in the next round.
//!
//! A `webhook` gets each change once: as Alertmanager would post it, or as a `digest` in the format of a `chat` service.
//! The changes wait in the `outboxes` of their groups. One `sender` posts a tenant's `backlog` of them, and keeps a
//! record of `losses`.
//!
//! Both post an `alert` to their `receiver` on a `route`, which keeps the result of the last `delivery`. A route that
//! fails uses another ruler as a `relay`. `reach` has that ruler's side, and the probes.

mod alert;
mod backlog;
mod chat;
#[cfg(test)]
mod chat_tests;
mod delivery;
mod digest;
mod discovery;
mod losses;
mod outboxes;
mod queue;
mod reach;
mod receiver;
mod relay;
mod route;
mod sender;
mod target;
#[cfg(test)]
mod tests;
mod webhook;
#[cfg(test)]
mod webhook_tests;

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use skald_config::LimitsHandle;
use skald_limits::{AlertmanagerConfig, Limits};
use skald_model::TenantId;
use tokio::time::timeout;

use crate::{
    checkpoint::Table,
    client::ClientAuth,
    metrics::{Metrics, user},
    senders::Senders,
};
pub(crate) use alert::{WireAlert, rfc3339};
use backlog::Backlog;
use chat::Chat;
use delivery::{Attempt, Reporter};
pub use delivery::{Delivery, GivenUp};
use discovery::Discovery;
pub(crate) use receiver::RESPONSE_TIMEOUT;
use receiver::{AlertQueueParts, Receiver};
pub(crate) use relay::{PATH as RELAY_PATH, Refusal, Relay, Relayed};
use sender::WebhookSender;
use target::Target;

/// An alert is dropped after waiting this many resend intervals for an Alertmanager, which would take a much older one
/// for resolved, and newer ones follow it anyway.
const ROUNDS_QUEUED_MAX: u32 = 2;

/// Maximum number of alerts queued for one Alertmanager. Beyond it the oldest are dropped and counted.
const QUEUE_MAX: usize = 10_000;

/// Sends the alerts of all tenants.
pub(crate) struct Notifier {
    defaults: AlertmanagerConfig,
    limits: LimitsHandle,
    metrics: Metrics,
    resend: Duration,
    discovery: Arc<Discovery>,
    tenants: Mutex<HashMap<TenantId, Tenant>>,
    /// The times of recent test messages.
    tests: Mutex<HashMap<TenantId, Instant>>,
    table: Arc<Table>,
    senders: Senders,
    /// They stop earlier, before the groups go to other rulers.
    webhook_senders: Senders,
    relay: Option<Arc<Relay>>,
}

/// The receivers of one tenant.
struct Tenant {
    config: Option<AlertmanagerConfig>,
    targets: Vec<Target>,
    webhook: Option<WebhookSender>,
    /// It outlasts a change of the webhook, which may be what ends an outage.
    backlog: Arc<Backlog>,
}

impl Tenant {
    /// The name and the key of each receiver, with its last attempt.
    fn receivers(&self) -> Vec<(String, u64, Option<Attempt>)> {
        let alertmanagers: Vec<_> = self.targets.iter().flat_map(Target::last_attempts).collect();
        let is_alone = alertmanagers.len() == 1;
        let name = |number| if is_alone { "Alertmanager".to_owned() } else { format!("Alertmanager {number}") };
        let named = (1..).zip(alertmanagers).map(|(number, (key, last))| (name(number), key, last));
        let webhook = self.webhook.as_ref().map(WebhookSender::last_attempt);
        named.chain(webhook.map(|(key, last)| ("webhook".to_owned(), key, last))).collect()
    }

    fn wake_webhook(&self) {
        if let Some(webhook) = &self.webhook {
            webhook.wake();
        }
    }
}

impl Notifier {
    /// Creates a notifier. `defaults` applies to tenants without their own Alertmanagers. `table` has the outboxes.
    pub(crate) fn new(
        defaults: AlertmanagerConfig,
        limits: LimitsHandle,
        resend: Duration,
        metrics: Metrics,
        table: Arc<Table>,
    ) -> Self {
        Self {
            defaults,
            limits,
            metrics,
            resend,
            discovery: Arc::default(),
            tenants: Mutex::default(),
            tests: Mutex::default(),
            table,
            senders: Senders::default(),
            webhook_senders: Senders::default(),
            relay: None,
        }
    }

    /// Adds the way through other rulers.
    pub(crate) fn with_relay(self, relay: Relay) -> Self {
        Self { relay: Some(Arc::new(relay)), ..self }
    }

    /// The receivers of a tenant with these `limits`.
    fn config<'a>(&'a self, limits: &'a Limits) -> &'a AlertmanagerConfig {
        limits.ruler_alertmanager_config.as_ref().unwrap_or(&self.defaults)
    }

    /// Relabels alerts and queues them for every Alertmanager of `tenant`. Returns the queued ones.
    pub(crate) fn send(&self, tenant: &TenantId, alerts: Vec<WireAlert>) -> Vec<Arc<WireAlert>> {
        let limits = self.limits.for_tenant(tenant);
        let relabeled = alerts.into_iter().filter_map(|alert| alert.relabeled(tenant, self.config(&limits)));
        let alerts: Vec<Arc<WireAlert>> = relabeled.map(Arc::new).collect();
        self.with_tenant(tenant, |state| state.targets.iter().for_each(|target| target.push(&alerts)));
        alerts
    }

    /// Sends an alert that belongs to no group to all receivers of `tenant`.
    pub(crate) fn send_to_all(&self, tenant: &TenantId, alert: WireAlert) {
        let alerts = self.send(tenant, vec![alert]);
        self.with_tenant(tenant, |state| {
            if let Some(webhook) = &state.webhook {
                state.backlog.add_unstored(&alerts);
                webhook.wake();
            }
        });
    }

    /// Calls `act` with the current receivers of `tenant`.
    fn with_tenant(&self, tenant: &TenantId, act: impl FnOnce(&Tenant)) {
        let mut tenants = self.tenants.lock();
        let state = tenants.entry(tenant.clone()).or_insert_with(|| {
            let backlog = Arc::new(Backlog::new(Arc::clone(&self.table), self.resend));
            Tenant { config: None, targets: Vec::new(), webhook: None, backlog }
        });
        self.configure(tenant, self.config(&self.limits.for_tenant(tenant)), state);
        act(state);
    }

    /// Replaces the tenant's receivers if `config` has changed. Its credentials may have, so all clients are recreated.
    fn configure(&self, tenant: &TenantId, config: &AlertmanagerConfig, state: &mut Tenant) {
        if state.config.as_ref() == Some(config) {
            return;
        }
        state.config = Some(config.clone());
        state.targets = self.targets(tenant, config);
        // Two senders would post the same messages.
        state.webhook = None;
        let start = |parts| WebhookSender::start(parts, Arc::clone(&state.backlog), &self.webhook_senders);
        // After the senders have stopped, the next ruler may be sending.
        state.webhook = self.webhook_parts(tenant, config).filter(|parts| !parts.drain.is_cancelled()).map(start);
    }

    /// Applies changed settings of webhooks. Otherwise a backlog would be posted to its old address until the next alert.
    pub(crate) fn update_webhooks(&self) {
        for (tenant, state) in self.tenants.lock().iter_mut().filter(|(_, state)| state.webhook.is_some()) {
            self.configure(tenant, self.config(&self.limits.for_tenant(tenant)), state);
        }
    }

    /// Sends `alert`, and returns its result at each receiver after at most `wait`.
    pub(crate) async fn send_and_wait(&self, tenant: &TenantId, alert: WireAlert, wait: Duration) -> Vec<Delivery> {
        let reporter = Reporter::default();
        let mut attempts = reporter.subscribe();
        self.send_to_all(tenant, WireAlert { reporter: Some(reporter), ..alert });
        let ending = async { while attempts.changed().await.is_ok() {} };
        let unsent = match timeout(wait, ending).await {
            Ok(()) => "dropped before it was sent, for example by alert_relabel_configs",
            Err(_) => "still queued",
        };
        let attempts = attempts.borrow().clone();
        let result = |key| attempts.get(&key).cloned().unwrap_or_else(|| Attempt::failed(unsent));
        self.receivers(tenant).into_iter().map(|(name, key, _)| result(key).shown_as(name)).collect()
    }

    /// This ruler's last delivery to each receiver of `tenant` that has had one.
    pub(crate) fn deliveries(&self, tenant: &TenantId) -> Vec<Delivery> {
        self.receivers(tenant).into_iter().filter_map(|(name, _, last)| Some(last?.shown_as(name))).collect()
    }

    /// The same for all tenants.
    pub(crate) fn all_deliveries(&self) -> Vec<(TenantId, Delivery)> {
        let tenants: Vec<TenantId> = self.tenants.lock().keys().cloned().collect();
        let own = |tenant: TenantId| self.deliveries(&tenant).into_iter().map(move |it| (tenant.clone(), it));
        tenants.into_iter().flat_map(own).collect()
    }

    /// See [`Tenant::receivers`]. Queues outlast their configuration until the next alert, and are left out meanwhile.
    fn receivers(&self, tenant: &TenantId) -> Vec<(String, u64, Option<Attempt>)> {
        let limits = self.limits.for_tenant(tenant);
        let tenants = self.tenants.lock();
        let state = tenants.get(tenant).filter(|state| state.config.as_ref() == Some(self.config(&limits)));
        state.map(Tenant::receivers).unwrap_or_default()
    }

    pub(crate) fn has_receivers(&self, tenant: &TenantId) -> bool {
        let limits = self.limits.for_tenant(tenant);
        let config = self.config(&limits);
        !config.alertmanager_url.trim().is_empty() || !config.webhook_url.reveal().is_empty()
    }

    pub(crate) fn has_webhook(&self, tenant: &TenantId) -> bool {
        !self.config(&self.limits.for_tenant(tenant)).webhook_url.reveal().is_empty()
    }

    /// Counts a test message, unless `tenant` has had one within `interval`.
    pub(crate) fn admit_test(&self, tenant: &TenantId, interval: Duration) -> bool {
        let mut tests = self.tests.lock();
        tests.retain(|_, sent| sent.elapsed() < interval);
        let is_due = !tests.contains_key(tenant);
        tests.entry(tenant.clone()).or_insert_with(Instant::now);
        is_due
    }

    fn targets(&self, tenant: &TenantId, config: &AlertmanagerConfig) -> Vec<Target> {
        // Create the metrics before the first failure, so that `increase()` can see it.
        for counter in [&self.metrics.sent, &self.metrics.dropped, &self.metrics.errors] {
            drop(counter.get_or_create(&user(tenant)));
        }
        for gauge in [&self.metrics.alertmanagers, &self.metrics.queued] {
            drop(gauge.get_or_create(&user(tenant)));
        }
        let parts = self.alertmanager_parts(tenant, config).into_iter();
        parts.map(|parts| Target::start(parts, &self.senders, &self.discovery)).collect()
    }

    fn alertmanager_parts(&self, tenant: &TenantId, config: &AlertmanagerConfig) -> Vec<AlertQueueParts> {
        let urls: BTreeSet<&str> = config.alertmanager_url.split(',').map(str::trim).collect();
        let parts = urls.into_iter().filter(|url| !url.is_empty()).map(|url| AlertQueueParts {
            auth: config.alertmanager_client.as_ref().map(ClientAuth::of_alertmanager).unwrap_or_default(),
            ..self.queue_parts(tenant, url)
        });
        parts.collect()
    }

    fn webhook_parts(&self, tenant: &TenantId, config: &AlertmanagerConfig) -> Option<AlertQueueParts> {
        let parts = AlertQueueParts {
            auth: ClientAuth::of_headers(&config.webhook_headers),
            receiver: Chat::of(config.webhook_format).map_or(Receiver::Webhook, Receiver::Chat),
            drain: self.webhook_senders.drain(),
            ..self.queue_parts(tenant, config.webhook_url.reveal())
        };
        (!parts.url.is_empty()).then_some(parts)
    }

    fn queue_parts(&self, tenant: &TenantId, url: &str) -> AlertQueueParts {
        AlertQueueParts {
            auth: ClientAuth::default(),
            url: url.to_owned(),
            receiver: Receiver::Alertmanager,
            tenant: tenant.clone(),
            capacity: QUEUE_MAX,
            age_max: self.resend * ROUNDS_QUEUED_MAX,
            labels: user(tenant),
            metrics: self.metrics.clone(),
            drain: self.senders.drain(),
            relay: self.relay.clone(),
        }
    }

    /// Closes the receivers of idle tenants, whose series can then expire.
    pub(crate) fn close_idle(&self) {
        self.tenants.lock().retain(|tenant, _| !self.metrics.is_idle(tenant));
    }

    /// Drains the queues, with a timeout, and stops the senders.
    pub(crate) async fn shutdown(&self) {
        tokio::join!(self.senders.shutdown(), self.stop_webhooks());
    }
}
