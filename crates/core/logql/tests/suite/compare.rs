//! Compares the engine with the reference implementation on generated queries and data.

use std::{cell::RefCell, collections::BTreeMap};

use proptest::{
    prelude::*,
    test_runner::{RngSeed, TestError, TestRunner},
};
use skald_logql::{
    Expr, LogEntries, LogEntry, LogEvaluator, LogParams, MetricEvaluator, MetricExpr, MetricParams, MetricResult,
    QueryError, parse, syntax::ast::VectorOp,
};
use skald_model::{Direction, Labels, Rows, RowsBuilder, Timestamp};

use crate::{
    generate::{self, Choices, Coverage},
    raw_bytes,
    reference::{self, Line, LogRequest, Map, MetricRequest, Point, Row},
};

pub(crate) const SECOND: i64 = 1_000_000_000;

/// Random numbers that determine one case: the query, the data and the batch boundaries.
#[derive(Clone, Debug)]
pub(crate) struct Seed {
    pub(crate) query: Vec<u16>,
    pub(crate) rows: Vec<Vec<u16>>,
    pub(crate) cuts: Vec<u16>,
}

pub(crate) fn seeds() -> impl Strategy<Value = Seed> {
    let numbers = |least, most| prop::collection::vec(any::<u16>(), least..most);
    let rows = prop::collection::vec(numbers(30, 60), 0..48);
    (numbers(40, 120), rows, numbers(0, 4)).prop_map(|(query, rows, cuts)| Seed { query, rows, cuts })
}

/// Returns the number of cases in a run.
pub(crate) fn cases(normally: u32) -> u32 {
    if std::env::var_os("SKALD_TEST_LONG").is_some() { normally * 5 } else { normally }
}

/// Number of independent groups in a run, so that a failing run reports several shrunk differences.
const GROUPS: u32 = 10;

/// Returns the seed of a group. Groups have distinct seeds, which are reproducible if the run's seed is fixed.
fn seed_of(group: u32) -> RngSeed {
    match ProptestConfig::default().rng_seed {
        RngSeed::Fixed(seed) => RngSeed::Fixed(seed.wrapping_mul(GROUPS.into()).wrapping_add(group.into())),
        RngSeed::Random => RngSeed::Random,
    }
}

/// Runs generated cases. Failures are shrunk and reported.
pub(crate) fn run(count: u32, check: impl Fn(&Seed, &mut Coverage) -> Result<(), String>) -> Coverage {
    let coverage = RefCell::new(Coverage::default());
    let mut failures = Vec::new();
    for group in 0..GROUPS {
        let config = ProptestConfig {
            cases: count.div_ceil(GROUPS),
            rng_seed: seed_of(group),
            failure_persistence: None,
            max_shrink_iters: 20_000,
            ..ProptestConfig::default()
        };
        let result = TestRunner::new(config).run(&seeds(), |seed| {
            let mut seen = Coverage::default();
            let checked = check(&seed, &mut seen);
            coverage.borrow_mut().add(seen);
            checked.map_err(TestCaseError::fail)
        });
        failures.extend(result.err().map(|error| match error {
            TestError::Fail(reason, _) => reason.to_string(),
            TestError::Abort(reason) => format!("gave up: {reason}"),
        }));
    }
    assert!(failures.is_empty(), "{} groups of {GROUPS} fail\n\n{}", failures.len(), failures.join("\n\n"));
    coverage.into_inner()
}

pub(crate) fn labels(map: &Map) -> Labels {
    Labels::from_pairs(map.iter())
}

/// Splits rows into batches at `cuts`. Some cases first add so many metadata keys that the rows' own get no columns.
pub(crate) fn batches(rows: &[Row], cuts: &[u16]) -> Vec<Rows> {
    let mut builder = RowsBuilder::new();
    let first = cuts.first().map_or(0, |cut| usize::from(cut % 2));
    if first > 0 {
        let keys: Vec<String> = (0..100).map(|i| format!("other_key_{i}")).collect();
        builder.push(&Labels::empty(), Timestamp(0), 0, b"", keys.iter().map(|key| (key.as_str(), &b"x"[..])));
    }
    for row in rows {
        let values: Vec<(&str, Vec<u8>)> =
            row.metadata.iter().map(|(name, value)| (name.as_str(), raw_bytes::to_bytes(value))).collect();
        let metadata = values.iter().map(|(name, value)| (*name, value.as_slice()));
        let line = raw_bytes::to_bytes(&row.line);
        builder.push(&labels(&row.stream), Timestamp(row.time), row.arrival, &line, metadata);
    }
    let whole = builder.finish();
    let whole = whole.slice(first..whole.len());
    let mut ends: Vec<usize> = cuts.iter().map(|cut| usize::from(*cut) % (whole.len() + 1)).collect();
    ends.extend([0, whole.len()]);
    ends.sort_unstable();
    ends.windows(2).map(|pair| whole.slice(pair[0]..pair[1])).collect()
}

/// Formats rows in the notation of `tests/cases`.
pub(crate) fn show_rows(rows: &[Row]) -> String {
    let row = |row: &Row| {
        let metadata = if row.metadata.is_empty() { String::new() } else { format!("{} ", labels(&row.metadata)) };
        raw_bytes::escaped(&format!("row {} {metadata}{}ns | {}\n", labels(&row.stream), row.time, row.line))
    };
    rows.iter().map(row).collect()
}

/// Selects the matching streams as storage does, and clears the columns that were not requested.
pub(crate) fn selected(rows: &[Row], matchers: &[skald_logql::Matcher], lines: bool, metadata: bool) -> Vec<Row> {
    let is_selected = |row: &&Row| matchers.iter().all(|matcher| matcher.matches(&labels(&row.stream)));
    let mut rows: Vec<Row> = rows.iter().filter(is_selected).cloned().collect();
    for row in &mut rows {
        if !lines {
            row.line.clear();
        }
        if !metadata {
            row.metadata.clear();
        }
    }
    rows
}

fn map<'a>(labels: impl Iterator<Item = (&'a str, &'a str)>) -> Map {
    let value = |name: &str, value: &str| {
        // Error details are unspecified.
        if name == "__error_details__" { "*".to_owned() } else { value.to_owned() }
    };
    labels.map(|(n, v)| (n.to_owned(), value(n, v))).collect()
}

pub(crate) fn log_result(
    expr: &skald_logql::LogExpr,
    request: &LogRequest,
    batches: &[Rows],
) -> Result<Vec<Line>, QueryError> {
    let params = LogParams {
        start: Timestamp(request.start),
        end: Timestamp(request.end),
        direction: request.direction,
        limit: request.limit,
        interval_ns: request.interval,
    };
    let mut evaluator = LogEvaluator::new(expr, params)?;
    for batch in batches {
        evaluator.push(batch)?;
    }
    let line = |entry: LogEntry<'_>| Line {
        labels: map(entry.labels()),
        stream: map(entry.stream().iter()),
        metadata: map(entry.structured_metadata()),
        parsed: map(entry.parsed()),
        time: entry.timestamp().0,
        text: raw_bytes::from_bytes(entry.line()),
    };
    let answer = evaluator.finish();
    let lines = |answer: &LogEntries| answer.iter().map(line).collect::<Vec<Line>>();
    let decoded = LogEntries::decode(&answer.encode().into()).expect("encoded entries decode");
    assert_eq!(lines(&decoded), lines(&answer));
    Ok(lines(&answer))
}

/// Groups lines by the labels of their result stream, keeping their order.
fn grouped(lines: &[Line]) -> BTreeMap<(Map, Map), Vec<Line>> {
    let mut groups: BTreeMap<(Map, Map), Vec<Line>> = BTreeMap::new();
    for line in lines {
        groups.entry((line.labels.clone(), line.stream.clone())).or_default().push(line.clone());
    }
    for ((labels, _), lines) in &mut groups {
        // Masking the details has merged groups that differed only in them.
        if labels.contains_key("__error_details__") {
            lines.sort_by(|a, b| (a.time, &a.text).cmp(&(b.time, &b.text)));
        }
    }
    groups
}

fn check_log(seed: &Seed, coverage: &mut Coverage) -> Result<(), String> {
    check_log_with(seed, coverage, &|_| ())
}

/// A change to a generated pipeline.
type Change<'a> = &'a dyn Fn(&mut skald_logql::LogExpr);

pub(crate) fn check_log_with(seed: &Seed, coverage: &mut Coverage, change: Change<'_>) -> Result<(), String> {
    let rows = generate::rows(&seed.rows, coverage);
    let mut choices = Choices::new(&seed.query, coverage);
    let start = choices.pick(&[0, 0, 10, 30, -10]) * SECOND;
    let end = start + choices.pick(&[100, 100, 30, 10, 0]) * SECOND;
    let direction = choices.pick(&[Direction::Forward, Direction::Backward]);
    let limit = choices.pick(&[1000, 1000, 5, 2, 1]);
    let interval = choices.pick(&[0, 0, 0, 10, 2]) * SECOND;
    let request = LogRequest { start, end, direction, limit, interval };
    choices.note(if direction == Direction::Forward { "forward" } else { "backward" });
    if limit < 1000 {
        choices.note("limit");
    }
    if interval > 0 {
        choices.note("interval");
    }
    if start == end {
        choices.note("one instant");
    }
    let mut log = generate::log(&mut choices, 6);
    change(&mut log);
    let text = Expr::Log(log.clone()).to_string();
    let Expr::Log(parsed) = parse(&text).map_err(|error| format!("{text}\n{error}"))? else {
        return Err(format!("{text}\nreads back as a metric query"));
    };
    let expect = reference::log(&log, &request, &rows);
    if expect.is_empty() {
        choices.note("nothing found");
    }
    let batches = batches(&selected(&rows, &log.matchers, true, true), &seed.cuts);
    let got = log_result(&parsed, &request, &batches).map_err(|error| format!("{text}\n{error}"))?;
    let (expect, got) = (grouped(&expect), grouped(&got));
    if expect == got {
        return Ok(());
    }
    Err(format!("{}{text}\n{request:?}\nexpected {expect:?}\ngot      {got:?}", show_rows(&rows)))
}

#[test]
fn log_queries_agree_with_the_reference() {
    run(cases(2_000), check_log).assert_log();
}

/// Evaluates a metric query with the engine.
pub(crate) fn metric_result(
    expr: &MetricExpr,
    request: &MetricRequest,
    rows: &[Row],
    cuts: &[u16],
) -> Result<Vec<Point>, QueryError> {
    let params = MetricParams {
        start: Timestamp(request.start),
        end: Timestamp(request.end),
        step_ns: request.step,
        max_series: 10_000,
    };
    let mut evaluator = MetricEvaluator::new(&Expr::Metric(expr.clone()), params)?;
    for need in evaluator.needs().to_vec() {
        let rows = selected(rows, &need.selector.matchers, need.needs_lines, need.needs_metadata);
        for batch in batches(&rows, cuts) {
            evaluator.push(need.index, &batch)?;
        }
    }
    Ok(points(evaluator.finish()?, request))
}

pub(crate) fn points(result: MetricResult, request: &MetricRequest) -> Vec<Point> {
    match result {
        MetricResult::Scalar { value, .. } => vec![Point { labels: Map::new(), time: request.start, value }],
        MetricResult::Vector(samples) => samples
            .iter()
            .map(|s| Point { labels: map(s.labels.iter()), time: request.start, value: s.value })
            .collect(),
        MetricResult::Matrix(series) => {
            let point = |labels: &Labels, (ms, value): &(i64, f64)| Point {
                labels: map(labels.iter()),
                time: ms * 1_000_000,
                value: *value,
            };
            series.iter().flat_map(|s| s.points.iter().map(|p| point(&s.labels, p)).collect::<Vec<_>>()).collect()
        }
    }
}

/// Returns whether two values are equal, up to the rounding error of a different summation order.
pub(crate) fn near(a: f64, b: f64) -> bool {
    a == b || (a.is_nan() && b.is_nan()) || (a - b).abs() <= 1e-9 * a.abs().max(b.abs()) + 1e-12
}

pub(crate) fn same(expect: &[Point], got: &[Point]) -> bool {
    let sorted = |points: &[Point]| {
        let mut points = points.to_vec();
        points.sort_by(|a, b| (&a.labels, a.time).cmp(&(&b.labels, b.time)).then(a.value.total_cmp(&b.value)));
        points
    };
    let (expect, got) = (sorted(expect), sorted(got));
    let equal = |(a, b): (&Point, &Point)| a.labels == b.labels && a.time == b.time && near(a.value, b.value);
    expect.len() == got.len() && expect.iter().zip(&got).all(equal)
}

/// Generates the time range and step of a query.
pub(crate) fn request(choices: &mut Choices<'_>) -> MetricRequest {
    let start = choices.pick(&[45, 30, 60, 45, 30, 10, 0]) * SECOND;
    if choices.once_in(3) {
        choices.note("instant");
        return MetricRequest { start, end: start, step: 0, lenient: false };
    }
    choices.note("range query");
    let step = choices.pick(&[10, 5, 30, 1, 7]) * SECOND;
    let end = start + choices.pick(&[30, 10, 60, 0, 3]) * SECOND;
    MetricRequest { start, end, step, lenient: false }
}

/// Generates a request and an expression.
pub(crate) fn metric_query(choices: &mut Choices<'_>) -> (MetricRequest, MetricExpr) {
    let request = request(choices);
    let depth = choices.below(4);
    let expr = generate::metric(choices, depth, false);
    expr.for_each_range(&mut |range| {
        if request.step > range.range.range_ns {
            choices.note("step larger than range");
        }
        if request.end - request.start < range.range.range_ns {
            choices.note("range larger than query");
        }
    });
    (request, expr)
}

fn check_metric(seed: &Seed, coverage: &mut Coverage) -> Result<(), String> {
    check_metric_with(seed, coverage, &|_| ())
}

pub(crate) fn check_metric_with(seed: &Seed, coverage: &mut Coverage, change: Change<'_>) -> Result<(), String> {
    let rows = generate::rows(&seed.rows, coverage);
    let (request, mut expr) = metric_query(&mut Choices::new(&seed.query, coverage));
    expr.for_each_range_mut(&mut |range| change(&mut range.range.selector));
    let text = Expr::Metric(expr.clone()).to_string();
    let Expr::Metric(parsed) = parse(&text).map_err(|error| format!("{text}\n{error}"))? else {
        return Err(format!("{text}\nreads back as a log query"));
    };
    let expect = reference::metric(&expr, &request, &rows);
    match &expect {
        Ok(points) if points.is_empty() => coverage.note("nothing found"),
        Ok(_) => {}
        Err(_) => coverage.note("rejected"),
    }
    let got = metric_result(&parsed, &request, &rows, &seed.cuts);
    let agrees = |expect: &Result<Vec<Point>, Vec<String>>| match (expect, &got) {
        (Ok(expect), Ok(got)) => same(expect, got) && in_order(&expr, &request, got),
        (Err(errors), Err(got)) => errors.iter().any(|error| got.to_string().starts_with(error)),
        _ => false,
    };
    // A parser may stop once it has all requested labels, and so miss a later syntax error in the line.
    let lenient = || reference::metric(&expr, &MetricRequest { lenient: true, ..request }, &rows);
    let agree = agrees(&expect) || (expect.is_err() && agrees(&lenient()));
    if agree {
        return Ok(());
    }
    let got = got.map_err(|error| error.to_string());
    Err(format!("{}{text}\n{request:?}\nexpected {expect:?}\ngot      {got:?}", show_rows(&rows)))
}

/// Checks the order of an instant `sort` or `sort_desc` result. NaN comes last.
fn in_order(expr: &MetricExpr, request: &MetricRequest, got: &[Point]) -> bool {
    let MetricExpr::Vector(vector) = expr else { return true };
    let values: Vec<f64> = got.iter().map(|point| point.value).collect();
    let ordered = |pair: &[f64]| match vector.op {
        _ if pair[1].is_nan() => true,
        VectorOp::Sort => pair[0] <= pair[1],
        VectorOp::SortDesc => pair[0] >= pair[1],
        _ => true,
    };
    request.step > 0 || values.windows(2).all(ordered) || !matches!(vector.op, VectorOp::Sort | VectorOp::SortDesc)
}

#[test]
fn metric_queries_agree_with_the_reference() {
    run(cases(3_000), check_metric).assert_metric();
}
