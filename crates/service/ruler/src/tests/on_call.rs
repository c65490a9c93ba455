//! Mutes, conflicting changes, and the recent past of a rule, through the router.

use tempfile::{TempDir, tempdir};
use tokio::net::TcpListener;

use super::*;

const RULES: &str = "/loki/api/v1/rules/n";

fn group(threshold: usize) -> String {
    format!(
        "{{name: g, interval: 1s, rules: [{{alert: A, expr: 'vector({threshold})'}}, {{record: r, expr: 'vector(1)'}}]}}"
    )
}

/// The mocks and the bucket of a cluster whose rulers never reload by themselves.
struct Site {
    world: Arc<World>,
    url: String,
    store: Arc<MemoryStore>,
    gossip: Gossip,
}

impl Site {
    async fn new() -> Self {
        let world = Arc::new(World::default());
        let gossip = Gossip::in_process(Clock::fixed(Clock::system().now_ns()));
        Self { url: world.serve().await, world, store: Arc::new(MemoryStore::new()), gossip }
    }

    async fn ruler(&self, id: &str, has_webhook: bool) -> (Ruler, TempDir) {
        let (listener, disk) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), tempdir().unwrap());
        let mut member = Member::new(&self.gossip, id);
        member.instance.http_addr = listener.local_addr().unwrap().to_string();
        member.renewal = Duration::from_hours(1);
        let mut config = config(&self.url);
        if has_webhook {
            config.alertmanager.webhook_url = Secret::new(format!("{}/api/v1/hook", self.url));
        }
        let ruler = member.start(&self.url, config, &disk, self.store.clone(), Limits::default()).await;
        tokio::spawn(axum::serve(listener, ruler.peer_router().merge(ruler.router())).into_future());
        (ruler, disk)
    }
}

async fn expect(ruler: &Ruler, method: Method, path: &str, body: &str, status: u16, part: &str) -> Value {
    let (got, text) = call(ruler, method, &format!("{RULES}{path}"), body).await;
    assert!(got == status && text.contains(part), "{path}: {got} {text}");
    serde_json::from_str(&text).unwrap_or_default()
}

/// Waits until the listing of the rule `A` meets `condition`, and returns it.
async fn listed(ruler: &Ruler, condition: impl Fn(&Value) -> bool) -> Value {
    let waiting = async {
        loop {
            let (_, text) = call(ruler, Method::GET, "/prometheus/api/v1/rules", "").await;
            let rule = serde_json::from_str::<Value>(&text).unwrap()["data"]["groups"][0]["rules"][0].take();
            if condition(&rule) {
                return rule;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, waiting).await.unwrap()
}

#[tokio::test]
async fn every_ruler_knows_a_mute_at_once() {
    let site = Site::new().await;
    let ((a, _a), (b, _b)) = (site.ruler("a", true).await, site.ruler("b", true).await);
    expect(&a, Method::POST, "", &group(1), 202, "").await;
    for (path, status, part) in [
        ("/g/mute?alert=A", 400, "at most 30d"),
        ("/g/mute?alert=A&duration=31d", 400, "at most 30d"),
        ("/g/mute?alert=r&duration=1h", 404, "no alerting rule"),
        ("/g/mute?duration=1h", 404, "no alerting rule"),
        ("/h/mute?alert=A&duration=1h", 404, "no alerting rule"),
        ("/g/mute?alert=A&duration=0", 200, r#""data":null"#),
    ] {
        expect(&a, Method::POST, path, "", status, part).await;
    }
    for (ruler, duration) in [(&a, "30d"), (&b, "1h"), (&a, "0"), (&b, "2h")] {
        let response =
            expect(ruler, Method::POST, &format!("/-/mute?group=g&alert=A&duration={duration}"), "", 200, "").await;
        assert_eq!(response["data"]["until"].is_string(), duration != "0");
        for ruler in [&a, &b] {
            assert_eq!(listed(ruler, |_| true).await["mute"], response["data"], "{duration}");
        }
    }
    let (new, _disk) = site.ruler("c", false).await;
    listed(&new, |rule| rule["mute"].is_object()).await;
    expect(&new, Method::POST, "/g/mute?alert=A&duration=1h", "", 400, "this tenant has none").await;

    expect(&a, Method::DELETE, "/g", "", 202, "").await;
    expect(&b, Method::POST, "", &group(1), 202, "").await;
    assert_eq!(listed(&b, |_| true).await["mute"], Value::Null, "a new rule is heard");
    let anonymous = Request::post("/ruler/mutes").body(Body::empty()).unwrap();
    assert_eq!(a.peer_router().oneshot(anonymous).await.unwrap().status(), 403);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_of_an_older_version_is_refused() {
    let site = Site::new().await;
    let ((a, _a), (b, _b)) = (site.ruler("a", false).await, site.ruler("b", false).await);
    let stored = async || {
        let listing = expect(&b, Method::GET, "?format=json&versions=true", "", 200, "").await;
        listing["n"][0]["version"].as_str().unwrap().to_owned()
    };
    let saved = expect(&a, Method::POST, "?version=none", &group(1), 202, "").await;
    let first = stored().await;
    assert_eq!(saved["data"]["version"], first);
    let of_first = format!("?version={first}");
    expect(&b, Method::POST, "?version=none", &group(2), 409, "exists already").await;
    expect(&a, Method::POST, &of_first, &group(2), 202, "").await;
    expect(&b, Method::POST, &of_first, &group(2), 202, "").await;
    expect(&b, Method::POST, &of_first, &group(3), 409, "was changed").await;
    expect(&b, Method::DELETE, &format!("/g{of_first}"), "", 409, "was changed").await;
    expect(&b, Method::GET, "/g", "", 200, "vector(2)").await;

    let path = format!("{RULES}?version={}", stored().await);
    let saves = (10..20).map(async |threshold| (call(&a, Method::POST, &path, &group(threshold)).await.0, threshold));
    let mut saves = futures::future::join_all(saves).await;
    saves.retain(|(status, _)| *status != 409);
    let [(202, winner)] = saves[..] else { panic!("{saves:?}") };
    expect(&b, Method::GET, "/g", "", 200, &format!("vector({winner})")).await;

    let of_last = format!("?version={}", stored().await);
    expect(&b, Method::DELETE, &format!("/g{of_last}"), "", 202, "").await;
    expect(&a, Method::POST, &of_last, &group(4), 409, "was deleted").await;
    site.store.put("rules/t/n/g", "name: [".into()).await.unwrap();
    expect(&a, Method::POST, "?version=none", &group(4), 409, "cannot be read").await;
}

#[tokio::test]
async fn changes_and_a_failure_outlast_a_recovery_and_a_restart() {
    let site = Site::new().await;
    let (first, _disk) = site.ruler("a", false).await;
    // The mock refuses this query.
    let failing = group(1).replace("vector(1)'},", "count_over_time({a=`unavailable`}[1m])'},");
    expect(&first, Method::POST, "", &failing, 202, "").await;
    let rule = listed(&first, |rule| rule["health"] == "err").await;
    assert_eq!(rule["lastFailure"]["error"], rule["lastError"]);
    expect(&first, Method::POST, "", &group(1), 202, "").await;
    assert_eq!(listed(&first, |rule| rule["health"] == "ok").await["lastFailure"], Value::Null, "the query is new");

    *site.world.is_refusing.lock() = true;
    listed(&first, |rule| rule["health"] == "err").await;
    *site.world.is_refusing.lock() = false;
    *site.world.value.lock() = Some(1.0);
    let start = listed(&first, |rule| rule["state"] == "firing").await["alerts"][0]["activeAt"].take();
    *site.world.value.lock() = None;
    let before = listed(&first, |rule| rule["state"] == "inactive").await;
    assert!(before["health"] == "ok" && before["lastFailure"]["error"] == "unreadable value", "{before}");
    let changes = before["stateChanges"].as_array().unwrap();
    assert!(changes.len() == 2 && changes[0]["state"] == "inactive", "{before}");
    assert_eq!(changes[1], json!({"time": start, "state": "firing"}));

    // A later evaluation shows that the last change has been handed to the checkpoint.
    listed(&first, |rule| rule["lastEvaluation"] != before["lastEvaluation"]).await;
    first.shutdown().await;
    let (second, _disk) = site.ruler("a", false).await;
    let after = listed(&second, |rule| rule["health"] == "ok").await;
    assert_eq!((&after["stateChanges"], &after["lastFailure"]), (&before["stateChanges"], &before["lastFailure"]));
}
