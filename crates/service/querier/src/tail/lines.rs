//! Conversion of rows to the lines that a client sees.

use bytes::Bytes;
use skald_logql::{LogEntries, LogEntry, LogEvaluator, LogExpr, LogParams};
use skald_model::{Direction, Labels, Rows, Timestamp};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::outbox::{Categories, TailEntry};
use crate::error::Failure;

/// Hashes a line, to recognise it among those recently sent to the client.
pub(super) fn line_hash(entry: &TailEntry) -> u64 {
    xxh3_64_with_seed(&entry.line, entry.labels.hash64() ^ entry.timestamp_ns.cast_unsigned())
}

/// Runs the pipeline over rows and returns the lines in time order. `now` is the current time for templates.
pub(super) fn run_pipeline(
    expr: &LogExpr,
    parts: Vec<Rows>,
    now: Timestamp,
    categorize: bool,
) -> Result<Vec<TailEntry>, Failure> {
    let params = LogParams {
        start: Timestamp::MIN,
        end: Timestamp::MAX,
        direction: Direction::Forward,
        limit: parts.iter().map(Rows::len).sum(),
        interval_ns: 0,
    };
    let mut evaluator = LogEvaluator::new(expr, params)?;
    evaluator.set_now(now);
    for rows in &parts {
        evaluator.push(rows)?;
    }
    Ok(in_time_order(&evaluator.finish(), categorize))
}

/// Converts log entries to tail entries in time order.
pub(super) fn in_time_order(entries: &LogEntries, categorize: bool) -> Vec<TailEntry> {
    let mut entries: Vec<LogEntry<'_>> = entries.iter().collect();
    entries.sort_by_key(|entry| (entry.timestamp(), entry.arrival()));
    entries.into_iter().map(|entry| tail_entry(entry, categorize)).collect()
}

fn tail_entry(entry: LogEntry<'_>, categorize: bool) -> TailEntry {
    TailEntry {
        timestamp_ns: entry.timestamp().0,
        line: Bytes::copy_from_slice(entry.line()),
        labels: Labels::from_all_pairs(entry.labels()),
        categories: categorize.then(|| Categories {
            stream: entry.stream().clone(),
            structured_metadata: Labels::from_all_pairs(entry.structured_metadata()),
            parsed: Labels::from_all_pairs(entry.parsed()),
        }),
    }
}
