use skald_blob::{BlobStore, FaultStore, MemoryStore};
use tokio::time::sleep;

use super::*;

/// Allowance for the polling of these tests.
const SLACK: Duration = Duration::from_secs(1);

fn denied() -> BlobError {
    BlobError::Denied { key: "k".to_owned(), reason: "403".to_owned() }
}

#[test]
fn only_multiple_writers_need_atomic_creates() {
    let skewed = BlobError::Denied { key: "k".to_owned(), reason: "403: RequestTimeTooSkewed".to_owned() };
    let unfit = || ProbeResult::Unsuitable { lacks: "work", error: denied() };
    for (result, other_writers, expect) in [
        (ProbeResult::Atomic, true, "taken"),
        (ProbeResult::Ignored, true, "memberlist.join_members"),
        (ProbeResult::Ignored, false, "taken"),
        (ProbeResult::Racy { winners: 2 }, true, "memberlist.join_members"),
        (ProbeResult::Racy { winners: 2 }, false, "taken"),
        (unfit(), true, "it does not work"),
        (unfit(), false, "it does not work"),
        (ProbeResult::Unreachable(denied()), true, "away: check the credentials"),
        (ProbeResult::Unreachable(skewed), true, "away: check the time synchronisation"),
    ] {
        let verdict = match evaluate(result.clone(), other_writers) {
            Ok(()) => "taken".to_owned(),
            Err(Fault::Unsuitable(text)) => text,
            Err(Fault::Unavailable(text)) => format!("away: {}", text.rsplit("; ").next().unwrap()),
        };
        assert!(verdict.contains(expect), "{result:?} {other_writers}: {verdict}");
    }
}

/// The store and the monitor of a process.
fn process() -> (Arc<FaultStore>, Monitor) {
    (Arc::new(FaultStore::new(Arc::new(MemoryStore::new()), 1)), Monitor::new(Duration::from_secs(60)))
}

/// The check of a process with all roles, running in the background.
pub(super) struct Running {
    pub(super) watched: Arc<dyn BlobStore>,
    ready: Box<dyn Fn() -> Result<(), String>>,
    task: tokio::task::JoinHandle<String>,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.task.abort();
    }
}

pub(super) async fn start(
    store: Arc<FaultStore>,
    pacer: Pacer,
    other_writers: bool,
    monitor: Monitor,
) -> Result<Running, String> {
    let needs = Operations { writes: true, reads: true, deletes: true, other_writers };
    let mut check = BucketCheck::start(store, pacer, needs, monitor).await?;
    let (watched, ready) = (check.watched_store(), Box::new(check.readiness()));
    Ok(Running { watched, ready, task: tokio::spawn(async move { check.run().await }) })
}

async fn until(check: &Running, ready: bool) -> Duration {
    let began = Instant::now();
    while (check.ready)().is_ok() != ready {
        sleep(Duration::from_millis(100)).await;
    }
    began.elapsed()
}

#[tokio::test(start_paused = true)]
async fn unavailable_store_keeps_a_single_process_running_and_unready() {
    let (store, health) = process();
    store.reject_next(u64::MAX);
    let check = start(store.clone(), Pacer::default(), false, health).await.unwrap();
    assert!((check.ready)().unwrap_err().contains("Object store not ready: "), "{:?}", (check.ready)());
    sleep(Duration::from_secs(60)).await;
    assert!((check.ready)().is_err() && !check.task.is_finished());
    store.reject_next(0);
    assert!(until(&check, true).await <= SLACK * 3);

    // A short outage appears only in the log.
    store.reject_next(2);
    check.watched.get("k").await.unwrap_err();
    for _ in 0..300 {
        sleep(Duration::from_millis(100)).await;
        assert_eq!((check.ready)(), Ok(()));
    }
    // A long outage makes the process unready.
    store.reject_next(u64::MAX);
    check.watched.get("k").await.unwrap_err();
    let unready = until(&check, false).await;
    assert!((OUTAGE_GRACE..OUTAGE_GRACE + SLACK * 3).contains(&unready), "{unready:?}");
    store.reject_next(0);
    until(&check, true).await;
    assert!(!check.task.is_finished());
}

#[tokio::test(start_paused = true)]
async fn health_follows_a_store_that_refuses_or_hangs_but_not_a_full_one() {
    let cases: [(&str, fn(&FaultStore), bool); 3] = [
        ("refuses", |store| store.reject_next(u64::MAX), false),
        ("hangs", |store| store.set_hook(|_, _| Box::pin(sleep(Duration::from_secs(30)))), false),
        ("is full", |store| store.set_full(true), true),
    ];
    for (name, fault, works) in cases {
        let (store, health) = process();
        let check = start(store.clone(), Pacer::default(), true, health.clone()).await.unwrap();
        let found = || [Dependency::BucketReads, Dependency::BucketWrites].map(|it| !health.is_failing(it));
        assert_eq!(found(), [true; 2], "{name}");
        fault(&store);
        // A request that hangs is cancelled, and so never fails.
        let _ = timeout(watched::SLOW + SLACK, check.watched.put("k", "v".into())).await;
        sleep(PROBE_TIME_MAX * 4).await;
        assert_eq!(found(), [works; 2], "{name}");
        sleep(Duration::from_secs(300)).await;
        assert_eq!((found(), (check.ready)()), ([works; 2], Ok(())), "{name}: no peer is better off");

        // A process that has given up its work makes no requests of its own.
        store.reject_next(0);
        store.set_hook(|_, _| Box::pin(async {}));
        sleep(Duration::from_secs(60)).await;
        assert_eq!(found(), [true; 2], "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn throttling_is_sickness_only_while_no_request_is_served() {
    let (store, health) = process();
    let pacer = Pacer::default();
    let check = start(store.clone(), pacer.clone(), false, health.clone()).await.unwrap();
    let probed = roots_prefix(SHARD_ZERO);
    store.set_error(&probed, BlobError::Throttled { key: String::new(), reason: String::new() });
    for is_served in [true, false] {
        for _ in 0..60 {
            if is_served {
                pacer.read("k", None, |_, _| async { Ok(()) }).await.unwrap();
            }
            check.watched.list(&probed, None, 1).await.unwrap_err();
            sleep(SLACK).await;
        }
        assert_eq!([!health.is_failing(Dependency::BucketReads), (check.ready)().is_ok()], [is_served; 2]);
    }
}

#[tokio::test]
async fn an_unfinished_restore_stops_the_start() {
    let (store, health) = process();
    store.put(RESTORE_KEY, "id".into()).await.unwrap();
    let error = start(store.clone(), Pacer::default(), true, health).await.err().unwrap();
    assert!(error.contains("skaldctl backup restore"), "{error}");
}

#[tokio::test]
async fn memory_store_is_accepted_and_left_empty() {
    let (store, health) = process();
    let check = start(store.clone(), Pacer::default(), true, health).await.unwrap();
    assert_eq!((check.ready)(), Ok(()));
    assert!(store.list("", None, 1).await.unwrap().is_empty());
}
