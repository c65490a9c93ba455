//! Conversion of rows to the lines that a client sees.

use std::collections::HashSet;

use skald_logql::{Budget, LogExpr};
use skald_logql_engine::{LogEntries, LogEntry, LogEvaluator, LogParams};
use skald_model::{Direction, Rows, Timestamp};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::error::Failure;

/// Log entries in the order in which they are sent.
pub(super) struct Lines {
    entries: LogEntries,
    order: Vec<usize>,
}

impl Lines {
    /// Sorts `entries`, and leaves out those whose [`line_hash`] is in `excluded`.
    pub(super) fn in_time_order(entries: LogEntries, excluded: &HashSet<u64>) -> Self {
        let mut order: Vec<usize> = (0..entries.len()).collect();
        if !excluded.is_empty() {
            order.retain(|&i| !excluded.contains(&line_hash(entries.get(i))));
        }
        order.sort_by_key(|&i| (entries.get(i).timestamp(), entries.get(i).arrival()));
        Self { entries, order }
    }

    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = LogEntry<'_>> + Send {
        self.order.iter().map(|&i| self.entries.get(i))
    }

    /// Returns the highest arrival number, or 0.
    pub(super) fn last_arrival(&self) -> u64 {
        self.iter().map(LogEntry::arrival).max().unwrap_or(0)
    }

    /// Approximate size in memory.
    pub(super) fn bytes(&self) -> usize {
        self.entries.bytes() + self.order.capacity() * size_of::<usize>()
    }
}

/// Hashes a line with its labels and timestamp.
pub(super) fn line_hash(entry: LogEntry<'_>) -> u64 {
    let hash = xxh3_64_with_seed(entry.line(), entry.timestamp().0.cast_unsigned());
    let texts = entry.labels().flat_map(|(name, value)| [name, value]);
    texts.fold(hash, |hash, text| xxh3_64_with_seed(text.as_bytes(), hash))
}

/// Runs the pipeline over the rows from `start` on. `now` is the current time for templates.
pub(super) fn run_pipeline(
    expr: &LogExpr,
    parts: Vec<Rows>,
    start: Timestamp,
    now: Timestamp,
    budget: &Budget,
) -> Result<LogEntries, Failure> {
    let params = LogParams {
        start,
        end: Timestamp::MAX,
        direction: Direction::Forward,
        limit: parts.iter().map(Rows::len).sum::<usize>().max(1),
        interval_ns: 0,
    };
    let mut evaluator = LogEvaluator::new(expr, params)?.with_budget(budget);
    evaluator.set_now(now);
    for rows in &parts {
        evaluator.push(rows)?;
    }
    Ok(evaluator.finish())
}
