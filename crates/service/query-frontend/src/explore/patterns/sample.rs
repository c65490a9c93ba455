//! Line sampling for patterns: all lines if they are few, otherwise some from each time slice.

use futures::{StreamExt, TryStreamExt, stream};
use skald_logql::LogExpr;
use skald_logql_engine::{LogEntries, LogEntry};
use skald_model::Direction;

use super::SECOND_NS;
use crate::{
    dispatch::split::log_splits,
    engine::Engine,
    error::QueryError,
    explore::matching::{count_lines_of, stored_size},
    log_query::run_log_query,
    request::{RangeRequest, RequestContext},
};

/// Maximum sample size in lines. It takes about a second, and finds a pattern that one line in a thousand has.
const LINES_MAX: u64 = 50_000;

/// Approximate maximum sample size in bytes, which reduces the number of long lines.
const BYTES_MAX: u64 = 32 << 20;

/// Number of time slices to sample from.
const SLICES: i64 = 60;

/// A sample of a query's lines.
pub(super) struct Sample {
    /// Lines, with the number of lines that each of them represents.
    pub(super) parts: Vec<(Vec<LogEntries>, f64)>,
    /// Time between two points of the result.
    pub(super) step_ns: i64,
}

impl Sample {
    /// Returns each line with its weight.
    pub(super) fn entries(&self) -> Vec<(LogEntry<'_>, f64)> {
        let entries = self.parts.iter().flat_map(|(part, weight)| part.iter().map(move |entries| (entries, *weight)));
        entries.flat_map(|(entries, weight)| entries.iter().map(move |entry| (entry, weight))).collect()
    }
}

/// Reads the lines of a query, or a sample if there are too many.
pub(super) async fn take_sample(
    engine: &Engine,
    request: &RequestContext,
    range: &RangeRequest,
    expr: &LogExpr,
) -> Result<Sample, QueryError> {
    let (rows, bytes) = stored_size(&engine.dispatcher, request, expr, range.times()).await?;
    let lines_max = LINES_MAX.min(BYTES_MAX / (bytes / rows.max(1)).max(1)).max(SLICES as u64);
    let step_ns = whole_steps(range.step_ns, SECOND_NS);

    // Try to read all lines first. The estimate ignores filters.
    let before = request.memory.used();
    let (entries, _) = run_log_query(
        &engine.dispatcher,
        request,
        &RangeRequest { limit: lines_max, interval_ns: 0, ..range.clone() },
        expr,
    )
    .await?;
    if count(&entries) < lines_max {
        return Ok(Sample { parts: vec![(entries, 1.0)], step_ns });
    }
    drop(entries);
    request.release_since(before, 0)?;

    let step_ns = sampled_step(range);
    let slices = log_splits(range.times(), step_ns, Direction::Backward);
    let counts: Vec<_> = slices.iter().map(|slice| count_lines_of(engine, request, expr, *slice)).collect();
    let counts: Vec<f64> = stream::iter(counts).buffered(request.parallelism).try_collect().await?;
    let (all, even_share) = (counts.iter().sum::<f64>(), 1.0 / slices.len() as f64);
    let mut parts = Vec::new();
    for (slice, lines) in slices.into_iter().zip(counts).filter(|(_, lines)| *lines > 0.0) {
        // Half of the sample is proportional to the slices' line counts, and half is spread evenly.
        let limit = ((lines_max as f64 * (lines / all + even_share) / 2.0) as u64).max(1);
        let newest = RangeRequest::of_lines(range.query.clone(), slice, limit, Direction::Backward);
        parts.push(async move {
            let (entries, _) = run_log_query(&engine.dispatcher, request, &newest, expr).await?;
            let weight = if count(&entries) < limit { 1.0 } else { (lines / limit as f64).max(1.0) };
            Ok::<_, QueryError>((entries, weight))
        });
    }
    Ok(Sample { parts: stream::iter(parts).buffered(request.parallelism).try_collect().await?, step_ns })
}

fn count(entries: &[LogEntries]) -> u64 {
    entries.iter().map(|entries| entries.len() as u64).sum()
}

/// Returns the step of counts that come from a sample. Shorter ones would show where lines were drawn.
pub(super) fn sampled_step(range: &RangeRequest) -> i64 {
    whole_steps(range.end_ns.saturating_sub(range.start_ns) / SLICES, whole_steps(range.step_ns, SECOND_NS))
}

/// Returns the smallest positive multiple of `step_ns` that is at least `least_ns`.
pub(super) fn whole_steps(least_ns: i64, step_ns: i64) -> i64 {
    (least_ns.saturating_add(step_ns - 1) / step_ns).max(1).saturating_mul(step_ns)
}
