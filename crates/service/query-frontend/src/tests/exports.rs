//! The pages of exports: their number, and how they react to scarce memory.

use futures::StreamExt;
use skald_logql::Budget;
use skald_logql_engine::eval::Picker;
use skald_wire::task::{LogTask, PickTask};

use super::*;

/// Midnight.
const START: i64 = NOW - 46 * HOUR;

/// Returns a querier with one line for each timestamp and text. Like a real one, it fails beyond `bytes_max`.
fn querier(lines: Vec<(i64, String)>, bytes_max: usize) -> impl Fn(&Task) -> Result<Outcome, RpcError> {
    let (mut rows, labels) = (RowsBuilder::new(), Labels::from_pairs([("app", "x")]));
    for ((time, text), arrival) in lines.iter().zip(0..) {
        rows.push(&labels, Timestamp(*time), arrival, text.as_bytes(), []);
    }
    let rows = rows.finish();
    move |task| {
        let (log, pick) = match task.clone() {
            Task::Log(log) => (LogTask::from(log), None),
            Task::Pick(task) => PickTask::try_from(task).map(|task| (task.log, Some(task.pick))).unwrap(),
            other => panic!("unexpected task {other:?}"),
        };
        let (expr, (start, end)) = (skald_logql::parse_log_selector(&log.query).unwrap(), log.range);
        let params = LogParams { start, end, direction: log.direction, limit: log.limit as usize, interval_ns: 0 };
        let (entries, next_hash) = if let Some(pick) = pick {
            let mut picker = Picker::new(expr, pick, params, end, &Budget::unlimited()).unwrap();
            picker.push(&rows).unwrap();
            picker.finish().unwrap()
        } else {
            let mut evaluator = LogEvaluator::new(&expr, params).unwrap();
            evaluator.push(&rows).unwrap();
            (evaluator.finish(), None)
        };
        let entries = entries.encode();
        if entries.len() > bytes_max {
            let message = "the query needs too much memory (max_query_memory)".to_owned();
            return Ok(Outcome::Error(pb::TaskError { status: 400, message, ..Default::default() }));
        }
        Ok(Outcome::Log(pb::LogOutcome { entries: entries.into(), next_hash }))
    }
}

/// Returns `count` lines of `bytes`, two for each timestamp, over `length_ns`.
fn even(count: i64, bytes: usize, length_ns: i64) -> Vec<(i64, String)> {
    (0..count).map(|n| (START + length_ns / count * (n / 2 * 2), format!("{n:<7}{}", "x".repeat(bytes)))).collect()
}

async fn begin(world: &World, more: &str) -> axum::body::BodyDataStream {
    let uri = format!("/loki/api/v1/export?format=raw&start={START}&end={NOW}&query={{app=%22x%22}}{more}");
    let request = Request::get(uri).header("x-scope-orgid", "t").body(Body::empty()).unwrap();
    world.frontend.router().oneshot(request).await.unwrap().into_body().into_data_stream()
}

async fn rest(body: axum::body::BodyDataStream) -> String {
    String::from_utf8(body.map(Result::unwrap).collect::<Vec<_>>().await.concat()).unwrap()
}

fn has(text: &str, lines: &[(i64, String)]) -> bool {
    text.lines().eq(lines.iter().map(|(_, text)| text))
}

#[tokio::test]
async fn a_running_export_cannot_be_refused_even_if_its_first_page_needed_no_place() {
    let lines = even(1000, 10, 2 * HOUR);
    let world = World::new(Limits::default(), querier(lines.clone(), usize::MAX));
    world.scheduler.has_places.store(false, Ordering::Relaxed);
    assert!(has(&rest(begin(&world, "").await).await, &lines));
    let tickets = world.scheduler.tickets.lock();
    let have_begun: Vec<_> = tickets.iter().map(|ticket| ticket.unwrap().has_begun).collect();
    assert!(have_begun.len() > 1 && !have_begun[0] && !have_begun[1..].contains(&false), "{have_begun:?}");
}

#[tokio::test]
async fn a_window_that_fits_is_read_at_most_three_times() {
    let limits = Limits { max_query_memory: ByteSize::mib(4), ..Limits::default() };
    // The length of a window, the time that has lines, and their number. A page holds 2000.
    for (window_ns, length_ns, count) in [
        (2 * HOUR, 2 * HOUR, 3600),
        (2 * HOUR, 12 * HOUR, 9000),
        (24 * HOUR, 24 * HOUR, 1800),
        (24 * HOUR, 46 * HOUR, 3600),
    ] {
        for more in ["", "&direction=backward", "|=%22x%22", "|=%22x%22&direction=backward"] {
            let mut lines = even(count, 970, length_ns);
            let times: Vec<i64> = lines.iter().map(|(time, _)| *time).collect();
            let world = World::new(limits.clone(), querier(lines.clone(), usize::MAX));
            let is_backward = more.contains("backward");
            if is_backward {
                lines.reverse();
            }
            assert!(has(&rest(begin(&world, more).await).await, &lines), "{length_ns} {more}");
            let mut reads = std::collections::BTreeMap::<i64, usize>::new();
            for task in world.take_tasks() {
                let Task::Log(task) = task else { panic!("{task:?}") };
                let mut read: Vec<i64> =
                    times.iter().copied().filter(|at| (task.from_ns..task.to_ns).contains(at)).collect();
                if is_backward {
                    read.reverse();
                }
                read.truncate(task.limit as usize);
                read.dedup_by_key(|time| *time / window_ns);
                read.iter().for_each(|time| *reads.entry(time / window_ns).or_default() += 1);
            }
            assert!(reads.values().all(|reads| *reads <= 3), "{window_ns} {length_ns} {more}: {reads:?}");
        }
    }
}

#[tokio::test]
async fn pages_shrink_to_the_memory_of_the_querier() {
    let mut growing = even(1000, 10, HOUR);
    growing[900..].iter_mut().for_each(|(_, text)| *text += &"x".repeat(10_000));
    for lines in [even(3000, 100, HOUR), even(40, 10_000, HOUR), growing] {
        let world = World::new(Limits::default(), querier(lines.clone(), 50_000));
        assert!(has(&rest(begin(&world, "").await).await, &lines), "{}", lines.len());
    }
    let world = World::new(Limits::default(), querier(even(2, 100, HOUR), 50));
    assert_eq!(world.get(&format!("/loki/api/v1/export?start={START}&query={{app=%22x%22}}"), &[]).await.0, 400);
}

#[tokio::test]
async fn a_slow_client_gives_its_memory_to_others_and_misses_nothing() {
    let lines = even(12_000, 1000, HOUR);
    for (more, count) in [("", 12_000), ("&limit=11002", 11_002)] {
        let world = World::new(Limits::default(), querier(lines.clone(), usize::MAX));
        let mut body = begin(&world, more).await;
        let mut text = Vec::new();
        while text.len() < 1 << 20 {
            text.extend(body.next().await.unwrap().unwrap());
        }
        assert!(world.memory.reserved(Part::Queries) > 10 << 20);
        world.take_tasks();
        world.memory.observe(u64::MAX);
        world.memory.observe(0);
        assert!(has(&(String::from_utf8(text).unwrap() + &rest(body).await), &lines[..count]), "{more}");
        let reads_again = |task: &Task| matches!(task, Task::Log(task) if task.from_ns < START + HOUR / 2);
        assert!(world.take_tasks().iter().any(reads_again), "{more}");
    }
}

/// Stored rows arrive stream by stream, so the evaluator keeps displacing lines. With large limits it does so lazily.
#[test]
fn a_large_page_has_the_first_lines_of_all_streams() {
    const STREAMS: i64 = 50;
    let (start, end, limit) = (Timestamp::MIN, Timestamp::MAX, 12_000);
    let params = LogParams { start, end, direction: Direction::Forward, limit, interval_ns: 0 };
    let evaluator = LogEvaluator::new(&skald_logql::parse_log_selector("{pod=~`.+`}").unwrap(), params).unwrap();
    // Twice the size of the result.
    let mut evaluator = evaluator.with_budget(&Budget::new(2 * 1572 * limit as u64));
    for pod in 0..STREAMS {
        let (mut rows, labels) = (RowsBuilder::new(), Labels::from_pairs([("pod", pod.to_string())]));
        for time in (pod..1000 * STREAMS).step_by(STREAMS as usize) {
            rows.push(&labels, Timestamp(time), 0, &[b'x'; 1500], []);
        }
        evaluator.push(&rows.finish()).unwrap();
    }
    assert!(evaluator.finish().iter().map(|entry| entry.timestamp().0).eq(0..limit as i64));
}

#[tokio::test]
async fn a_metric_query_is_exported_as_a_table() {
    let limits = Limits { max_query_lookback: Period::days(30), ..Limits::default() };
    let world = instants::world(limits, Arc::default(), Arc::default());
    let uri = |more: &str| {
        let query = "sum%20by%20(path)%20(count_over_time({app=%22x%22}|logfmt|path=%22p0%22[10m]))/3";
        format!("/loki/api/v1/export?query={query}&{more}")
    };
    // As in `query_range`, the samples lie on multiples of the step.
    let steps = format!("start={}&end={NOW}&step=110m", NOW - 110 * 60 * SECOND);
    let csv = "\"timestamp\",\"path\",\"value\"\r\n2023-11-14T19:00:00.000000000Z,\"p0\",0.3333333333333333\r\n\
               2023-11-14T20:50:00.000000000Z,\"p0\",0.3333333333333333\r\n";
    let as_csv = uri(&format!("{steps}&format=csv"));
    assert_eq!(world.whole(&as_csv, &[]).await, (200, csv.to_owned()));
    assert_eq!(world.header(&as_csv, &[], "content-type").await.1, "text/csv; charset=utf-8");
    let object = r#"{"timestamp":"2023-11-14T22:00:00.000000000Z","path":"p0","value":"0.3333333333333333"}"#;
    assert_eq!(world.whole(&uri(&format!("time={NOW}")), &[]).await, (200, format!("{object}\n")));
    let early = NOW - 31 * 24 * HOUR;
    for (more, reason) in [
        ("format=raw".to_owned(), "csv or jsonl"),
        ("columns=path".to_owned(), "without columns"),
        (format!("time={early}"), "max_query_lookback"),
        (format!("start={early}&end={}", early + 48 * HOUR), "max_query_lookback"),
    ] {
        let (status, body) = world.whole(&uri(&more), &[]).await;
        assert!(status == 400 && body.contains(reason), "{more}: {status} {body}");
    }
}
