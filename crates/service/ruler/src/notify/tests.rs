//! Delivery to Alertmanagers, and helpers for the tests of webhooks.

use std::collections::BTreeMap;

use prometheus_client::registry::Registry;
use skald_limits::LimitsTable;
use skald_model::Labels;
use skald_rules::{Notification, Report};
use skald_runtime::Clock;

use super::{alert::TENANT_LABEL, *};
use crate::{
    mock_server::{MockServer, ReceivedRequest},
    rules::GroupKey,
};

pub(super) fn notifier_with(
    config: AlertmanagerConfig,
    limits: LimitsHandle,
    resend: Duration,
    metrics: Metrics,
) -> Notifier {
    Notifier::new(config, limits, resend, metrics, Arc::new(Table::new(Clock::system(), 0)))
}

/// Reports `alerts` to the webhook as a group of `tenant` does after its evaluation at `time`.
pub(super) fn report(notifier: &Notifier, tenant: &TenantId, time: i64, alerts: &[WireAlert]) {
    let key = GroupKey { tenant: tenant.clone(), namespace: "n".to_owned(), group: "g".to_owned() };
    notifier.change_outbox(&key, |outbox, now| {
        for alert in alerts {
            let starts_at = alert.starts_at.parse::<jiff::Timestamp>().unwrap().as_nanosecond() as i64;
            let (labels, ends_at) =
                (Labels::from_pairs(&alert.labels), if alert.is_resolved { time } else { i64::MAX });
            let notification = Notification { labels, annotations: BTreeMap::new(), starts_at, ends_at };
            let report = Report { notification, time, is_change: true, is_muted: false };
            notifier.add_report(&key, outbox, report, now, |_| alert.clone());
        }
    });
    notifier.send_for(&key);
}

#[tokio::test]
async fn a_silent_name_server_or_alertmanager_delays_no_other() {
    let server = MockServer::start(&[]).await;
    let name_server = tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let frozen = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let alertmanager_url = format!("http://_web._tcp.am,http://{},{}", frozen.local_addr().unwrap(), server.url);
    let config = AlertmanagerConfig { alertmanager_url, ..AlertmanagerConfig::default() };
    let limits = LimitsHandle::new(LimitsTable::new(Limits::default()));
    let metrics = Metrics::new(&mut Registry::default());
    let mut notifier = notifier_with(config, limits, Duration::from_secs(60), metrics.clone());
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
    let notifier = notifier_with(config, limits, Duration::from_secs(60), metrics.clone());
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
    let notifier = notifier_with(at("/all"), limits, Duration::from_secs(60), Metrics::new(&mut Registry::default()));
    for tenant in [own, other] {
        let labels = Labels::from_pairs([("alertname", "A"), ("cluster", tenant.as_str()), (TENANT_LABEL, "forged")]);
        let notice = Notification { labels, annotations: BTreeMap::new(), starts_at: 1, ends_at: 2 };
        let external = BTreeMap::from([("cluster", "eu"), ("zone", "a")].map(|(n, v)| (n.to_owned(), v.to_owned())));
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
