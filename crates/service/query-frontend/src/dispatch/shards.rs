//! Metric queries that are too large for one querier. Their leaves run over shards of the streams and are merged here.
//!
//! Sharding needs no size estimate in advance. A querier that finds a task too large returns shards before it
//! reads any rows. Small queries therefore stay one task, with no overhead.

use std::num::NonZeroU64;

use futures::future::try_join_all;
use skald_logql::{Budget, Expr};
use skald_logql_engine::{
    EncodedSeries, MetricParams, MetricResult,
    distribute::{Distribution, Merge, MergedLeaf},
};
use skald_model::StreamRange;
use skald_wire::{
    pb,
    task::{LeafTask, MetricTask, TooLarge},
};

use super::{Dispatcher, output::Limited};
use crate::{
    error::{QueryError, unexpected_outcome},
    merge::Stats,
    request::RequestContext,
};

/// Each split returns this multiple of the final number of series, because the largest series differ between splits.
const LARGEST_FACTOR: u32 = 20;

/// State shared by all leaves of a sharded query.
struct ShardedQuery<'a> {
    request: &'a RequestContext,
    /// The whole task.
    task: MetricTask,
    distribution: Distribution,
    params: MetricParams,
    /// Memory budget for the results of shards, and for the series that are built from them.
    budget: Budget,
}

/// Runs a metric task, and shards it if it is too large.
pub(crate) async fn run_metric_task(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    task: MetricTask,
    stats: &mut Stats,
) -> Result<pb::MetricOutcome, QueryError> {
    let task = MetricTask { bytes_max: request.task_bytes_max(), ..task };
    // A querier reads only one tenant, so it can evaluate only the leaves of a multi-tenant query.
    // Volumes are the exception, since their merge adds up equal series.
    if request.scope.is_multi_tenant() && !task.without_metadata {
        return run_sharded(dispatcher, request, task, None, stats).await;
    }
    match run_metric_task_once(dispatcher, request, task.clone(), stats).await? {
        Limited::Complete(outcome) => Ok(outcome),
        Limited::TooLarge(size) => run_sharded(dispatcher, request, task, Some(shards_of(size)?), stats).await,
    }
}

/// Runs a metric task of a single tenant without sharding it.
pub(crate) async fn run_metric_task_once(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    task: MetricTask,
    stats: &mut Stats,
) -> Result<Limited<pb::MetricOutcome>, QueryError> {
    assert!(
        !request.scope.is_multi_tenant() || task.without_metadata,
        "the results of whole queries cannot be joined across tenants"
    );
    let largest = match request.own_series_max {
        _ if task.without_metadata => 0,
        _ if request.wants_largest => request.limits.max_query_series.saturating_mul(LARGEST_FACTOR),
        Some(0) => u32::MAX,
        Some(max) => max.saturating_add(1),
        None => 0,
    };
    let (output, cost) = dispatcher.run(request, MetricTask { largest, ..task }).await?;
    stats.add(&cost);
    Ok(output)
}

pub(crate) async fn distribution_of(dispatcher: &Dispatcher, task: &MetricTask) -> Result<Distribution, QueryError> {
    let query = task.query.clone();
    dispatcher
        .work(move || match skald_logql::parse_task(&query)? {
            Expr::Metric(expr) => Ok(Distribution::of(&expr)),
            Expr::Log(_) => Err(unexpected_outcome()),
        })
        .await
}

/// Runs a task leaf by leaf. `shards` are those that the querier returned, if any.
pub(crate) async fn run_sharded(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    task: MetricTask,
    shards: Option<Vec<StreamRange>>,
    stats: &mut Stats,
) -> Result<pb::MetricOutcome, QueryError> {
    let mut distribution = distribution_of(dispatcher, &task).await?;
    // The label of the tenant is added later, and may rename another.
    if request.scope.is_multi_tenant() || request.optimizations.are_off() {
        distribution.keep_all_labels();
    }
    let sharded = ShardedQuery {
        distribution,
        params: MetricParams {
            start: task.start,
            end: task.end,
            step_ns: task.step_ns,
            max_series: match request.series_max() {
                // Volumes have their own limit, which applies to the final result.
                _ if task.without_metadata => usize::MAX,
                0 => usize::MAX,
                max => max as usize,
            },
        },
        budget: match request.limits.max_query_memory.bytes() {
            0 => Budget::unlimited(),
            max => Budget::new(max),
        },
        request,
        task,
    };
    let leaves = sharded.distribution.leaves().len();
    // With several leaves, the response does not tell which leaf the shards belong to.
    let shards = shards.filter(|_| leaves == 1);
    let results = try_join_all((0..leaves).map(|leaf| run_leaf(dispatcher, &sharded, leaf, shards.clone()))).await?;
    let mut merged = Vec::with_capacity(leaves);
    for (result, cost) in results {
        stats.merge(&cost);
        merged.push(result);
    }
    let ShardedQuery { distribution, params, .. } = sharded;
    dispatcher.work(move || Ok(metric_outcome(distribution.combine(&params, merged)?))).await
}

/// Runs one leaf. It is sharded if it is too large and its results can be merged.
async fn run_leaf(
    dispatcher: &Dispatcher,
    sharded: &ShardedQuery<'_>,
    leaf: usize,
    shards: Option<Vec<StreamRange>>,
) -> Result<(MergedLeaf, Stats), QueryError> {
    let mut stats = Stats::default();
    if sharded.distribution.leaves()[leaf].merge != Merge::Unsharded {
        let shards = match shards {
            Some(shards) => shards,
            None => {
                let bytes_max = sharded.task.bytes_max;
                match leaf_task(dispatcher, sharded, leaf, StreamRange::all(), bytes_max, &mut stats).await? {
                    Limited::Complete(result) => {
                        return Ok((merged_alone(dispatcher, sharded, leaf, result).await?, stats));
                    }
                    Limited::TooLarge(size) => shards_of(size)?,
                }
            }
        };
        if let Some(merged) = run_shards(dispatcher, sharded, leaf, shards, &mut stats).await? {
            return Ok((merged, stats));
        }
        // A series spans two shards and its aggregation needs all lines at once, so run the leaf unsharded.
    }
    let result = leaf_task(dispatcher, sharded, leaf, StreamRange::all(), None, &mut stats).await?.complete()?;
    Ok((merged_alone(dispatcher, sharded, leaf, result).await?, stats))
}

/// Runs a leaf over shards. Returns `None` if their results cannot be merged.
async fn run_shards(
    dispatcher: &Dispatcher,
    sharded: &ShardedQuery<'_>,
    leaf: usize,
    shards: Vec<StreamRange>,
    stats: &mut Stats,
) -> Result<Option<MergedLeaf>, QueryError> {
    stats.shards = shards.len() as u64;
    dispatcher.metrics.shards.inc_by(stats.shards);
    let parts = try_join_all(shards.into_iter().map(|shard| async {
        let mut stats = Stats::default();
        let result = leaf_task(dispatcher, sharded, leaf, shard, None, &mut stats).await?.complete()?;
        Ok::<_, QueryError>((result, stats))
    }));
    let mut results = Vec::new();
    for (result, cost) in parts.await? {
        stats.merge(&cost);
        results.push(result);
    }
    merge_shards(dispatcher, sharded, leaf, results).await
}

/// Merges the results of all shards. Returns `None` if that is impossible.
async fn merge_shards(
    dispatcher: &Dispatcher,
    sharded: &ShardedQuery<'_>,
    leaf: usize,
    results: Vec<Vec<EncodedSeries>>,
) -> Result<Option<MergedLeaf>, QueryError> {
    let (distribution, params) = (sharded.distribution.clone(), sharded.params);
    let merged = dispatcher.work(move || Ok(distribution.merge(leaf, &params, results)?)).await?;
    Ok(merged.map(|merged| merged.with_budget(&sharded.budget)))
}

/// Converts the result of an unsharded leaf to the merged form.
async fn merged_alone(
    dispatcher: &Dispatcher,
    sharded: &ShardedQuery<'_>,
    leaf: usize,
    result: Vec<EncodedSeries>,
) -> Result<MergedLeaf, QueryError> {
    merge_shards(dispatcher, sharded, leaf, vec![result]).await?.ok_or_else(unexpected_outcome)
}

/// Runs one task for a leaf over `streams`, with the read limit `bytes_max`.
async fn leaf_task(
    dispatcher: &Dispatcher,
    sharded: &ShardedQuery<'_>,
    leaf: usize,
    streams: StreamRange,
    bytes_max: Option<NonZeroU64>,
    stats: &mut Stats,
) -> Result<Limited<Vec<EncodedSeries>>, QueryError> {
    let query = sharded.distribution.leaves()[leaf].expr.to_string();
    let metric = MetricTask { query, bytes_max, ..sharded.task };
    let kept = sharded.distribution.leaves()[leaf].kept.clone();
    let (output, cost) = dispatcher.run(sharded.request, LeafTask { metric, streams, kept }).await?;
    stats.add(&cost);
    match output {
        Limited::Complete(outcome) => {
            let points: usize = outcome.series.iter().map(|series| series.values.len()).sum();
            let labels: usize = outcome.series.iter().map(|series| series.labels.len()).sum();
            sharded.budget.charge(points * size_of::<(i64, f64)>() + labels)?;
            dispatcher.work(move || Ok(encoded_series(outcome))).await.map(Limited::Complete)
        }
        Limited::TooLarge(size) => Ok(Limited::TooLarge(size)),
    }
}

/// Returns the shards of a task that cannot be split by time. Queriers never answer such a task with a mere size.
fn shards_of(size: TooLarge) -> Result<Vec<StreamRange>, QueryError> {
    match size {
        TooLarge::Shards(shards) | TooLarge::LongPages { shards, .. } => Ok(shards),
        TooLarge::Bytes(_) => Err(unexpected_outcome()),
    }
}

fn encoded_series(outcome: pb::MetricOutcome) -> Vec<EncodedSeries> {
    let encoded = |pb::MetricSeries { labels, timestamps_ms, values }| EncodedSeries { labels, timestamps_ms, values };
    outcome.series.into_iter().map(encoded).collect()
}

pub(crate) fn metric_outcome(result: MetricResult) -> pb::MetricOutcome {
    let scalar = matches!(result, MetricResult::Scalar { .. });
    let series = result.into_series().into_iter().map(|series| pb::MetricSeries::new(&series.labels, series.points));
    pb::MetricOutcome { scalar, series: series.collect() }
}
