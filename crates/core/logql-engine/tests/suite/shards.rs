//! Checks that evaluation split by stream shard or by time agrees with unsplit evaluation.

use skald_logql::{Budget, Expr, MetricExpr, Optimizations, QueryError, parse};
use skald_logql_engine::{
    EncodedSeries, MetricEvaluator, MetricParams, MetricResult,
    distribute::{Distribution, Leaf, Merge},
};
use skald_logql_oracle::{
    generate::{self, Choices, Coverage, Queries},
    reference::{Map, MetricRequest, Point, Row},
    results::same,
};
use skald_model::{Labels, Timestamp};

use crate::compare::{SECOND, Seed, batches, cases, labels, metric_result, points, run, selected, show_rows};

/// Returns the coverage name of a merge strategy. Every strategy must be exercised.
fn name(merge: Merge) -> &'static str {
    match merge {
        Merge::Sum => "merged: sum",
        Merge::Min => "merged: min",
        Merge::Max => "merged: max",
        Merge::Everywhere => "merged: everywhere",
        Merge::Disjoint => "merged: disjoint",
        Merge::Unsharded => "merged: whole",
    }
}

fn params(request: &MetricRequest) -> MetricParams {
    MetricParams {
        start: Timestamp(request.start),
        end: Timestamp(request.end),
        step_ns: request.step,
        max_series: 10_000,
    }
}

fn evaluate_leaf(leaf: &Leaf, request: &MetricRequest, rows: &[Row]) -> Result<Vec<EncodedSeries>, QueryError> {
    let kept = leaf.kept.as_deref();
    let mut evaluator =
        MetricEvaluator::of_leaf(&Expr::Metric(leaf.expr.clone()), kept, params(request), Optimizations::On)?;
    for need in evaluator.needs().to_vec() {
        let rows = selected(rows, &need.selector.matchers, need.needs_lines, need.needs_metadata);
        for batch in batches(&rows, &[]) {
            evaluator.push(need.index, &batch)?;
        }
    }
    evaluator.finish_leaf()
}

/// Evaluates as a frontend does: each leaf per shard, then unsharded if the shards' results overlap.
fn distributed(
    expr: &MetricExpr,
    request: &MetricRequest,
    rows: &[Row],
    shards: usize,
    coverage: &mut Coverage,
) -> Result<MetricResult, QueryError> {
    let distribution = Distribution::of(expr);
    let mut merged = Vec::new();
    for (i, leaf) in distribution.leaves().iter().enumerate() {
        coverage.note(name(leaf.merge));
        let shard_of = |row: &Row| labels(&row.stream).hash64() as usize % shards;
        let shard = |shard: usize| {
            let rows: Vec<Row> = rows.iter().filter(|row| shard_of(row) == shard).cloned().collect();
            evaluate_leaf(leaf, request, &rows)
        };
        let whole = || Ok::<_, QueryError>(vec![evaluate_leaf(leaf, request, rows)?]);
        let parts =
            if leaf.merge == Merge::Unsharded { whole()? } else { (0..shards).map(shard).collect::<Result<_, _>>()? };
        let answer = match distribution.merge(i, &params(request), parts)? {
            Some(answer) => answer,
            None => {
                coverage.note("overlap");
                let answer = distribution.merge(i, &params(request), whole()?)?;
                answer.expect("a leaf that was run whole does not overlap")
            }
        };
        merged.push(answer);
    }
    distribution.combine(&params(request), merged)
}

fn check_shards(seed: &Seed, coverage: &mut Coverage) -> Result<(), String> {
    let rows = generate::rows(&seed.rows, coverage);
    let mut choices = Choices::new(&seed.query, coverage);
    let shards = 1 + choices.below(5);
    let (request, expr) = Queries::over(&rows).metric(&mut choices);
    let expect = metric_result(&expr, &request, &rows, &seed.cuts);
    let got = distributed(&expr, &request, &rows, shards, coverage).map(|result| points(result, &request));
    let agree = match (&expect, &got) {
        (Ok(expect), Ok(got)) => same(expect, got),
        // The first error depends on the read order.
        (Err(_), Err(_)) => true,
        _ => false,
    };
    let text = Expr::Metric(expr).to_string();
    let report =
        || format!("{}{text}\n{request:?} shards {shards}\nexpected {expect:?}\ngot      {got:?}", show_rows(&rows));
    if agree { Ok(()) } else { Err(report()) }
}

#[test]
fn shards_of_streams_agree_with_the_whole() {
    let merges = [Merge::Sum, Merge::Min, Merge::Max, Merge::Everywhere, Merge::Disjoint, Merge::Unsharded];
    run(cases(2_000), check_shards).assert_seen(merges.map(name));
}

#[test]
fn a_series_in_two_shards_is_noticed() {
    let pairs = |pairs: &[(&str, &str)]| pairs.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect::<Map>();
    // One stream has the label `env`, and the other gets it by parsing its lines.
    let row = |stream: &[(&str, &str)], time: i64, line: &str| Row {
        stream: pairs(stream),
        time: time * SECOND,
        arrival: 0,
        line: line.to_owned(),
        metadata: Map::new(),
    };
    let rows = [row(&[("app", "a")], 1, "env=x n=1"), row(&[("app", "a"), ("env", "x")], 2, "n=4")];
    let Ok(Expr::Metric(expr)) = parse("quantile_over_time(0.5, {app=\"a\"} | logfmt | unwrap n [10s])") else {
        panic!()
    };
    let request = MetricRequest { start: 5 * SECOND, end: 5 * SECOND, step: 0, lenient: false };
    let mut coverage = Coverage::default();
    for shards in 1..=8 {
        let answer = distributed(&expr, &request, &rows, shards, &mut coverage).unwrap();
        let labels = pairs(&[("app", "a"), ("env", "x")]);
        assert_eq!(points(answer, &request), [Point { labels, time: request.start, value: 2.5 }], "{shards} shards");
    }
    coverage.assert_seen(["overlap"]);
}

fn check_times(seed: &Seed, coverage: &mut Coverage) -> Result<(), String> {
    let rows = generate::rows(&seed.rows, coverage);
    let mut choices = Choices::new(&seed.query, coverage);
    let cut = choices.below(8) as i64;
    let (request, expr) = Queries::over(&rows).metric(&mut choices);
    if request.step == 0 {
        return Ok(());
    }
    let middle = request.start + cut * request.step;
    let first = MetricRequest { end: middle.min(request.end), ..request };
    let mut got = metric_result(&expr, &first, &rows, &seed.cuts);
    if middle + request.step <= request.end {
        coverage.note("two parts");
        let second = MetricRequest { start: middle + request.step, ..request };
        got = got.and_then(|mut got| {
            got.extend(metric_result(&expr, &second, &rows, &seed.cuts)?);
            Ok(got)
        });
    }
    let expect = metric_result(&expr, &request, &rows, &seed.cuts);
    let agree = match (&expect, &got) {
        (Ok(expect), Ok(got)) => same(expect, got),
        (Err(_), Err(_)) => true,
        _ => false,
    };
    let text = Expr::Metric(expr).to_string();
    let report = || format!("{}{text}\n{request:?} cut {cut}\nexpected {expect:?}\ngot      {got:?}", show_rows(&rows));
    if agree { Ok(()) } else { Err(report()) }
}

#[test]
fn parts_of_time_agree_with_the_whole() {
    run(cases(1_000), check_times).assert_seen(["two parts"]);
}

#[test]
fn merged_series_are_built_only_within_the_limits() {
    const STEPS: i64 = 1000;
    let combined = |query: &str, max_series: usize| {
        let Ok(Expr::Metric(expr)) = parse(query) else { panic!("{query}") };
        let distribution = Distribution::of(&expr);
        let params = MetricParams { start: Timestamp(0), end: Timestamp(STEPS * SECOND), step_ns: SECOND, max_series };
        let series = (0..10_000).map(|id| {
            let mut labels = Vec::new();
            Labels::from_pairs([("id", id.to_string())]).encode(&mut labels);
            EncodedSeries { labels: labels.into(), timestamps_ms: vec![0], values: vec![1.0] }
        });
        let merged = distribution.merge(0, &params, vec![series.collect()]).unwrap().unwrap();
        let result = distribution.combine(&params, vec![merged.with_budget(&Budget::new(1 << 20))]);
        result.map(|result| result.into_series().len())
    };
    let sums = "sum by (id) (count_over_time({app=`a`} | json [1s]))";
    assert_eq!(combined(sums, 50), Err(QueryError::SeriesLimit { limit: 50 }));
    assert_eq!(combined(sums, usize::MAX), Err(QueryError::Memory { limit: 1 << 20 }));
    assert_eq!(combined(&format!("topk(3, {sums})"), 50), Ok(3));
}
