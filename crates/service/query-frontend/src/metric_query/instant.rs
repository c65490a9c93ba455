//! Instant metric queries.

use std::time::Instant;

use skald_logql::{Expr, MetricExpr};
use skald_wire::task::MetricTask;

use super::largest;
use crate::{
    dispatch::{TaskOutput, check_size, run_metric_task},
    engine::Engine,
    error::{QueryError, unexpected_outcome},
    merge::{MetricMerge, Order, Series, Stats},
    request::{RequestContext, inspect},
    results_cache::{self, Granularity, context_for_cache, step_from_partials},
};

/// Runs an instant query that the frontend has written.
pub(crate) async fn run_own_instant(
    engine: &Engine,
    request: &RequestContext,
    query: String,
    time_ns: i64,
) -> Result<(Vec<Series>, Stats), QueryError> {
    let (query, expr) =
        engine.dispatcher.work(move || Ok(skald_logql::parse_task(&query).map(|expr| (query, expr))?)).await?;
    let Expr::Metric(expr) = expr else { return Err(unexpected_outcome()) };
    // Nobody refreshes such a query, so short partial aggregates would not pay.
    let (series, _, stats) = run_instant(engine, request, &query, time_ns, &expr, Granularity::Splits).await?;
    Ok((series, stats))
}

/// Runs an instant query. Also returns whether the result is a scalar.
pub(crate) async fn run_instant_query(
    engine: &Engine,
    request: &RequestContext,
    query: &str,
    time_ns: i64,
    expr: &MetricExpr,
) -> Result<(Vec<Series>, bool, Stats), QueryError> {
    run_instant(engine, request, query, time_ns, expr, Granularity::Minutes).await
}

async fn run_instant(
    engine: &Engine,
    request: &RequestContext,
    query: &str,
    time_ns: i64,
    expr: &MetricExpr,
    finest: Granularity,
) -> Result<(Vec<Series>, bool, Stats), QueryError> {
    let started = Instant::now();
    check_size(&engine.dispatcher, request, inspect::metric_selections(expr, time_ns, time_ns)).await?;
    let mut stats = Stats { splits: 1, ..Stats::default() };
    let task = MetricTask::new(query.to_owned(), time_ns, time_ns, 0);
    let from_partials = match results_cache::may_have_partials(expr) {
        true => {
            step_from_partials(
                &engine.cache,
                &context_for_cache(&engine.cache, request, expr).await?,
                &task,
                finest,
                &mut stats,
            )
            .await?
        }
        false => None,
    };
    let outcome = match from_partials {
        Some(outcome) => outcome,
        None => run_metric_task(&engine.dispatcher, request, task, &mut stats).await?,
    };
    let mut merge = MetricMerge::new(request.series_max());
    let order = if expr.sorting().is_some() { Order::Unchanged } else { Order::Labels };
    let (context, bytes) = (request.clone(), outcome.memory_bytes());
    let merge = move || {
        merge.add(outcome)?;
        let scalar = merge.scalar;
        let mut series = merge.finish(order);
        let warning = largest::keep(&context, &mut series);
        Ok((series, scalar, warning))
    };
    let (series, scalar, warning) = engine.dispatcher.work_on(bytes, merge).await?;
    stats.warnings.extend(warning.into_iter().chain(expr.warning()));
    stats.entries = series.len() as u64;
    engine.dispatcher.close(&mut stats, started);
    Ok((series, scalar, stats))
}
