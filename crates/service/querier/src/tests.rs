//! Tests of whole tasks, with fake ingesters and gateways and real segments in an in-memory bucket.

/// Makes an asynchronous function two tests, in which the fakes write each of the segment formats.
macro_rules! in_both_formats {
    ($test:ident) => {
        mod $test {
            #[tokio::test]
            async fn format_1() {
                crate::tests::fakes::FORMAT.set(skald_model::SegmentFormat::V1);
                super::$test().await;
            }

            #[tokio::test]
            async fn format_2() {
                crate::tests::fakes::FORMAT.set(skald_model::SegmentFormat::V2);
                super::$test().await;
            }
        }
    };
}

mod any_bytes;
mod cancel;
mod copies;
mod counting;
mod damage;
mod dashboards;
mod demoted;
mod detected_fields;
mod fakes;
mod fields;
mod floors;
mod hidden;
mod imports;
mod laggards;
mod latest;
mod live;
mod many_streams;
mod memory_sections;
mod picks;
mod retries;
mod searches;
mod sketches;
mod snapshots;
mod staged;
mod stamps;
mod statistics;
mod summaries;
mod surveys;
mod tail_ends;
mod tail_gaps;
mod window_filters;

use std::time::Duration;

use skald_limits::{ByteSize, Limits, LimitsTable};
use skald_memory::Part;
use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};
use tokio::time::Instant;

use fakes::{Location, Row, SECOND, WINDOW, World, row};

/// A log task over two windows.
fn log_task(backward: bool, limit: u64) -> pb::LogTask {
    let query = "{app=~\".+\"}".to_owned();
    pb::LogTask { query, from_ns: WINDOW, to_ns: WINDOW + 14_400 * SECOND, limit, backward, bytes_max: 0 }
}

/// Returns `(stream, time, line)` of all entries, grouped by stream and in result order within each.
async fn lines(world: &World, task: pb::LogTask) -> Vec<(String, i64, String)> {
    match world.run(Task::Log(task)).await {
        Outcome::Log(outcome) => fakes::shown(outcome),
        other => panic!("not a log outcome: {other:?}"),
    }
}

async fn count(world: &World) -> f64 {
    let end_ns = WINDOW + 14_400 * SECOND - 1;
    let query = "sum(count_over_time({app=~\".+\"}[4h]))".to_owned();
    match world.run(Task::Metric(pb::MetricTask { query, start_ns: end_ns, end_ns, ..Default::default() })).await {
        Outcome::Metric(outcome) => outcome.series.first().map_or(0.0, |s| s.values[0]),
        other => panic!("not a metric outcome: {other:?}"),
    }
}

async fn error(world: &World, task: Task) -> (u32, String) {
    match world.run(task).await {
        Outcome::Error(error) => (error.status, error.message),
        other => panic!("not an error: {other:?}"),
    }
}

/// Rows of a few streams over two windows, each stored at the locations that `location` returns.
fn rows(location: impl Fn(usize) -> Vec<Location>) -> Vec<(Row, Vec<Location>)> {
    let spread = |i: usize| {
        // Every fifth timestamp is shared; lines repeat at other times.
        let time = WINDOW + (i as i64 / 5 * 5 % 1_400) * 10 * SECOND;
        row(["a", "b", "c"][i % 3], time, i as u64, &format!("line {}", i % 50 + i / 700 * 1000))
    };
    (0..1_400).map(|i| (spread(i), location(i))).collect()
}

/// The possible locations of a row and its duplicates on its way from memory to a folded segment.
fn mixed_locations(i: usize) -> Vec<Location> {
    use Location::{Flushed, Folded, Memory};
    match i % 7 {
        0 => vec![Memory(0), Memory(1), Memory(2)],
        1 => vec![Flushed(0), Memory(1), Memory(2)],
        2 => vec![Flushed(0), Flushed(1), Flushed(2)],
        3 => vec![Folded, Flushed(1), Flushed(2)],
        4 => vec![Folded, Memory(1), Flushed(2)],
        5 => vec![Folded],
        _ => vec![Memory(0), Flushed(2)],
    }
}

fn expected(rows: &[(Row, Vec<Location>)]) -> Vec<(String, i64, String)> {
    let mut all: Vec<_> =
        rows.iter().map(|(r, _)| (r.app.clone(), r.time, String::from_utf8(r.line.clone()).unwrap())).collect();
    all.sort();
    all
}

in_both_formats!(rows_are_deduplicated_across_all_locations);
async fn rows_are_deduplicated_across_all_locations() {
    let rows = rows(mixed_locations);
    let world = World::new(&rows).await;
    for backward in [false, true] {
        let mut got = lines(&world, log_task(backward, 5_000)).await;
        assert!(fakes::in_direction(&got, backward));
        got.sort();
        assert_eq!(got, expected(&rows));
    }
    assert_eq!(count(&world).await, 1_400.0);
}

in_both_formats!(folded_rows_are_counted_from_the_columns_needed);
async fn folded_rows_are_counted_from_the_columns_needed() {
    let rows = rows(|_| vec![Location::Folded]);
    let world = World::new(&rows).await;
    assert_eq!(count(&world).await, 1_400.0);
}

in_both_formats!(a_limit_takes_the_first_rows_of_the_direction);
async fn a_limit_takes_the_first_rows_of_the_direction() {
    let rows = rows(mixed_locations);
    let world = World::new(&rows).await;
    for backward in [false, true] {
        let mut times: Vec<i64> = rows.iter().map(|(r, _)| r.time).collect();
        times.sort_unstable();
        if backward {
            times.reverse();
        }
        let mut got: Vec<i64> =
            lines(&world, log_task(backward, 12)).await.into_iter().map(|(_, time, _)| time).collect();
        got.sort_unstable();
        let mut expect = times[..12].to_vec();
        expect.sort_unstable();
        assert_eq!(got, expect, "backward {backward}");
    }
}

in_both_formats!(equal_timestamps_keep_the_order_of_arrival);
async fn equal_timestamps_keep_the_order_of_arrival() {
    // A thousand lines with one timestamp. Some have metadata, which splits the streams of the result.
    for locations in [
        [Location::Memory(0), Location::Memory(2)],
        [Location::Flushed(1), Location::Memory(0)],
        [Location::Folded, Location::Folded],
    ] {
        let rows: Vec<_> = (0..1_000u64)
            .map(|i| (row("a", WINDOW + SECOND, 7_000 + i, &format!("{i:04}")), locations.to_vec()))
            .collect();
        let world = World::new(&rows).await;
        let mut expect: Vec<String> = (0..1_000).map(|i| format!("{i:04}")).collect();
        for backward in [false, true] {
            let got: Vec<String> =
                lines(&world, log_task(backward, 5_000)).await.into_iter().map(|(_, _, line)| line).collect();
            assert_eq!(got, expect, "{locations:?} backward {backward}");
            expect.reverse();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn one_hanging_ingester_of_three_adds_little_delay() {
    let rows = rows(|i| vec![Location::Memory(i % 3), Location::Memory((i + 1) % 3)]);
    let world = World::new(&rows).await;
    world.hang(1);
    let start = Instant::now();
    assert_eq!(lines(&world, log_task(true, 5_000)).await.len(), 1_400);
    assert!(start.elapsed() < Duration::from_millis(1_100), "{:?}", start.elapsed());
    world.hang(2);
    assert_eq!(error(&world, Task::Log(log_task(true, 100))).await.0, 500);
}

#[tokio::test(start_paused = true)]
async fn hanging_gateway_adds_little_delay() {
    let world = World::new(&rows(|_| vec![Location::Folded])).await;
    world.gateway_hangs_once();
    let start = Instant::now();
    assert_eq!(lines(&world, log_task(true, 5_000)).await.len(), 1_400);
    assert!(start.elapsed() < Duration::from_millis(1_100), "{:?}", start.elapsed());
}

#[tokio::test]
async fn one_dead_ingester_of_three_is_tolerated_but_not_two() {
    let rows = rows(|i| {
        let copies = [
            [Location::Memory(0), Location::Memory(1)],
            [Location::Memory(1), Location::Memory(2)],
            [Location::Memory(2), Location::Memory(0)],
        ];
        copies[i % 3].to_vec()
    });
    let world = World::new(&rows).await;
    world.kill(1);
    assert_eq!(count(&world).await, 1_400.0);
    assert_eq!(lines(&world, log_task(true, 5_000)).await.len(), 1_400);
    world.kill(2);
    let (status, message) = error(&world, Task::Log(log_task(true, 100))).await;
    assert_eq!(status, 500, "{message}");
    assert!(message.starts_with("too many ingesters failed to answer"), "{message}");
}

#[tokio::test]
async fn an_ingester_lost_in_the_middle_is_left_out_once() {
    let rows = rows(|_| vec![Location::Memory(0), Location::Memory(1), Location::Memory(2)]);
    let world = World::new(&rows).await;
    world.break_answers(1);
    assert_eq!(count(&world).await, 1_400.0);
    assert_eq!(lines(&world, log_task(false, 5_000)).await.len(), 1_400);
    world.break_answers(2);
    assert_eq!(error(&world, Task::Log(log_task(false, 5_000))).await.0, 500);
}

in_both_formats!(a_vanished_object_means_a_new_view);
async fn a_vanished_object_means_a_new_view() {
    let rows = rows(|_| vec![Location::Folded]);
    let world = World::new(&rows).await;
    world.answer_once_with_vanished_object();
    assert_eq!(count(&world).await, 1_400.0);
    world.answer_once_with_vanished_object();
    assert_eq!(lines(&world, log_task(false, 5_000)).await.len(), 1_400);
    world.answer_always_with_vanished_object();
    assert_eq!(error(&world, Task::Log(log_task(false, 100))).await.0, 500);
}

in_both_formats!(lagging_gateway_catches_up_to_the_commit_vector);
async fn lagging_gateway_catches_up_to_the_commit_vector() {
    let rows = rows(|_| vec![Location::Flushed(0), Location::Flushed(1)]);
    let world = World::new(&rows).await;
    // A lagging gateway returns only the flushed objects that the commit vector requires.
    world.gateway_lags();
    assert_eq!(count(&world).await, 1_400.0);
    assert_eq!(lines(&world, log_task(false, 5_000)).await.len(), 1_400);
    world.gateway_cannot_catch_up();
    assert_eq!(error(&world, Task::Log(log_task(false, 100))).await.0, 500);
}

in_both_formats!(freshness_follows_commits_and_memory);
async fn freshness_follows_commits_and_memory() {
    async fn fresh(world: &World) -> (u64, bool) {
        let task = pb::FreshnessTask { from_ns: WINDOW, to_ns: WINDOW + 14_400 * SECOND, ..Default::default() };
        match world.run(Task::Freshness(task)).await {
            Outcome::Freshness(f) => (f.fingerprint, f.rows_in_memory),
            other => panic!("not a freshness outcome: {other:?}"),
        }
    }
    let flushed = World::new(&rows(|_| vec![Location::Flushed(0)])).await;
    let folded = World::new(&rows(|_| vec![Location::Folded])).await;
    let both = World::new(&rows(|_| vec![Location::Flushed(0), Location::Flushed(1)])).await;
    let memory = World::new(&rows(|_| vec![Location::Memory(1)])).await;
    assert!(!fresh(&flushed).await.1);
    // The folded segment comes from the first writer's object.
    assert_eq!(fresh(&flushed).await, fresh(&folded).await);
    assert_ne!(fresh(&flushed).await.0, fresh(&both).await.0);
    assert!(fresh(&memory).await.1);
    let before = fresh(&folded).await;
    folded.delete("{app=\"a\"}", WINDOW, WINDOW + SECOND);
    let hidden = fresh(&folded).await;
    assert_ne!(hidden, before);
    folded.finish_deletes(u64::MAX);
    assert_eq!(fresh(&folded).await, hidden, "results from before the request are out of date for ever");
}

in_both_formats!(streams_are_exact_and_duplicates_count_once);
async fn streams_are_exact_and_duplicates_count_once() {
    let rows = rows(|i| match i % 3 {
        0 => vec![Location::Memory(0), Location::Memory(1), Location::Memory(2)],
        1 => vec![Location::Flushed(0), Location::Flushed(1), Location::Flushed(2)],
        _ => vec![Location::Folded],
    });
    let world = World::new(&rows).await;
    let selection = |matchers: &str| pb::Selection {
        tenant: String::new(),
        matchers: matchers.into(),
        from_ns: WINDOW,
        to_ns: WINDOW + 14_400 * SECOND,
        ..Default::default()
    };
    for (matchers, expect) in [("{}", vec![("a", 467), ("b", 467), ("c", 466)]), ("{app=\"b\"}", vec![("b", 467)])] {
        let Outcome::Streams(outcome) = world.run(Task::Streams(selection(matchers))).await else { panic!() };
        let got: Vec<(String, u64)> = outcome.streams.iter().map(|s| (fakes::app_of(&s.labels), s.rows)).collect();
        let expect: Vec<_> = expect.into_iter().map(|(app, rows)| (app.to_owned(), rows)).collect();
        assert_eq!(got, expect, "{matchers}");
    }
    assert_eq!(error(&world, Task::Streams(selection("{app=\"b\"} |= \"x\""))).await.0, 400);
    for (matchers, name, expect) in
        [("{}", "", "app"), ("{}", "app", "a b c"), ("{app!=\"b\"}", "app", "a c"), ("{app=\"d\"}", "", "")]
    {
        let labels = Some(pb::LabelsRequest { name: name.into(), seen_from_ns: 0 });
        let task = Task::Streams(pb::Selection { labels, ..selection(matchers) });
        let Outcome::Streams(outcome) = world.run(task).await else { panic!() };
        assert_eq!((outcome.labels.join(" ").as_str(), outcome.streams.len()), (expect, 0), "{matchers} {name}");
    }
}

in_both_formats!(other_tenants_see_nothing);
async fn other_tenants_see_nothing() {
    let world = World::new(&rows(|_| vec![Location::Folded])).await;
    assert_eq!(fakes::shown_of(world.run_as("other", Task::Log(log_task(false, 100))).await), []);
}

in_both_formats!(stored_bytes_are_fetched_once);
async fn stored_bytes_are_fetched_once() {
    let world = World::new(&rows(|_| vec![Location::Folded])).await;
    let first = world.stats(Task::Log(log_task(false, 5_000))).await;
    let second = world.stats(Task::Log(log_task(false, 5_000))).await;
    assert!(first.fetched_bucket_bytes > 0 && first.pages_read > 2, "{first:?}");
    assert_eq!((second.fetched_bucket_bytes, second.bucket_requests), (0, 0));
    assert_eq!(first.rows, second.rows);
}

in_both_formats!(text_filters_spare_pages_and_lose_no_line);
async fn text_filters_spare_pages_and_lose_no_line() {
    let names = ["alpha", "kappa", "gamma", "delta", "epsilon", "omicron"];
    // Each line fills a page of its own, and has few distinct words for its size.
    let line = |name: &str| format!("{name} has happened; ").repeat(600);
    let rows: Vec<(Row, Vec<Location>)> = (0..6)
        .map(|i| (row("a", WINDOW + i as i64 * SECOND, i as u64, &line(names[i])), vec![Location::Folded]))
        .collect();
    let world = World::new(&rows).await;
    for (i, name) in names.iter().enumerate() {
        let task = pb::LogTask { query: format!("{{app=\"a\"}} |= \"{name} has\""), ..log_task(false, 10) };
        assert_eq!(lines(&world, task.clone()).await, [("a".to_owned(), WINDOW + i as i64 * SECOND, line(name))]);
        let stats = world.stats(Task::Log(task)).await;
        assert_eq!((stats.pages_read, stats.pages_skipped_by_text), (1, 5), "{name}");
        let end_ns = WINDOW + 14_400 * SECOND - 1;
        let query = format!("sum(count_over_time({{app=\"a\"}} |= \"{name}\" [4h]))");
        let task = Task::Metric(pb::MetricTask { query, start_ns: end_ns, end_ns, ..Default::default() });
        let stats = world.stats(task).await;
        assert_eq!((stats.pages_read, stats.pages_skipped_by_text), (1, 5), "{name}");
    }
    let all = pb::LogTask { query: "{app=\"a\"} |= \"happened\"".into(), ..log_task(false, 10) };
    assert_eq!(lines(&world, all).await.len(), 6);
}

in_both_formats!(large_tasks_come_back_as_shards_that_make_up_the_whole);
async fn large_tasks_come_back_as_shards_that_make_up_the_whole() {
    let world = World::new(&rows(mixed_locations)).await;
    let end_ns = WINDOW + 14_400 * SECOND - 1;
    let query = "sum by (app) (bytes_over_time({app=~\".+\"} |= \"line\" [4h]))".to_owned();
    let task =
        |bytes_max| pb::MetricTask { query: query.clone(), start_ns: end_ns, end_ns, bytes_max, ..Default::default() };
    let series = |outcome| match outcome {
        Outcome::Metric(outcome) => outcome.series,
        other => panic!("not a metric outcome: {other:?}"),
    };
    let whole = series(world.run(Task::Metric(task(1 << 30))).await);
    assert_eq!(whole.len(), 3);
    let Outcome::Shards(shards) = world.run(Task::Metric(task(5_000))).await else { panic!("not divided") };
    assert_eq!(shards.streams.len(), 3, "{shards:?}");
    let mut parts = Vec::new();
    for streams in shards.streams {
        let leaf = pb::LeafTask { metric: Some(task(0)), streams: Some(streams), kept: None };
        parts.extend(series(world.run(Task::Leaf(leaf)).await));
    }
    assert_eq!(parts, whole);
    // One stream cannot be divided.
    let query = "sum(count_over_time({app=\"a\"}[4h]))".to_owned();
    assert!(matches!(world.run(Task::Metric(pb::MetricTask { query, ..task(5_000) })).await, Outcome::Metric(_)));
}

in_both_formats!(large_tasks_tell_whether_their_pages_span_several_splits);
async fn large_tasks_tell_whether_their_pages_span_several_splits() {
    for (gap_ns, is_long) in [(SECOND, false), (1000 * SECOND, true)] {
        let rows = ["a", "b"].into_iter().flat_map(|app| (0..7).map(move |i| row(app, WINDOW + i * gap_ns, 0, "line")));
        let world = World::new(&rows.map(|row| (row, vec![Location::Folded])).collect::<Vec<_>>()).await;
        let task = pb::MetricTask {
            query: r#"sum(bytes_over_time({app=~".+"} | decolorize [1m]))"#.into(),
            start_ns: WINDOW,
            end_ns: WINDOW + 7_200 * SECOND,
            step_ns: 60 * SECOND,
            bytes_max: 200,
            divisible: true,
            ..Default::default()
        };
        let outcome = world.run(Task::Metric(task)).await;
        assert!(matches!(&outcome, Outcome::Shards(shards) if shards.long_pages == is_long), "{outcome:?}");
    }
}

in_both_formats!(pruned_pages_do_not_count_towards_task_size);
async fn pruned_pages_do_not_count_towards_task_size() {
    // Each line fills a page.
    let line = |name: &str| format!("{name} has happened; ").repeat(400);
    let stored = |app, name| (row(app, WINDOW, 0, &line(name)), vec![Location::Folded]);
    let world = World::new(&[stored("a", "alpha"), stored("b", "kappa")]).await;
    let end_ns = WINDOW + 14_400 * SECOND - 1;
    for (text, divided) in [("happened", true), ("alpha has", false)] {
        let query = format!("sum(count_over_time({{app=~\".+\"}} |= \"{text}\" [4h]))");
        let task = pb::MetricTask { query, start_ns: end_ns, end_ns, bytes_max: 10_000, ..Default::default() };
        let outcome = world.run(Task::Metric(task)).await;
        assert_eq!(matches!(outcome, Outcome::Shards(_)), divided, "{text}: {outcome:?}");
    }
}

in_both_formats!(a_query_beyond_its_memory_fails_alone);
async fn a_query_beyond_its_memory_fails_alone() {
    let allow = |world: &World, max_query_memory: ByteSize| {
        let limits = Limits { max_query_memory, ..Limits::default() };
        world.executor.cluster.limits.replace(LimitsTable::new(limits));
    };
    let beyond = |(status, message): (u32, String)| {
        assert_eq!(status, 400, "{message}");
        assert!(message.contains("memory (max_query_memory)"), "{message}");
    };
    let world = World::new(&rows(mixed_locations)).await;
    let log_query = Task::Log(log_task(true, 5_000));
    let end_ns = WINDOW + 14_400 * SECOND - 1;
    let query = "count_over_time({app=~\".+\"} | pattern \"line <n>\" [4h])".to_owned();
    let series = Task::Metric(pb::MetricTask { query, start_ns: end_ns, end_ns, ..Default::default() });
    allow(&world, ByteSize(50_000));
    let (of_lines, of_series, counted) =
        tokio::join!(error(&world, log_query), error(&world, series.clone()), count(&world));
    beyond(of_lines);
    beyond(of_series);
    assert_eq!(counted, 1_400.0);
    allow(&world, ByteSize(0));
    assert_eq!(lines(&world, log_task(true, 5_000)).await.len(), 1_400);
    assert!(matches!(world.run(series).await, Outcome::Metric(_)));

    let others = world.executor.memory.share(Part::Folds);
    others.force_hold(u64::MAX / 16 * 15);
    let (status, message) = error(&world, Task::Log(log_task(true, 5_000))).await;
    assert!(status == 429 && message.contains("common.memory_limit"), "{status} {message}");
    drop(others);

    // The limit is one line, but all rows from an ingester stay in memory until the result is built.
    let long = "long ".repeat(400);
    for (location, fits) in [(Location::Memory(0), false), (Location::Folded, true)] {
        let rows: Vec<_> = (0..100).map(|i| (row("a", WINDOW + i * SECOND, i as u64, &long), vec![location])).collect();
        let world = World::new(&rows).await;
        allow(&world, ByteSize(50_000));
        match fits {
            true => assert_eq!(lines(&world, log_task(true, 1)).await.len(), 1),
            false => beyond(error(&world, Task::Log(log_task(true, 1))).await),
        }
    }
}

#[tokio::test]
async fn invalid_queries_return_400() {
    let world = World::new(&[]).await;
    let task = pb::LogTask { query: "{app=".into(), ..log_task(false, 1) };
    assert_eq!(error(&world, Task::Log(task)).await.0, 400);
    let task = pb::MetricTask { query: "{app=\"a\"}".into(), ..Default::default() };
    assert_eq!(error(&world, Task::Metric(task)).await.0, 400);
}
