//! The values of inner queries.

use std::collections::BTreeSet;

use skald_logql::{
    QueryError,
    budget::Budget,
    inner::times_of,
    stage::arrays::elements,
    syntax::ast::{Expr, InnerQuery, LogExpr, ResultStage},
};
use skald_model::{Direction, Pick, Rows, TimeRange};

use super::{log::LogEvaluator, log_params::LogParams, pick::Picker};
use crate::entries::LogEntries;

/// Returns the values of the label `name` in the `entries` of `log`. The empty value is none.
pub fn values_in(entries: &LogEntries, log: &LogExpr, name: &str) -> BTreeSet<String> {
    let is_array = log.array_labels().contains(&name);
    let mut values = BTreeSet::new();
    for (_, value) in entries.iter().filter_map(|entry| entry.labels().find(|(label, _)| *label == name)) {
        match is_array && value.starts_with('[') {
            true => values.extend(elements(value.as_bytes())),
            false => values.extend([value.to_owned()]),
        }
    }
    values.remove("");
    values
}

/// Resolves the inner queries of `expr` for a caller that has all `rows` in memory. The times are those of
/// [`times_of`].
///
/// # Errors
/// An inner query fails.
pub fn resolve_in_rows(expr: &mut Expr, (start_ns, end_ns): (i64, i64), rows: &Rows) -> Result<(), QueryError> {
    let mut values = Vec::new();
    for (inner, range) in expr.inner_queries() {
        values.push(values_of(inner, times_of(range, start_ns, end_ns), rows)?);
    }
    expr.resolve_inner(values)
}

fn values_of(inner: &InnerQuery, (start, end): TimeRange, rows: &Rows) -> Result<Vec<String>, QueryError> {
    let mut expr = Expr::Log(inner.log.clone());
    resolve_in_rows(&mut expr, (start.0, end.0), rows)?;
    let Expr::Log(mut log) = expr else { return Ok(Vec::new()) };
    let streams = rows.streams().filter(|(labels, _)| log.matchers.iter().all(|matcher| matcher.matches(labels)));
    let selection: Vec<u32> = streams.flat_map(|(_, range)| range).map(|row| row as u32).collect();
    let rows = rows.gather(&selection);
    let params = LogParams { start, end, direction: Direction::Backward, limit: rows.len().max(1), interval_ns: 0 };
    let entries = if let Some(ResultStage::Ranked(ranking)) = log.take_result_stage() {
        let limit = if ranking.per.is_empty() { ranking.count as usize } else { params.limit };
        let params = LogParams { limit, ..params };
        let mut picker = Picker::new(log.clone(), Pick::Ranked(ranking), params, end, &Budget::unlimited())?;
        picker.push(&rows)?;
        picker.finish()?.0
    } else {
        let mut evaluator = LogEvaluator::new(&log, params)?;
        evaluator.push(&rows)?;
        evaluator.finish()
    };
    Ok(values_in(&entries, &log, &inner.name).into_iter().collect())
}
