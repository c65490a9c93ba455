//! Inner queries of `in` and `not in`. Each runs once, over the whole range, before the query is split.
//!
//! Its tasks go the way of all others, so the user's selector and limits apply. The values then replace it in the text of
//! the query, which is all that queriers and the results cache see.

use std::collections::BTreeSet;

use bytes::Bytes;
use futures::future::BoxFuture;
use skald_logql::{
    Expr, LogExpr, TASK_BYTES_MAX,
    inner::{VALUES_MAX, times_of},
    syntax::ast::{InnerQuery, ResultStage},
};
use skald_logql_engine::eval::values_in;
use skald_model::{Direction, TimeRange, TimeSet};
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    dispatch::{check_size, split::MILLISECOND_NS},
    engine::Engine,
    error::{QueryError, unexpected_outcome},
    log_query::run_ranking,
    merge::Stats,
    metric_query::run_own_instant,
    request::{QueryGroup, RangeRequest, RequestContext, inspect},
    results_cache::{GroupEntry, GroupResult},
};

/// Copies of its query that a running task needs: its own, the message, and the message's encoding.
const COPIES_PER_TASK: usize = 3;

/// The result of running the inner queries of a query.
#[derive(Default)]
pub(crate) struct InnerResults {
    /// Hash of the query with the values; `None` if it has no inner queries.
    pub(crate) hash: Option<u64>,
    stats: Stats,
}

impl InnerResults {
    /// Adds the cost and the warnings to those of the whole query.
    pub(crate) fn add_to(&self, stats: &mut Stats) {
        if self.hash.is_some() {
            stats.merge(&self.stats);
            stats.elapsed += self.stats.elapsed;
            stats.warnings.extend_from_slice(&self.stats.warnings);
        }
    }
}

/// Replaces the inner queries in `expr` and in its `text` with their values. The times are the range of a log
/// query, or the first and last step of a metric query.
pub(crate) fn resolve_inner_queries<'a>(
    engine: &'a Engine,
    request: &'a RequestContext,
    text: &'a mut String,
    expr: &'a mut Expr,
    times: (i64, i64),
) -> BoxFuture<'a, Result<InnerResults, QueryError>> {
    Box::pin(async move {
        if expr.inner_queries().is_empty() {
            return Ok(InnerResults::default());
        }
        let mut stats = Stats::default();
        let values = run_inner_queries(engine, request, expr, times, &mut stats).await?;
        insert_values(engine, request, text, expr, values, stats).await
    })
}

/// Like [`resolve_inner_queries`], for a request of `group`. The inner queries cover the times of the whole group, and
/// the group's requests share their values.
pub(crate) async fn resolve_for_group(
    engine: &Engine,
    request: &RequestContext,
    text: &mut String,
    expr: &mut Expr,
    group: &QueryGroup,
    [own_times, whole_times]: [(i64, i64); 2],
) -> Result<InnerResults, QueryError> {
    if expr.inner_queries().is_empty() {
        return Ok(InnerResults::default());
    }
    let mut stats = Stats::default();
    let subject = format!("values until {} of {text}", whole_times.1);
    let entry = GroupEntry::new(&engine.cache, request, group, &subject, inner_times(expr, own_times));
    if let Some((GroupResult { warnings, encoded }, expired)) = entry.get(&mut stats).await
        && expired.is_empty()
        && let Some(values) = engine.dispatcher.work_on(encoded.len(), move || Ok(decode_values(&encoded))).await?
    {
        stats.warnings = warnings;
        return insert_values(engine, request, text, expr, values, stats).await;
    }

    let before = entry.begin(&mut stats).await;
    let observed = before.as_ref().map_or(request, |before| &before.request);
    let values = run_inner_queries(engine, observed, expr, whole_times, &mut stats).await?;
    let (encoded, values) = engine.dispatcher.work(move || Ok((encode_values(&values), values))).await?;
    if let Some(before) = before {
        entry.put(before, GroupResult { warnings: stats.warnings.clone(), encoded }, &mut stats).await?;
    }
    insert_values(engine, request, text, expr, values, stats).await
}

/// Returns the times that the inner queries of `expr` read.
fn inner_times(expr: &Expr, (start_ns, end_ns): (i64, i64)) -> TimeSet {
    TimeSet::union(expr.inner_queries().into_iter().map(|(_, range)| times_of(range, start_ns, end_ns)))
}

fn encode_values(lists: &[Vec<String>]) -> Bytes {
    serde_json::to_vec(lists).unwrap_or_default().into()
}

fn decode_values(encoded: &[u8]) -> Option<Vec<Vec<String>>> {
    serde_json::from_slice(encoded).ok()
}

/// Returns the values of each inner query of `expr`.
async fn run_inner_queries(
    engine: &Engine,
    request: &RequestContext,
    expr: &Expr,
    (start_ns, end_ns): (i64, i64),
    stats: &mut Stats,
) -> Result<Vec<Vec<String>>, QueryError> {
    check_size(&engine.dispatcher, request, inspect::all_selections(expr, start_ns, end_ns)).await?;
    let mut values = Vec::new();
    for (inner, range) in expr.inner_queries() {
        values.push(inner_values(engine, request, inner.clone(), times_of(range, start_ns, end_ns), stats).await?);
    }
    Ok(values)
}

/// Puts `values` in the place of the inner queries of `expr` and of its `text`.
async fn insert_values(
    engine: &Engine,
    request: &RequestContext,
    text: &mut String,
    expr: &mut Expr,
    values: Vec<Vec<String>>,
    stats: Stats,
) -> Result<InnerResults, QueryError> {
    let unresolved = expr.clone();
    (*expr, *text) = engine.dispatcher.work(move || with_values(unresolved, values)).await?;
    request.memory.charge(text.len() * COPIES_PER_TASK * request.parallelism)?;
    Ok(InnerResults { hash: Some(xxh3_64(text.as_bytes())), stats })
}

/// Like [`resolve_inner_queries`], for the log query of `range`.
pub(crate) async fn resolve_log(
    engine: &Engine,
    request: &RequestContext,
    range: &mut RangeRequest,
    log: LogExpr,
) -> Result<(LogExpr, InnerResults), QueryError> {
    let mut expr = Expr::Log(log);
    let run =
        resolve_inner_queries(engine, request, &mut range.query, &mut expr, (range.start_ns, range.end_ns)).await?;
    let Expr::Log(log) = expr else { return Err(unexpected_outcome()) };
    Ok((log, run))
}

/// Runs one inner query, and returns its values in ascending order.
async fn inner_values(
    engine: &Engine,
    request: &RequestContext,
    InnerQuery { name, mut log, .. }: InnerQuery,
    times: TimeRange,
    stats: &mut Stats,
) -> Result<Vec<String>, QueryError> {
    let stage = log.take_result_stage();
    let mut range = RangeRequest::of_lines(log.to_string(), times, VALUES_MAX as u64 + 1, Direction::Backward);
    let (log, nested) = resolve_log(engine, request, &mut range, log).await?;
    nested.add_to(stats);
    let values = match stage {
        Some(ResultStage::Ranked(ranking)) => {
            let lines = run_ranking(&engine.dispatcher, request, &range, &log, &ranking, stats).await?;
            if lines.len() > VALUES_MAX {
                let text = format!("the ranking of the inner query has more than {VALUES_MAX} lines; {ADVICE}");
                return Err(QueryError::bad_request(text));
            }
            values_in(&lines, &log, &name)
        }
        _ => counted_values(engine, request, &log, &name, times, stats).await?,
    };
    if values.len() > VALUES_MAX {
        return Err(too_many(&name));
    }
    if values.is_empty() {
        stats.warnings.push(format!("the inner query found no line with the label {name}"));
    }
    Ok(values.into_iter().collect())
}

/// Finds the values of the label `name` by counting lines, which reads only its column.
async fn counted_values(
    engine: &Engine,
    request: &RequestContext,
    log: &LogExpr,
    name: &str,
    (from, to): TimeRange,
    stats: &mut Stats,
) -> Result<BTreeSet<String>, QueryError> {
    // One series may be that of the lines without the label.
    let request = &request.with_series_max(VALUES_MAX as u32 + 1);
    let log = log.clone().without_errors();
    let mut values = BTreeSet::new();
    for (window_ms, time_ns, filter) in windows(from.0, to.0) {
        let query = format!("sum by ({name}) (count_over_time({log}{filter} [{window_ms}ms]))");
        let counted = run_own_instant(engine, request, query, time_ns).await;
        let (series, cost) = counted.map_err(|error| if error.is_series_limit() { too_many(name) } else { error })?;
        stats.merge(&cost);
        stats.elapsed += cost.elapsed;
        values.extend(series.iter().filter_map(|series| series.labels.get(name)).map(str::to_owned));
    }
    Ok(values)
}

/// Returns windows that together have exactly the times `from_ns..to_ns`, each as its length in milliseconds, its last
/// time and a filter. They may overlap, since a range has no finer unit.
fn windows(from_ns: i64, to_ns: i64) -> Vec<(i64, i64, String)> {
    let length_ns = to_ns.saturating_sub(from_ns);
    let last_ns = to_ns.saturating_sub(1);
    match (length_ns / MILLISECOND_NS, length_ns % MILLISECOND_NS) {
        (0, _) => {
            let is_inside = format!("{{{{ ge __timestamp__.UnixNano {from_ns} }}}}");
            vec![(1, last_ns, format!(" | label_format __inside__=`{is_inside}` | __inside__=`true`"))]
        }
        (whole_ms, 0) => vec![(whole_ms, last_ns, String::new())],
        (whole_ms, _) => vec![(whole_ms, last_ns, String::new()), (1, from_ns + MILLISECOND_NS - 1, String::new())],
    }
}

/// Returns `expr` with the `values` of its inner queries, and its text. CPU-bound.
fn with_values(mut expr: Expr, values: Vec<Vec<String>>) -> Result<(Expr, String), QueryError> {
    let too_long = || {
        let kibibytes = TASK_BYTES_MAX >> 10;
        QueryError::bad_request(format!("the values of the inner queries have more than {kibibytes} KiB; {ADVICE}"))
    };
    if values.iter().flatten().map(String::len).sum::<usize>() > TASK_BYTES_MAX {
        return Err(too_long());
    }
    expr.resolve_inner(values)?;
    let text = expr.to_string();
    if text.len() > TASK_BYTES_MAX { Err(too_long()) } else { Ok((expr, text)) }
}

const ADVICE: &str = "add filters to the inner query, or shorten the range";

fn too_many(name: &str) -> QueryError {
    QueryError::bad_request(format!("the inner query finds more than {VALUES_MAX} values of {name}; {ADVICE}"))
}
