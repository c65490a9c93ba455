//! Outages of a webhook.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use axum::{
    Json, Router,
    extract::{DefaultBodyLimit, State},
    http::StatusCode,
};
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use serde_json::Value;
use skald_config::LimitsHandle;
use skald_limits::{AlertmanagerConfig, Limits, LimitsTable, Secret};
use skald_model::{Labels, TenantId};
use skald_rules::Notification;

use super::{
    Notifier, WireAlert,
    backlog::BYTES_MAX,
    losses::Losses,
    tests::{notifier_with, report},
};
use crate::{
    metrics::{Metrics, user},
    mock_server::{MockServer, closed_port, wait_for},
};

/// Answers 503 while it is down, and 500 to any message with the alert `Poison`.
#[derive(Default)]
struct Webhook {
    is_down: bool,
    failures: usize,
    /// The accepted messages, each like `A firing, B resolved`.
    messages: Vec<String>,
}

async fn serve(is_down: bool) -> (Arc<Mutex<Webhook>>, AlertmanagerConfig) {
    let handler = async |State(webhook): State<Arc<Mutex<Webhook>>>, Json(body): Json<Value>| {
        let describe = |alert: &Value| format!("{} {}", alert["labels"]["alertname"], alert["status"]).replace('"', "");
        let message = Vec::from_iter(body["alerts"].as_array().unwrap().iter().map(describe)).join(", ");
        let mut webhook = webhook.lock();
        if webhook.is_down || message.contains("Poison") {
            webhook.failures += 1;
            return if webhook.is_down { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::INTERNAL_SERVER_ERROR };
        }
        webhook.messages.push(message);
        StatusCode::OK
    };
    let webhook = Arc::new(Mutex::new(Webhook { is_down, ..Webhook::default() }));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let config = at(listener.local_addr().unwrap());
    let router = Router::new().fallback(handler).layer(DefaultBodyLimit::disable()).with_state(webhook.clone());
    tokio::spawn(axum::serve(listener, router).into_future());
    (webhook, config)
}

fn at(address: std::net::SocketAddr) -> AlertmanagerConfig {
    AlertmanagerConfig { webhook_url: Secret::new(format!("http://{address}/hook")), ..AlertmanagerConfig::default() }
}

/// Its alerts are soon too old for an Alertmanager.
fn notifier(config: AlertmanagerConfig) -> (Notifier, TenantId) {
    let limits = LimitsHandle::new(LimitsTable::new(Limits::default()));
    let notifier = notifier_with(config, limits, Duration::from_millis(1), Metrics::new(&mut Registry::default()));
    (notifier, TenantId::new("t").unwrap())
}

fn alert(name: &str, is_firing: bool) -> WireAlert {
    let (labels, ends_at) = (Labels::from_pairs([("alertname", name)]), if is_firing { i64::MAX } else { 2 });
    let notice = Notification { labels, annotations: BTreeMap::new(), starts_at: 1, ends_at };
    WireAlert::new(notice, &BTreeMap::new(), String::new())
}

async fn messages(webhook: &Mutex<Webhook>, count: usize) -> Vec<String> {
    wait_for("messages", || Some(webhook.lock().messages.clone()).filter(|all| all.len() >= count)).await
}

#[tokio::test]
async fn an_alert_that_ends_during_an_outage_arrives_afterwards_once_and_in_order() {
    let (webhook, config) = serve(true).await;
    let (notifier, tenant) = notifier(config);
    for (time, is_firing) in (1..).zip([true, true, false, false]) {
        report(&notifier, &tenant, time, &[alert("A", is_firing), alert("B", true)]);
    }
    wait_for("a second round of attempts", || (webhook.lock().failures > 5).then_some(())).await;
    let delivery = notifier.deliveries(&tenant).remove(0);
    assert_eq!((delivery.accepted, delivery.waiting, delivery.given_up), (false, 3, Vec::new()));

    webhook.lock().is_down = false;
    messages(&webhook, 2).await;
    notifier.shutdown().await;
    assert_eq!(webhook.lock().messages, ["A firing, B firing", "A resolved"]);
    let Metrics { sent, dropped, queued, .. } = &notifier.metrics;
    assert_eq!([sent, dropped].map(|counter| counter.get_or_create(&user(&tenant)).get()), [3, 0]);
    assert_eq!((queued.get_or_create(&user(&tenant)).get(), notifier.deliveries(&tenant)[0].waiting), (0, 0));
}

#[tokio::test]
async fn the_backlog_goes_to_a_corrected_address() {
    let ((webhook, config), (_socket, closed)) = (serve(false).await, closed_port());
    let (mut notifier, tenant) = notifier(at(closed));
    report(&notifier, &tenant, 1, &[alert("A", true)]);
    wait_for("an attempt", || notifier.deliveries(&tenant).pop()).await;
    notifier.defaults = config;
    notifier.update_webhooks();
    assert_eq!(messages(&webhook, 1).await, ["A firing"]);
    report(&notifier, &tenant, 2, &[alert("A", false)]);
    assert_eq!(messages(&webhook, 2).await, ["A firing", "A resolved"]);
}

#[tokio::test]
async fn an_alert_that_breaks_the_webhook_holds_back_no_other() {
    let (webhook, config) = serve(false).await;
    let (notifier, tenant) = notifier(config);
    report(&notifier, &tenant, 1, &[alert("Poison", true), alert("Z", true)]);
    assert_eq!(messages(&webhook, 1).await, ["Z firing"]);
}

#[tokio::test]
async fn a_webhook_gets_each_change_once() {
    let server = MockServer::start(&[404]).await;
    let config = AlertmanagerConfig { webhook_url: Secret::new(format!("{}/hook", server.url)), ..Default::default() };
    let (mut notifier, tenant) = notifier(config);
    notifier.resend = Duration::ZERO;
    // The first is refused, so its repetition is sent.
    for (time, is_firing) in (1..).zip([true, true, true, false, false, true]) {
        let annotations = BTreeMap::from([("line".to_owned(), "<!channel> ```".to_owned())]);
        report(&notifier, &tenant, time, &[WireAlert { annotations, ..alert("A", is_firing) }]);
        wait_for("empty queue", || (notifier.metrics.queued.get_or_create(&user(&tenant)).get() == 0).then_some(()))
            .await;
    }
    notifier.shutdown().await;
    let bodies: Vec<Value> =
        server.requests().iter().map(|request| serde_json::from_slice(&request.body).unwrap()).collect();
    let statuses: Vec<_> = bodies.iter().map(|body| body["alerts"][0]["status"].as_str().unwrap()).collect();
    assert_eq!(statuses, ["firing", "firing", "resolved", "firing"]);
    assert_eq!(bodies[2]["status"], "resolved");
    assert_eq!(bodies[0]["commonAnnotations"]["line"], "<!channel> ```");
    assert_eq!(bodies[0]["text"], "```\nfiring: {alertname=\"A\"}\nline: &lt;!channel&gt; '''\n```");
}

#[tokio::test]
async fn no_sender_starts_after_the_hand_over() {
    let (notifier, tenant) = notifier(serve(false).await.1);
    notifier.stop_webhooks().await;
    report(&notifier, &tenant, 1, &[alert("A", true)]);
    let state = &notifier.tenants.lock()[&tenant];
    assert_eq!((state.webhook.is_some(), state.backlog.count()), (false, 1));
}

#[tokio::test]
async fn a_full_backlog_gives_up_its_oldest_messages_and_names_them() {
    let (webhook, config) = serve(false).await;
    let (notifier, tenant) = notifier(config);
    // The sender runs only when this task waits.
    for (time, (name, is_firing)) in (1..).zip([("A", true), ("A", false), ("B", true), ("C", true)]) {
        let generator_url = "x".repeat(if name == "A" { BYTES_MAX / 2 - 2000 } else { 4000 });
        report(&notifier, &tenant, time, &[WireAlert { generator_url, ..alert(name, is_firing) }]);
    }
    report(&notifier, &tenant, 5, &[WireAlert { generator_url: "x".repeat(BYTES_MAX / 2), ..alert("D", true) }]);
    let backlog = notifier.tenants.lock()[&tenant].backlog.clone();
    assert_eq!(Vec::from_iter(backlog.given_up().into_iter().map(|it| (it.alert, it.messages))), [("A".to_owned(), 2)]);
    assert_eq!(notifier.metrics.dropped.get_or_create(&user(&tenant)).get(), 2);
    assert_eq!(messages(&webhook, 1).await, ["B firing, C firing, D firing"]);
}

#[test]
fn a_refused_event_counts_once_and_only_until_a_resend_arrives() {
    let mut losses = Losses::default();
    let batch = [("A", true), ("A", false), ("B", true)].map(|(name, is_firing)| Arc::new(alert(name, is_firing)));
    let counts = |losses: &Losses| Vec::from_iter(losses.given_up().iter().map(|it| it.messages));
    for _ in 0..3 {
        losses.add(&batch);
    }
    assert_eq!(counts(&losses), [2, 1]);
    losses.remove(&batch[1..]);
    assert_eq!(counts(&losses), [1]);
}
