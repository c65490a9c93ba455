//! Line sampling for patterns: all lines if they are few, otherwise some from each time slice.

use futures::{StreamExt, TryStreamExt, stream};
use skald_logql::{LogEntries, LogEntry, LogExpr, Matcher};
use skald_model::{Direction, Stretch};

use super::SECOND_NS;
use crate::{
    context::RequestContext,
    engine::Engine,
    error::QueryError,
    request::{RangeRequest, StreamsRequest},
    split::log_splits,
    stats::Stats,
};

/// Maximum sample size in lines. It takes about a second, and finds a pattern that one line in a thousand has.
const LINES_MAX: u64 = 50_000;

/// Approximate maximum sample size in bytes, which reduces the number of long lines.
const BYTES_MAX: u64 = 32 << 20;

/// Number of time slices to sample from.
const SLICES: i64 = 60;

/// Sampled lines with a common weight.
pub(super) struct WeightedLines {
    pub(super) entries: Vec<LogEntries>,
    /// Number of lines that each entry represents, including itself.
    pub(super) weight: f64,
}

/// A sample of a query's lines.
pub(super) struct Sample {
    pub(super) parts: Vec<WeightedLines>,
    /// Time between two points of the result.
    pub(super) step_ns: i64,
}

impl Sample {
    /// Returns each line with its weight.
    pub(super) fn entries(&self) -> Vec<(LogEntry<'_>, f64)> {
        let parts = self.parts.iter();
        parts
            .flat_map(|part| part.entries.iter().flat_map(LogEntries::iter).map(|entry| (entry, part.weight)))
            .collect()
    }
}

impl Engine {
    /// Reads the lines of a query with stages, or a sample if there are too many.
    pub(super) async fn sample(
        &self,
        request: &RequestContext,
        range: &RangeRequest,
        expr: &LogExpr,
    ) -> Result<(Sample, Stats), QueryError> {
        let (rows, bytes) = self.size(request, range, expr).await?;
        let lines_max = LINES_MAX.min(BYTES_MAX / (bytes / rows.max(1)).max(1)).max(SLICES as u64);
        let step_ns = whole_steps(range.step_ns, SECOND_NS);
        let mut stats = Stats::default();
        // Try to read all lines first. The estimate ignores filters.
        let before = request.memory.used();
        let all = RangeRequest { limit: lines_max, interval_ns: 0, ..range.clone() };
        let (entries, cost) = self.log(request, &all, expr).await?;
        stats.merge(&cost);
        if count(&entries) < lines_max {
            return Ok((Sample { parts: vec![WeightedLines { entries, weight: 1.0 }], step_ns }, stats));
        }
        drop(entries);
        request.release_since(before, 0)?;
        let length_ns = range.end_ns.saturating_sub(range.start_ns);
        let step_ns = whole_steps(length_ns / SLICES, step_ns);
        let slices = log_splits(range.times(), step_ns, Direction::Backward);
        let counts: Vec<_> = slices.iter().map(|slice| self.count(request, expr, *slice)).collect();
        let mut counts = stream::iter(counts).buffered(request.parallelism);
        let mut counted = Vec::new();
        while let Some((lines, cost)) = counts.try_next().await? {
            counted.push(lines);
            stats.merge(&cost);
        }
        let all: f64 = counted.iter().sum();
        // Half of the sample is proportional to the slices' line counts, and half is spread evenly.
        let limit = |lines: f64| lines_max as f64 * (lines / all + 1.0 / slices.len() as f64) / 2.0;
        let parts = slices.iter().zip(&counted).filter(|(_, lines)| **lines > 0.0);
        let parts = parts.map(|(slice, lines)| self.part(request, range, expr, *slice, (limit(*lines), *lines)));
        let parts: Vec<_> = parts.collect();
        let mut parts = stream::iter(parts).buffered(request.parallelism);
        let mut sample = Sample { parts: Vec::new(), step_ns };
        while let Some((part, cost)) = parts.try_next().await? {
            sample.parts.push(part);
            stats.merge(&cost);
        }
        Ok((sample, stats))
    }

    /// Estimates the lines and bytes of a query's streams.
    async fn size(
        &self,
        request: &RequestContext,
        range: &RangeRequest,
        expr: &LogExpr,
    ) -> Result<(u64, u64), QueryError> {
        let matchers: Vec<String> = expr.matchers.iter().map(Matcher::to_string).collect();
        let selectors = vec![format!("{{{}}}", matchers.join(","))];
        let parameters = StreamsRequest { selectors, start_ns: range.start_ns, end_ns: range.end_ns };
        self.estimated_size(request, &parameters).await
    }

    /// Counts the lines in a time slice.
    async fn count(
        &self,
        request: &RequestContext,
        expr: &LogExpr,
        (from, to): Stretch,
    ) -> Result<(f64, Stats), QueryError> {
        // Lines with pipeline errors count too.
        let length_ms = from.0.abs_diff(to.0).div_ceil(1_000_000);
        let query = format!("sum(count_over_time({expr} | drop __error__, __error_details__[{length_ms}ms]))");
        let (series, stats) = self.own_instant(request, query, to.0 - 1).await?;
        let lines = series.first().and_then(|series| series.samples.first()).map_or(0.0, |(_, lines)| *lines);
        Ok((lines, stats))
    }

    /// Reads the newest `limit` lines of a slice, weighted to represent `all` its lines.
    async fn part(
        &self,
        request: &RequestContext,
        range: &RangeRequest,
        expr: &LogExpr,
        (from, to): Stretch,
        (limit, all): (f64, f64),
    ) -> Result<(WeightedLines, Stats), QueryError> {
        let (direction, limit) = (Direction::Backward, (limit as u64).max(1));
        let slice = RangeRequest { start_ns: from.0, end_ns: to.0, limit, interval_ns: 0, direction, ..range.clone() };
        let (entries, stats) = self.log(request, &slice, expr).await?;
        let taken = count(&entries);
        let weight = if taken < limit { 1.0 } else { (all / taken as f64).max(1.0) };
        Ok((WeightedLines { entries, weight }, stats))
    }
}

fn count(entries: &[LogEntries]) -> u64 {
    entries.iter().map(|entries| entries.len() as u64).sum()
}

/// Returns the smallest positive multiple of `step_ns` that is at least `least_ns`.
pub(super) fn whole_steps(least_ns: i64, step_ns: i64) -> i64 {
    (least_ns.saturating_add(step_ns - 1) / step_ns).max(1).saturating_mul(step_ns)
}
