//! Computes consecutive splits of a metric query with as few tasks as the amount of data allows.
//!
//! Every task queries the ingesters and reads indexes again. So all splits start as one task. A querier that finds it too
//! large says by how much before it reads any rows, and the task is divided accordingly: by time, or by streams if
//! these are so quiet that one page spans several splits.

use std::num::NonZeroU64;

use futures::future::{BoxFuture, try_join_all};
use skald_model::Timestamp;
use skald_wire::{
    pb,
    task::{INDEXED_BYTES_MAX, MetricTask, TooLarge},
};

use crate::{
    context::RequestContext, engine::Engine, error::QueryError, output::Limited, split::StepSplit, stats::Stats,
};

/// Read limit of a task that combines several splits, about ten milliseconds of one querier. Larger work is spread over
/// several tasks.
const COMBINED_BYTES_MAX: NonZeroU64 = NonZeroU64::new(32 << 20).expect("not zero");

/// The steps and the result of each task, in time order.
pub(crate) type StepResults = Vec<(StepSplit, pb::MetricOutcome)>;

impl Engine {
    /// Runs `task` for the steps of the consecutive `splits`, in place of its own.
    pub(crate) fn compute<'a>(
        &'a self,
        request: &'a RequestContext,
        task: MetricTask,
        splits: Vec<StepSplit>,
    ) -> BoxFuture<'a, Result<(StepResults, Stats), QueryError>> {
        Box::pin(async move {
            let mut stats = Stats::default();
            let Some((first, last)) = splits.first().zip(splits.last()) else { return Ok((Vec::new(), stats)) };
            let all = StepSplit { start_ns: first.start_ns, end_ns: last.end_ns };
            let task = MetricTask { start: Timestamp(all.start_ns), end: Timestamp(all.end_ns), ..task };
            if splits.len() == 1 {
                let result = self.metric_task(request, task, &mut stats).await?;
                return Ok((vec![(all, result)], stats));
            }
            let mut count = splits.len();
            if !request.scope.is_multi_tenant() {
                let bytes_max = request.task_bytes_max().unwrap_or(COMBINED_BYTES_MAX).min(COMBINED_BYTES_MAX);
                let combined = MetricTask { divisible: true, bytes_max: Some(bytes_max), ..task.clone() };
                match self.metric_task_once(request, combined, &mut stats).await? {
                    Limited::Complete(result) => return Ok((vec![(all, result)], stats)),
                    Limited::TooLarge(TooLarge::LongPages(shards))
                        if self.distribution(&task).await?.suits_long_ranges() =>
                    {
                        let task = MetricTask { bytes_max: request.task_bytes_max(), ..task };
                        let result = self.run_sharded(request, task, Some(shards), &mut stats).await?;
                        return Ok((vec![(all, result)], stats));
                    }
                    Limited::TooLarge(size) => count = part_count(&size),
                }
            }
            let mut parts = Vec::new();
            for part in splits.chunks((splits.len() / count).max(1)) {
                parts.push(self.compute(request, task.clone(), part.to_vec()));
            }
            let mut results = Vec::new();
            for (more, cost) in try_join_all(parts).await? {
                stats.merge(&cost);
                results.extend(more);
            }
            Ok((results, stats))
        })
    }
}

/// Returns twice the number of tasks that evenly spread rows would need, so that few parts are refused again.
fn part_count(size: &TooLarge) -> usize {
    let needed = match size {
        TooLarge::Bytes(bytes) => bytes.div_ceil(INDEXED_BYTES_MAX) as usize,
        TooLarge::Shards(shards) | TooLarge::LongPages(shards) => shards.len(),
    };
    needed.max(2) * 2
}
