//! Pick tasks, and rankings such as `| top`, which merge one for each split.
//!
//! Each task of a ranking restores the lines of its own winners, which can cost more than ranking all its rows. So a task
//! takes a whole day, and is divided only if it is too large.

use futures::{StreamExt, TryStreamExt, stream};
use skald_logql::LogExpr;
use skald_logql_engine::{LogEntries, eval::merge_picked};
use skald_model::{Direction, Pick, Ranking, TimeRange};
use skald_wire::task::{INDEXED_BYTES_MAX, LogTask, PickTask, TooLarge};

use super::splits::{RUN_BYTES_MAX, run_log_query, task_for};
use crate::{
    dispatch::{Dispatcher, Limited, TaskOutput, split},
    error::{QueryError, unexpected_outcome},
    merge::{Stats, log_entries},
    request::{RangeRequest, RequestContext},
};

/// Returns the best lines of each group, best first, up to the limit of `range`.
pub(crate) async fn run_ranking(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    range: &RangeRequest,
    expr: &LogExpr,
    ranking: &Ranking,
    stats: &mut Stats,
) -> Result<LogEntries, QueryError> {
    let limit = if ranking.per.is_empty() { range.limit.min(ranking.count.into()) } else { range.limit };
    let mut range = RangeRequest { limit, direction: ranking.order.direction(range.direction), ..range.clone() };
    if ranking.order.label().is_none() && ranking.per.is_empty() && limit > 0 && request.optimizations.are_on() {
        let one_more = RangeRequest { limit: limit + 1, ..range.clone() };
        let (parts, cost) = run_log_query(dispatcher, request, &one_more, expr).await?;
        stats.merge(&cost);
        stats.splits += cost.splits;
        let mut lines = dispatcher.work(move || Ok(LogEntries::interleave(parts, one_more.direction))).await?;
        let time = |index: u64| lines.get(index as usize).timestamp();
        if lines.len() as u64 <= limit || time(limit - 1) != time(limit) {
            lines.truncate(limit as usize);
            return Ok(lines);
        }
        // Among equal timestamps, only a ranking takes the shards of a stream in the order of their arrival.
        match range.direction {
            Direction::Forward => range.end_ns = time(limit).next().0,
            Direction::Backward => range.start_ns = time(limit).0,
        }
    }
    let lines = rank_splits(dispatcher, request, &range, ranking, stats).await?;
    if let Some(label) = ranking.order.label()
        && lines.is_empty()
    {
        stats.warnings.push(format!("no line has a number, duration or size in the label {label}"));
    }
    Ok(lines)
}

async fn rank_splits(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    range: &RangeRequest,
    ranking: &Ranking,
    stats: &mut Stats,
) -> Result<LogEntries, QueryError> {
    let interval_ns = request.limits.split_queries_by_interval.as_nanos();
    let divide = |times, part_ns| split::log_splits(times, split::long_interval(interval_ns, part_ns), range.direction);
    let bytes_max = request.task_bytes_max().unwrap_or(RUN_BYTES_MAX).min(RUN_BYTES_MAX);
    let task = |split| {
        let bytes_max = (divide(split, 0).len() > 1).then_some(bytes_max);
        let log = LogTask { bytes_max, ..task_for(range, split) };
        PickTask { log, pick: Pick::Ranked(ranking.clone()), context_filters: String::new() }
    };
    let mut best = LogEntries::default();
    let mut splits = divide(range.times(), split::DAY_NS);
    while !splits.is_empty() {
        let tasks: Vec<PickTask> = splits.drain(..).map(task).collect();
        stats.splits += tasks.len() as u64;
        for (split @ (from, to), bytes) in add_picks(dispatcher, request, tasks, &mut best, stats).await? {
            // A task of that size was refused for its indexes alone, and its parts are judged again.
            let part_bytes = if bytes > INDEXED_BYTES_MAX { INDEXED_BYTES_MAX } else { bytes_max.get() };
            let part_ns = to.0.abs_diff(from.0) / bytes.div_ceil(part_bytes).max(2);
            splits.extend(divide(split, part_ns as i64));
            stats.splits -= 1;
        }
    }
    Ok(best)
}

/// Runs tasks with the same kind of pick and no read limit, and returns the best of their lines, best first.
pub(crate) async fn run_picks(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    tasks: Vec<PickTask>,
    stats: &mut Stats,
) -> Result<LogEntries, QueryError> {
    let mut best = LogEntries::default();
    add_picks(dispatcher, request, tasks, &mut best, stats).await?;
    Ok(best)
}

/// Merges the lines of `tasks` into `best`. Returns the range and the bytes of each task that exceeds its read limit.
async fn add_picks(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    tasks: Vec<PickTask>,
    best: &mut LogEntries,
    stats: &mut Stats,
) -> Result<Vec<(TimeRange, u64)>, QueryError> {
    let mut too_large = Vec::new();
    let running = tasks.clone().into_iter().map(|task| dispatcher.run(request, task));
    let mut running = stream::iter(running).buffered(request.parallelism);
    for PickTask { log, pick, .. } in tasks {
        let (output, cost) = running.try_next().await?.ok_or_else(unexpected_outcome)?;
        stats.add(&cost);
        let outcome = match output {
            Limited::Complete(outcome) => outcome,
            Limited::TooLarge(TooLarge::Bytes(bytes)) if log.bytes_max.is_some() => {
                too_large.push((log.range, bytes));
                continue;
            }
            Limited::TooLarge(_) => return Err(unexpected_outcome()),
        };
        let charged = best.bytes() + outcome.memory_bytes();
        // The merge copies both.
        request.memory.charge(charged)?;
        let before = std::mem::take(best);
        let merge =
            move || Ok(merge_picked(vec![before, log_entries(&outcome)?], &pick, log.direction, log.limit as usize));
        *best = dispatcher.work(merge).await?;
        request.memory.release(2 * charged);
        request.memory.charge(best.bytes())?;
    }
    Ok(too_large)
}
