//! Delivery of alerts to Alertmanagers and webhooks.
//!
//! Each of a tenant's Alertmanagers has its own queue and task (`queue`), so one that hangs does not delay the others.
//! Each `target` finds their addresses through `discovery`. Queues are bounded. Dropped alerts are counted, and those
//! that still fire are sent again in the next round.
//!
//! A `webhook` gets each change once: as Alertmanager would post it, or as a `digest` in the format of a `chat` service.
//! While it is down, the changes wait in the queue's `backlog`.
//!
//! Each queue keeps the result of its last `delivery`.
//!
//! A queue that cannot reach its receiver uses another ruler as a `relay`. `reach` has that ruler's side, and the probes.

mod backlog;
mod chat;
#[cfg(test)]
mod chat_tests;
mod delivery;
mod digest;
mod discovery;
mod queue;
mod reach;
mod relay;
mod target;
mod webhook;
#[cfg(test)]
mod webhook_tests;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use skald_config::LimitsHandle;
use skald_limits::{AlertmanagerConfig, Limits};
use skald_logql::decolorized;
use skald_model::TenantId;
use skald_rules::Notification;
use tokio::time::timeout;

use crate::{
    client::ClientAuth,
    metrics::{Metrics, user},
    senders::Senders,
};
use chat::Chat;
use delivery::{Attempt, Reporter};
pub use delivery::{Delivery, GivenUp};
use discovery::Discovery;
use queue::{AlertQueue, AlertQueueParts, Receiver};
pub(crate) use relay::{PATH as RELAY_PATH, Refusal, Relay, Relayed};
use target::Target;

/// An alert is dropped after waiting this many resend intervals for an Alertmanager, which would take a much older one
/// for resolved, and newer ones follow it anyway.
const ROUNDS_QUEUED_MAX: u32 = 2;

/// Maximum number of alerts queued for one receiver. Beyond it the oldest are dropped and counted.
const QUEUE_MAX: usize = 10_000;

/// Holds the tenant during relabelling. A rule cannot forge it. It is not sent, because labels identify an alert.
const TENANT_LABEL: &str = "__tenant_id__";

/// An alert in the format of Alertmanager's API v2.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct WireAlert {
    labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
    starts_at: String,
    ends_at: String,
    #[serde(rename = "generatorURL")]
    generator_url: String,
    #[serde(skip, default = "Instant::now")]
    created: Instant,
    #[serde(skip)]
    is_resolved: bool,
    /// Set for a test message, whose sender waits for the results.
    #[serde(skip)]
    reporter: Option<Reporter>,
}

impl WireAlert {
    /// Builds an alert. Its own labels take precedence over `external_labels`. `generator_url` links to its query.
    pub(crate) fn new(notice: Notification, external_labels: &BTreeMap<String, String>, generator_url: String) -> Self {
        let mut labels = external_labels.clone();
        labels.extend(notice.labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())));
        Self {
            labels,
            annotations: notice.annotations,
            starts_at: rfc3339(notice.starts_at),
            ends_at: rfc3339(notice.ends_at),
            generator_url,
            created: Instant::now(),
            // Alertmanager judges by its clock too.
            is_resolved: i128::from(notice.ends_at) <= jiff::Timestamp::now().as_nanosecond(),
            reporter: None,
        }
    }

    fn status(&self) -> &'static str {
        if self.is_resolved { "resolved" } else { "firing" }
    }

    /// Returns the annotations for a text that may be cut. The summary comes first, so that long lines do not displace it.
    fn annotations_for_text(&self) -> impl Iterator<Item = (&String, String)> {
        let others = self.annotations.iter().filter(|(name, _)| *name != "summary");
        let all = self.annotations.get_key_value("summary").into_iter().chain(others);
        all.map(|(name, value)| (name, without_colours(value)))
    }

    fn labels_for_text(&self) -> impl Iterator<Item = (&String, String)> {
        self.labels.iter().map(|(name, value)| (name, without_colours(value)))
    }

    /// Applies the relabelling rules, which can read the tenant. Returns `None` if they drop the alert.
    fn relabeled(mut self, tenant: &TenantId, config: &AlertmanagerConfig) -> Option<Self> {
        self.labels.insert(TENANT_LABEL.to_owned(), tenant.to_string());
        let is_kept = config.alert_relabel_configs.apply(&mut self.labels);
        self.labels.remove(TENANT_LABEL);
        (is_kept && !self.labels.is_empty()).then_some(self)
    }
}

/// `tput sgr0` resets the character set along with the colour.
fn without_colours(text: &str) -> String {
    decolorized(&text.replace("\u{1b}(B", ""))
}

/// Formats nanoseconds since the epoch as RFC 3339.
pub(crate) fn rfc3339(nanos: i64) -> String {
    jiff::Timestamp::from_nanosecond(nanos.into()).unwrap_or_default().to_string()
}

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
    senders: Senders,
    relay: Option<Arc<Relay>>,
}

/// The receivers of one tenant.
#[derive(Default)]
struct Tenant {
    config: Option<AlertmanagerConfig>,
    targets: Vec<Target>,
    webhook: Option<AlertQueue>,
}

impl Tenant {
    /// The name and the key of each receiver, with its last attempt.
    fn receivers(&self) -> Vec<(String, u64, Option<Attempt>)> {
        let alertmanagers: Vec<_> = self.targets.iter().flat_map(Target::last_attempts).collect();
        let is_alone = alertmanagers.len() == 1;
        let name = |number| if is_alone { "Alertmanager".to_owned() } else { format!("Alertmanager {number}") };
        let named = (1..).zip(alertmanagers).map(|(number, (key, last))| (name(number), key, last));
        let webhook = self.webhook.as_ref().map(AlertQueue::last_attempt);
        named.chain(webhook.map(|(key, last)| ("webhook".to_owned(), key, last))).collect()
    }
}

impl Notifier {
    /// Creates a notifier. `defaults` applies to tenants without their own Alertmanagers.
    pub(crate) fn new(defaults: AlertmanagerConfig, limits: LimitsHandle, resend: Duration, metrics: Metrics) -> Self {
        Self {
            defaults,
            limits,
            metrics,
            resend,
            discovery: Arc::default(),
            tenants: Mutex::default(),
            tests: Mutex::default(),
            senders: Senders::default(),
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

    /// Relabels alerts and queues them for every Alertmanager of `tenant`.
    pub(crate) fn send(&self, tenant: &TenantId, alerts: Vec<WireAlert>) {
        let limits = self.limits.for_tenant(tenant);
        let config = self.config(&limits);
        let alerts: Vec<Arc<WireAlert>> =
            alerts.into_iter().filter_map(|alert| alert.relabeled(tenant, config)).map(Arc::new).collect();
        let mut tenants = self.tenants.lock();
        let state = tenants.entry(tenant.clone()).or_default();
        self.configure(tenant, config, state);
        for target in &state.targets {
            target.push(&alerts);
        }
        if let Some(webhook) = &state.webhook {
            webhook.push(&alerts);
        }
    }

    /// Replaces the tenant's receivers if `config` has changed. Its credentials may have, so all clients are recreated.
    fn configure(&self, tenant: &TenantId, config: &AlertmanagerConfig, state: &mut Tenant) {
        if state.config.as_ref() == Some(config) {
            return;
        }
        let webhook = self.webhook_parts(tenant, config).map(|parts| AlertQueue::start(parts, &self.senders));
        // The change may be what ends an outage.
        if let Some((old, new)) = state.webhook.as_ref().zip(webhook.as_ref()) {
            new.push(&old.take_all());
        }
        *state = Tenant { config: Some(config.clone()), targets: self.targets(tenant, config), webhook };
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
        self.send(tenant, vec![WireAlert { reporter: Some(reporter), ..alert }]);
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
        self.senders.shutdown().await;
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::registry::Registry;
    use skald_limits::LimitsTable;
    use skald_model::Labels;

    use super::*;
    use crate::mock_server::{MockServer, ReceivedRequest};

    #[tokio::test]
    async fn a_silent_name_server_or_alertmanager_delays_no_other() {
        let server = MockServer::start(&[]).await;
        let name_server = tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let frozen = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let alertmanager_url = format!("http://_web._tcp.am,http://{},{}", frozen.local_addr().unwrap(), server.url);
        let config = AlertmanagerConfig { alertmanager_url, ..AlertmanagerConfig::default() };
        let limits = LimitsHandle::new(LimitsTable::new(Limits::default()));
        let metrics = Metrics::new(&mut Registry::default());
        let mut notifier = Notifier::new(config, limits, Duration::from_secs(60), metrics.clone());
        notifier.discovery = Arc::new(discovery::tests::using(name_server.local_addr().unwrap()));
        let tenant = TenantId::new("t").unwrap();
        let notice = Notification {
            labels: Labels::from_pairs([("alertname", "A")]),
            annotations: BTreeMap::new(),
            starts_at: 1,
            ends_at: 2,
        };
        notifier.send(&tenant, vec![WireAlert::new(notice, &BTreeMap::new(), String::new())]);
        crate::mock_server::wait_for("alert", || server.requests().pop()).await;
        assert_eq!(metrics.errors.get_or_create(&user(&tenant)).get(), 0, "it arrives before any timeout");
        assert_eq!(metrics.queued.get_or_create(&user(&tenant)).get(), 1, "one copy waits for the lookup");
    }

    #[tokio::test]
    async fn a_tenant_without_groups_loses_its_series() {
        let server = MockServer::start(&[]).await;
        let config = AlertmanagerConfig { alertmanager_url: server.url.clone(), ..AlertmanagerConfig::default() };
        let limits = LimitsHandle::new(LimitsTable::new(Limits::default()));
        let mut registry = Registry::default();
        let metrics = Metrics::new(&mut registry);
        let notifier = Notifier::new(config, limits, Duration::from_secs(60), metrics.clone());
        for name in ["gone", "quiet"] {
            notifier.send(&TenantId::new(name).unwrap(), Vec::new());
        }
        tokio::time::pause();
        for _ in 0..30 {
            tokio::time::advance(Duration::from_secs(3600)).await;
            metrics.tenants.touch("quiet");
            notifier.close_idle();
        }
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        assert!(!text.contains("gone"), "{text}");
        for series in [r#"alertmanagers_discovered{user="quiet"} 1"#, r#"errors_total{user="quiet"} 0"#] {
            assert!(text.contains(series), "{series} in\n{text}");
        }
    }

    #[tokio::test]
    async fn a_webhook_gets_each_change_once() {
        let server = MockServer::start(&[404]).await;
        let webhook_url = skald_limits::Secret::new(format!("{}/hook", server.url));
        let config = AlertmanagerConfig { webhook_url, ..AlertmanagerConfig::default() };
        let limits = LimitsHandle::new(LimitsTable::new(Limits::default()));
        let metrics = Metrics::new(&mut Registry::default());
        let notifier = Notifier::new(config, limits, Duration::from_secs(60), metrics.clone());
        let tenant = TenantId::new("t").unwrap();
        // The first is refused, so its repetition is sent.
        for (starts_at, ends_at) in [(1, i64::MAX), (1, i64::MAX), (1, i64::MAX), (1, 2), (1, 2), (3, i64::MAX)] {
            let annotations = BTreeMap::from([("line".to_owned(), "<!channel> ```".to_owned())]);
            let notice =
                Notification { labels: Labels::from_pairs([("alertname", "A")]), annotations, starts_at, ends_at };
            notifier.send(&tenant, vec![WireAlert::new(notice, &BTreeMap::new(), String::new())]);
            let is_taken = || (metrics.queued.get_or_create(&user(&tenant)).get() == 0).then_some(());
            crate::mock_server::wait_for("empty queue", is_taken).await;
        }
        notifier.shutdown().await;
        let bodies: Vec<serde_json::Value> =
            server.requests().iter().map(|request| serde_json::from_slice(&request.body).unwrap()).collect();
        let statuses: Vec<_> = bodies.iter().map(|body| body["alerts"][0]["status"].as_str().unwrap()).collect();
        assert_eq!(statuses, ["firing", "firing", "resolved", "firing"]);
        assert_eq!(bodies[2]["status"], "resolved");
        assert_eq!(bodies[0]["commonAnnotations"]["line"], "<!channel> ```");
        assert_eq!(bodies[0]["text"], "```\nfiring: {alertname=\"A\"}\nline: &lt;!channel&gt; '''\n```");
    }

    #[tokio::test]
    async fn tenants_have_alertmanagers_of_their_own() {
        let server = MockServer::start(&[]).await;
        let at = |path: &str| AlertmanagerConfig {
            alertmanager_url: format!("{}{path}", server.url),
            alert_relabel_configs: serde_json::from_str(
                r#"[{"source_labels": ["__tenant_id__"], "target_label": "tenant"}]"#,
            )
            .unwrap(),
            ..AlertmanagerConfig::default()
        };
        let (own, other) = (TenantId::new("own").unwrap(), TenantId::new("other").unwrap());
        let limits = Limits { ruler_alertmanager_config: Some(at("/own")), ..Limits::default() };
        let limits = LimitsHandle::new(LimitsTable::with_tenants(Limits::default(), [(own.clone(), limits)]));
        let notifier =
            Notifier::new(at("/all"), limits, Duration::from_secs(60), Metrics::new(&mut Registry::default()));
        for tenant in [own, other] {
            let labels =
                Labels::from_pairs([("alertname", "A"), ("cluster", tenant.as_str()), (TENANT_LABEL, "forged")]);
            let notice = Notification { labels, annotations: BTreeMap::new(), starts_at: 1, ends_at: 2 };
            let external =
                BTreeMap::from([("cluster", "eu"), ("zone", "a")].map(|(n, v)| (n.to_owned(), v.to_owned())));
            notifier.send(&tenant, vec![WireAlert::new(notice, &external, String::new())]);
        }
        notifier.shutdown().await;
        let summary = |request: ReceivedRequest| {
            let alerts: serde_json::Value = serde_json::from_slice(&request.body).unwrap();
            assert_eq!(alerts[0]["labels"]["tenant"], request.headers["x-scope-orgid"].to_str().unwrap());
            format!("{} {}", request.path, alerts[0]["labels"])
        };
        let mut summary: Vec<String> = server.requests().into_iter().map(summary).collect();
        summary.sort();
        // An alert's own labels win over external ones.
        assert_eq!(
            summary,
            [
                r#"/all/api/v2/alerts {"alertname":"A","cluster":"other","tenant":"other","zone":"a"}"#,
                r#"/own/api/v2/alerts {"alertname":"A","cluster":"own","tenant":"own","zone":"a"}"#,
            ]
        );
    }
}
