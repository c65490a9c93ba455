//! Cursors, exports, `top` and `context`, over the real evaluators.

use futures::StreamExt;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use skald_logql::{Budget, demoted};
use skald_logql_engine::eval::Picker;
use skald_wire::task::{LogTask, PickTask, TooLarge};

use super::*;

const LINES: usize = 240;
const STREAMS: usize = 3;

/// Line `n` is in stream `n % STREAMS`. Up to 40 share a timestamp, and the gaps reach from nanoseconds to a day.
fn time_of(n: usize) -> i64 {
    let offset = [0, 1, 90 * SECOND, 5 * HOUR, 30 * HOUR, 31 * HOUR + n as i64][n / 40];
    NOW - 40 * HOUR + offset
}

fn is_hit(n: usize) -> bool {
    [0, 13, 16, 22, 38].contains(&(n % 41))
}

fn took_ms(n: usize) -> usize {
    n * 77 % LINES * 10
}

pub(super) fn querier(task: &Task) -> Result<Outcome, RpcError> {
    with_arrivals(task, |n| n / STREAMS)
}

fn with_arrivals(task: &Task, arrival: impl Fn(usize) -> usize) -> Result<Outcome, RpcError> {
    with_arrived(task, |n| Some(arrival(n) as u64))
}

/// Answers from the lines that have an `arrival`.
pub(super) fn with_arrived(task: &Task, arrival: impl Fn(usize) -> Option<u64>) -> Result<Outcome, RpcError> {
    let (log, pick) = match task.clone() {
        Task::Log(log) => (LogTask::from(log), None),
        Task::Pick(task) => PickTask::try_from(task).map(|task| (task.log, Some(task.pick))).unwrap(),
        other => panic!("unexpected task {other:?}"),
    };
    let expr = skald_logql::parse_log_task(&log.query).unwrap();
    let mut rows = RowsBuilder::new();
    for n in (0..LINES).map(|n| n * 7 % LINES) {
        // The labels of the first stream are a subset of the others'.
        let labels = Labels::from_pairs([("app", "x"), ("pod", ["", "a.(", "b"][n % STREAMS])]);
        let line = format!("{n} hit={} took={:?}", is_hit(n), std::time::Duration::from_millis(took_ms(n) as u64));
        if demoted::may_match(&expr.matchers, &labels)
            && let Some(arrival) = arrival(n)
        {
            rows.push(&labels, Timestamp(time_of(n)), arrival, line.as_bytes(), []);
        }
    }
    let rows = rows.finish();
    let (start, end) = log.range;
    let params = LogParams { start, end, direction: log.direction, limit: log.limit as usize, interval_ns: 0 };
    let (entries, next_hash) = if let Some(pick) = pick {
        let mut picker = Picker::new(expr, pick, params, end, &Budget::unlimited()).unwrap();
        (0..rows.len()).step_by(20).for_each(|at| picker.push(&rows.slice(at..rows.len().min(at + 20))).unwrap());
        picker.finish().unwrap()
    } else {
        let mut evaluator = LogEvaluator::new(&expr, params).unwrap();
        evaluator.push(&rows).unwrap();
        (evaluator.finish(), None)
    };
    Ok(Outcome::Log(pb::LogOutcome { entries: entries.encode().into(), next_hash }))
}

fn uri(path: &str, stages: &str, more: &str) -> String {
    let stages = utf8_percent_encode(stages, NON_ALPHANUMERIC);
    format!("/loki/api/v1/{path}?query={{app=%22x%22}}{stages}&since=48h&{more}")
}

fn number(line: &str) -> usize {
    line.split(' ').next().unwrap().parse().unwrap()
}

/// Returns the numbers of the lines of all pages.
async fn paged(world: &World, stages: &str, more: &str) -> Vec<usize> {
    let headers = [("x-loki-response-encoding-flags", "categorize-labels")];
    let mut numbers = Vec::new();
    let mut next = Some("new".to_owned());
    while let Some(cursor) = next {
        let (status, body) =
            world.whole(&uri("query_range", stages, &format!("{more}&cursor={cursor}")), &headers).await;
        assert_eq!(status, 200, "{body}");
        let body: Value = serde_json::from_str(&body).unwrap();
        for stream in body["data"]["result"].as_array().unwrap() {
            numbers.extend(stream["values"].as_array().unwrap().iter().map(|entry| number(entry[1].as_str().unwrap())));
        }
        next = body["data"]["cursor"].as_str().map(str::to_owned);
    }
    numbers
}

async fn exported(world: &World, stages: &str, more: &str) -> Vec<usize> {
    let (status, body) = world.whole(&uri("export", stages, &format!("{more}&format=raw")), &[]).await;
    assert_eq!(status, 200, "{body}");
    body.lines().map(number).collect()
}

/// Returns the lines that `grep` prints for each stream.
fn grep(before: usize, after: usize) -> Vec<usize> {
    let mut lines: Vec<usize> = (0..LINES).collect();
    lines.retain(|&n| {
        let mut near = n.saturating_sub(after * STREAMS)..LINES.min(n + before * STREAMS + 1);
        near.any(|other| other % STREAMS == n % STREAMS && is_hit(other))
    });
    lines
}

#[tokio::test]
async fn pages_and_exports_have_each_line_once() {
    let world = World::new(Limits::default(), querier);
    for (stages, expect) in [
        ("", (0..LINES).collect()),
        ("|= `hit=true` | context 0", grep(0, 0)),
        ("|= `hit=true` | context after=2", grep(0, 2)),
        ("| logfmt | hit=`true` | context before=3 after=1 | drop app", grep(3, 1)),
    ] {
        for direction in ["direction=forward", "direction=backward"] {
            for limit in [2, 40] {
                let mut lines = paged(&world, stages, &format!("{direction}&limit={limit}")).await;
                lines.sort_unstable();
                assert_eq!(lines, expect, "{stages} {direction} {limit}");
            }
            let mut lines = exported(&world, stages, direction).await;
            if direction.ends_with("backward") {
                lines.reverse();
            }
            assert!((0..STREAMS).all(|stream| lines.iter().filter(|n| *n % STREAMS == stream).is_sorted()));
            lines.sort_unstable();
            assert_eq!(lines, expect, "{stages} {direction}");
        }
    }
    assert_eq!(exported(&world, "", "limit=130").await.len(), 130);
}

#[tokio::test]
async fn top_ranks_by_value_across_splits() {
    let world = World::new(Limits::default(), querier);
    let mut expect: Vec<usize> = (0..LINES).collect();
    expect.sort_by_key(|n| std::cmp::Reverse(took_ms(*n)));
    assert_eq!(paged(&world, "| logfmt | top 200 by took", "").await, expect[..200]);
    assert_eq!(paged(&world, "| logfmt | top 200 by took", "limit=3").await, expect[..3]);
    assert_eq!(exported(&world, "| logfmt | top 7 by took", "").await, expect[..7]);
    for (stages, expect) in [("| top 1 by took", "no line has a number"), ("| top 5001 by took", "(5001 > 5000)")] {
        let (_, body) = world.whole(&uri("query_range", stages, ""), &[]).await;
        assert!(body.contains(expect), "{body}");
    }
}

#[tokio::test]
async fn a_ranking_is_divided_only_where_it_is_too_large() {
    let expect = paged(&World::new(Limits::default(), querier), "| logfmt | top 50 by took", "").await;
    for (long_ns, bytes, tasks) in [(48 * HOUR, 0, 3..4), (3 * HOUR, 70 << 20, 25..50), (0, 1 << 40, 49..60)] {
        let calls = Arc::new(AtomicUsize::new(0));
        let counted = calls.clone();
        let world = World::new(Limits::default(), move |task| {
            counted.fetch_add(1, Ordering::Relaxed);
            match task {
                Task::Pick(pb::PickTask { log: Some(log), .. })
                    if log.bytes_max > 0 && log.to_ns - log.from_ns > long_ns =>
                {
                    Ok(Outcome::Shards(TooLarge::Bytes(bytes).into()))
                }
                _ => querier(task),
            }
        });
        assert_eq!(paged(&world, "| logfmt | top 50 by took", "").await, expect);
        assert!(tasks.contains(&calls.load(Ordering::Relaxed)), "{calls:?} tasks for {bytes} bytes");
    }
}

#[tokio::test]
async fn first_and_last_choose_the_same_lines_through_a_log_query() {
    let world = World::new(Limits::default(), querier);
    for order in ["first", "last"] {
        // The cuts lie between timestamps, among equal ones, and beyond all lines.
        for count in [1, 7, 40, 41, 80, 95, 240, 300] {
            for direction in ["forward", "backward"] {
                let uri = uri("export", &format!("| {order} {count}"), &format!("format=raw&direction={direction}"));
                let ranked = world.whole(&uri, &[(skald_http_formats::NO_OPTIMIZATIONS, "true")]).await;
                assert_eq!((ranked.0, ranked.1.lines().count()), (200, count.min(LINES)));
                assert_eq!(world.whole(&uri, &[]).await, ranked, "{uri}");
            }
        }
    }
    let without_picks = World::new(Limits::default(), |task| {
        assert!(matches!(task, Task::Log(_)), "{task:?}");
        querier(task)
    });
    assert_eq!(paged(&without_picks, "| last 2", "").await.len(), 2);
}

#[tokio::test]
async fn queriers_get_the_columns_of_a_plain_export() {
    for (stages, columns, expect) in [
        ("", "a.b,took", &["timestamp", "a_b", "took"][..]),
        ("", "took,__tenant_id__", &[]),
        ("| context 1", "took", &[]),
    ] {
        let world = World::new(Limits::default(), move |task| {
            assert!(!matches!(task, Task::Log(log) if log.columns != expect), "{task:?}");
            querier(task)
        });
        let (status, body) = world.whole(&uri("export", stages, &format!("columns={columns}")), &[]).await;
        assert_eq!((status, body.lines().count()), (200, 1 + LINES), "{body}");
    }
}

#[tokio::test]
async fn an_export_that_fails_says_why_and_is_aborted() {
    let world = World::new(Limits::default(), |task| match task {
        Task::Log(log) if log.to_ns == NOW => Err(RpcError::Invalid("broken".into())),
        _ => querier(task),
    });
    let request = Request::get(uri("export", "", "")).header("x-scope-orgid", "t").body(Body::empty()).unwrap();
    let response = world.frontend.router().oneshot(request).await.unwrap();
    let mut pieces: Vec<_> = response.into_body().into_data_stream().collect().await;
    assert!(pieces.pop().unwrap().is_err());
    let text = String::from_utf8(pieces.into_iter().flat_map(Result::unwrap).collect()).unwrap();
    let first = r#"{"labels":{"app":"x"},"line":"0 hit=true took=0ns","timestamp":"2023-11-13T06:00:00.000000000Z"}"#;
    assert!(text.contains(first), "{text}");
    assert!(text.ends_with("{\"error\":\"export failed: broken\"}\n"), "{text}");
    assert_eq!(world.get(&uri("export", "", "direction=backward"), &[]).await, (400, "broken".to_owned()));
}

#[tokio::test]
async fn an_export_shrinks_pages_that_are_too_large() {
    let world = World::new(Limits::default(), |task| match task {
        Task::Log(log) if log.limit > 1000 => Err(RpcError::Exhausted("out of memory".into())),
        _ => querier(task),
    });
    assert_eq!(exported(&world, "", "").await.len(), LINES);
}

#[tokio::test]
async fn retries_with_other_arrivals_do_not_move_a_cursor() {
    let calls = AtomicUsize::new(0);
    let world = World::new(Limits::default(), move |task| {
        let shift = 17 * calls.fetch_add(1, Ordering::Relaxed);
        with_arrivals(task, |n| (n + shift) % 40)
    });
    let mut lines = paged(&world, "", "limit=7").await;
    lines.sort_unstable();
    assert_eq!(lines, Vec::from_iter(0..LINES));
}
