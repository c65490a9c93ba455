//! Pick tasks, and rankings such as `| top`, which merge one for each split.

use futures::{StreamExt, TryStreamExt, stream};
use skald_logql_engine::{LogEntries, eval::merge_picked};
use skald_model::{Pick, Ranking};
use skald_wire::task::PickTask;

use super::splits::task_for;
use crate::{
    dispatch::{Dispatcher, TaskOutput, split},
    error::QueryError,
    merge::{Stats, log_entries},
    request::{RangeRequest, RequestContext},
};

/// Returns the best lines of each group, best first, up to the limit of `range`.
pub(crate) async fn run_ranking(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    range: &RangeRequest,
    ranking: &Ranking,
    stats: &mut Stats,
) -> Result<LogEntries, QueryError> {
    let limit = if ranking.per.is_empty() { range.limit.min(ranking.count.into()) } else { range.limit };
    let range = &RangeRequest { limit, direction: ranking.order.direction(range.direction), ..range.clone() };
    let part_ns = range.end_ns.saturating_sub(range.start_ns) / request.parallelism as i64;
    let interval_ns = split::long_interval(request.limits.split_queries_by_interval.as_nanos(), part_ns);
    let mut tasks = Vec::new();
    for split in split::log_splits(range.times(), interval_ns, range.direction) {
        let pick = Pick::Ranked(ranking.clone());
        tasks.push(PickTask { log: task_for(range, split), pick, context_filters: String::new() });
    }
    stats.splits += tasks.len() as u64;
    let lines = run_picks(dispatcher, request, tasks, stats).await?;
    if let Some(label) = ranking.order.label()
        && lines.is_empty()
    {
        stats.warnings.push(format!("no line has a number, duration or size in the label {label}"));
    }
    Ok(lines)
}

/// Runs tasks with the same kind of pick, and returns the best of their lines, best first.
pub(crate) async fn run_picks(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    tasks: Vec<PickTask>,
    stats: &mut Stats,
) -> Result<LogEntries, QueryError> {
    let mut best = LogEntries::default();
    let Some(first) = tasks.first().cloned() else { return Ok(best) };
    let running = tasks.into_iter().map(|task| dispatcher.run(request, task));
    let mut running = stream::iter(running).buffered(request.parallelism);
    while let Some((outcome, cost)) = running.try_next().await? {
        stats.add(&cost);
        let charged = best.bytes() + outcome.memory_bytes();
        // The merge copies both.
        request.memory.charge(charged)?;
        let PickTask { log, pick, .. } = first.clone();
        let merge =
            move || Ok(merge_picked(vec![best, log_entries(&outcome)?], &pick, log.direction, log.limit as usize));
        best = dispatcher.work(merge).await?;
        request.memory.release(2 * charged);
        request.memory.charge(best.bytes())?;
    }
    Ok(best)
}
