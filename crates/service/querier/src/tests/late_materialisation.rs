//! The bytes and requests that queries take from the bucket, and that late materialisation changes no result.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use futures::FutureExt;
use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};
use tokio::sync::watch;

use super::{
    fakes::{Location, PAGE_BYTES, Row, SECOND, WINDOW, World, row, shown},
    log_task,
};

const ROWS: i64 = 14_400;
const ADDRESS: &str = "172.16.99.123";

/// Lines of 12 streams in bursts, over two windows. Most of their bytes are in a field that no query reads.
fn rows() -> Vec<(Row, Vec<Location>)> {
    let mut state = 1u64;
    let mut random = move |below: u64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % below
    };
    let mut one = |i: i64| {
        let body: String = (0..300).map(|_| char::from(b'g' + random(20) as u8)).collect();
        let address = if i % 5000 == 777 { ADDRESS.into() } else { format!("10.{}.{}.7", random(256), random(256)) };
        let status = [200, 200, 404, 500][random(4) as usize];
        let line = format!(r#"{{"status":{status},"addr":"{address}","took":{},"body":"{body}"}}"#, random(1000));
        let time = WINDOW + i * SECOND + random(1_000_000_000) as i64;
        row(&format!("app-{:02}", i / 20 % 12), time, i as u64, &line)
    };
    (0..ROWS).map(|i| (one(i), vec![Location::Folded])).collect()
}

async fn world(rows: &[(Row, Vec<Location>)], round_trip_bytes: u64) -> World {
    PAGE_BYTES.set(64 << 10);
    let mut world = World::new(rows).await;
    world.fetcher_mut().thresholds.store.round_trip_bytes = round_trip_bytes;
    world
}

fn log(stages: &str, backward: bool, limit: u64) -> Task {
    let (from_ns, to_ns) = (WINDOW + 100 * SECOND, WINDOW + 10_000 * SECOND);
    Task::Log(pb::LogTask { query: format!("{{app=~\".+\"}} {stages}"), from_ns, to_ns, ..log_task(backward, limit) })
}

fn metric(query: &str, step_seconds: i64) -> Task {
    let query = query.replace('S', "{app=~\".+\"}").replace("[]", &format!("[{step_seconds}s]"));
    let step_ns = step_seconds * SECOND;
    let end_ns = WINDOW + ROWS * SECOND;
    Task::Metric(pb::MetricTask { query, start_ns: WINDOW + step_ns, end_ns, step_ns, ..Default::default() })
}

async fn result(world: &World, task: &Task) -> String {
    match world.run(task.clone()).await {
        Outcome::Log(outcome) => format!("{:?}", shown(outcome)),
        Outcome::Metric(mut outcome) => {
            outcome.series.sort_by(|a, b| a.labels.cmp(&b.labels));
            format!("{outcome:?}")
        }
        other => panic!("{task:?}: {other:?}"),
    }
}

#[tokio::test]
async fn late_materialisation_the_read_ahead_and_further_workers_change_no_result() {
    let mut tasks = Vec::new();
    for stages in [
        "",
        "| json",
        "|= `172.16.99.123`",
        "|= `:404`",
        "!= `:404`",
        "| search `404`",
        "| json | took=`997`",
        "| json | addr=`172.16.99.123`",
        "| json | status=500",
        "| json | took > 997",
        "| json | took > 990",
        "|= `:99` | line_format `{{ __line__ | upper }}` |= `GGG`",
        "|= `:500` | line_format `{{ __line__ | upper }}` |= `GGG`",
    ] {
        tasks.extend([(true, 30), (false, 400)].map(|(backward, limit)| log(stages, backward, limit)));
    }
    for query in [
        "sum by (status) (count_over_time(S | json []))",
        "sum(count_over_time(S |= `:404` [] offset 10m)) / sum(bytes_over_time(S [] offset 10m))",
        "last_over_time(S | json | unwrap took []) by (status)",
        // The rounding of this sum depends on the order of its terms.
        "sum(sum_over_time(S | json | label_format x=`{{ divf .took 7 }}` | unwrap x []))",
        "max_over_time(S | json | status=500 | unwrap took []) by (app)",
        "sum(bytes_over_time(S |= `172.16.99.123` | line_format `{{ __line__ | upper }}` []))",
    ] {
        tasks.extend([600, 610].map(|step_seconds| metric(query, step_seconds)));
    }
    let rows = rows();
    let mut worlds = vec![world(&rows, u64::MAX).await];
    worlds[0].fetcher_mut().thresholds.alone_for = Duration::MAX;
    for read_ahead_bytes in [1 << 30, 1] {
        let mut late = world(&rows, 0).await;
        late.fetcher_mut().thresholds.read_ahead_bytes = read_ahead_bytes;
        worlds.push(late);
    }
    for deletes in [false, true] {
        if deletes {
            worlds.iter().for_each(|world| world.delete("{app=\"app-03\"} |= \"7,\"", WINDOW, WINDOW + ROWS * SECOND));
        }
        for task in tasks.iter().step_by(if deletes { 5 } else { 1 }) {
            let expected = result(&worlds[0], task).await;
            assert!(expected.len() > 100, "{task:?}: {expected}");
            for (number, world) in worlds.iter().enumerate().skip(1) {
                assert!(result(world, task).await == expected, "world {number}, deletes {deletes}: {task:?}");
            }
        }
    }
}

#[tokio::test]
async fn a_query_takes_few_requests_for_only_the_columns_that_it_asks_about() {
    let rows = rows();
    let everything = metric("sum(bytes_over_time(S | line_format `{{ __line__ | upper }}` []))", 600);
    let stored = world(&rows, 0).await.stats(everything).await.fetched_bucket_bytes;
    // The task, and the most that it may take: percent of the stored bytes, requests, and entries of the cache.
    for (task, percent_max, requests_max, entries_max) in [
        (metric("sum by (status) (count_over_time(S | json []))", 600), 8, 8, 30),
        (metric("sum by (status) (count_over_time(S | json []))", 610), 12, 10, 30),
        (log("| json | addr=`172.16.99.123`", true, 100), 20, 24, 30),
        (log("|= `172.16.99.123`", true, 100), 20, 24, 30),
        (log("", true, 30), 20, 24, 30),
        (log("!= `:404`", true, 30), 25, 30, 30),
        (log("| search `404`", true, 30), 40, 20, 40),
    ] {
        let mut world = world(&rows, 0).await;
        // One step at a time. Neighbours share blocks, so the number of requests depends on which of them asks first.
        world.fetcher_mut().thresholds.read_ahead_bytes = 1;
        let stats = world.stats(task.clone()).await;
        let (percent, requests) = (stats.fetched_bucket_bytes * 100 / stored, stats.bucket_requests);
        assert!(percent <= percent_max && requests <= requests_max, "{task:?}: {percent} % in {requests} requests");
        assert!(stats.page_cache.unwrap().stored <= entries_max, "{task:?}: {:?}", stats.page_cache);
    }
}

#[tokio::test]
async fn the_pages_between_the_windows_of_a_graph_are_not_read() {
    let mut rows = rows();
    rows.iter_mut().for_each(|(row, _)| row.app = "a".into());
    let in_windows = |range_seconds: i64| {
        let seconds = rows.iter().map(|(row, _)| (row.time - WINDOW - 1) / SECOND % 3600);
        seconds.filter(|&second| second >= 3600 - range_seconds).count() as f64
    };
    let mut pages_read = Vec::new();
    for range_seconds in [3600, 70] {
        let task = metric(&format!("sum(count_over_time(S | json | took >= 0 [{range_seconds}s]))"), 3600);
        let outcome = world(&rows, 0).await.outcome(task).await;
        let Some(Outcome::Metric(result)) = outcome.outcome else { panic!("{outcome:?}") };
        assert_eq!(result.series[0].values.iter().sum::<f64>(), in_windows(range_seconds));
        pages_read.push(outcome.stats.unwrap().pages_read);
    }
    // Each of the four windows lies in at most two pages.
    assert!(pages_read[0] > 60 && pages_read[1] <= 8, "{pages_read:?}");
}

#[tokio::test]
async fn a_repeated_scan_reads_nothing_from_the_bucket() {
    let task = metric("sum by (status) (count_over_time(S | json []))", 600);
    let world = world(&rows(), 0).await;
    assert!(world.stats(task.clone()).await.bucket_requests > 0);
    assert_eq!(world.stats(task.clone()).await.bucket_requests, 0);
}

/// The bucket answers no request for pages until those of all sections are waiting.
#[tokio::test]
async fn the_pages_of_many_sections_take_one_round_trip() {
    const SECTIONS: usize = 50;
    let one = |i: usize| (row("a", WINDOW + i as i64 * 7_200 * SECOND + 1, 0, "line"), vec![Location::Folded]);
    let end_ns = WINDOW + SECTIONS as i64 * 7_200 * SECOND;
    let world = world(&(0..SECTIONS).map(one).collect::<Vec<_>>(), 0).await;
    let task = |stages: &str| {
        let query = format!("sum(count_over_time({{app=\"a\"}} {stages} [100h]))");
        Task::Metric(pb::MetricTask { query, start_ns: end_ns, end_ns, ..Default::default() })
    };
    // This loads the indexes, and needs no page.
    assert_eq!(world.stats(task("")).await.pages_read, 0);
    let (arrived, all_arrived) = (Arc::new(AtomicUsize::new(0)), Arc::new(watch::Sender::new(false)));
    world.bucket.set_hook(move |_, _| {
        if arrived.fetch_add(1, Ordering::Relaxed) + 1 == SECTIONS {
            all_arrived.send_replace(true);
        }
        let mut gate = all_arrived.subscribe();
        async move { drop(gate.wait_for(|is_open| *is_open).await) }.boxed()
    });
    let stats = tokio::time::timeout(Duration::from_secs(30), world.stats(task("!= `x`"))).await;
    assert_eq!(stats.expect("all requests are sent at once").bucket_requests, SECTIONS as u64);
}
