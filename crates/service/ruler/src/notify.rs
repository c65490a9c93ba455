//! Delivery of alerts to Alertmanagers.
//!
//! Each of a tenant's Alertmanagers has its own queue and task (`queue`), so one that hangs does not delay the others.
//! `discovery` resolves their addresses. Queues are bounded. Dropped alerts are counted, and those that still fire are
//! sent again in the next round.

mod discovery;
mod queue;

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use serde::Serialize;
use skald_config::LimitsHandle;
use skald_limits::AlertmanagerConfig;
use skald_model::TenantId;
use skald_rules::Notification;

use crate::{
    client::ClientAuth,
    metrics::{Metrics, user},
    senders::Senders,
};
use discovery::{Discovery, Endpoint};
use queue::{AlertQueue, AlertQueueParts};

/// Interval for resolving SRV records again.
const LOOKUP_PERIOD: Duration = Duration::from_secs(60);

/// Maximum number of alerts queued for one Alertmanager. Beyond it the oldest are dropped and counted.
const QUEUE_MAX: usize = 10_000;

/// An alert in the format of Alertmanager's API v2.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct WireAlert {
    labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
    starts_at: String,
    ends_at: String,
    #[serde(rename = "generatorURL")]
    generator_url: String,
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
        }
    }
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
    discovery: Discovery,
    tenants: Mutex<HashMap<TenantId, Arc<tokio::sync::Mutex<Tenant>>>>,
    senders: Senders,
}

/// The Alertmanagers of one tenant.
#[derive(Default)]
struct Tenant {
    config: Option<AlertmanagerConfig>,
    looked_up: Option<Instant>,
    queues: HashMap<Endpoint, AlertQueue>,
}

impl Notifier {
    /// Creates a notifier. `defaults` applies to tenants without their own Alertmanagers.
    pub(crate) fn new(defaults: AlertmanagerConfig, limits: LimitsHandle, metrics: Metrics) -> Self {
        Self {
            defaults,
            limits,
            metrics,
            discovery: Discovery::default(),
            tenants: Mutex::default(),
            senders: Senders::default(),
        }
    }

    /// Relabels alerts and queues them for every Alertmanager of `tenant`.
    pub(crate) async fn send(&self, tenant: &TenantId, alerts: Vec<WireAlert>) {
        let limits = self.limits.for_tenant(tenant);
        let config = limits.ruler_alertmanager_config.as_ref().unwrap_or(&self.defaults);
        let state = Arc::clone(self.tenants.lock().entry(tenant.clone()).or_default());
        let mut state = state.lock().await;
        self.refresh(tenant, &mut state, config).await;
        let relabeled =
            |mut alert: WireAlert| config.alert_relabel_configs.apply(&mut alert.labels).then(|| Arc::new(alert));
        let alerts: Vec<Arc<WireAlert>> = alerts.into_iter().filter_map(relabeled).collect();
        if state.queues.is_empty() && !config.alertmanager_url.is_empty() {
            // The configured names resolve to no Alertmanager, so these alerts are lost.
            self.metrics.dropped.get_or_create(&user(tenant)).inc_by(alerts.len() as u64);
        }
        for queue in state.queues.values() {
            queue.push(&alerts);
        }
    }

    /// Updates the queues to match the configuration and the current DNS records.
    async fn refresh(&self, tenant: &TenantId, state: &mut Tenant, config: &AlertmanagerConfig) {
        let same = state.config.as_ref() == Some(config);
        if same && state.looked_up.is_some_and(|at| at.elapsed() < LOOKUP_PERIOD) {
            return;
        }
        if !same {
            // The credentials may have changed, so all clients are recreated.
            state.queues.clear();
        }
        let found = self.discovery.endpoints(config).await;
        // An empty result probably means that the name server is down, so the old endpoints are kept.
        if !found.is_empty() || !same {
            state.queues.retain(|endpoint, _| found.contains(endpoint));
        }
        let auth = config.alertmanager_client.as_ref().map(ClientAuth::of_alertmanager).unwrap_or_default();
        for endpoint in found {
            state.queues.entry(endpoint).or_insert_with_key(|endpoint| {
                let parts = AlertQueueParts {
                    auth: auth.clone(),
                    url: endpoint.alerts_url(),
                    capacity: QUEUE_MAX,
                    labels: user(tenant),
                    metrics: self.metrics.clone(),
                    drain: self.senders.drain(),
                };
                AlertQueue::start(parts, &self.senders)
            });
        }
        // Create the counters before the first failure, so that `increase()` can see it.
        for counter in [&self.metrics.sent, &self.metrics.dropped, &self.metrics.errors] {
            drop(counter.get_or_create(&user(tenant)));
        }
        self.metrics.alertmanagers.get_or_create(&user(tenant)).set(state.queues.len() as i64);
        (state.config, state.looked_up) = (Some(config.clone()), Some(Instant::now()));
    }

    /// Drains the queues, with a timeout, and stops the senders.
    pub(crate) async fn shutdown(&self) {
        self.senders.shutdown().await;
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::registry::Registry;
    use skald_limits::{Limits, LimitsTable};
    use skald_model::Labels;

    use super::*;
    use crate::mock_server::{MockServer, ReceivedRequest};

    #[tokio::test]
    async fn tenants_have_alertmanagers_of_their_own() {
        let server = MockServer::start(&[]).await;
        let at = |path: &str| AlertmanagerConfig {
            alertmanager_url: format!("{}{path}", server.url),
            ..AlertmanagerConfig::default()
        };
        let (own, other) = (TenantId::new("own").unwrap(), TenantId::new("other").unwrap());
        let limits = Limits { ruler_alertmanager_config: Some(at("/own")), ..Limits::default() };
        let limits = LimitsHandle::new(LimitsTable::with_tenants(Limits::default(), [(own.clone(), limits)]));
        let notifier = Notifier::new(at("/all"), limits, Metrics::new(&mut Registry::default()));
        for tenant in [own, other] {
            let labels = Labels::from_pairs([("alertname", "A"), ("cluster", tenant.as_str())]);
            let notice = Notification { labels, annotations: BTreeMap::new(), starts_at: 1, ends_at: 2 };
            let external =
                BTreeMap::from([("cluster", "eu"), ("zone", "a")].map(|(n, v)| (n.to_owned(), v.to_owned())));
            notifier.send(&tenant, vec![WireAlert::new(notice, &external, String::new())]).await;
        }
        notifier.shutdown().await;
        let summary = |request: ReceivedRequest| {
            let alerts: serde_json::Value = serde_json::from_slice(&request.body).unwrap();
            format!("{} {}", request.path, alerts[0]["labels"])
        };
        let mut summary: Vec<String> = server.requests().into_iter().map(summary).collect();
        summary.sort();
        // An alert's own labels win over external ones.
        assert_eq!(
            summary,
            [
                r#"/all/api/v2/alerts {"alertname":"A","cluster":"other","zone":"a"}"#,
                r#"/own/api/v2/alerts {"alertname":"A","cluster":"own","zone":"a"}"#,
            ]
        );
    }
}
