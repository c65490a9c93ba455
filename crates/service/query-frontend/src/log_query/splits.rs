//! Log queries: split by time and run in the query's direction until the limit is reached.

mod in_order;

use std::{num::NonZeroU64, time::Instant};

use futures::{FutureExt, future::BoxFuture};
use skald_logql::LogExpr;
use skald_logql_engine::LogEntries;
use skald_model::{TimeRange, hull};
use skald_wire::task::{INDEXED_BYTES_MAX, LogTask, TooLarge, requested_range};

use crate::{
    dispatch::{Dispatcher, Limited, check_size, split},
    error::{QueryError, unexpected_outcome},
    merge::{LogMerge, Spacing, Stats, log_entries},
    request::{RangeRequest, RequestContext, inspect},
};
use in_order::{Found, limit_of_part, run_in_order};

/// Page size in lines for a query with an interval, unless its limit is larger. One task can then find several entries
/// if lines are sparse, and a page still fits in memory.
const SPACED_PAGE: u64 = 1000;

/// Read limit of a log task that spans several splits, if the tenant has no such limit.
const LOG_BYTES_MAX: NonZeroU64 = NonZeroU64::new(600 << 20).expect("not zero");

/// Read limit of a log task that spans several days, or runs ahead. More is worth spreading over queriers.
pub(super) const RUN_BYTES_MAX: NonZeroU64 = NonZeroU64::new(64 << 20).expect("not zero");

/// Usual number of a querier's slots. One log task keeps several cores busy, so a search needs only one for each querier.
const SLOTS_PER_QUERIER: usize = 4;

/// A log query, with the limit of the parts in question.
#[derive(Clone, Copy)]
struct Search<'a> {
    request: &'a RequestContext,
    range: &'a RangeRequest,
    limit: u64,
}

impl Search<'_> {
    fn interval_ns(&self) -> i64 {
        self.request.limits.split_queries_by_interval.as_nanos()
    }

    fn task(&self, split: TimeRange, bytes_max: Option<NonZeroU64>) -> LogTask {
        LogTask { limit: self.limit, bytes_max, ..task_for(self.range, split) }
    }
}

/// Runs a log query and returns the first entries in its direction.
pub(crate) async fn run_log_query(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    range: &RangeRequest,
    expr: &LogExpr,
) -> Result<(Vec<LogEntries>, Stats), QueryError> {
    let started = Instant::now();
    check_size(dispatcher, request, vec![inspect::log_selection(expr, range.start_ns, range.end_ns)]).await?;
    let request = &RequestContext { query_ns: range.end_ns.abs_diff(range.start_ns), ..request.clone() };
    let interval_ns = request.limits.split_queries_by_interval.as_nanos();
    if range.interval_ns > 0 {
        let splits = split::log_splits(range.times(), interval_ns, range.direction);
        return run_spaced(dispatcher, request, range, splits, started).await;
    }
    let long_ns = split::long_interval(interval_ns, split::DAY_NS);
    let splits = split::log_splits(range.times(), long_ns, range.direction);
    let mut stats = Stats { splits: splits.len() as u64, ..Stats::default() };
    dispatcher.metrics.partitions.inc_by(stats.splits);
    let mut runs = split::log_runs(&splits, !expr.stages.is_empty());
    // Without a filter the first split very likely fills the limit. With a filter that is unpredictable.
    let mut parallel = if expr.stages.is_empty() { 1 } else { request.parallelism };
    let mut merge = LogMerge::new(range.limit);
    while !runs.is_empty() && !merge.is_full() {
        let later = runs.split_off(parallel.min(runs.len()));
        let now = std::mem::replace(&mut runs, later);
        let wanted = range.limit - merge.count() as u64;
        let run = move |splits, limit, is_ahead| {
            run_joined_splits(dispatcher, Search { request, range, limit }, splits, parallel, is_ahead).boxed()
        };
        let found = run_in_order(&now, wanted, parallel, run).await?;
        found.entries.into_iter().for_each(|entries| merge.add(entries));
        stats.merge(&found.stats);
        stats.splits += found.stats.splits;
        parallel = (parallel * 2).min(request.parallelism);
    }
    stats.entries = merge.count() as u64;
    dispatcher.close(&mut stats, started);
    Ok((merge.finish(), stats))
}

/// Runs a log query whose entries must be an interval apart.
///
/// Each entry depends on the previous one, so pages are fetched sequentially. A page starts one interval after the
/// last entry and thus finds at least one more. The cost does not grow with the number of lines between entries.
async fn run_spaced(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    range: &RangeRequest,
    splits: Vec<TimeRange>,
    started: Instant,
) -> Result<(Vec<LogEntries>, Stats), QueryError> {
    let mut stats = Stats { splits: splits.len() as u64, ..Stats::default() };
    dispatcher.metrics.partitions.inc_by(stats.splits);
    let page = range.limit.max(SPACED_PAGE);
    let mut spacing = Spacing::new(range.direction, range.interval_ns);
    let mut merge = LogMerge::new(range.limit);
    for split in splits {
        while let Some(rest) = spacing.rest(split)
            && !merge.is_full()
        {
            let task = LogTask { limit: page, ..task_for(range, rest) };
            let before = request.memory.used();
            let entries = run_log_task(dispatcher, request, task, &mut stats).await?.complete()?;
            let (found, kept) = merge.add_spaced(entries, &mut spacing);
            request.release_since(before, kept)?;
            if found < page {
                break;
            }
        }
    }
    stats.entries = merge.count() as u64;
    dispatcher.close(&mut stats, started);
    Ok((merge.finish(), stats))
}

/// Runs consecutive splits as one task. If that is too large, runs `parallel` of them at a time.
async fn run_joined_splits(
    dispatcher: &Dispatcher,
    search: Search<'_>,
    splits: Vec<TimeRange>,
    parallel: usize,
    is_ahead: bool,
) -> Result<Found, QueryError> {
    let mut stats = Stats::default();
    // A run of several splits keeps the whole limit, or all of them might have to run twice.
    let limit = limit_of_part(search.limit, is_ahead && splits.len() == 1);
    if splits.len() > 1 || limit < search.limit {
        let bytes_max = search.request.task_bytes_max().unwrap_or(RUN_BYTES_MAX).min(RUN_BYTES_MAX);
        let task = search.task(hull(splits.iter().copied()), Some(bytes_max));
        if let Limited::Complete(entries) = run_log_task(dispatcher, search.request, task, &mut stats).await? {
            return Ok(Found::new(entries, stats));
        }
    }
    let run = move |split, limit, is_ahead| run_subsplit(dispatcher, Search { limit, ..search }, split, true, is_ahead);
    let mut found = run_in_order(&splits, limit, parallel, run).await?;
    found.add_cost(&stats);
    Ok(found.under(limit, search.limit))
}

/// Runs one split of a log query as one task, or as several if that task is too large. A split within a single
/// split interval is always one task.
async fn run_split(dispatcher: &Dispatcher, search: Search<'_>, split: TimeRange) -> Result<Found, QueryError> {
    let Search { request, range, limit } = search;
    let interval_ns = search.interval_ns();
    let mut stats = Stats::default();
    let is_short = split::log_splits(split, interval_ns, range.direction).len() == 1;
    let bytes_max = request.task_bytes_max().unwrap_or(LOG_BYTES_MAX);
    let task = search.task(split, (!is_short).then_some(bytes_max));
    let bytes = match run_log_task(dispatcher, request, task, &mut stats).await? {
        Limited::Complete(entries) => return Ok(Found::new(entries, stats)),
        Limited::TooLarge(TooLarge::Bytes(bytes)) => bytes,
        Limited::TooLarge(_) => return Err(unexpected_outcome()),
    };
    let length_ns = split.1.0.saturating_sub(split.0.0);
    // A task of that size was refused before any filter was read. Its parts may have next to nothing to read, so they
    // are made only as small as their indexes and the queriers require, and are judged again.
    let is_unpruned = bytes > INDEXED_BYTES_MAX;
    let part_ns = if is_unpruned {
        let indexed_ns = (length_ns as f64 * INDEXED_BYTES_MAX as f64 / bytes as f64) as i64;
        let queriers = dispatcher.concurrency(request).map_or(1, |slots| slots.get().div_ceil(SLOTS_PER_QUERIER));
        indexed_ns.min((length_ns - 1) / queriers as i64)
    } else {
        length_ns / i64::try_from(bytes.div_ceil(bytes_max.get())).unwrap_or(i64::MAX).max(1)
    };
    let splits = split::log_splits(split, split::long_interval(interval_ns, part_ns), range.direction);
    stats.splits = splits.len() as u64 - 1;
    dispatcher.metrics.partitions.inc_by(stats.splits);
    let may_divide = is_unpruned && splits.len() > 1;
    let run =
        move |split, limit, is_ahead| run_subsplit(dispatcher, Search { limit, ..search }, split, may_divide, is_ahead);
    let mut found = run_in_order(&splits, limit, request.parallelism, run).await?;
    found.add_cost(&stats);
    Ok(found)
}

/// Runs a part of a task that was too large: like a split if it `may_divide` again, and otherwise as one task.
fn run_subsplit<'a>(
    dispatcher: &'a Dispatcher,
    search: Search<'a>,
    part: TimeRange,
    may_divide: bool,
    is_ahead: bool,
) -> BoxFuture<'a, Result<Found, QueryError>> {
    Box::pin(async move {
        let own = Search { limit: limit_of_part(search.limit, is_ahead), ..search };
        let found = if may_divide {
            run_split(dispatcher, own, part).await?
        } else {
            let mut stats = Stats::default();
            let entries = run_log_task(dispatcher, own.request, own.task(part, None), &mut stats).await?.complete()?;
            Found::new(entries, stats)
        };
        Ok(found.under(own.limit, search.limit))
    })
}

async fn run_log_task(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    task: LogTask,
    stats: &mut Stats,
) -> Result<Limited<LogEntries>, QueryError> {
    let (output, cost) = dispatcher.run(request, task).await?;
    stats.add(&cost);
    match output {
        Limited::Complete(outcome) => dispatcher.work(move || log_entries(&outcome)).await.map(Limited::Complete),
        Limited::TooLarge(size) => Ok(Limited::TooLarge(size)),
    }
}

/// Builds the task for one split of a query, without a read limit.
pub(crate) fn task_for(range: &RangeRequest, split: TimeRange) -> LogTask {
    LogTask {
        query: range.query.clone(),
        range: requested_range(split.0.0, split.1.0),
        limit: range.limit,
        direction: range.direction,
        bytes_max: None,
        columns: range.columns.clone(),
    }
}
