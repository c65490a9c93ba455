//! Alerts on their way to Alertmanagers.
//!
//! Every Alertmanager of a tenant has a queue and a task of its own (`outlet`), so that one that hangs keeps
//! nothing from the others. `discovery` says which there are. Queues are bounded; what is pushed out is
//! counted, and what still fires comes again with the next round.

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
use skald_rules::Notice;

use crate::{
    client::ClientAuth,
    metrics::{Metrics, user},
    senders::Senders,
};
use discovery::{Discovery, Endpoint};
use queue::{AlertQueue, AlertQueueParts};

/// How often SRV records are looked up again.
const LOOKUP_PERIOD: Duration = Duration::from_secs(60);

/// Alerts that may wait for one Alertmanager; beyond it the oldest are dropped, and counted.
const QUEUE_MAX: usize = 10_000;

/// An alert as the second version of Alertmanager's interface wants it.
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
    /// `external_labels` are added where the alert has none of that name; `generator_url` leads to its query.
    pub(crate) fn new(notice: Notice, external_labels: &BTreeMap<String, String>, generator_url: String) -> Self {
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

/// An instant in ns since 1970 as text.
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
    /// `defaults` hold for tenants without Alertmanagers of their own.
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
            // Names that stand for nobody: nobody hears of these.
            self.metrics.dropped.get_or_create(&user(tenant)).inc_by(alerts.len() as u64);
        }
        for queue in state.queues.values() {
            queue.push(&alerts);
        }
    }

    /// Brings the outlets in line with the configuration and with what names stand for now.
    async fn refresh(&self, tenant: &TenantId, state: &mut Tenant, config: &AlertmanagerConfig) {
        let same = state.config.as_ref() == Some(config);
        if same && state.looked_up.is_some_and(|at| at.elapsed() < LOOKUP_PERIOD) {
            return;
        }
        if !same {
            // Credentials may have changed: everybody is met anew.
            state.queues.clear();
        }
        let found = self.discovery.endpoints(config).await;
        // Names that stand for nothing at the moment are a name server that does not answer.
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
        // Counters exist before the first failure, so that its increase can be seen.
        for counter in [&self.metrics.sent, &self.metrics.dropped, &self.metrics.errors] {
            drop(counter.get_or_create(&user(tenant)));
        }
        self.metrics.alertmanagers.get_or_create(&user(tenant)).set(state.queues.len() as i64);
        (state.config, state.looked_up) = (Some(config.clone()), Some(Instant::now()));
    }

    /// Sends what waits, within bounds, and ends.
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
            let notice = Notice { labels, annotations: BTreeMap::new(), starts_at: 1, ends_at: 2 };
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
