//! Cancellation: a dropped task stops fetching and computing.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use futures::{FutureExt, future::BoxFuture};
use skald_blob::Operation;
use skald_model::{Labels, RowsBuilder, TenantId, Timestamp};
use skald_server::Workers;
use skald_wire::pb;
use tokio::sync::{mpsc, oneshot};

use super::{
    fakes::{Location, PAGE_BYTES, Row, SECOND, WINDOW, World, row},
    log_task,
};
use crate::{
    StoreCost,
    cpu::{self, Compute},
    error::Failure,
    exec,
    snapshot::{Attempt, Storage},
};

/// A few megabytes of incompressible rows, so that their section takes many requests to fetch.
fn many_rows() -> Vec<(Row, Vec<Location>)> {
    let mut state = 1u64;
    let mut letter = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        char::from(b'A' + ((state >> 33) % 58) as u8)
    };
    let mut line = || (0..1_000).map(|_| letter()).collect::<String>();
    (0..6_000).map(|i| (row("a", WINDOW + i * SECOND, i as u64, &line()), vec![Location::Flushed(1)])).collect()
}

/// Returns the storage of `world`, with no retention and no delete requests.
pub(super) fn storage(world: &World) -> Storage {
    Storage {
        cluster: world.executor.cluster.clone(),
        fetcher: world.executor.fetcher.clone(),
        retention: skald_retention::Retention::forever(),
        deletions: Arc::default(),
        excluded: Default::default(),
        takes_sections: true,
        trusts_plans: true,
        unreadable: Vec::new(),
    }
}

pub(super) fn attempt_with(storage: Storage, now: Timestamp, workers: usize) -> Arc<Attempt> {
    let tenant = TenantId::new("t").unwrap();
    let limits = storage.cluster.limits.for_tenant(&tenant);
    Attempt::new(tenant, limits, Arc::default(), skald_logql::Budget::unlimited(), now, Workers::new(workers), storage)
}

#[tokio::test]
async fn a_task_that_is_dropped_fetches_nothing_more() {
    type Run = fn(Arc<Attempt>) -> BoxFuture<'static, ()>;
    let log: Run = |attempt| {
        let task = pb::LogTask { query: "{app=\"a\"} |= \"never\"".into(), ..log_task(false, 10) };
        async move { assert!(exec::log(&attempt, &task.into()).await.is_err()) }.boxed()
    };
    let metric: Run = |attempt| {
        let query = "sum(count_over_time({app=\"a\"} |= \"never\" [4h]))".into();
        let end_ns = WINDOW + 14_400 * SECOND;
        let task = pb::MetricTask { query, start_ns: end_ns, end_ns, ..Default::default() };
        async move { assert!(exec::metric(&attempt, &task.into()).await.is_err()) }.boxed()
    };
    let rows = many_rows();
    // With one page in each group, each step is one request, so that the requests show when the window is full.
    PAGE_BYTES.set(256);
    // `stuck_call` is the first bucket request that hangs; request 1 fetches the index and later ones fetch pages.
    // `ahead` is the number of concurrent fetches that fill the window.
    let (stuck_call, ahead) = (4, 2);
    for (name, run) in [("log", log), ("metric", metric)] {
        let mut world = World::new(&rows).await;
        world.fetcher_mut().thresholds.store = StoreCost::BUCKET;
        world.fetcher_mut().thresholds.read_ahead_bytes = 5 << 19;
        let calls = Arc::new(AtomicUsize::new(0));
        let (sender, mut stuck) = mpsc::channel::<()>(1);
        let counted = calls.clone();
        world.bucket.set_hook(move |operation, _| {
            assert_eq!(operation, Operation::GetRange);
            let last = counted.fetch_add(1, Ordering::Relaxed) + 1 >= stuck_call;
            let sender = sender.clone();
            async move {
                if last {
                    let _ = sender.send(()).await;
                    std::future::pending::<()>().await;
                }
            }
            .boxed()
        });
        let attempt = attempt_with(storage(&world), Timestamp(0), 2);
        let cost = attempt.cost.clone();
        let mut task = run(attempt);
        tokio::select! {
            () = &mut task => panic!("{name}: the task ended"),
            _ = stuck.recv() => {}
        }
        // Wait until the fetched pages are read, so that the task is in the middle of its work.
        while cost.pages_read.load(Ordering::Relaxed) < 100 || calls.load(Ordering::Relaxed) < stuck_call + ahead - 1 {
            assert!(futures::poll!(&mut task).is_pending(), "{name}: the task ended");
            tokio::task::yield_now().await;
        }
        let begun = calls.load(Ordering::Relaxed);
        drop(task);
        // All work on the task shares the counters, so it has stopped once this is the last reference.
        let stopped = async {
            while Arc::strong_count(&cost) > 1 {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(std::time::Duration::from_secs(60), stopped).await.expect("the work ends");
        assert!(begun < stuck_call + ahead, "{name}: {begun} fetches were begun");
        assert_eq!(calls.load(Ordering::Relaxed), begun, "{name}: nothing is fetched for a dropped task");
    }
}

/// Expensive stages are slow, so cancellation is also checked within a batch of rows.
#[tokio::test]
async fn cancellation_interrupts_a_large_batch() {
    let mut rows = RowsBuilder::new();
    (0..50_000).for_each(|i| rows.push(&Labels::empty(), Timestamp(i), 0, b"", []));
    let rows = rows.finish();
    let (begin, begun) = oneshot::channel();
    let (end, ended) = oneshot::channel();
    let (leave, left) = std::sync::mpsc::channel();
    let workers = Arc::new(Workers::new(1));
    let work = workers.compute(move |_, time_slice| {
        let (mut begin, mut pushed) = (Some(begin), 0);
        let evaluated = cpu::in_chunks(&rows, time_slice, |rows| {
            pushed += rows.len();
            if let Some(begin) = begin.take() {
                begin.send(()).unwrap();
                left.recv().unwrap();
            }
            Ok(())
        });
        end.send((evaluated, pushed)).unwrap();
        Ok(())
    });
    tokio::select! {
        _ = work => panic!("it ended by itself"),
        begun = begun => begun.unwrap(),
    }
    leave.send(()).unwrap();
    let (evaluated, pushed) = ended.await.unwrap();
    assert!(evaluated == Err(Failure::Cancelled) && pushed < 10_000, "{evaluated:?} after {pushed} rows");
}

#[tokio::test]
async fn cpu_work_observes_cancellation() {
    let (begin, begun) = oneshot::channel();
    let (end, ended) = oneshot::channel();
    let workers = Arc::new(Workers::new(1));
    let work = workers.compute(move |_, time_slice| {
        begin.send(()).unwrap();
        while time_slice.check().is_ok() {
            std::thread::yield_now();
        }
        end.send(()).unwrap();
        Ok(())
    });
    tokio::select! {
        _ = work => panic!("it ended by itself"),
        begun = begun => begun.unwrap(),
    }
    tokio::time::timeout(std::time::Duration::from_secs(60), ended).await.expect("the work ends").unwrap();
}

/// On one core, later sections are planned while earlier ones are read. Neither may occupy the only worker while it
/// waits for the other.
#[tokio::test]
async fn reading_and_planning_do_not_deadlock_on_one_worker() {
    // Sections of two hours.
    let rows: Vec<_> =
        (0..400).map(|i| (row("a", WINDOW + i * 600 * SECOND, 0, "line"), vec![Location::Folded])).collect();
    let world = World::new(&rows).await;
    let attempt = attempt_with(storage(&world), Timestamp(0), 1);
    let end_ns = WINDOW + 400 * 600 * SECOND;
    let query = "sum(count_over_time({app=\"a\"} |= \"line\" [100h]))".to_owned();
    let task = pb::MetricTask { query, start_ns: end_ns, end_ns, ..Default::default() };
    let outcome = tokio::time::timeout(std::time::Duration::from_secs(30), exec::metric(&attempt, &task.into())).await;
    let outcome = outcome.expect("the query ends").unwrap();
    assert_eq!(outcome.series[0].values, [400.0]);
}
