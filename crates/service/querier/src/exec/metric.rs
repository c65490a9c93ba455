//! Metric tasks: the rows of each range selector are read into the evaluator, one selector at a time.

use skald_logql::{Expr, MetricEvaluator, MetricParams, MetricResult};
use skald_model::{StreamRange, Timestamp};
use skald_server::TimeSlice;
use skald_wire::{
    pb,
    task::{LeafTask, MetricTask},
};

use super::{
    range,
    scan::{self, Scan},
};
use crate::{attempt::Attempt, counters::Timer, cpu::on_thread, error::Failure};

/// Runs a metric task.
pub(crate) async fn metric(attempt: &Attempt, task: &MetricTask) -> Result<pb::MetricOutcome, Failure> {
    let largest = task.largest as usize;
    let max_series = match attempt.limits.max_query_series as usize {
        // Volume queries have their own limit, which applies to the final result.
        max if max > 0 && largest == 0 && !task.without_metadata => max,
        _ => usize::MAX,
    };
    let mut outcome = run(attempt, task, &StreamRange::all(), max_series).await?;
    if largest == 0 || outcome.series.len() <= largest {
        return Ok(outcome);
    }
    on_thread(&attempt.workers, move |_| {
        outcome.keep_largest(largest);
        Ok(outcome)
    })
    .await
}

/// Runs one leaf of a metric query over a range of streams.
pub(crate) async fn leaf(attempt: &Attempt, task: &LeafTask) -> Result<pb::MetricOutcome, Failure> {
    run(attempt, &task.metric, &task.streams, usize::MAX).await
}

async fn run(
    attempt: &Attempt,
    task: &MetricTask,
    streams: &StreamRange,
    max_series: usize,
) -> Result<pb::MetricOutcome, Failure> {
    let (owned_attempt, owned_task, streams) = (attempt.clone(), task.clone(), streams.clone());
    let (mut evaluator, scans) =
        on_thread(&attempt.workers, move |_| compile(&owned_attempt, &owned_task, &streams, max_series)).await?;
    for scan in scans {
        evaluator = range::read(attempt, scan, task, evaluator).await?;
    }
    let counters = attempt.counters.clone();
    let finish = move |_: &TimeSlice| {
        for need in evaluator.needs() {
            counters.pipeline(need.selector.to_string(), evaluator.rows_left(need.index));
        }
        let _timer = Timer::start(&counters.times.evaluate);
        Ok(outcome(evaluator.finish()?))
    };
    on_thread(&attempt.workers, finish).await
}

/// Compiles the query of `task`. Returns its evaluator and the scans that feed it.
fn compile(
    attempt: &Attempt,
    task: &MetricTask,
    streams: &StreamRange,
    max_series: usize,
) -> Result<(MetricEvaluator, Vec<Scan>), Failure> {
    // The frontend has checked the query against the tenant's limits.
    let expr = skald_logql::parse_allow_empty(&task.query)?;
    if matches!(expr, Expr::Log(_)) {
        return Err(Failure::bad_request("a metric task with a log query"));
    }
    let params = MetricParams { start: task.start, end: task.end, step_ns: task.step_ns, max_series };
    let mut evaluator = MetricEvaluator::new(&expr, params)?.with_budget(&attempt.budget);
    evaluator.set_now(Timestamp(attempt.cluster.clock.now_ns()));
    let scans = scan::scans(evaluator.needs(), streams, task.without_metadata);
    Ok((evaluator, scans))
}

fn outcome(result: MetricResult) -> pb::MetricOutcome {
    let scalar = matches!(result, MetricResult::Scalar { .. });
    let series = result.into_series().into_iter().map(|series| pb::MetricSeries::new(&series.labels, series.points));
    pb::MetricOutcome { scalar, series: series.collect() }
}
