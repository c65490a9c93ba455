//! Computes consecutive splits of a metric query with as few tasks as the amount of data allows.
//!
//! Every task queries the ingesters and reads indexes again. So all splits start as one task. A querier that finds it too
//! large says by how much before it reads any rows, and the task is divided accordingly: by time, or by streams if
//! these are so quiet that one page spans several splits.
//!
//! Over a long range, the shards of a query such as `topk` can return too many series, and a grouped quantile has no shards.
//! Such a query is divided into parts as long as a page, so that each page is read about twice. A part that does not fit in
//! memory is divided further.

mod division;

use std::num::NonZeroU64;

use futures::future::{BoxFuture, try_join_all};
use skald_model::Timestamp;
use skald_wire::{
    pb,
    task::{MetricTask, TooLarge},
};

use super::{
    Dispatcher,
    output::Limited,
    output::TaskOutput,
    shards::{distribution_of, run_metric_task, run_metric_task_once, run_sharded},
    split::{self, StepSplit},
};
use crate::{error::QueryError, merge::Stats, request::RequestContext};
use division::Division;

/// Read limit of the first task that combines several splits, about ten milliseconds of one querier. Larger work is spread
/// over several tasks.
const COMBINED_BYTES_MAX: NonZeroU64 = NonZeroU64::new(32 << 20).expect("not zero");

/// Memory of a part that is as long as its pages, if its series are not known to be few. A part that needs more is split by time.
const LONG_PART_BYTES_MAX: u64 = 32 << 20;

/// The steps and the result of each task, in time order.
pub(crate) type StepResults = Vec<(StepSplit, pb::MetricOutcome)>;

/// Runs `task` for the steps of the consecutive `splits`, in place of its own.
pub(crate) fn compute_steps<'a>(
    dispatcher: &'a Dispatcher,
    request: &'a RequestContext,
    task: MetricTask,
    splits: Vec<StepSplit>,
) -> BoxFuture<'a, Result<(StepResults, Stats), QueryError>> {
    let bytes_max = request.task_bytes_max().unwrap_or(COMBINED_BYTES_MAX).min(COMBINED_BYTES_MAX);
    compute_within(dispatcher, request, task, splits, bytes_max, true)
}

/// Like [`compute_steps`]. A task that combines splits may read `bytes_max`. With `minds_pages`, no part is shorter than
/// the pages that it reads.
fn compute_within<'a>(
    dispatcher: &'a Dispatcher,
    request: &'a RequestContext,
    task: MetricTask,
    splits: Vec<StepSplit>,
    bytes_max: NonZeroU64,
    mut minds_pages: bool,
) -> BoxFuture<'a, Result<(StepResults, Stats), QueryError>> {
    Box::pin(async move {
        let mut stats = Stats::default();
        let Some((first, last)) = splits.first().zip(splits.last()) else { return Ok((Vec::new(), stats)) };
        let all = StepSplit { start_ns: first.start_ns, end_ns: last.end_ns };
        let task = MetricTask { start: Timestamp(all.start_ns), end: Timestamp(all.end_ns), ..task };
        if splits.len() == 1 {
            let result = run_metric_task(dispatcher, request, task, &mut stats).await?;
            return Ok((vec![(all, result)], stats));
        }
        let mut division = Division { count: usize::MAX, bytes_max };
        let interval_ns = request.limits.split_queries_by_interval.as_nanos();
        let mut page_ns = 0;
        if !request.scope.is_multi_tenant() {
            let combined = MetricTask { divisible: true, bytes_max: Some(bytes_max), ..task.clone() };
            let size = match run_metric_task_once(dispatcher, request, combined, &mut stats).await? {
                Limited::Complete(result) => return Ok((vec![(all, result)], stats)),
                Limited::TooLarge(size) => size,
            };
            division = Division::of(&size, bytes_max, request.task_bytes_max(), dispatcher.concurrency(request));
            if let TooLarge::LongPages { shards, are_enough, span_ns } = size {
                if minds_pages {
                    page_ns = split::covering_interval(interval_ns, span_ns);
                }
                let is_within_page = all.end_ns.saturating_sub(all.start_ns) < page_ns;
                let suits = are_enough && distribution_of(dispatcher, &task).await?.suits_long_ranges();
                if suits || is_within_page {
                    let whole = MetricTask { bytes_max: request.task_bytes_max(), ..task.clone() };
                    let attempt = (!suits).then(|| request.with_own_memory(LONG_PART_BYTES_MAX));
                    let (context, shards) = (attempt.as_ref().unwrap_or(request), Some(division.join(&shards)));
                    match run_sharded(dispatcher, context, whole, shards, &mut stats).await {
                        Err(error) if !suits && error.is_out_of_memory() => (minds_pages, page_ns) = (false, 0),
                        Err(error) => return Err(error),
                        Ok(result) => {
                            // The result outlives the memory of the attempt.
                            if attempt.is_some() {
                                request.memory.charge(result.memory_bytes())?;
                            }
                            return Ok((vec![(all, result)], stats));
                        }
                    }
                }
            }
        }
        let mut parts = Vec::new();
        for part in split::aligned_parts(&splits, division.count, interval_ns, page_ns) {
            let (task, splits) = (task.clone(), part.to_vec());
            parts.push(compute_within(dispatcher, request, task, splits, division.bytes_max, minds_pages));
        }
        let mut results = Vec::new();
        for (more, cost) in try_join_all(parts).await? {
            stats.merge(&cost);
            results.extend(more);
        }
        Ok((results, stats))
    })
}
