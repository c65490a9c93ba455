//! Alerts of a ruler that cannot reach their receivers.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use axum::http::Uri;
use skald_limits::AlertmanagerConfig;
use skald_model::{Labels, TenantId};
use skald_rules::Notification;
use tokio::net::TcpListener;

use super::*;
use crate::notify::WireAlert;

/// Receivers behind a proxy that fails for the rulers with the credential `blocked`.
#[derive(Default)]
struct Receivers {
    is_healed: AtomicBool,
    /// The proxy refuses requests without a tenant, such as probes.
    needs_tenant: AtomicBool,
    /// All rulers get 404, as with a wrong path.
    refuses: AtomicBool,
    /// The alerts that have arrived, with their paths.
    alerts: Mutex<Vec<(String, Value)>>,
}

impl Receivers {
    async fn start() -> (Arc<Self>, String) {
        let handler = async |State(state): State<Arc<Self>>, uri: Uri, headers: HeaderMap, body: Bytes| {
            if headers.get("authorization").is_some_and(|it| it == "Bearer blocked") && !state.is_healed.load(Relaxed) {
                return StatusCode::BAD_GATEWAY;
            }
            if state.needs_tenant.load(Relaxed) && !headers.contains_key(skald_server::ORG_ID) {
                return StatusCode::FORBIDDEN;
            }
            if state.refuses.load(Relaxed) {
                return StatusCode::NOT_FOUND;
            }
            let body: Value = serde_json::from_slice(&body).unwrap_or_default();
            let alerts = match uri.path() {
                // Any request counts as a page.
                "/hook" | "/" => vec![body],
                _ => body.as_array().cloned().unwrap_or_default(),
            };
            state.alerts.lock().extend(alerts.into_iter().map(|alert| (uri.path().to_owned(), alert)));
            StatusCode::OK
        };
        let (state, listener) = (Arc::<Self>::default(), TcpListener::bind("127.0.0.1:0").await.unwrap());
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(axum::serve(listener, Router::new().fallback(handler).with_state(state.clone())).into_future());
        (state, url)
    }

    async fn wait(&self, path: &str, count: usize) -> Vec<Value> {
        let at_path = || Vec::from_iter(self.alerts.lock().iter().filter(|it| it.0 == path).map(|it| it.1.clone()));
        wait_for(path, || Some(at_path()).filter(|alerts| alerts.len() >= count)).await
    }
}

fn receivers(url: &str, credential: &str) -> AlertmanagerConfig {
    AlertmanagerConfig {
        alertmanager_url: url.to_owned(),
        alertmanager_client: serde_json::from_value(json!({"credentials": credential})).unwrap(),
        webhook_url: Secret::new(format!("{url}/hook")),
        webhook_headers: BTreeMap::from([("authorization".to_owned(), Secret::new(format!("Bearer {credential}")))]),
        ..AlertmanagerConfig::default()
    }
}

struct Running {
    ruler: Ruler,
    monitor: Monitor,
    _disk: tempfile::TempDir,
}

impl Running {
    async fn start(gossip: &Gossip, id: &str, alertmanager: AlertmanagerConfig, limits: Limits) -> Self {
        let (listener, disk) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), tempfile::tempdir().unwrap());
        let mut member = Member::new(gossip, id);
        member.instance.http_addr = listener.local_addr().unwrap().to_string();
        let (monitor, url) = (member.monitor.clone(), format!("http://{}", member.instance.http_addr));
        let config = RulerConfig { alertmanager, ..RulerConfig::default() };
        // Alerts expire after two renewals.
        member.renewal = TIMEOUT;
        let ruler = member.start(&url, config, &disk, Arc::new(MemoryStore::new()), limits).await;
        tokio::spawn(axum::serve(listener, ruler.peer_router().merge(ruler.router())).into_future());
        Self { ruler, monitor, _disk: disk }
    }

    fn send(&self, ends_at: i64) {
        self.send_as("t", ends_at);
    }

    fn send_as(&self, tenant: &str, ends_at: i64) {
        let labels = Labels::from_pairs([("alertname", "A")]);
        let notice = Notification { labels, annotations: BTreeMap::new(), starts_at: 1, ends_at };
        let alert = WireAlert::new(notice, &BTreeMap::new(), String::new());
        self.ruler.shared.notifier.send_to_all(&TenantId::new(tenant).unwrap(), alert);
    }

    /// Waits for these failures of the receivers and the relay.
    async fn until_failing(&self, expect: [bool; 2]) {
        let found = || [Dependency::Receivers, Dependency::Relay].map(|it| self.monitor.is_failing(it));
        wait_for("health", || (found() == expect).then_some(())).await;
    }
}

fn ring() -> Gossip {
    Gossip::in_process(Clock::fixed(Clock::system().now_ns()))
}

#[tokio::test]
async fn alerts_go_through_the_one_ruler_that_reaches_the_receivers() {
    for are_tenants_own in [false, true] {
        let ((arrived, url), gossip, mut rulers) = (Receivers::start().await, ring(), Vec::new());
        for (id, credential) in [("a", "blocked"), ("b", "blocked"), ("c", "free")] {
            let own = are_tenants_own.then(|| receivers(&url, credential));
            let common = receivers(&url, if are_tenants_own { "free" } else { credential });
            rulers.push(
                Running::start(&gossip, id, common, Limits { ruler_alertmanager_config: own, ..Limits::default() })
                    .await,
            );
        }
        rulers[0].send(i64::MAX);
        arrived.wait("/hook", 1).await;
        rulers[0].send(2);
        assert_eq!(arrived.wait("/api/v2/alerts", 2).await[1]["endsAt"], crate::notify::rfc3339(2));
        rulers[0].until_failing([!are_tenants_own, false]).await;

        arrived.is_healed.store(true, Relaxed);
        rulers[0].until_failing([false, false]).await;
        let messages = arrived.wait("/hook", 2).await;
        assert_eq!(Vec::from_iter(messages.iter().map(|message| &message["status"])), ["firing", "resolved"]);
    }
}

#[tokio::test]
async fn a_ruler_relays_only_for_rulers_and_only_to_its_own_receivers() {
    let ((arrived, url), gossip) = (Receivers::start().await, ring());
    let blocked = Running::start(&gossip, "a", receivers(&url, "blocked"), Limits::default()).await;
    let other = Running::start(&gossip, "b", receivers(&format!("{url}/other"), "free"), Limits::default()).await;
    blocked.send(i64::MAX);
    blocked.until_failing([true, true]).await;
    assert!(arrived.alerts.lock().iter().all(|(path, body)| path == "/" && body.is_null()), "only probes arrive");
    let anonymous = Request::post("/ruler/relay").body(Body::empty()).unwrap();
    assert_eq!(other.ruler.peer_router().oneshot(anonymous).await.unwrap().status(), 403);
}

#[tokio::test]
async fn rulers_that_can_ask_only_each_other_have_no_relay() {
    let ((_, url), gossip) = (Receivers::start().await, ring());
    let blocked = Running::start(&gossip, "a", receivers(&url, "blocked"), Limits::default()).await;
    let _neighbour = Running::start(&gossip, "b", receivers(&url, "blocked"), Limits::default()).await;
    blocked.send(i64::MAX);
    blocked.until_failing([true, false]).await;
    // It answers 404, as a ruler of an older version does.
    let _third = Running::start(&gossip, "c", AlertmanagerConfig::default(), Limits::default()).await;
    blocked.until_failing([true, true]).await;
}

#[tokio::test]
async fn alerts_are_relayed_to_a_receiver_that_refuses_probes() {
    let ((arrived, url), gossip) = (Receivers::start().await, ring());
    arrived.needs_tenant.store(true, Relaxed);
    let blocked = Running::start(&gossip, "a", receivers(&url, "blocked"), Limits::default()).await;
    let _other = Running::start(&gossip, "b", receivers(&url, "free"), Limits::default()).await;
    blocked.send(i64::MAX);
    assert_eq!(arrived.wait("/api/v2/alerts", 1).await[0]["labels"]["alertname"], "A");
}

#[tokio::test]
async fn a_webhook_at_the_root_of_its_server_gets_only_alerts() {
    let ((arrived, url), gossip) = (Receivers::start().await, ring());
    let at_root =
        |credential| AlertmanagerConfig { webhook_url: Secret::new(url.clone()), ..receivers(&url, credential) };
    let blocked = Running::start(&gossip, "a", at_root("blocked"), Limits::default()).await;
    let _other = Running::start(&gossip, "b", at_root("free"), Limits::default()).await;
    blocked.send(i64::MAX);
    blocked.until_failing([true, false]).await;
    assert_eq!(Vec::from_iter(arrived.wait("/", 1).await.iter().map(|message| &message["status"])), ["firing"]);
}

/// The receivers and results in the `deliveries` of a response.
async fn results(ruler: &Running, method: Method, path: &str) -> Vec<String> {
    let (status, body) = call(&ruler.ruler, method, path, "").await;
    assert!(matches!(status, 200 | 202) && !body.contains("127.0.0.1"), "{status} {body}");
    let body: Value = serde_json::from_str(&body).unwrap();
    let deliveries = body.get("data").unwrap_or(&body)["deliveries"].as_array().cloned().unwrap_or_default();
    let shown = |it: &Value| format!("{} {} {}", it["receiver"], it["accepted"], it["result"]).replace('"', "");
    deliveries.iter().map(shown).collect()
}

const TEST: &str = "/loki/api/v1/alerts/test";
const RULES: &str = "/prometheus/api/v1/rules";

#[tokio::test]
async fn every_ruler_shows_the_last_delivery_and_a_refusal_starts_no_relay() {
    let ((arrived, url), gossip, mut rulers) = (Receivers::start().await, ring(), Vec::new());
    for (id, credential) in [("a", "free"), ("b", "blocked")] {
        rulers.push(Running::start(&gossip, id, receivers(&url, credential), Limits::default()).await);
    }
    assert!(results(&rulers[1], Method::GET, RULES).await.is_empty());

    arrived.refuses.store(true, Relaxed);
    let refused = ["Alertmanager false refused with 404 Not Found", "webhook false refused with 404 Not Found"];
    assert_eq!(results(&rulers[0], Method::POST, TEST).await, refused);
    assert_eq!(results(&rulers[1], Method::GET, RULES).await, refused);
    rulers[0].until_failing([true, false]).await;

    // The second ruler sends through the first.
    arrived.refuses.store(false, Relaxed);
    let accepted = ["Alertmanager true accepted", "webhook true accepted"];
    assert_eq!(results(&rulers[1], Method::POST, TEST).await, accepted);
    assert_eq!(results(&rulers[0], Method::GET, RULES).await, accepted);
    rulers[0].send(i64::MAX);
    rulers[0].until_failing([false, false]).await;
}

#[tokio::test]
async fn a_test_message_tells_why_it_has_not_arrived() {
    let ((_, url), (_socket, closed)) = (Receivers::start().await, closed_port());
    let dropping = AlertmanagerConfig {
        alertmanager_url: url.clone(),
        alert_relabel_configs: relabeling(json!([{"action": "drop", "source_labels": ["alertname"], "regex": ".*"}])),
        ..AlertmanagerConfig::default()
    };
    let two =
        AlertmanagerConfig { alertmanager_url: format!("{url},http://{closed}"), ..AlertmanagerConfig::default() };
    for (config, expect) in [
        (dropping, &["Alertmanager false dropped before"][..]),
        (two, &["true accepted", "false the connection failed", "Alertmanager 1", "Alertmanager 2"]),
    ] {
        let ruler = Running::start(&ring(), "a", config, Limits::default()).await;
        let found = results(&ruler, Method::POST, TEST).await.join("\n");
        assert!(expect.iter().all(|part| found.contains(part)), "{found}");
    }
}

#[tokio::test]
async fn the_receivers_fail_once_they_refuse_all_tenants_with_any_status() {
    for status in [403, 404, 503] {
        let handler = async move |method: Method, headers: HeaderMap| match headers.get(skald_server::ORG_ID) {
            Some(tenant) if tenant == "t" && method == Method::POST => StatusCode::from_u16(status).unwrap(),
            _ => StatusCode::OK,
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let webhook_url = Secret::new(format!("http://{}/hook", listener.local_addr().unwrap()));
        tokio::spawn(axum::serve(listener, Router::new().fallback(handler)).into_future());
        let config = AlertmanagerConfig { webhook_url, ..AlertmanagerConfig::default() };
        let ruler = Running::start(&ring(), "a", config, Limits::default()).await;
        ruler.send(i64::MAX);
        ruler.until_failing([true, false]).await;
        ruler.send_as("other", i64::MAX);
        ruler.until_failing([false, false]).await;
    }
}
