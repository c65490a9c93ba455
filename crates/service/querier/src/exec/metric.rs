//! Metric tasks. Range `selectors` that read the same rows share one scan, whose `consumer` feeds the evaluator.
//!
//! The frontend's `metric_query` has the reading path of a whole query.

mod consumer;
mod selectors;

use std::{num::NonZeroUsize, sync::Arc};

use skald_logql::Expr;
use skald_logql_engine::{EncodedSeries, MetricEvaluator, MetricParams, MetricResult};
use skald_model::StreamRange;
use skald_server::TimeSlice;
use skald_wire::{
    pb,
    task::{LeafTask, MetricTask},
};

use super::run_phases;
use crate::{
    cost::Timer,
    error::Failure,
    snapshot::{AllRows, Attempt, Snapshot},
};
use consumer::MetricConsumer;
use selectors::Scan;

/// The treatment of a result with many series.
#[derive(Clone, Copy)]
enum SeriesLimit {
    Unlimited,
    /// It goes to a merge, and its labels stay encoded.
    Leaf,
    FailAbove(NonZeroUsize),
    KeepLargest(NonZeroUsize),
}

/// A compiled metric task.
struct MetricQuery {
    evaluator: MetricEvaluator,
    /// The scans that have yet to feed the evaluator.
    scans: Vec<Scan>,
    limit: SeriesLimit,
    /// See [`MetricTask::enough_series`].
    enough_series: Option<NonZeroUsize>,
}

/// Runs a metric task.
///
/// # Errors
/// [`Failure::TooLarge`] if it exceeds its read limit and can be divided.
pub(crate) async fn metric(attempt: &Arc<Attempt>, task: &MetricTask) -> Result<pb::MetricOutcome, Failure> {
    let limit = if let Some(largest) = NonZeroUsize::new(task.largest as usize) {
        SeriesLimit::KeepLargest(largest)
    } else if task.without_metadata {
        // Volume queries have their own limit, which applies to the final result.
        SeriesLimit::Unlimited
    } else {
        NonZeroUsize::new(attempt.limits.max_query_series as usize)
            .map_or(SeriesLimit::Unlimited, SeriesLimit::FailAbove)
    };
    let task = LeafTask { metric: task.clone(), streams: StreamRange::all(), kept: None };
    run_phases(attempt, task, move |attempt, task| compile(attempt, task, limit), read, finish).await
}

/// Runs one leaf of a metric query over a range of streams.
pub(crate) async fn leaf(attempt: &Arc<Attempt>, task: &LeafTask) -> Result<pb::MetricOutcome, Failure> {
    let compile_leaf = |attempt: &Attempt, task| compile(attempt, task, SeriesLimit::Leaf);
    run_phases(attempt, task.clone(), compile_leaf, read, finish_leaf).await
}

fn compile(attempt: &Attempt, task: LeafTask, limit: SeriesLimit) -> Result<Option<MetricQuery>, Failure> {
    let LeafTask { metric: task, streams, kept } = task;
    // The frontend has checked the query against the tenant's limits.
    let expr = skald_logql::parse_task(&task.query)?;
    if matches!(expr, Expr::Log(_)) {
        return Err(Failure::bad_request("a metric task with a log query"));
    }
    let max_series = match limit {
        SeriesLimit::FailAbove(max) => max.get(),
        SeriesLimit::Unlimited | SeriesLimit::Leaf | SeriesLimit::KeepLargest(_) => usize::MAX,
    };
    let params = MetricParams { start: task.start, end: task.end, step_ns: task.step_ns, max_series };
    let evaluator = match limit {
        SeriesLimit::Leaf => MetricEvaluator::of_leaf(&expr, kept.as_deref(), params, attempt.optimizations()),
        _ => MetricEvaluator::with_optimizations(&expr, params, attempt.optimizations()),
    };
    let mut evaluator = evaluator?.with_budget(&attempt.budget);
    evaluator.set_now(attempt.now);
    if task.without_metadata {
        evaluator.ignore_metadata();
    }
    let mut orders_ties = false;
    if let Expr::Metric(metric) = &expr {
        metric.for_each_range(&mut |range| orders_ties |= range.op.orders_samples());
    }
    let scans = selectors::scans(attempt, evaluator.needs(), &task, &streams).into_iter();
    let scans = scans.map(|scan| Scan { scope: scan.scope.ordering_ties(orders_ties), ..scan }).collect();
    let enough_series = NonZeroUsize::new(task.enough_series as usize);
    // Even without scans there may be a result, as for `absent_over_time`.
    Ok(Some(MetricQuery { evaluator, scans, limit, enough_series }))
}

async fn read(attempt: Arc<Attempt>, mut query: MetricQuery) -> Result<MetricQuery, Failure> {
    for Scan { scope, request, selectors } in std::mem::take(&mut query.scans) {
        let snapshot = Snapshot::open(&attempt, scope, AllRows::for_range(&request.need)).await?;
        let consumer =
            MetricConsumer::new(query.evaluator, selectors, request.clone(), attempt.cost.clone(), query.enough_series);
        query.evaluator = snapshot.scan(&request, consumer).await?.into_evaluator();
    }
    Ok(query)
}

fn record_pipelines(attempt: &Attempt, evaluator: &MetricEvaluator) {
    for need in evaluator.needs() {
        attempt.cost.pipeline(need.text.clone(), evaluator.rows_left(need.index));
    }
}

fn finish_leaf(attempt: &Attempt, query: MetricQuery, _: &TimeSlice) -> Result<pb::MetricOutcome, Failure> {
    record_pipelines(attempt, &query.evaluator);
    let _timer = Timer::start(&attempt.cost.times.evaluate);
    let message = |EncodedSeries { labels, timestamps_ms, values }| pb::MetricSeries { labels, timestamps_ms, values };
    Ok(pb::MetricOutcome { scalar: false, series: query.evaluator.finish_leaf()?.into_iter().map(message).collect() })
}

fn finish(attempt: &Attempt, query: MetricQuery, _: &TimeSlice) -> Result<pb::MetricOutcome, Failure> {
    let MetricQuery { evaluator, limit, .. } = query;
    record_pipelines(attempt, &evaluator);
    let _timer = Timer::start(&attempt.cost.times.evaluate);
    let result = evaluator.finish()?;
    let scalar = matches!(result, MetricResult::Scalar { .. });
    let series = result.into_series().into_iter().map(|series| pb::MetricSeries::new(&series.labels, series.points));
    let mut outcome = pb::MetricOutcome { scalar, series: series.collect() };
    if let SeriesLimit::KeepLargest(largest) = limit
        && outcome.series.len() > largest.get()
    {
        outcome.keep_largest(largest.get());
    }
    Ok(outcome)
}
