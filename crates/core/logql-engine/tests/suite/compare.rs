//! Compares the engine with the reference implementation on generated queries and data.

use std::cell::RefCell;

use proptest::{
    prelude::*,
    test_runner::{RngSeed, TestError, TestRunner},
};
use skald_logql::{Expr, MetricExpr, QueryError, parse, parse_stored, syntax::ast::VectorOp};
use skald_logql_engine::{LogEntries, LogEvaluator, LogParams, MetricEvaluator, MetricParams, MetricResult};
use skald_logql_oracle::{
    generate::{self, Choices, Coverage, Queries},
    raw_bytes,
    reference::{self, Line, LogRequest, Map, MetricRequest, Point, Row},
    results::{grouped, lines, map, same},
};
use skald_model::{Labels, Rows, RowsBuilder, Timestamp};

pub(crate) use skald_logql_oracle::SECOND;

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
    (numbers(150, 400), rows, numbers(0, 4)).prop_map(|(query, rows, cuts)| Seed { query, rows, cuts })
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
    let answer = evaluator.finish();
    let decoded = LogEntries::decode(&answer.encode().into()).expect("encoded entries decode");
    assert_eq!(lines(&decoded), lines(&answer));
    Ok(lines(&answer))
}

fn check_log(seed: &Seed, coverage: &mut Coverage) -> Result<(), String> {
    let rows = generate::rows(&seed.rows, coverage);
    let mut choices = Choices::new(&seed.query, coverage);
    let (request, mut log) = Queries::over(&rows).log(&mut choices);
    // The reference applies an early check for errors to later comparisons, and the parser must repeat it after them.
    if seed.query.first().is_some_and(|number| number.is_multiple_of(4)) {
        log.stages.splice(..0, parse_stored(r#"{} | __error__="""#).unwrap().stages);
    }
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
    run(cases(3_500), check_log).assert_log();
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

fn check_metric(seed: &Seed, coverage: &mut Coverage) -> Result<(), String> {
    let rows = generate::rows(&seed.rows, coverage);
    let (request, expr) = Queries::over(&rows).metric(&mut Choices::new(&seed.query, coverage));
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
    run(cases(3_600), check_metric).assert_metric();
}
