//! Outages of a webhook.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use axum::{Json, Router, extract::State, http::StatusCode};
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use serde_json::Value;
use skald_config::LimitsHandle;
use skald_limits::{AlertmanagerConfig, Limits, LimitsTable, Secret};
use skald_model::{Labels, TenantId};
use skald_rules::Notification;

use super::{Notifier, WireAlert, backlog::Backlog};
use crate::{
    metrics::{Metrics, user},
    mock_server::{closed_port, wait_for},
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
    tokio::spawn(axum::serve(listener, Router::new().fallback(handler).with_state(webhook.clone())).into_future());
    (webhook, config)
}

fn at(address: std::net::SocketAddr) -> AlertmanagerConfig {
    AlertmanagerConfig { webhook_url: Secret::new(format!("http://{address}/hook")), ..AlertmanagerConfig::default() }
}

/// Its alerts are soon too old for an Alertmanager.
fn notifier(config: AlertmanagerConfig) -> (Notifier, TenantId) {
    let limits = LimitsHandle::new(LimitsTable::new(Limits::default()));
    let notifier = Notifier::new(config, limits, Duration::from_millis(1), Metrics::new(&mut Registry::default()));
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
    for is_firing in [true, true, false, false] {
        notifier.send(&tenant, vec![alert("A", is_firing), alert("B", true)]);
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
    notifier.send(&tenant, vec![alert("A", true)]);
    wait_for("an attempt", || notifier.deliveries(&tenant).pop()).await;
    notifier.defaults = config;
    notifier.update_webhooks();
    assert_eq!(messages(&webhook, 1).await, ["A firing"]);
    notifier.send(&tenant, vec![alert("A", false)]);
    assert_eq!(messages(&webhook, 2).await, ["A firing", "A resolved"]);
}

#[tokio::test]
async fn an_alert_that_breaks_the_webhook_holds_back_no_other() {
    let (webhook, config) = serve(false).await;
    let (notifier, tenant) = notifier(config);
    notifier.send(&tenant, vec![alert("Poison", true), alert("A", true)]);
    assert_eq!(messages(&webhook, 1).await, ["A firing"]);
}

#[test]
fn a_full_backlog_gives_up_its_oldest_events_and_names_them() {
    let mut backlog = Backlog::default();
    let mut add = |name, is_firing| backlog.add_events(&[Arc::new(alert(name, is_firing))], 2);
    let dropped = [add("A", true), add("A", false), add("A", true), add("B", true), add("C", true)];
    assert_eq!(dropped, [0, 0, 0, 1, 1]);
    assert_eq!(Vec::from_iter(backlog.given_up().into_iter().map(|it| (it.alert, it.messages))), [("A".to_owned(), 2)]);
    assert_eq!(Vec::from_iter(backlog.alerts.iter().map(|alert| &alert.labels["alertname"])), ["B", "C"]);
}

#[test]
fn a_refused_event_counts_once_and_only_until_a_resend_arrives() {
    let mut backlog = Backlog::default();
    let batch = [("A", true), ("A", false), ("B", true)].map(|(name, is_firing)| Arc::new(alert(name, is_firing)));
    let counts = |backlog: &Backlog| Vec::from_iter(backlog.given_up().iter().map(|it| it.messages));
    for _ in 0..3 {
        backlog.add_events(&batch, 10);
        assert_eq!(backlog.give_up(&batch), 3);
    }
    assert_eq!(counts(&backlog), [2, 1]);
    backlog.add_events(&batch[1..], 10);
    backlog.accept(&batch[1..]);
    assert_eq!(counts(&backlog), [1]);
}
