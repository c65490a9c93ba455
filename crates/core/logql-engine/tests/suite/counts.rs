//! Checks that pre-counted rows, as stored in histograms, give the same result as individual rows.

use std::collections::BTreeMap;

use skald_logql::{Expr, MetricExpr, QueryError};
use skald_logql_engine::{Counted, MetricEvaluator, MetricParams, RowCounts};
use skald_logql_oracle::{
    generate::{self, Choices, Coverage, Queries},
    raw_bytes,
    reference::{Map, MetricRequest, Point, Row},
    results::same,
};
use skald_model::{RowsBuilder, Timestamp};

use crate::compare::{SECOND, Seed, batches, cases, labels, metric_result, points, run, selected, show_rows};

/// Evaluates a query with rows counted in cells of `cell_ns` nanoseconds wherever possible.
fn counted_result(
    expr: &MetricExpr,
    request: &MetricRequest,
    rows: &[Row],
    cell_ns: i64,
    coverage: &mut Coverage,
) -> Result<Vec<Point>, QueryError> {
    let params = MetricParams {
        start: Timestamp(request.start),
        end: Timestamp(request.end),
        step_ns: request.step,
        max_series: 10_000,
    };
    let mut evaluator = MetricEvaluator::new(&Expr::Metric(expr.clone()), params)?;
    for need in evaluator.needs().to_vec() {
        let mut rows = selected(rows, &need.selector.matchers, need.needs_lines, need.needs_metadata);
        let matters = |name: &str| need.labels.as_ref().is_none_or(|used| used.iter().any(|used| **used == *name));
        for row in &mut rows {
            row.metadata.retain(|name, _| matters(name));
            if need.only_lengths {
                row.line = "\0".repeat(raw_bytes::to_bytes(&row.line).len());
            }
        }
        let mut cells: BTreeMap<(Map, Map, usize), (i64, RowCounts)> = BTreeMap::new();
        if need.takes_counts {
            rows.retain(|row| {
                let until = (row.time - 1).div_euclid(cell_ns) * cell_ns + cell_ns;
                match need.counted(Timestamp(until - cell_ns), Timestamp(until)) {
                    Counted::MixedWindows => return true,
                    Counted::NoWindow => {}
                    Counted::SameWindows(steps) => {
                        let mut stream = row.stream.clone();
                        stream.retain(|name, _| matters(name));
                        let cell = cells.entry((stream, row.metadata.clone(), steps)).or_default();
                        cell.0 = until;
                        cell.1.rows += 1;
                        cell.1.line_bytes += raw_bytes::to_bytes(&row.line).len() as u64;
                    }
                }
                false
            });
            coverage.note(if rows.is_empty() { "all counted" } else { "some counted" });
        }
        let mut counted = RowsBuilder::new();
        for ((stream, metadata, _), (time, _)) in &cells {
            let values: Vec<(&str, Vec<u8>)> =
                metadata.iter().map(|(name, value)| (name.as_str(), raw_bytes::to_bytes(value))).collect();
            let metadata = values.iter().map(|(name, value)| (*name, value.as_slice()));
            counted.push(&labels(stream), Timestamp(*time), 0, b"", metadata);
        }
        if !cells.is_empty() {
            coverage.note("cells");
            let counts: Vec<RowCounts> = cells.into_values().map(|(_, counts)| counts).collect();
            evaluator.push_counts(need.index, &counted.finish(), &counts)?;
        }
        for batch in batches(&rows, &[]) {
            evaluator.push(need.index, &batch)?;
        }
    }
    Ok(points(evaluator.finish()?, request))
}

fn check(seed: &Seed, coverage: &mut Coverage) -> Result<(), String> {
    let rows = generate::rows(&seed.rows, coverage);
    let mut choices = Choices::new(&seed.query, coverage);
    let cell_ns = choices.pick(&[10, 5, 1, 3]) * SECOND;
    let (request, expr) = Queries::over(&rows).metric(&mut choices);
    let expect = metric_result(&expr, &request, &rows, &seed.cuts);
    let got = counted_result(&expr, &request, &rows, cell_ns, coverage);
    let agree = match (&expect, &got) {
        (Ok(expect), Ok(got)) => same(expect, got),
        // The first error depends on the read order.
        (Err(_), Err(_)) => true,
        _ => false,
    };
    let text = Expr::Metric(expr).to_string();
    let report =
        || format!("{}{text}\n{request:?} cells of {cell_ns}\nexpected {expect:?}\ngot      {got:?}", show_rows(&rows));
    if agree { Ok(()) } else { Err(report()) }
}

#[test]
fn counted_rows_agree_with_rows() {
    run(cases(3_000), check).assert_seen(["all counted", "some counted", "cells"]);
}
