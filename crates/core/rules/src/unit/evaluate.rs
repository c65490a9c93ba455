//! Queries over the few lines of a test.

use skald_logql::{MetricEvaluator, MetricParams, MetricResult, parse, parse_matchers_allow_empty};
use skald_model::{Labels, Rows, RowsBuilder, Timestamp};
use skald_template::Sample;

use super::InputStream;

/// Series in one answer; tests have a handful.
const SERIES_MAX: usize = 10_000;

/// Lines in one test; a mistyped count must not fill the memory.
const LINES_MAX: usize = 1_000_000;

/// The labels in a text such as `{app="web"}`.
///
/// # Errors
/// Why the text has none.
pub(super) fn labels(text: &str) -> Result<Labels, String> {
    let matchers = parse_matchers_allow_empty(text).map_err(|error| format!("labels '{text}': {error}"))?;
    Ok(Labels::from_pairs(matchers.iter().map(|m| (m.name().to_owned(), m.value().to_owned()))))
}

/// All lines of a test.
///
/// # Errors
/// Which stream is wrong.
pub(super) fn rows(streams: &[InputStream]) -> Result<Rows, String> {
    let mut builder = RowsBuilder::new();
    for stream in streams {
        let labels = labels(&stream.stream)?;
        let mut entries: Vec<(i64, &super::Entry)> = Vec::new();
        for entry in &stream.entries {
            let at = |i: u32| entry.at.as_nanos() + i64::from(i) * entry.every.as_nanos();
            if builder.len() + entries.len() + entry.count as usize > LINES_MAX {
                return Err(format!("more than {LINES_MAX} lines"));
            }
            entries.extend((0..entry.count).map(|i| (at(i), entry)));
        }
        // Rows of a stream come in the order of time.
        entries.sort_by_key(|(at, _)| *at);
        for (at, entry) in entries {
            let metadata = entry.metadata.iter().map(|(name, value)| (name.as_str(), value.as_bytes()));
            let arrival = builder.len() as u64;
            builder.push(&labels, Timestamp(at), arrival, entry.line.as_bytes(), metadata);
        }
    }
    Ok(builder.finish())
}

/// The answer of a metric query at the instant `now`.
///
/// # Errors
/// Why the query fails.
pub(super) fn instant(query: &str, now: i64, rows: &Rows) -> Result<Vec<Sample>, String> {
    let run = || {
        let at = Timestamp(now);
        let params = MetricParams { start: at, end: at, step_ns: 0, max_series: SERIES_MAX };
        let mut evaluator = MetricEvaluator::new(&parse(query)?, params)?;
        for need in evaluator.needs().to_vec() {
            let mut selected: Vec<u32> = Vec::new();
            for (stream, range) in rows.streams() {
                if need.selector.matchers.iter().all(|matcher| matcher.matches(stream)) {
                    selected.extend(range.map(|row| row as u32));
                }
            }
            evaluator.push(need.index, &rows.gather(&selected))?;
        }
        evaluator.finish()
    };
    match run().map_err(|error| error.to_string())? {
        MetricResult::Scalar { value, .. } => Ok(vec![Sample { labels: Labels::empty(), value }]),
        MetricResult::Vector(samples) => {
            Ok(samples.into_iter().map(|s| Sample { labels: s.labels, value: s.value }).collect())
        }
        MetricResult::Matrix(_) => Err("an instant query has no series over time".to_owned()),
    }
}
