//! A pending delete request costs only where it matches, and hides the same rows as a test of each row does.

use skald_bench_corpus::Random;
use skald_blob::BlobStore;
use skald_model::TimeSet;
use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};

use super::{
    counting::{MINUTE, run_query},
    error,
    fakes::{Location, PAGE_BYTES, Row, SECOND, WINDOW, World, row},
    lines,
};

const ROWS: i64 = 3600;
const END: i64 = WINDOW + 120 * MINUTE;
/// The rows of the user `bob`. Each shares its stream and minute with four others.
const LEAKS: [i64; 2] = [700, 2001];
/// The line of this row is truncated.
const BROKEN: i64 = 1500;

const ALL: &str = r#"{app=~".+"}"#;
const VOLUME: &str = r#"sum by (app) (count_over_time(X[1m]))"#;
const BY_STATUS: &str = r#"sum by (status) (count_over_time(X | json | drop __error__ [1m]))"#;

/// Two hours of three services with two pods each, in four sections. The pods of `c` are demoted.
fn rows() -> Vec<(Row, Vec<Location>)> {
    let one = |i: i64| {
        let (app, status) = (["a", "b", "c"][i as usize % 3], 200 + i % 5);
        let (user, note) = if LEAKS.contains(&i) { ("bob", "card=4111-1111-1111") } else { ("eve", "paid") };
        let mut line = format!(r#"{{"n":{i},"status":{status},"user":"{user}","app":"x","ip":"::1","m":"{note}"}}"#);
        line.truncate(if i == BROKEN { 12 } else { line.len() });
        let labels = vec![("service_name", app.to_owned()), ("pod", (i % 2).to_string())];
        let demoted = Vec::from_iter((app == "c").then_some("pod"));
        let row = Row { labels, demoted, note: user.into(), ..row(app, WINDOW + 1 + i * 2 * SECOND, i as u64, &line) };
        (row, vec![Location::Run(0, (i * 4 / ROWS) as u8)])
    };
    (0..ROWS).map(one).collect()
}

async fn world(has_summaries: bool, bytes_max: u64) -> World {
    PAGE_BYTES.set(8 << 10);
    let mut world = World::new(&rows()).await;
    world.fetcher_mut().thresholds.delete_search_bytes = bytes_max;
    if has_summaries {
        for (key, bytes) in world.summaries(u8::MAX, &TimeSet::new()).await {
            world.bucket.put(&key, bytes.into()).await.unwrap();
        }
    }
    world
}

/// Returns the sum of a graph over the minutes `from..to`, and its cost.
async fn graph(world: &World, query: &str, selector: &str, (from, to): (i64, i64)) -> (usize, pb::TaskStats) {
    let steps = (WINDOW + (from + 1) * MINUTE, WINDOW + to * MINUTE, MINUTE);
    let (series, stats) = run_query(world, &query.replace('X', selector), steps).await;
    let values = series.iter().flat_map(|(_, points)| points).map(|(_, value)| value.parse::<usize>().unwrap());
    (values.sum(), stats)
}

async fn apps(world: &World) -> (String, pb::TaskStats) {
    apps_at(world, WINDOW, END).await
}

async fn apps_at(world: &World, from_ns: i64, to_ns: i64) -> (String, pb::TaskStats) {
    let labels = Some(pb::LabelsRequest { name: "app".into(), seen_from_ns: 0 });
    let selection = pb::Selection { matchers: ALL.into(), from_ns, to_ns, labels, ..Default::default() };
    let outcome = world.outcome(Task::Streams(selection)).await;
    let Some(Outcome::Streams(listed)) = outcome.outcome else { panic!("no values") };
    (listed.labels.concat(), outcome.stats.unwrap())
}

#[tokio::test]
async fn later_graphs_and_lists_restore_only_the_minutes_with_a_match() {
    for (stages, matches) in [
        (r#"|= "alice@example.com""#, 0),
        (r#"|~ "[0-9]{20}""#, 0),
        (r#"|~ "card=[0-9-]{13,}""#, 2),
        (r#"| json | user="bob""#, 2),
    ] {
        for has_summaries in [false, true] {
            let world = world(has_summaries, u64::MAX).await;
            let (_, plain_volume) = graph(&world, VOLUME, ALL, (0, 120)).await;
            let (_, plain_list) = apps(&world).await;
            let (_, plain_fields) = graph(&world, BY_STATUS, ALL, (0, 120)).await;
            assert_eq!(plain_volume.sections, if has_summaries { 1 } else { 4 });
            world.delete(&format!("{ALL} {stages}"), WINDOW, END);
            let left = ROWS as usize - matches as usize;
            assert_eq!(graph(&world, VOLUME, ALL, (0, 120)).await.0, left);

            let (sum, volume) = graph(&world, VOLUME, ALL, (0, 120)).await;
            assert_eq!((sum, volume.rows), (left, 5 * matches), "{stages}");
            // A stream has up to three pages in a section.
            assert!(volume.pages_read <= 3 * matches, "{stages}: {}", volume.pages_read);
            assert_eq!(volume.sections, if has_summaries { 1 + matches } else { 4 }, "{stages}");
            let (sum, fields) = graph(&world, BY_STATUS, ALL, (0, 120)).await;
            assert_eq!((sum, fields.rows_from_columns), (left, plain_fields.rows_from_columns - 5 * matches));
            let (values, list) = apps(&world).await;
            assert_eq!((&*values, list.pages_read, list.sections), ("abc", 0, plain_list.sections), "{stages}");

            world.cancel_deletes();
            assert_eq!(graph(&world, VOLUME, ALL, (0, 120)).await.0, ROWS as usize);
        }
    }
}

#[tokio::test]
async fn a_query_searches_only_its_own_streams_and_times() {
    let world = world(true, u64::MAX).await;
    // No text filter helps this request.
    world.delete(&format!(r#"{ALL} !~ "[pq]""#), WINDOW, END);
    let (sum, narrow) = graph(&world, VOLUME, r#"{app="a"}"#, (10, 15)).await;
    let (_, wide) = graph(&world, VOLUME, ALL, (0, 120)).await;
    assert!(sum == 50 && narrow.pages_read > 0 && narrow.pages_read * 5 < wide.pages_read, "{narrow:?} {wide:?}");
}

#[tokio::test]
async fn lists_complete_a_bounded_search_one_after_another() {
    let world = world(true, 1).await;
    world.delete(&format!(r#"{ALL} |~ "[0-9]{{20}}""#), WINDOW, END);
    world.delete(r#"{app="b"} != "[""#, WINDOW, END);
    let mut costs = Vec::new();
    for _ in 0..24 {
        let (values, stats) = apps(&world).await;
        assert_eq!(values, "ac");
        costs.push(stats.pages_read);
    }
    assert!(costs[1] > costs[23] && costs[22] == costs[23], "{costs:?}");
    let (sum, stats) = graph(&world, VOLUME, r#"{app!="b"}"#, (0, 120)).await;
    assert_eq!((sum, stats.pages_read), (2400, 0));
}

#[tokio::test]
async fn a_list_omits_a_stream_whose_lines_around_the_range_are_deleted() {
    let rows = [("a", 5), ("b", 1), ("b", 9)].map(|(app, minute)| {
        (row(app, WINDOW + minute * MINUTE, minute as u64, &format!("user={app}")), vec![Location::Run(0, 0)])
    });
    let world = World::new(&rows).await;
    world.delete(&format!(r#"{ALL} |= "user=b""#), WINDOW, END);
    for _ in 0..2 {
        assert_eq!(apps_at(&world, WINDOW + 4 * MINUTE, WINDOW + 6 * MINUTE).await.0, "a");
    }
}

#[tokio::test]
async fn a_request_that_is_too_costly_fails_the_queries_of_its_rows_every_time() {
    let world = world(false, u64::MAX).await;
    let stages = r#"| line_format `{{repeat 1000000 "x"}}`"#.repeat(100);
    world.delete(&format!(r#"{{app="b"}} {stages}"#), WINDOW, END);
    for _ in 0..2 {
        let query = format!("sum(count_over_time({ALL}[2h]))");
        let task = pb::MetricTask { query, start_ns: END, end_ns: END, ..Default::default() };
        assert!(error(&world, Task::Metric(task)).await.1.contains("cannot be evaluated"));
        assert_eq!(graph(&world, VOLUME, r#"{app="a"}"#, (0, 120)).await.0, 1200);
    }
}

/// Requests with the numbers of their rows. As queries, some would select other rows.
const REQUESTS: [(&str, fn(i64) -> bool); 9] = [
    (r#"{app=~".+"} |= "bob""#, |i| LEAKS.contains(&i)),
    (r#"{app=~".+"} != "eve""#, |i| LEAKS.contains(&i) || i == BROKEN),
    (r#"{app=~".+"} | note="bob""#, |i| LEAKS.contains(&i)),
    (r#"{app=~".+"} | note!="eve" | pod="1""#, |i| i == 2001),
    (r#"{pod="0"} |= "00,""#, |i| i % 2 == 0 && (i % 5 == 0 || i % 100 == 0)),
    (r#"{app="c", pod="1"}"#, |i| i % 6 == 5),
    (r#"{app=~".+"} | json | ip=ip("::2")"#, |i| i == BROKEN),
    (r#"{app=~".+"} |= "bob" | drop app | json | app_extracted="x""#, |i| LEAKS.contains(&i)),
    (r#"{app=~".+"} |= "bob" | line_format `{{repeat 9999999 "x"}}` |= "absent""#, |i| LEAKS.contains(&i)),
];

#[tokio::test]
async fn queries_in_any_order_hide_exactly_the_rows_of_the_current_requests() {
    for seed in skald_effort::seeds(2 * REQUESTS.len() as u64) {
        let random = &mut Random::new(seed);
        let world = world(seed % 2 == 0, *random.pick(&[u64::MAX, 30_000, 1])).await;
        let mut pending = Vec::new();
        for step in 0..24 {
            if step == 16 {
                world.cancel_deletes();
                pending.clear();
            }
            if step % 8 == 0 {
                let (query, covers) = if step == 0 { REQUESTS[seed as usize / 2 % 9] } else { *random.pick(&REQUESTS) };
                let numbers = *random.pick(&[0, 0, 701])..*random.pick(&[ROWS, ROWS, 2002]);
                // Beyond some number, requests exclude no pages.
                for _ in 0..if seed % 7 == 6 { 40 } else { 1 } {
                    world.delete(query, WINDOW + numbers.start * 2 * SECOND, WINDOW + numbers.end * 2 * SECOND);
                }
                pending.push((covers, numbers));
            }
            let selectors: [(&str, fn(i64) -> bool); 4] =
                [(ALL, |_| true), (ALL, |_| true), (r#"{app="b"}"#, |i| i % 3 == 1), (r#"{pod="1"}"#, |i| i % 2 == 1)];
            let (selector, selects) = *random.pick(&selectors);
            let (from, to) = *random.pick(&[(0, 120), (0, 120), (20, 25), (24, 70), (60, 120)]);
            let is_deleted = |i| pending.iter().any(|(covers, numbers)| covers(i) && numbers.contains(&i));
            let expect = (from * 30..to * 30).filter(|&i| selects(i) && !is_deleted(i)).count();
            let found = match random.below(5) {
                0 => {
                    let (from_ns, to_ns) = (WINDOW + from * MINUTE, WINDOW + to * MINUTE);
                    let task =
                        pb::LogTask { query: selector.into(), from_ns, to_ns, limit: 5000, ..Default::default() };
                    lines(&world, task).await.len()
                }
                kind => {
                    let others = ["sum by (note) (count_over_time(X[1m]))", r#"sum(count_over_time(X |= "n" [1m]))"#];
                    let query = [VOLUME, BY_STATUS, others[0], others[1]][kind as usize - 1];
                    graph(&world, query, selector, (from, to)).await.0
                }
            };
            assert_eq!(found, expect, "seed {seed}, step {step}: {selector} from {from} to {to}");
        }
    }
}
