//! Alerts while the bucket, the rule files or a frontend fail.

use skald_blob::FaultStore;
use tempfile::{TempDir, tempdir};
use tokio::net::{TcpListener, TcpStream};

use super::*;

const GROUP: &str = "{name: g, interval: 1s, rules: [{alert: Broken, expr: 'vector(1)', for: 1s}]}";

/// The mocks, a bucket that can fail, and a ruler's disk.
struct Site {
    world: Arc<World>,
    url: String,
    store: Arc<FaultStore>,
    disk: TempDir,
    config: RulerConfig,
}

impl Site {
    async fn new() -> Self {
        let world = Arc::new(World { value: Mutex::new(Some(1.0)), ..World::default() });
        let url = world.serve().await;
        let store = Arc::new(FaultStore::new(Arc::new(MemoryStore::new()), 0));
        Self { world, config: config(&url), url, store, disk: tempdir().unwrap() }
    }

    async fn ruler(&self) -> Ruler {
        let limits = Limits { query_timeout: skald_limits::Period(Duration::from_secs(1)), ..Limits::default() };
        ruler(&self.url, self.config.clone(), &self.disk, self.store.clone(), limits).await
    }

    async fn ruler_with(&self, group: &str) -> Ruler {
        self.store.put("rules/t/n/g", group.to_owned().into()).await.unwrap();
        self.ruler().await
    }

    fn freeze_bucket(&self) {
        self.store.set_hook(|_, _| Box::pin(std::future::pending()));
    }

    /// The start of the next alert that Alertmanager receives.
    async fn next_alert(&self) -> Value {
        self.world.alerts.lock().clear();
        wait_for("alert", || self.world.alerts.lock().pop()).await["startsAt"].clone()
    }
}

/// Waits until the ruler's list of rules contains `text`.
async fn wait_until_shown(ruler: &Ruler, text: &str) {
    let shown = async {
        while !call(ruler, Method::GET, "/prometheus/api/v1/rules", "").await.1.contains(text) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, shown).await.expect(text);
}

#[tokio::test]
async fn a_rule_that_may_lack_lines_fires_and_shows_the_warning() {
    let site = Site::new().await;
    *site.world.warning.lock() = Some("the result may lack lines");
    let ruler = site.ruler_with(GROUP).await;
    site.next_alert().await;
    wait_until_shown(&ruler, r#""warning":"the result may lack lines""#).await;
    wait_until_shown(&ruler, r#""health":"ok""#).await;
    *site.world.warning.lock() = Some("the result may lack other lines");
    wait_until_shown(&ruler, r#""warning":"the result may lack other lines""#).await;
}

#[tokio::test]
async fn an_alert_fires_and_survives_a_restart_while_the_bucket_hangs() {
    let site = Site::new().await;
    *site.world.value.lock() = None;
    let first = site.ruler_with(GROUP).await;
    wait_until_shown(&first, r#""health":"ok""#).await;
    site.freeze_bucket();
    *site.world.value.lock() = Some(1.0);
    let start = site.next_alert().await;
    first.shutdown().await;
    let second = site.ruler().await;
    assert_eq!(site.next_alert().await, start);
    wait_until_shown(&second, "firing").await;
}

#[tokio::test]
async fn a_new_ruler_goes_on_with_the_rules_of_a_broken_file() {
    let mut site = Site::new().await;
    let files = tempdir().unwrap();
    let file = files.path().join("t/n");
    site.config.storage.local.directory = files.path().to_owned();
    std::fs::create_dir(files.path().join("t")).unwrap();
    std::fs::write(&file, format!("groups: [{GROUP}]")).unwrap();
    let first = site.ruler().await;
    let start = site.next_alert().await;
    first.shutdown().await;
    std::fs::write(&file, "groups: [").unwrap();
    site.disk = tempdir().unwrap();
    let second = site.ruler().await;
    assert_eq!(site.next_alert().await, start);
    wait_until_shown(&second, "firing").await;
}

#[tokio::test]
async fn alerts_saved_by_version_0_2_survive_an_edit_and_a_failing_read() {
    let site = Site::new().await;
    let mut saved: Value = serde_json::from_str(include_str!("../../samples/saved-alerts-0.2.json")).unwrap();
    saved["evaluated"] = Clock::system().now_ns().into();
    site.store.put("rules-state/t/n/g", saved.to_string().into()).await.unwrap();
    let group = "{name: g, interval: 1s, rules: [{alert: Broken, expr: 'vector(2)', for: 1h, labels: {app: shop}}]}";
    site.store.put("rules/t/n/g", group.into()).await.unwrap();
    site.store.set_plan(skald_blob::FaultPlan { rejected: 300, ..Default::default() });
    let _ruler = site.ruler().await;
    let alerts = saved["alerts"].as_object().unwrap().values().next().unwrap();
    assert_eq!(site.next_alert().await, crate::notify::rfc3339(alerts[0]["fired_at"].as_i64().unwrap()));
}

#[tokio::test]
async fn a_frozen_frontend_shows_in_the_health_and_is_left_for_another() {
    let mut site = Site::new().await;
    let balancer = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let working = std::mem::replace(&mut site.url, format!("http://{}", balancer.local_addr().unwrap()));
    let ruler = site.ruler_with(GROUP).await;
    let _frozen = balancer.accept().await.unwrap();
    wait_until_shown(&ruler, "no response within 1s (query_timeout)").await;
    tokio::spawn(async move {
        loop {
            let (mut near, _) = balancer.accept().await.unwrap();
            let mut far = TcpStream::connect(working.trim_start_matches("http://")).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut near, &mut far).await });
        }
    });
    wait_until_shown(&ruler, "firing").await;
}

#[tokio::test]
async fn a_failing_query_in_a_template_never_changes_labels() {
    let site = Site::new().await;
    let group = r#"
name: g
interval: 1s
rules:
  - {alert: InLabel, expr: 'vector(1)', labels: {a: '{{ query "unavailable" }}'}}
  - {alert: InAnnotation, expr: 'vector(1)', annotations: {a: '{{ query "unavailable" }}'}}
"#;
    let ruler = site.ruler_with(group).await;
    wait_until_shown(&ruler, r#""health":"err""#).await;
    site.next_alert().await;
    let (_, alerts) = call(&ruler, Method::GET, "/prometheus/api/v1/alerts", "").await;
    assert!(alerts.contains("InAnnotation") && !alerts.contains("InLabel"), "{alerts}");
}

#[tokio::test]
async fn samples_have_the_time_of_their_query() {
    let site = Site::new().await;
    let _ruler =
        site.ruler_with("{name: g, interval: 2s, query_offset: 500ms, rules: [{record: r, expr: 'vector(1)'}]}").await;
    let (_, body) = wait_for("samples", || site.world.writes.lock().pop()).await;
    let request: crate::remote::wire::WriteRequest = prost::Message::decode(&body[..]).unwrap();
    assert_eq!(request.timeseries[0].samples[0].timestamp % 2_000, 1_500);
}

#[tokio::test]
async fn a_ruler_without_bucket_or_disk_takes_over_from_a_peer() {
    let site = Site::new().await;
    let gossip = Gossip::in_process(Clock::fixed(Clock::system().now_ns()));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut member = Member::new(&gossip, "first");
    member.instance.http_addr = listener.local_addr().unwrap().to_string();
    let mut leaving = member.instance.clone();
    site.store.put("rules/t/n/g", GROUP.into()).await.unwrap();
    let first = member.start(&site.url, site.config.clone(), &site.disk, site.store.clone(), Limits::default()).await;
    tokio::spawn(axum::serve(listener, first.peer_router()).into_future());
    let start = site.next_alert().await;
    first.shutdown().await;
    let url = format!("http://{}/ruler/checkpoint", leaving.http_addr);
    assert_eq!(reqwest::get(url).await.unwrap().status(), 403, "only rulers may read it");

    site.freeze_bucket();
    leaving.state = InstanceState::Leaving;
    leaving.stamp += 1;
    gossip.update(RULER_RING, leaving).unwrap();
    let disk = tempdir().unwrap();
    let second = Member::new(&gossip, "second");
    let _second = second.start(&site.url, site.config.clone(), &disk, site.store.clone(), Limits::default()).await;
    assert_eq!(site.next_alert().await, start);
}

#[tokio::test]
async fn a_sick_ruler_gives_its_groups_only_to_a_well_one_and_takes_them_back() {
    use skald_ring::Health::{Sick, Unknown, Well};
    let site = Site::new().await;
    site.store.put("rules/t/n/g", GROUP.into()).await.unwrap();
    let gossip = Gossip::in_process(Clock::fixed(Clock::system().now_ns()));
    let disks = [tempdir().unwrap(), tempdir().unwrap()];
    let mut rulers = Vec::new();
    for (id, disk) in ["a", "b"].into_iter().zip(&disks) {
        let member = Member::new(&gossip, id);
        let instance = member.instance.clone();
        let ruler = member.start(&site.url, site.config.clone(), disk, site.store.clone(), Limits::default()).await;
        rulers.push((instance, ruler));
    }
    let key = wait_for("group", || rulers[0].1.shared.in_effect.lock().keys().next().cloned()).await;
    if !gossip.view(RULER_RING, &RingConfig::default()).is_owner(key.token(), 1, "a") {
        rulers.reverse();
    }
    // The health of the owner and its peer, and the groups that each then runs.
    for (healths, expect) in [
        ([Sick, Well], [0, 1]),
        ([Sick, Sick], [1, 0]),
        ([Sick, Well], [0, 1]),
        ([Sick, Unknown], [1, 0]),
        ([Sick, Well], [0, 1]),
        ([Well, Well], [1, 0]),
    ] {
        for ((instance, _), health) in rulers.iter().zip(healths) {
            gossip.update(RULER_RING, Instance { health, ..instance.clone() }).unwrap();
        }
        let running = || rulers.iter().map(|(_, ruler)| ruler.shared.running.lock().len());
        wait_for("hand-over", || running().eq(expect).then_some(())).await;
    }
}

#[tokio::test]
async fn a_ruler_notices_that_it_has_no_frontend_and_that_one_is_back() {
    let mut site = Site::new().await;
    let has_frontend = Arc::new(Mutex::new(false));
    let seen = has_frontend.clone();
    let proxy = move || std::future::ready(if *seen.lock() { StatusCode::NOT_FOUND } else { StatusCode::BAD_GATEWAY });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    site.url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, Router::new().fallback(proxy)).into_future());
    site.store.put("rules/t/n/g", GROUP.into()).await.unwrap();
    let member = Member::new(&Gossip::in_process(Clock::fixed(Clock::system().now_ns())), "r");
    let monitor = member.monitor.clone();
    let _ruler = member.start(&site.url, site.config.clone(), &site.disk, site.store.clone(), Limits::default()).await;
    wait_for("failure", || monitor.is_failing(Dependency::Frontends).then_some(())).await;
    *has_frontend.lock() = true;
    wait_for("recovery", || (!monitor.is_failing(Dependency::Frontends)).then_some(())).await;
}

#[tokio::test]
async fn objects_that_the_store_does_not_serve_stop_no_other_group() {
    let site = Site::new().await;
    for key in ["rules/t/n/other", "rules-state/t/n/g", "rules-checkpoint/v1/0"] {
        site.store.put(key, GROUP.replace("Broken", "Back").into()).await.unwrap();
        site.store
            .set_read_error(key, Some(skald_blob::BlobError::NotServed { key: key.into(), reason: "503".into() }));
    }
    let ruler = site.ruler_with(GROUP).await;
    site.next_alert().await;
    site.store.set_read_error("rules/t/n/other", None);
    wait_until_shown(&ruler, "Back").await;
}

#[tokio::test]
async fn rules_that_were_never_loaded_show_in_a_metric() {
    let site = Site::new().await;
    site.store.reject_next(u64::MAX);
    let ruler = site.ruler().await;
    wait_for("failed load", || (ruler.shared.metrics.load_failures.get() > 0).then_some(())).await;
}
