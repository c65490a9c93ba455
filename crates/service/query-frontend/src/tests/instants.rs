//! Instant queries over long ranges, and the results cache.

use skald_logql_engine::{MetricEvaluator, MetricParams};

use super::*;

const MINUTE: i64 = 60 * SECOND;

/// Evaluates `task` over a line of one of five paths every ten minutes, some of them on the borders of hours. Returns
/// its outcome and the number of lines in its range.
pub(super) fn evaluate(task: &pb::MetricTask) -> (Outcome, usize) {
    let expr = skald_logql::parse_task(&task.query).unwrap();
    let (start, end) = (Timestamp(task.start_ns), Timestamp(task.end_ns));
    let params = MetricParams { start, end, step_ns: task.step_ns, max_series: usize::MAX };
    let mut evaluator = MetricEvaluator::new(&expr, params).unwrap();
    let mut read = 0;
    for need in evaluator.needs().to_vec() {
        let mut rows = RowsBuilder::new();
        for number in (0..2000i64).rev() {
            let at = Timestamp(NOW - number * 10 * MINUTE);
            let line = format!("path=p{} ms={}", number * number % 11 % 5, number * 7 % 101);
            if (need.from..need.to).contains(&at) {
                rows.push(&Labels::from_pairs([("app", "x")]), at, 0, line.as_bytes(), []);
                read += 1;
            }
        }
        evaluator.push(need.index, &rows.finish()).unwrap();
    }
    let series = evaluator.finish().unwrap().into_series().into_iter();
    let series = series.map(|series| pb::MetricSeries::new(&series.labels, series.points)).collect();
    (Outcome::Metric(pb::MetricOutcome { scalar: false, series }), read)
}

/// A world whose querier counts the lines that it has `read`, and stamps all times with `fingerprint`.
pub(super) fn world(limits: Limits, read: Arc<AtomicUsize>, fingerprint: Arc<AtomicUsize>) -> World {
    World::new(limits, move |task| {
        let (outcome, lines) = match task {
            Task::Metric(task) => evaluate(task),
            Task::Leaf(leaf) => evaluate(leaf.metric.as_ref().unwrap()),
            Task::Freshness(task) => {
                let fingerprint = fingerprint.load(Ordering::Relaxed) as u64;
                let stamps = vec![pb::Stamp {
                    from_ns: task.from_ns,
                    to_ns: task.to_ns,
                    fingerprint,
                    is_sum: false,
                    has_arrivals: Some(false),
                }];
                (
                    Outcome::Freshness(pb::FreshnessOutcome {
                        stamps: Some(pb::Stamps { stamps }),
                        ..Default::default()
                    }),
                    0,
                )
            }
            other => panic!("unexpected task {other:?}"),
        };
        read.fetch_add(lines, Ordering::Relaxed);
        Ok(outcome)
    })
}

pub(super) fn uri(query: &str, time_ns: i64) -> String {
    let query = query.replace('L', "{app=\"x\"} | logfmt");
    let encoded: String = query.bytes().map(|byte| format!("%{byte:02x}")).collect();
    format!("/loki/api/v1/query?query={encoded}&time={time_ns}")
}

#[tokio::test]
async fn a_later_instant_reads_only_the_ends_of_its_range() {
    // The query, and the most lines that its repetition may read.
    for (query, read_max) in [
        ("topk(2, sum by (path) (count_over_time(L [23h])))", 2),
        ("sum by (path) (count_over_time(L [6h] offset 95m))", 2),
        ("rate(L | keep path [23h])", 2),
        ("bytes_rate(L | keep path [10d])", 2),
        ("rate(L | keep path, ms | unwrap ms [23h])", 2),
        ("min(min_over_time(L | unwrap ms [5h]))", 2),
        ("max_over_time(L | unwrap ms [23h]) by (path)", 2),
        ("sum(count_over_time(L [30m])) / sum(count_over_time(L [23h]))", 4),
        ("avg_over_time(L | unwrap ms [23h]) by (path)", 138),
    ] {
        let (read, fingerprint) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(1)));
        let world = world(Limits::default(), read.clone(), fingerprint.clone());
        let ask = async |time_ns: i64| {
            let expected = world.get(&uri(query, time_ns), &[("cache-control", "no-cache")]).await;
            assert!(expected.0 == 200 && expected.1.contains("\"value\""), "{query}: {expected:?}");
            let whole = read.swap(0, Ordering::Relaxed);
            assert_eq!(world.get(&uri(query, time_ns), &[]).await, expected, "{query} at {time_ns}");
            (read.swap(0, Ordering::Relaxed), whole)
        };
        let (first, whole) = ask(NOW - HOUR).await;
        assert_eq!(first, whole, "{query}: each line is read once");
        // The start of the range now cuts a long part, whose shorter parts are computed once.
        ask(NOW - HOUR + 1).await;
        for later_ns in [0, 2, 11 * MINUTE + 123_456_789] {
            let (again, _) = ask(NOW - HOUR + later_ns).await;
            assert!(again <= read_max, "{query}: {again} lines after {later_ns} ns");
        }
        fingerprint.store(2, Ordering::Relaxed);
        assert_eq!(ask(NOW - HOUR).await, (whole, whole), "{query}: changed lines are read again");
    }
}

#[tokio::test]
async fn the_series_limit_applies_to_the_result_and_not_to_its_parts() {
    let world = world(
        Limits { max_query_series: 2, max_instant_query_series: 2, ..Limits::default() },
        Arc::default(),
        Arc::default(),
    );
    for _ in 0..2 {
        let (status, body) = world.get(&uri("topk(2, sum by (path) (count_over_time(L [23h])))", NOW), &[]).await;
        assert_eq!((status, body.matches("\"value\"").count()), (200, 2), "{body}");
        let (status, body) = world.get(&uri("sum by (path) (count_over_time(L [23h]))", NOW), &[]).await;
        assert!(status == 400 && body.contains("maximum number of series (2)"), "{body}");
    }
}

#[tokio::test]
async fn only_parts_have_ranges_finer_than_a_millisecond() {
    let world = world(Limits::default(), Arc::default(), Arc::default());
    let (status, body) = world.get(&uri("sum(count_over_time(L [23h]))", NOW - 1), &[]).await;
    assert!(status == 200 && body.contains("\"138\""), "{body}");
    let (status, body) = world.get(&uri("sum(count_over_time(L [1.5s]))", NOW), &[]).await;
    assert!(status == 400 && body.contains("unknown unit"), "a user's range is whole milliseconds: {body}");
}

#[tokio::test]
async fn a_refreshed_graph_of_a_long_range_reads_only_its_new_lines() {
    let read = Arc::new(AtomicUsize::new(0));
    let world = world(Limits::default(), read.clone(), Arc::default());
    let mut reads = Vec::new();
    for end_ns in (0..4).map(|refresh| NOW - HOUR + refresh * 10 * MINUTE) {
        let uri = uri("sum by (path) (rate(L [6h]))", 0).replace("/query?", "/query_range?");
        let uri = format!("{uri}&start={}&end={end_ns}&step=300", end_ns - HOUR);
        let expected = world.get(&uri, &[("cache-control", "no-cache")]).await;
        assert!(expected.0 == 200 && expected.1.contains("\"values\""), "{expected:?}");
        read.store(0, Ordering::Relaxed);
        assert_eq!(world.get(&uri, &[]).await, expected);
        reads.push(read.load(Ordering::Relaxed));
    }
    assert_eq!(reads[2..], [1, 1], "the first refresh computes the parts: {reads:?}");
}

#[tokio::test]
async fn a_query_runs_whole_if_its_parts_or_stamps_are_refused() {
    let too_large = skald_logql::QueryError::Memory { limit: 1 }.to_string();
    // The refusal, and whether the next request tries parts again.
    for (status, message, tries_again) in [(400, too_large, false), (429, "no memory".to_owned(), true)] {
        let refusals = Arc::new(AtomicUsize::new(0));
        let counter = refusals.clone();
        let world = World::new(Limits::default(), move |task| match task {
            Task::Metric(task) if task.step_ns == 0 => Ok(evaluate(task).0),
            _ => {
                counter.fetch_add(1, Ordering::Relaxed);
                Ok(Outcome::Error(pb::TaskError { status, message: message.clone(), ..Default::default() }))
            }
        });
        for tries in [true, tries_again] {
            let (status, body) = world.get(&uri("sum(count_over_time(L [23h]))", NOW - 1), &[]).await;
            assert!(status == 200 && body.contains("\"138\""), "{body}");
            assert_eq!(refusals.swap(0, Ordering::Relaxed) > 0, tries);
        }
    }
}
