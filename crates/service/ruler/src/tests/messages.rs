//! Saves alerts at random times, while rulers and the webhook stop and start. The webhook must hear what the lines call
//! for, once and in order for each alert. Only a crash may repeat messages.

use std::collections::HashMap;

use axum::{Form, Json};
use tempfile::{TempDir, tempdir};
use tokio::{net::TcpListener, runtime::Runtime, task::JoinHandle};
use tokio_util::sync::CancellationToken;
use xxhash_rust::xxh3::xxh3_64;

use super::*;
use crate::{notify::rfc3339, rules::GroupKey};

const S: i64 = 1_000_000_000;
const SEEDS: u64 = 6;
const STEPS: usize = 60;
const ALERTS_MAX: usize = 4;

/// The lines of one alert, and its messages.
#[derive(Default)]
struct Alert {
    /// The condition holds before this time, so an evaluation of the past would page.
    saved: i64,
    /// The evaluation times at which it begins to hold again, and ceases to, in turn.
    changes: Vec<i64>,
    /// The status and the start of each message, and the number of crashes before it.
    heard: Vec<(String, usize)>,
}

impl Alert {
    fn expected(&self) -> Vec<String> {
        let message = |at: usize| format!("{} {}", ["firing", "resolved"][at % 2], rfc3339(self.changes[at - at % 2]));
        (0..self.changes.len()).map(message).collect()
    }

    fn is_complete(&self) -> bool {
        self.heard.last().map(|(message, _)| message) == self.expected().last()
    }

    fn check(&self, seed: u64) {
        let (expected, mut next) = (self.expected(), 0);
        let context = format!("seed {seed}: {:?} instead of {expected:?}", self.heard);
        for (number, (message, crashes)) in self.heard.iter().enumerate() {
            let at = expected.iter().position(|it| it == message).expect(&context);
            let earlier = self.heard[..number].iter().rfind(|(earlier, _)| earlier == message);
            assert!(at <= next && earlier.is_none_or(|(_, before)| before < crashes), "{context}");
            next = next.max(at + 1);
        }
        assert_eq!(next, expected.len(), "{context}");
    }
}

/// The frontend and the webhook.
#[derive(Default)]
struct Mocks {
    /// The alert `A0` has the query `vector(0)`, and so on.
    alerts: Vec<Alert>,
    is_webhook_down: bool,
    crashes: usize,
}

async fn query(State(mocks): State<Arc<Mutex<Mocks>>>, Form(form): Form<HashMap<String, String>>) -> Json<Value> {
    let time: i64 = form["time"].parse().unwrap();
    let alert = &mocks.lock().alerts[form["query"].trim_matches(|c: char| !c.is_numeric()).parse::<usize>().unwrap()];
    let holds = time < alert.saved || alert.changes.partition_point(|change| *change <= time) % 2 == 1;
    let result = Vec::from_iter(holds.then(|| json!({"metric": {}, "value": [0, "1"]})));
    Json(json!({"status": "success", "data": {"resultType": "vector", "result": result}}))
}

async fn webhook(State(mocks): State<Arc<Mutex<Mocks>>>, Json(body): Json<Value>) -> StatusCode {
    let Mocks { alerts, is_webhook_down: false, crashes } = &mut *mocks.lock() else {
        return StatusCode::SERVICE_UNAVAILABLE;
    };
    for alert in body["alerts"].as_array().unwrap() {
        let number: usize = alert["labels"]["alertname"].as_str().unwrap()[1..].parse().unwrap();
        alerts[number].heard.push((format!("{} {}", alert["status"], alert["startsAt"]).replace('"', ""), *crashes));
    }
    StatusCode::OK
}

/// A ruler on a runtime of its own, so that a crash ends all its tasks.
struct Process {
    ruler: Ruler,
    instance: Instance,
    runtime: Runtime,
    server: JoinHandle<std::io::Result<()>>,
    stop: CancellationToken,
}

struct Site {
    mocks: Arc<Mutex<Mocks>>,
    url: String,
    gossip: Gossip,
    store: Arc<MemoryStore>,
    disks: [Arc<TempDir>; 2],
    rulers: [Option<Process>; 2],
}

/// Two alerts share a group, so the second is added to a running one.
fn key_of(alert: usize) -> GroupKey {
    let tenant = skald_model::TenantId::new("t").unwrap();
    GroupKey { tenant, namespace: "n".to_owned(), group: format!("g{}", alert / 2) }
}

impl Site {
    async fn new() -> Self {
        let (mocks, listener) = (Arc::default(), TcpListener::bind("127.0.0.1:0").await.unwrap());
        let url = format!("http://{}", listener.local_addr().unwrap());
        let router = Router::new().route("/loki/api/v1/query", post(query)).route("/", post(webhook));
        tokio::spawn(axum::serve(listener, router.with_state(Arc::clone(&mocks))).into_future());
        let gossip = Gossip::in_process(Clock::fixed(Clock::system().now_ns()));
        let disks = [(); 2].map(|()| Arc::new(tempdir().unwrap()));
        Self { mocks, url, gossip, store: Arc::new(MemoryStore::new()), disks, rulers: [None, None] }
    }

    async fn start(&mut self, number: usize) {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let mut member = Member::new(&self.gossip, &format!("ruler{number}"));
        let (url, disk, store) = (self.url.clone(), self.disks[number].clone(), self.store.clone());
        let stop = CancellationToken::new();
        let stopped = stop.clone().cancelled_owned();
        let started = runtime.spawn(async move {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            member.instance.http_addr = listener.local_addr().unwrap().to_string();
            let (mut config, instance) = (RulerConfig::default(), member.instance.clone());
            config.alertmanager.webhook_url = Secret::new(url.clone());
            let ruler = member.start(&url, config, &disk, store, Limits::default()).await;
            let server = axum::serve(listener, ruler.peer_router()).with_graceful_shutdown(stopped);
            (ruler, instance, tokio::spawn(server.into_future()))
        });
        let (ruler, instance, server) = started.await.unwrap();
        self.rulers[number] = Some(Process { ruler, instance, runtime, server, stop });
    }

    async fn stop(&mut self, number: usize, crashes: bool) {
        let Some(Process { ruler, instance, runtime, server, stop }) = self.rulers[number].take() else { return };
        let gossip = self.gossip.clone();
        let leave =
            move || gossip.update(RULER_RING, Instance { state: InstanceState::Left, ..instance.clone() }).unwrap();
        let leave_now = leave.clone();
        let stopping = async move {
            ruler.prepare_hand_over().await;
            leave_now();
            ruler.shutdown().await;
            stop.cancel();
            server.await.unwrap().unwrap();
        };
        if !crashes {
            runtime.spawn(stopping).await.unwrap();
        }
        skald_runtime::blocking(move || drop(runtime)).await.unwrap();
        self.mocks.lock().crashes += usize::from(crashes);
        leave();
    }

    async fn save_alert(&self) {
        let number = self.mocks.lock().alerts.len();
        self.mocks.lock().alerts.push(Alert { saved: Clock::system().now_ns(), ..Alert::default() });
        let rule = |number| json!({"alert": format!("A{number}"), "expr": format!("vector({number})")});
        let key = key_of(number);
        let group = json!({"name": key.group, "interval": "1s", "rules": Vec::from_iter((number - number % 2..=number).map(rule))});
        self.store.put(&format!("rules/{key}"), group.to_string().into()).await.unwrap();
    }

    /// Begins or ends an incident. The first waits until the rule's first evaluation is saved.
    async fn push_lines(&self, number: usize) {
        let last = self.mocks.lock().alerts[number].changes.last().copied();
        if last.is_none() {
            let has_evaluated = |process: &&Process| {
                let state = process.ruler.shared.checkpoints.table.get(&key_of(number)).state;
                state.rules.get(number % 2).is_some_and(|rule| rule.progress.evaluated > 0)
            };
            let Some(process) = self.rulers.iter().flatten().find(has_evaluated) else { return };
            process.ruler.shared.checkpoints.flush().await;
        }
        let changes = &mut self.mocks.lock().alerts[number].changes;
        changes.push(last.unwrap_or(0).max(Clock::system().now_ns() / S * S) + S);
    }
}

async fn run(seed: u64) -> usize {
    let mut rolls = (0_u64..).map(|roll| xxh3_64([seed, roll].map(u64::to_le_bytes).as_flattened()) as usize);
    let mut roll = |count: usize| rolls.next().unwrap() % count;
    let mut site = Site::new().await;
    site.start(0).await;
    site.save_alert().await;
    for _ in 0..STEPS {
        tokio::time::sleep(Duration::from_millis(roll(400) as u64)).await;
        let (ruler, alerts) = (roll(2), site.mocks.lock().alerts.len());
        match roll(10) {
            0 if alerts < ALERTS_MAX => site.save_alert().await,
            1 => site.mocks.lock().is_webhook_down ^= true,
            2..5 if site.rulers[ruler].is_none() => site.start(ruler).await,
            2 => site.stop(ruler, !seed.is_multiple_of(3) && roll(2) == 0).await,
            _ => site.push_lines(roll(alerts)).await,
        }
    }
    site.mocks.lock().is_webhook_down = false;
    if site.rulers[0].is_none() {
        site.start(0).await;
    }
    let mocks = site.mocks.clone();
    // A missing message fails the check, which describes it.
    let is_complete = || mocks.lock().alerts.iter().all(Alert::is_complete).then_some(());
    let _ = tokio::time::timeout(TIMEOUT / 2, wait_for("messages", is_complete)).await;
    for ruler in 0..2 {
        site.stop(ruler, false).await;
    }
    let alerts = &mocks.lock().alerts;
    alerts.iter().for_each(|alert| alert.check(seed));
    alerts.iter().map(|alert| alert.heard.len()).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_webhook_hears_what_the_lines_call_for() {
    let heard: usize = futures::future::join_all((0..SEEDS).map(run)).await.into_iter().sum();
    assert!(heard > 30, "{heard} messages prove too little");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_messages_of_a_deleted_group_arrive() {
    // The ruler that goes on after the first has stopped, if it stops.
    for next in [None, Some(0), Some(1)] {
        let mut site = Site::new().await;
        site.mocks.lock().is_webhook_down = true;
        site.start(0).await;
        site.save_alert().await;
        let ruler = &site.rulers[0].as_ref().unwrap().ruler;
        let entry = || ruler.shared.checkpoints.table.get(&key_of(0));
        wait_for("evaluation", || (entry().state.evaluated() > 0).then_some(())).await;
        site.push_lines(0).await;
        site.push_lines(0).await;
        wait_for("waiting messages", || (entry().outbox.waiting().count() == 2).then_some(())).await;
        assert_eq!(call(ruler, Method::DELETE, "/loki/api/v1/rules/n/g0", "").await.0, 202);
        wait_for("end of the group", || ruler.shared.running.lock().is_empty().then_some(())).await;
        if let Some(next) = next {
            site.stop(0, false).await;
            site.start(next).await;
        }
        site.mocks.lock().is_webhook_down = false;
        wait_for("messages", || site.mocks.lock().alerts[0].is_complete().then_some(())).await;
        site.stop(next.unwrap_or(0), false).await;
        site.mocks.lock().alerts[0].check(0);
    }
}
