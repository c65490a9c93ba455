//! Tests of a whole ruler against mocks: a frontend with scripted results, and an Alertmanager and a remote write
//! receiver that record their requests. `tests/cluster` uses the real ones.

mod costs;
mod failures;
mod files;
mod messages;
mod on_call;
mod relay;
mod searches;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use axum::{
    Router,
    body::{Body, Bytes},
    extract::State,
    http::{HeaderMap, Method, Request, StatusCode},
    routing::post,
};
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use serde_json::{Value, json};
use skald_blob::{BlobStore, MemoryStore};
use skald_config::{LimitsHandle, RulerConfig};
use skald_gossip::Gossip;
use skald_limits::{Limits, LimitsTable, Relabeling, RemoteWriteTarget, Secret};
use skald_monitor::{Dependency, Monitor};
use skald_ring::{Instance, RULER_RING, RingConfig, State as InstanceState};
use skald_runtime::Clock;
use tower::ServiceExt;

use crate::{
    Ruler, RulerParts,
    mock_server::{TIMEOUT, closed_port, wait_for},
};

/// Scripted results and recorded requests of the mocks.
#[derive(Default)]
struct World {
    /// Value of the single sample that every query returns, or `None` for an empty result.
    value: Mutex<Option<f64>>,
    /// True while queries get 400.
    is_refusing: Mutex<bool>,
    /// The number of queries so far.
    queries: Mutex<usize>,
    /// The warning of every result.
    warning: Mutex<Option<&'static str>>,
    alerts: Mutex<Vec<Value>>,
    /// Alerts received by the second Alertmanager.
    second: Mutex<Vec<Value>>,
    /// Headers and bodies, uncompressed.
    writes: Mutex<Vec<(HeaderMap, Vec<u8>)>>,
}

impl World {
    /// Starts the mocks and returns their URL.
    async fn serve(self: &Arc<Self>) -> String {
        let query = |State(world): State<Arc<Self>>, form: String| async move {
            if form.contains("unavailable") {
                return Err((StatusCode::SERVICE_UNAVAILABLE, ""));
            }
            if *world.is_refusing.lock() {
                return Err((StatusCode::BAD_REQUEST, "unreadable value"));
            }
            *world.queries.lock() += 1;
            let element = |value: &f64| json!({"metric": {"app": "shop"}, "value": [0, value.to_string()]});
            let result: Vec<Value> = world.value.lock().iter().map(element).collect();
            let headers = axum::response::AppendHeaders(world.warning.lock().map(|text| ("x-skald-warning", text)));
            Ok((headers, json!({"status": "success", "data": {"resultType": "vector", "result": result}}).to_string()))
        };
        let alerts = |State(world): State<Arc<Self>>, body: Bytes| async move {
            world.alerts.lock().extend(serde_json::from_slice::<Vec<Value>>(&body).unwrap());
        };
        let second = |State(world): State<Arc<Self>>, body: Bytes| async move {
            world.second.lock().extend(serde_json::from_slice::<Vec<Value>>(&body).unwrap());
        };
        let write = |State(world): State<Arc<Self>>, headers: HeaderMap, body: Bytes| async move {
            let body = snap::raw::Decoder::new().decompress_vec(&body).unwrap();
            world.writes.lock().push((headers, body));
            StatusCode::NO_CONTENT
        };
        let router = Router::new()
            .route("/loki/api/v1/query", post(query))
            .route("/api/v2/alerts", post(alerts))
            .route("/second/api/v2/alerts", post(second))
            .route("/api/v1/write", post(write))
            .with_state(Arc::clone(self));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        format!("http://{address}")
    }
}

fn relabeling(steps: Value) -> Relabeling {
    serde_json::from_value(steps).unwrap()
}

/// Configuration of a ruler that uses the mocks at `url`.
fn config(url: &str) -> RulerConfig {
    let mut config = RulerConfig::default();
    config.alertmanager.alertmanager_url = format!("{url}, {url}/second");
    config.alertmanager.alert_relabel_configs = relabeling(json!([
        {"source_labels": ["cluster", "app"], "separator": "/", "target_label": "service"},
        {"action": "labeldrop", "regex": "app"},
        {"action": "drop", "source_labels": ["alertname"], "regex": "Quiet"},
    ]));
    config.external_labels = BTreeMap::from([("cluster".to_owned(), "eu".to_owned())]);
    config.remote_write.enabled = true;
    let receiver = RemoteWriteTarget {
        url: format!("{url}/api/v1/write"),
        headers: BTreeMap::from([("x-own".to_owned(), Secret::new("1"))]),
        write_relabel_configs: relabeling(json!([{"action": "labelmap", "regex": "team", "replacement": "owner"}])),
        ..RemoteWriteTarget::default()
    };
    config.remote_write.clients = BTreeMap::from([("prometheus".to_owned(), receiver)]);
    config
}

/// Starts a ruler that is alone in its ring, queries `url`, and queues samples in `folder`.
async fn ruler(
    url: &str,
    config: RulerConfig,
    folder: &tempfile::TempDir,
    store: Arc<dyn BlobStore>,
    limits: Limits,
) -> Ruler {
    let gossip = Gossip::in_process(Clock::fixed(Clock::system().now_ns()));
    Member::new(&gossip, "r").start(url, config, folder, store, limits).await
}

/// A ruler that is about to join a ring.
struct Member {
    gossip: Gossip,
    instance: Instance,
    monitor: Monitor,
    renewal: Duration,
}

impl Member {
    fn new(gossip: &Gossip, id: &str) -> Self {
        let mut instance = Instance::new(RULER_RING, id, "127.0.0.1:1");
        instance.state = InstanceState::Active;
        instance.registered_ms = 1;
        instance.heartbeat_ms = Clock::system().now_ms() as u64;
        instance.stamp = instance.heartbeat_ms;
        Self {
            gossip: gossip.clone(),
            instance,
            monitor: Monitor::new(Duration::from_secs(3)),
            renewal: Duration::from_secs(1),
        }
    }

    async fn start(
        self,
        url: &str,
        config: RulerConfig,
        folder: &tempfile::TempDir,
        store: Arc<dyn BlobStore>,
        limits: Limits,
    ) -> Ruler {
        let Self { gossip, mut instance, monitor, renewal } = self;
        let token = skald_server::RulerToken::random();
        instance.login = Some(token.hash);
        gossip.update(RULER_RING, instance.clone()).unwrap();
        let parts = RulerParts {
            id: instance.id,
            config,
            monitor,
            has_tenants: true,
            frontend_url: url.to_owned(),
            token: token.header,
            dialer: skald_server::Dialer::default(),
            renewal,
            failover: Duration::from_secs(10),
            wal_dir: folder.path().to_owned(),
            path_prefix: String::new(),
            store,
            limits: LimitsHandle::new(LimitsTable::new(limits)),
            ring: Arc::new(move || {
                gossip.view(RULER_RING, &RingConfig { replication_factor: 1, ..RingConfig::default() })
            }),
            ingesters: Arc::new(|| None),
            memory: skald_memory::Memory::new(128 << 20),
            clock: Clock::system(),
            registry: &mut Registry::default(),
        };
        Ruler::start(parts).await.unwrap()
    }
}

/// Sends a request as tenant `t` and returns the status and body.
async fn call(ruler: &Ruler, method: Method, path: &str, body: &str) -> (u16, String) {
    let request = Request::builder().method(method).uri(path).header("x-scope-orgid", "t");
    let response = ruler.router().oneshot(request.body(Body::from(body.to_owned())).unwrap()).await.unwrap();
    let status = response.status().as_u16();
    let body = axum::body::to_bytes(response.into_body(), 1 << 20).await.unwrap();
    (status, String::from_utf8(body.to_vec()).unwrap())
}

#[tokio::test]
async fn statuses_and_bodies_of_the_rules_api() {
    let folder = tempfile::tempdir().unwrap();
    let limits = Limits { ruler_max_rules_per_rule_group: 2, ruler_max_rule_groups_per_tenant: 2, ..Limits::default() };
    let (_socket, address) = closed_port();
    let url = format!("http://{address}");
    let ruler = ruler(&url, config(&url), &folder, Arc::new(MemoryStore::new()), limits).await;
    const RULE: &str = "{record: r, expr: 'count_over_time({a=\"b\"}[1m])'}";
    let group = |name: &str, rules: usize| format!("name: {name}\nrules: [{}]", vec![RULE; rules].join(", "));
    let accepted = r#"{"status":"success","data":null,"errorType":"","error":""}"#;
    let (get, put, delete) = (Method::GET, Method::POST, Method::DELETE);
    for (method, path, body, status, text) in [
        (&get, "/loki/api/v1/rules", "", 404, "no rule groups found\n"),
        (&get, "/prometheus/api/v1/rules", "", 200, r#""data":{"groups":[]}"#),
        (&put, "/loki/api/v1/rules/a%2Fb", &*group("g", 1), 202, accepted),
        (&put, "/api/prom/rules/a%2Fb", &group("h", 2), 202, accepted),
        (&put, "/loki/api/v1/rules/n", &group("i", 3), 400, "per-user rules per rule group limit (limit: 2 actual: 3)"),
        (&put, "/loki/api/v1/rules/n", &group("i", 1), 400, "per-user rule groups limit (limit: 2 actual: 3) exceeded"),
        (&put, "/loki/api/v1/rules/n", "name: [", 400, "unable to decoded rule group"),
        (&put, "/loki/api/v1/rules/n", "name: g\nrules: [{alert: a}]", 400, "field 'expr' must be set in rule\n"),
        (&put, "/loki/api/v1/rules/..%2Fn", &group("i", 1), 400, "must be a local path"),
        (&put, "/loki/api/v1/rules/n%00", &group("i", 1), 400, "control characters"),
        (&put, &*format!("/loki/api/v1/rules/{}", "%C3%BC".repeat(2_049)), &group("i", 1), 400, "must be shorter"),
        (&get, "/loki/api/v1/rules", "", 200, "a/b:\n- name: g\n"),
        (&get, "/loki/api/v1/rules?labels=x:y", "", 404, "no rule groups found"),
        (&get, "/loki/api/v1/rules/a%2Fb/g", "", 200, "name: g\nrules:\n- record: r\n"),
        (&get, "/loki/api/v1/rules/a%2Fb/x", "", 404, "group does not exist\n"),
        (&get, "/prometheus/api/v1/rules?type=alert", "", 200, r#""data":{"groups":[]}"#),
        (&get, "/prometheus/api/v1/rules?type=x", "", 400, r#""errorType":"bad_data""#),
        (&get, "/prometheus/api/v1/rules?rule_group=h", "", 200, r#""file":"a/b""#),
        (&get, "/prometheus/api/v1/rules?group_limit=1", "", 200, r#""groupNextToken":"a=2fb.h","#),
        (&get, "/prometheus/api/v1/rules?group_limit=1&group_next_token=a%3D2fb.h", "", 200, r#""name":"h""#),
        (&delete, "/loki/api/v1/rules/a%2Fb/g", "", 202, accepted),
        (&delete, "/loki/api/v1/rules/a%2Fb/g", "", 404, "group does not exist\n"),
        (&delete, "/loki/api/v1/rules/a%2Fb", "", 202, accepted),
        (&delete, "/loki/api/v1/rules/a%2Fb", "", 404, "group namespace does not exist\n"),
    ] {
        let (got_status, got) = call(&ruler, method.clone(), path, body).await;
        assert!(got_status == status && got.contains(text), "{method} {path}: {got_status} {got}");
    }
    let anonymous = Request::builder().uri("/prometheus/api/v1/alerts").body(Body::empty()).unwrap();
    assert_eq!(ruler.router().oneshot(anonymous).await.unwrap().status(), 401);
    ruler.shutdown().await;
}

#[tokio::test]
async fn rules_in_files_are_read_only() {
    let (files, folder) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    std::fs::create_dir(files.path().join("t")).unwrap();
    std::fs::write(files.path().join("t/web.yaml"), "groups: [{name: g, rules: []}]").unwrap();
    let (_socket, address) = closed_port();
    let url = format!("http://{address}");
    let mut config = config(&url);
    config.storage.local.directory = files.path().to_owned();
    let ruler = ruler(&url, config, &folder, Arc::new(MemoryStore::new()), Limits::default()).await;
    for (method, path, status, text) in [
        (Method::GET, "/loki/api/v1/rules/web.yaml/g", 200, "name: g\n"),
        (Method::GET, "/loki/api/v1/rules/test/test", 400, "GetRuleGroup unsupported in rule local store\n"),
        (Method::POST, "/loki/api/v1/rules/web.yaml", 405, "change them there"),
        (Method::DELETE, "/loki/api/v1/rules/web.yaml/g", 405, "change them there"),
    ] {
        let (got_status, got) = call(&ruler, method.clone(), path, "name: g\nrules: []").await;
        assert!(got_status == status && got.contains(text), "{method} {path}: {got_status} {got}");
    }
    ruler.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn from_a_rule_to_its_receivers_and_over_a_restart() {
    let world = Arc::new(World { value: Mutex::new(Some(7.0)), ..World::default() });
    let (url, folder) = (world.serve().await, tempfile::tempdir().unwrap());
    let store: Arc<dyn BlobStore> = Arc::new(MemoryStore::new());
    let first = ruler(&url, config(&url), &folder, Arc::clone(&store), Limits::default()).await;
    let rules = r#"
name: g
interval: 1s
rules:
  - {alert: Quiet, expr: 'count_over_time({a="b"}[1m]) > 1'}
  - {alert: Errors, expr: 'count_over_time({a="b"}[1m]) > 1', annotations: {summary: "{{ $value }}"}}
  - {record: 'a:b', expr: 'count_over_time({a="b"}[1m])', labels: {team: web}}
"#;
    assert_eq!(call(&first, Method::POST, "/loki/api/v1/rules/n", rules).await.0, 202);

    let alert = wait_for("alert", || world.alerts.lock().first().cloned()).await;
    assert_eq!(alert["labels"], json!({"alertname": "Errors", "cluster": "eu", "service": "eu/shop"}));
    assert_eq!(alert["annotations"]["summary"], "7");
    assert_eq!(wait_for("alert", || world.second.lock().first().cloned()).await, alert);
    assert!(alert["generatorURL"].as_str().unwrap().starts_with(&format!("{url}/?query=count_over_time")), "{alert}");
    let (headers, _) = wait_for("samples", || world.writes.lock().first().cloned()).await;
    assert_eq!((&headers["x-scope-orgid"], &headers["x-own"]), (&"t".parse().unwrap(), &"1".parse().unwrap()));
    for text in ["__name__", "a:b", "owner", "web", "ALERTS", "firing"] {
        wait_for(text, || {
            world.writes.lock().iter().position(|(_, body)| String::from_utf8_lossy(body).contains(text))
        })
        .await;
    }
    let shown = call(&first, Method::GET, "/prometheus/api/v1/alerts", "").await.1;
    let shown: Value = serde_json::from_str(&shown).unwrap();
    let shown = &shown["data"]["alerts"][0];
    assert_eq!((&shown["state"], &shown["value"]), (&json!("firing"), &json!("7e+00")));
    // Saving the state is the last step of an evaluation.
    let written = async {
        while store.list("rules-state/", None, 1).await.unwrap().is_empty() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, written).await.expect("the state is saved");
    first.shutdown().await;

    // The next ruler keeps the alert's start time and reports when it resolves.
    let second = ruler(&url, config(&url), &folder, store, Limits::default()).await;
    let again = async {
        loop {
            let text = call(&second, Method::GET, "/prometheus/api/v1/alerts", "").await.1;
            let value: Value = serde_json::from_str(&text).unwrap();
            if let Some(alert) = value["data"]["alerts"].get(0) {
                return alert.clone();
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let again = tokio::time::timeout(TIMEOUT, again).await.unwrap();
    assert_eq!(again["activeAt"], shown["activeAt"]);
    *world.value.lock() = None;
    let over = wait_for("end", || {
        let alerts = world.alerts.lock();
        let over = |alert: &&Value| {
            let ends: jiff::Timestamp = alert["endsAt"].as_str().unwrap().parse().unwrap();
            ends <= jiff::Timestamp::now()
        };
        alerts.iter().rev().find(over).cloned()
    });
    assert_eq!(over.await["startsAt"], alert["startsAt"]);
    second.shutdown().await;
}

/// Shows `monitor` one report of each peer, whose clock is ahead by its offset.
fn hear_clocks(monitor: &Monitor, offsets_ms: &[i64]) {
    let (mut rings, now_ms) = (skald_ring::Rings::new(), Clock::system().now_ms());
    for (peer, offset_ms) in offsets_ms.iter().enumerate() {
        let report = Instance::new(skald_ring::HEALTH_RING, &peer.to_string(), "");
        let report = Instance { state: InstanceState::Active, ..report };
        rings.update(skald_ring::HEALTH_RING, report, (now_ms + offset_ms) as u64).unwrap();
    }
    monitor.compare_clocks(&rings, skald_ring::Incarnation { started_ms: 1, random: 1 }, now_ms as u64);
}

#[tokio::test]
async fn a_firing_alert_lasts_by_the_fastest_clock_and_ends_only_by_a_confirmed_one() {
    const HOUR_MS: i64 = 3_600_000;
    for offset_ms in [HOUR_MS, -HOUR_MS] {
        let world = Arc::new(World { value: Mutex::new(Some(7.0)), ..World::default() });
        let (url, folder) = (world.serve().await, tempfile::tempdir().unwrap());
        let (member, began_ms) = (Member::new(&Gossip::in_process(Clock::system()), "r"), Clock::system().now_ms());
        let monitor = member.monitor.clone();
        hear_clocks(&monitor, &[offset_ms]);
        let ruler = member.start(&url, config(&url), &folder, Arc::new(MemoryStore::new()), Limits::default()).await;
        let rules = r#"{name: g, interval: 1s, rules: [{alert: Errors, expr: 'count_over_time({a="b"}[1m]) > 1'}]}"#;
        assert_eq!(call(&ruler, Method::POST, "/loki/api/v1/rules/n", rules).await.0, 202);

        let end_ms = |it: &Value| it["endsAt"].as_str().unwrap().parse::<jiff::Timestamp>().unwrap().as_millisecond();
        let firing = wait_for("alert", || world.alerts.lock().first().cloned()).await;
        assert!(end_ms(&firing) > began_ms + offset_ms.max(0), "{firing}");

        // A rule has one evaluation at a time, so two of these three have been applied.
        *world.value.lock() = None;
        let queries = *world.queries.lock();
        wait_for("evaluations", || (*world.queries.lock() >= queries + 3).then_some(())).await;
        let (_, alerts) = call(&ruler, Method::GET, "/prometheus/api/v1/alerts", "").await;
        assert!(alerts.contains(r#""state":"firing""#), "{offset_ms}: {alerts}");

        // With a clear majority, the resolution does not wait for the wrong clock.
        hear_clocks(&monitor, &[offset_ms, 0]);
        wait_for("end", || world.alerts.lock().iter().position(|it| end_ms(it) <= Clock::system().now_ms())).await;
        ruler.shutdown().await;
    }
}

#[tokio::test]
async fn several_tenants_are_an_error_of_the_client() {
    let folder = tempfile::tempdir().unwrap();
    let (_socket, address) = closed_port();
    let url = format!("http://{address}");
    let ruler = ruler(&url, config(&url), &folder, Arc::new(MemoryStore::new()), Limits::default()).await;
    for path in ["/prometheus/api/v1/alerts", "/prometheus/api/v1/rules"] {
        let request = Request::get(path).header("x-scope-orgid", "a|b").body(Body::empty()).unwrap();
        assert_eq!(ruler.router().oneshot(request).await.unwrap().status(), StatusCode::BAD_REQUEST, "{path}");
    }
}
