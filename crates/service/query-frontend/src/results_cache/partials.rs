//! Puts one step with a long range together from partial aggregates (*partials*) of that range, which the results cache
//! keeps.
//!
//! Every series takes memory for each partial. So partials run under a small limit, and a query that exceeds it gets
//! longer partials or none. Partials never decide that a query is refused: if they are, it runs whole.

mod sequences;

use std::sync::{Arc, atomic::Ordering};

use bytes::Bytes;
use futures::future::{BoxFuture, try_join_all};
use skald_logql::MetricExpr;
use skald_logql_engine::{MetricParams, distribute::Distribution};
use skald_wire::{pb, task::MetricTask};

use super::{
    ResultsCache, cached_steps,
    extents::append,
    keys::{QueryHash, granularity_key},
    lookup::CachedQuery,
    reach::Reach,
};
use crate::{
    dispatch::{
        self, TaskOutput, distribution_of, run_metric_task,
        split::{self, StepSplit},
    },
    error::{QueryError, unexpected_outcome},
    merge::{MetricMerge, Order, Series, Stats},
    request::{RequestContext, inspect},
};
pub(crate) use sequences::Granularity;
use sequences::{Plan, Sequence};

/// A refresh lacks no more steps than this. More are cheaper to compute together than one by one from partials.
const REFRESHED_STEPS_MAX: i64 = 3;

/// Each sequence of partials costs a lookup, however few lines it has. A query with more sequences, over all its
/// ranges, runs whole.
const SEQUENCES_MAX: usize = 24;

/// Returns whether `expr` has a range that is worth dividing.
pub(crate) fn may_have_partials(expr: &MetricExpr) -> bool {
    inspect::longest_range(expr) >= sequences::RANGE_NS_MIN
}

/// Computes the new `steps` of a graph. Returns `None` if they must run whole.
pub(crate) async fn steps_from_partials(
    cache: &ResultsCache,
    request: &RequestContext,
    task: &MetricTask,
    steps: StepSplit,
    stats: &mut Stats,
) -> Result<Option<pb::MetricOutcome>, QueryError> {
    let count = (steps.end_ns - steps.start_ns) / task.step_ns + 1;
    if count > REFRESHED_STEPS_MAX {
        return Ok(None);
    }
    let mut result = pb::MetricOutcome::default();
    // One after the other, so that each finds the partials of the previous one.
    for time_ns in (0..count).map(|step| steps.start_ns + step * task.step_ns) {
        let step = MetricTask::new(task.query.clone(), time_ns, time_ns, task.step_ns);
        let Some(later) = step_from_partials(cache, request, &step, Granularity::Minutes, stats).await? else {
            return Ok(None);
        };
        append(&mut result, later);
    }
    Ok(Some(result))
}

/// Computes the only step of `task` with at most the `finest` granularity. Returns `None` if it must run whole.
pub(crate) fn step_from_partials<'a>(
    cache: &'a ResultsCache,
    request: &'a RequestContext,
    task: &'a MetricTask,
    finest: Granularity,
    stats: &'a mut Stats,
) -> BoxFuture<'a, Result<Option<pb::MetricOutcome>, QueryError>> {
    Box::pin(async move {
        let Some(store) = cache.store_for(request) else { return Ok(None) };
        let distribution = distribution_of(&cache.dispatcher, task).await?;
        if !distribution.leaves().iter().all(Plan::suits) {
            return Ok(None);
        }
        let key = granularity_key(request, &task.query, cache.clock.now_ns());
        let refused = store.get(&key).await.and_then(|value| value.first().copied());
        let granularities = Granularity::ALL
            .into_iter()
            .filter(|&granularity| granularity >= finest && Some(granularity as u8) > refused);
        for granularity in granularities.collect::<Vec<_>>() {
            match try_granularity(cache, request, task, distribution.clone(), granularity, stats).await {
                Err(error) if error.is_memory_limit() => store.put(&key, Bytes::from(vec![granularity as u8])).await,
                Err(error) if error.is_refusal() => break,
                result => return result,
            }
        }
        Ok(None)
    })
}

async fn try_granularity(
    cache: &ResultsCache,
    request: &RequestContext,
    task: &MetricTask,
    distribution: Distribution,
    granularity: Granularity,
    stats: &mut Stats,
) -> Result<Option<pb::MetricOutcome>, QueryError> {
    let (time, split_ns) = (task.start, request.limits.split_queries_by_interval.as_nanos());
    let divide = move || {
        let plans = distribution.leaves().iter().map(|leaf| Plan::of(leaf, time.0, split_ns, granularity));
        Ok((plans.collect::<Option<Vec<_>>>(), distribution))
    };
    let (plans, distribution) = cache.dispatcher.work_on(task.query.len(), divide).await?;
    let sequences: usize = plans.iter().flatten().map(|plan| plan.sequences.len()).sum();
    let Some(plans) = plans else { return Ok(None) };
    if !(1..=SEQUENCES_MAX).contains(&sequences) {
        return Ok(None);
    }

    let bounded = context_of_partials(request, granularity);
    let read_before = bounded.bytes_read.load(Ordering::Relaxed);
    let mut results = Vec::with_capacity(plans.len());
    for (series, cost) in try_join_all(plans.iter().map(|plan| run_plan(cache, &bounded, plan))).await? {
        stats.merge(&cost);
        results.push(series);
    }

    let max_series = if request.series_max() == 0 { usize::MAX } else { request.series_max() as usize };
    let params = MetricParams { start: time, end: time, step_ns: task.step_ns, max_series };
    let combine = move || {
        let mut merged = Vec::with_capacity(plans.len());
        for (leaf, (plan, series)) in plans.iter().zip(results).enumerate() {
            let samples = plan.gather(series, time.as_millis());
            merged.push(distribution.merge(leaf, &params, vec![samples])?.ok_or_else(unexpected_outcome)?);
        }
        Ok(dispatch::metric_outcome(distribution.combine(&params, merged)?))
    };
    let outcome = cache.dispatcher.work(combine).await?;
    request.count_bytes(bounded.bytes_read.load(Ordering::Relaxed) - read_before)?;
    request.memory.charge(outcome.memory_bytes())?;
    Ok(Some(outcome))
}

/// Returns a context with accounts of its own, so that partials which are given up leave the request's limits unspent.
fn context_of_partials(request: &RequestContext, granularity: Granularity) -> RequestContext {
    RequestContext {
        // The series limit applies to the query's result, not to its partials.
        own_series_max: Some(0),
        wants_largest: false,
        bytes_read: Arc::new(request.bytes_read.load(Ordering::Relaxed).into()),
        ..request.with_own_memory(granularity.memory_max())
    }
}

/// Returns the samples of all partials and ends. A series may occur once for each task.
async fn run_plan(
    cache: &ResultsCache,
    request: &RequestContext,
    plan: &Plan,
) -> Result<(Vec<Series>, Stats), QueryError> {
    let sequences = try_join_all(plan.sequences.iter().map(|sequence| run_partials(cache, request, sequence)));
    let ends = try_join_all(plan.ends.iter().map(|task| run_end(cache, request, task.clone())));
    let (sequences, ends) = futures::try_join!(sequences, ends)?;
    let mut stats = Stats::default();
    sequences.iter().for_each(|(_, cost)| stats.merge(cost));
    ends.iter().for_each(|(_, cost)| stats.merge(cost));
    let collect = move || {
        let mut of_ends = MetricMerge::new(0);
        ends.into_iter().try_for_each(|(outcome, _)| of_ends.add(outcome))?;
        let merges = sequences.into_iter().map(|(merge, _)| merge).chain([of_ends]);
        Ok(merges.flat_map(|merge| merge.finish(Order::Unchanged)).collect())
    };
    Ok((cache.dispatcher.work_on(request.memory.used() as usize, collect).await?, stats))
}

async fn run_partials(
    cache: &ResultsCache,
    request: &RequestContext,
    sequence: &Sequence,
) -> Result<(MetricMerge, Stats), QueryError> {
    let (task, step_ns) = (&sequence.task, sequence.task.step_ns);
    // A graph must not find these entries, because they may exceed its series limit.
    let hash = QueryHash::of(&format!("pieces of {}", request.scope.cached_as(&task.query)));
    let reach = Reach::of_ranges(&[(step_ns, 0)]);
    let query = CachedQuery { hash, step_ns, interval_ns: sequence.interval_ns, reach, has_partials: false };
    let steps = StepSplit { start_ns: task.start.0, end_ns: task.end.0 };
    let splits = split::step_splits(steps, step_ns, sequence.interval_ns, step_ns);
    let mut stats = Stats::default();
    Ok((cached_steps(cache, request, task, query, splits, &mut stats).await?, stats))
}

async fn run_end(
    cache: &ResultsCache,
    request: &RequestContext,
    task: MetricTask,
) -> Result<(pb::MetricOutcome, Stats), QueryError> {
    let mut stats = Stats::default();
    Ok((run_metric_task(&cache.dispatcher, request, task, &mut stats).await?, stats))
}
