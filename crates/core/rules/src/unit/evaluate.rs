//! Evaluation of queries over a test's input lines.

use skald_logql::{Expr, LogExpr, QueryError, parse, parse_matchers_allow_empty};
use skald_logql_engine::{LogEvaluator, LogParams, MetricEvaluator, MetricParams, MetricResult, eval::resolve_in_rows};
use skald_model::{DETECTED_LEVEL, Direction, Labels, Rows, RowsBuilder, Timestamp};
use skald_template::{LineResults, LogLine, Sample};

use super::InputStream;
use crate::lines::{ALERT_LINES_MAX, LineQuery, latest_lines, log_line};

/// Maximum number of series in a result. Tests have only a few.
const SERIES_MAX: usize = 10_000;

/// Maximum number of lines in a test, so that a mistyped count cannot exhaust memory.
const LINES_MAX: usize = 1_000_000;

/// Parses labels such as `{app="web"}`.
///
/// # Errors
/// The text is not a valid label set.
pub(super) fn labels(text: &str) -> Result<Labels, String> {
    let matchers = parse_matchers_allow_empty(text).map_err(|error| format!("labels '{text}': {error}"))?;
    Ok(Labels::from_pairs(matchers.iter().map(|m| (m.name().to_owned(), m.value().to_owned()))))
}

/// Builds the rows of a test.
///
/// # Errors
/// A stream's labels are invalid, or there are too many lines.
pub(super) fn rows(streams: &[InputStream]) -> Result<Rows, String> {
    let mut builder = RowsBuilder::new();
    for stream in streams {
        let labels = labels(&stream.stream)?;
        let mut entries: Vec<(i64, &super::Entry)> = Vec::new();
        for entry in &stream.entries {
            let at = |i: u32| entry.at.as_nanos() + i64::from(i) * entry.every.as_nanos();
            if builder.len() + entries.len() + entry.count as usize > LINES_MAX {
                return Err(format!("the test's input has more than {LINES_MAX} lines; lower count"));
            }
            entries.extend((0..entry.count).map(|i| (at(i), entry)));
        }
        // The rows of a stream must be in timestamp order.
        entries.sort_by_key(|(at, _)| *at);
        for (at, entry) in entries {
            let metadata = entry.metadata.iter().map(|(name, value)| (name.as_str(), value.as_bytes()));
            let arrival = builder.len() as u64;
            builder.push(&labels, Timestamp(at), arrival, entry.line.as_bytes(), metadata);
        }
    }
    Ok(builder.finish())
}

/// Evaluates a metric query at `now`.
///
/// # Errors
/// The query is invalid or fails.
pub(super) fn instant(query: &str, now: i64, rows: &Rows) -> Result<Vec<Sample>, String> {
    match evaluate(query, now, rows).map_err(|error| error.to_string())? {
        MetricResult::Scalar { value, .. } => Ok(vec![Sample { labels: Labels::empty(), value }]),
        MetricResult::Vector(samples) => {
            Ok(samples.into_iter().map(|s| Sample { labels: s.labels, value: s.value }).collect())
        }
        MetricResult::Matrix(_) => Err("the instant query returned a matrix, expected a vector or a scalar".to_owned()),
    }
}

/// A test has no tenant, and so no `demote_labels.metadata`.
fn parsed(query: &str) -> Result<Expr, QueryError> {
    let mut expr = parse(query)?;
    expr.test_metadata(&|name| name == DETECTED_LEVEL);
    Ok(expr)
}

fn evaluate(query: &str, now: i64, rows: &Rows) -> Result<MetricResult, QueryError> {
    let at = Timestamp(now);
    let params = MetricParams { start: at, end: at, step_ns: 0, max_series: SERIES_MAX };
    let mut expr = parsed(query)?;
    resolve_in_rows(&mut expr, (now, now), rows)?;
    let mut evaluator = MetricEvaluator::new(&expr, params)?;
    for need in evaluator.needs().to_vec() {
        evaluator.push(need.index, &selected(rows, &need.selector))?;
    }
    evaluator.finish()
}

/// Runs the queries for the lines of alerts.
pub(super) fn lines(queries: &[LineQuery], rows: &Rows) -> Result<LineResults, String> {
    let results = queries.iter().map(|query| Ok((query.sample.clone(), search(query, rows)?)));
    let results: Result<Vec<_>, QueryError> = results.collect();
    results.map(latest_lines).map_err(|error| error.to_string())
}

fn search(query: &LineQuery, rows: &Rows) -> Result<Vec<LogLine>, QueryError> {
    let mut expr = parsed(&query.text)?;
    resolve_in_rows(&mut expr, (query.start, query.end), rows)?;
    let Expr::Log(log) = expr else {
        return Err(QueryError::Internal("the lines of an alert need a log query".into()));
    };
    let params = LogParams {
        start: Timestamp(query.start),
        end: Timestamp(query.end),
        direction: Direction::Backward,
        limit: ALERT_LINES_MAX,
        interval_ns: 0,
    };
    let mut evaluator = LogEvaluator::new(&log, params)?;
    evaluator.push(&selected(rows, &log))?;
    let entries = evaluator.finish();
    let lines = entries
        .iter()
        .map(|entry| log_line(entry.timestamp().as_nanos(), &String::from_utf8_lossy(entry.line()), entry.labels()));
    Ok(lines.collect())
}

/// The rows of the streams that `log` selects.
fn selected(rows: &Rows, log: &LogExpr) -> Rows {
    let mut selected: Vec<u32> = Vec::new();
    for (stream, range) in rows.streams() {
        if log.matchers.iter().all(|matcher| matcher.matches(stream)) {
            selected.extend(range.map(|row| row as u32));
        }
    }
    rows.gather(&selected)
}
