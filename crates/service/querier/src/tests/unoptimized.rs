//! Tasks without optimisations read every line whole, and give the same results.

use std::{assert_matches, sync::Arc};

use skald_blob::BlobStore;
use skald_limits::{ByteSize, Limits, LimitsTable, Period, StreamRetention};
use skald_model::{ErrorCode, TimeSet};
use skald_runtime::Clock;
use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};

use super::{
    fakes::{Location, Reads, Row, SECOND, WINDOW, World, row, shown_of},
    log_task, mixed_locations,
    statistics::ALL,
};

const ROWS: usize = 420;

/// Lines of logfmt with metadata and a demoted label.
fn rows(locations: fn(usize) -> Vec<Location>) -> Vec<(Row, Vec<Location>)> {
    let placed = |i: usize| {
        let line = format!("status={} n={i} msg={}", 200 + i % 4, if i == 77 { "exhausted" } else { "fine" });
        let row = row(["a", "b", "c"][i % 3], WINDOW + (1 + i as i64 * 30) * SECOND, i as u64, &line);
        let labels = vec![("pod", format!("p{}", i / 200))];
        (Row { note: format!("n{}", i / 100).into(), labels, demoted: vec!["pod"], ..row }, locations(i))
    };
    (0..ROWS).map(placed).collect()
}

pub(super) async fn unoptimized(world: &World, task: Task) -> (Outcome, pb::TaskStats) {
    let task = Some(pb::QueryTask { task: Some(task) });
    let request = pb::ExecuteRequest { tenant: "t".into(), task, no_optimizations: true, ..Default::default() };
    let outcome = world.executor.execute(request, Default::default()).await;
    (outcome.outcome.unwrap(), outcome.stats.unwrap())
}

fn log(stages: &str) -> pb::LogTask {
    pb::LogTask { query: format!("{{app=~`.+`}} {stages}"), ..log_task(true, 5_000) }
}

fn metric(query: &str) -> Task {
    let query = query.replace('X', "{app=~`.+`}");
    Task::Metric(pb::MetricTask { query, start_ns: ALL.end, end_ns: ALL.end, ..Default::default() })
}

fn statistics() -> Task {
    let matchers = "{}".into();
    Task::Streams(pb::Selection { matchers, from_ns: ALL.start, to_ns: ALL.end, counts: true, ..Default::default() })
}

/// Tasks that select all streams.
fn tasks() -> Vec<Task> {
    let mut tasks = vec![metric("avg by (status) (count_over_time(X | logfmt [4h]))")];
    for stages in ["", "|= `exhausted`", "| search `exhausted`", "| note=`n1`", "| logfmt | status=`201` != `n=1`"] {
        let pick = Some(pb::pick_task::Pick::Largest("n".into()));
        tasks.extend([
            Task::Log(log(stages)),
            Task::Pick(pb::PickTask { log: Some(log(&format!("{stages} | logfmt"))), pick, ..Default::default() }),
            metric(&format!("sum(count_over_time(X {stages} [4h]))")),
            metric(&format!("sum by (pod) (bytes_over_time(X {stages} [4h]))")),
            metric(&format!("max by (status) (max_over_time(X {stages} | logfmt | unwrap n [4h]))")),
        ]);
    }
    tasks
}

/// Checks that `task` has the same outcome either way. Returns its statistics without optimisations.
async fn compare(world: &World, task: &Task) -> pb::TaskStats {
    let (outcome, stats) = unoptimized(world, task.clone()).await;
    match (outcome, world.run(task.clone()).await) {
        (off @ Outcome::Log(_), on) => assert_eq!(shown_of(off), shown_of(on), "{task:?}"),
        // The series in a message has only the labels that were read.
        (Outcome::Error(off), Outcome::Error(on)) => {
            assert_eq!(off.message.split('{').next(), on.message.split('{').next(), "{task:?}");
        }
        (off, on) => assert_eq!(off, on, "{task:?}"),
    }
    stats
}

/// Returns the pages and rows that fast paths have spared.
fn spared(stats: &pb::TaskStats) -> [u64; 4] {
    [stats.pages_skipped_by_text, stats.pages_skipped_by_statistics, stats.rows_counted, stats.rows_from_columns]
}

/// Worlds with window filters and summaries, with a memory section, and with copies of rows in ingesters.
async fn worlds() -> [World; 3] {
    let folded = World::new(&rows(|i| vec![Location::Run(0, (i % 3) as u8)])).await;
    folded.write_window_filters(u8::MAX).await;
    for (key, summary) in folded.summaries(u8::MAX, &TimeSet::new()).await {
        folded.bucket.put(&key, summary.into()).await.unwrap();
    }
    let encoded = World::new(&rows(mixed_locations)).await;
    encoded.encode_memory(1, 1, Reads::Succeed);
    [folded, encoded, World::new(&rows(mixed_locations)).await]
}

#[tokio::test]
async fn every_row_is_evaluated_once() {
    let mut usually_spared = [0; 4];
    for world in worlds().await {
        for task in tasks() {
            let stats = compare(&world, &task).await;
            assert_eq!((stats.rows, stats.sections_skipped, spared(&stats)), (ROWS as u64, 0, [0; 4]), "{task:?}");
            assert!(stats.pipelines.iter().all(|pipeline| pipeline.rows[0] == ROWS as u64), "{task:?}");
            usually_spared.iter_mut().zip(spared(&world.stats(task).await)).for_each(|(sum, more)| *sum += more);
        }
        for task in [
            statistics(),
            metric("sum(count_over_time({pod=`p1`} [4h]))"),
            Task::Log(pb::LogTask { limit: 3, ..log("|= `status=202`") }),
        ] {
            let stats = compare(&world, &task).await;
            assert_eq!(spared(&stats), [0; 4], "{task:?}");
            assert!(stats.plan.iter().all(|pieces| ["rows", "merge"].contains(&&*pieces.action)), "{task:?}");
        }
    }
    assert!(!usually_spared.contains(&0), "the tasks miss a fast path: {usually_spared:?}");
}

#[tokio::test]
async fn stages_run_as_they_are_written() {
    let world = World::new(&rows(|_| vec![Location::Folded])).await;
    let task = metric("sum(count_over_time(X |= `` | logfmt | status=`201` |= `exhausted` | decolorize [4h]))");
    assert_eq!(compare(&world, &task).await.pipelines[0].rows, [420, 420, 420, 105, 1, 1]);
}

#[tokio::test]
async fn malformed_lines_fail_the_same_queries() {
    let lines = [r#"{"a":1,"b":2}"#, r#"{"a":3,"b":"cut"#, r#"{"a":1,"b":4}"#];
    let placed = (1..).zip(lines).map(|(i, line)| (row("a", WINDOW + i, 0, line), vec![Location::Folded]));
    let world = World::new(&placed.collect::<Vec<_>>()).await;
    for (query, fails) in [
        ("sum(count_over_time(X | json [4h]))", false),
        ("sum by (a) (count_over_time(X | json | b=~`.*` [4h]))", false),
        ("sum(sum_over_time(X | json | unwrap a [4h]))", false),
        ("sum by (b) (count_over_time(X | json | __error__=`` [4h]))", false),
        ("sum by (b) (count_over_time(X | json [4h]))", true),
        ("count_over_time(X | json [4h])", true),
    ] {
        compare(&world, &metric(query)).await;
        assert_eq!(matches!(world.run(metric(query)).await, Outcome::Error(_)), fails, "{query}");
    }
}

#[tokio::test]
async fn deleted_and_expired_rows_stay_hidden() {
    let rows = rows(mixed_locations);
    let mut world = World::new(&rows).await;
    let executor = Arc::get_mut(&mut world.executor).unwrap();
    Arc::get_mut(&mut executor.cluster).unwrap().clock = Clock::fixed(ALL.end + 2 * 86_400 * SECOND);
    let expired = StreamRetention { selector: "{app=`c`}".into(), priority: 1, period: Period::days(1) };
    let limits = Limits { retention_stream: vec![expired], ..Limits::default() };
    world.executor.cluster.limits.replace(LimitsTable::new(limits));
    world.delete("{app=`a`} |= `status=201`", 0, i64::MAX);
    let left = rows.iter().filter(|(row, _)| row.app == "b" || row.app == "a" && !row.line.starts_with(b"status=201"));
    let mut shown: Vec<i64> =
        shown_of(unoptimized(&world, Task::Log(log(""))).await.0).iter().map(|row| row.1).collect();
    shown.sort_unstable();
    assert_eq!(shown, left.map(|(row, _)| row.time).collect::<Vec<_>>());
    for task in tasks().into_iter().chain([statistics()]) {
        compare(&world, &task).await;
    }
}

#[tokio::test]
async fn limits_apply() {
    let world = World::new(&rows(mixed_locations)).await;
    for (limits, code) in [
        (Limits { max_query_series: 2, ..Limits::default() }, ErrorCode::SeriesLimit),
        (Limits { max_query_memory: ByteSize(1_000), ..Limits::default() }, ErrorCode::MemoryLimit),
        (Limits { max_query_bytes_read: ByteSize(1_000), ..Limits::default() }, ErrorCode::QueryLimit),
    ] {
        world.executor.cluster.limits.replace(LimitsTable::new(limits));
        let (outcome, _) = unoptimized(&world, metric("count_over_time(X | logfmt [4h])")).await;
        assert_matches!(&outcome, Outcome::Error(error) if error.code == code.name());
    }
}
