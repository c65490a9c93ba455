//! Metric range queries, served from the results cache where possible.
//!
//! The cache has one entry per split. Gaps in adjacent splits are computed together.

use std::{sync::Arc, time::Instant};

use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use skald_logql::MetricExpr;
use skald_wire::task::MetricTask;

use crate::{
    basis::Bases,
    cache::{CachedQuery, Extent, QueryHash},
    context::RequestContext,
    engine::Engine,
    error::QueryError,
    largest,
    merge::{MetricMerge, Order, Series},
    request::RangeRequest,
    split::{self, StepSplit},
    stats::Stats,
    tree,
};

impl Engine {
    /// Returns the first and the last step of a metric range query.
    pub(crate) fn steps(&self, request: &RequestContext, range: &RangeRequest) -> StepSplit {
        match request.limits.split_queries_by_interval.as_nanos() > 0 {
            true => split::align(range.start_ns, range.end_ns, range.step_ns, self.align_with_step),
            false => StepSplit { start_ns: range.start_ns, end_ns: range.end_ns },
        }
    }

    /// Runs a metric range query.
    pub(crate) async fn metric_range(
        &self,
        request: &RequestContext,
        range: &RangeRequest,
        expr: &MetricExpr,
    ) -> Result<(Vec<Series>, Stats), QueryError> {
        let started = Instant::now();
        self.check_size(request, tree::metric_selections(expr, range.start_ns, range.end_ns)).await?;
        let interval_ns = request.limits.split_queries_by_interval.as_nanos();
        let longest_ns = tree::longest_range(expr);
        let steps = self.steps(request, range);
        let interval_ns = if interval_ns > 0 { interval_ns.max(longest_ns) } else { 0 };
        let splits = split::step_splits(steps, range.step_ns, interval_ns, longest_ns);
        let mut stats = Stats { splits: splits.len() as u64, ..Stats::default() };
        self.metrics.partitions.inc_by(stats.splits);
        let hash = QueryHash::of(&request.scope.cached_as(&range.query));
        let query = CachedQuery { hash, step_ns: range.step_ns, interval_ns, reach: tree::reach(expr) };
        let bases = Arc::new(Mutex::new(Bases::default()));
        let query_ns = range.end_ns.abs_diff(range.start_ns);
        let request = &RequestContext { bases: Some(bases.clone()), query_ns, ..request.clone() };
        let mut parts = self.look_up(request, query, splits, &mut stats).await?;

        let cached: Vec<Extent> = parts.iter_mut().flat_map(|part| std::mem::take(&mut part.cached)).collect();
        let mut merge = MetricMerge::new(request.series_max());
        let add = move || {
            cached.into_iter().try_for_each(|extent| merge.add(extent.result))?;
            Ok(merge)
        };
        let mut merge = self.work(add).await?;
        let gaps = split::joined(parts.iter().flat_map(|part| part.gaps.iter().copied()), range.step_ns);
        let task = MetricTask::new(range.query.clone(), steps.start_ns, steps.end_ns, range.step_ns);
        let compute = |gaps| self.compute(request, task.clone(), gaps);
        let mut computed = stream::iter(gaps.into_iter().map(compute)).buffered(request.parallelism);
        while let Some((results, cost)) = computed.try_next().await? {
            stats.merge(&cost);
            let step_ns = range.step_ns;
            let store = move || {
                for (steps, result) in results {
                    parts.iter_mut().for_each(|part| part.store(steps, &result, step_ns));
                    merge.add(result)?;
                }
                Ok((parts, merge))
            };
            (parts, merge) = self.work(store).await?;
        }
        drop(computed);
        let context = request.clone();
        let finish = move || {
            let bases = bases.lock();
            let entries: Vec<_> = parts.into_iter().filter_map(|part| part.into_entry(&bases)).collect();
            let mut series = merge.finish(Order::Text);
            let warning = largest::keep(&context, &mut series);
            Ok((series, entries, warning))
        };
        let (series, entries, warning) = self.work(finish).await?;
        stats.warnings.extend(warning.into_iter().chain(expr.warning()));
        self.put_entries(entries, &mut stats).await;
        stats.entries = series.len() as u64;
        self.close(&mut stats, started);
        Ok((series, stats))
    }
}
