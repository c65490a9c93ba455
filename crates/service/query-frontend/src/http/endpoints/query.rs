//! Endpoints that run a LogQL query: range, instant, export and legacy.

use bytes::Bytes;
use skald_logql::{
    Expr, MetricExpr,
    syntax::ast::{ResultStage, Stage},
};
use skald_model::{Direction, ErrorCode, Labels};

use super::{Call, ExplainRequest, encode, parsed};
use crate::{
    dispatch::split,
    engine::Engine,
    error::{QueryError, unexpected_outcome},
    explore::{MetadataHint, warn_of_missing_lines},
    http::{
        explain::explain,
        response::{self, StreamsBody},
        sending::ResponseBody,
    },
    inner_query::{InnerResults, resolve_for_group, resolve_inner_queries, resolve_log},
    log_query::{
        Cursor, Export, Format, LinesQuery, Page, SeriesTable, Syntax, read_group_ranking, read_lines, run_log_query,
    },
    merge::{Series, Stats},
    metric_query::{aligned_steps, run_instant_query, run_range_query},
    request::{InstantRequest, QueryGroup, RangeRequest, check, takes_all_fields},
};

/// Runs a range query. With a `table`, the series of a metric query have that syntax in place of Loki's.
pub(super) async fn range(engine: &Engine, call: &Call, table: Option<Syntax>) -> Result<ResponseBody, QueryError> {
    let mut range = RangeRequest::parse(&call.params, call.now_ns)?;
    let mut expr = parsed(engine, call, &mut range.query).await?;
    let limits = &call.request.limits;
    if matches!(expr, Expr::Log(_)) {
        check::entries(range.limit, limits)?;
    }
    let times = check::time_range(range.start_ns, range.end_ns, call.now_ns, limits)?;
    let mut range = times.map(|(start_ns, end_ns)| RangeRequest { start_ns, end_ns, ..range.clone() });
    let Prepared { inner, group, warnings } = match &mut range {
        Some(range) => prepare(engine, call, range, &mut expr).await?,
        None => Prepared::default(),
    };
    let explain_request = call.explain_request();
    match &expr {
        Expr::Log(log) => {
            let query = range.clone().map(|range| LinesQuery::new(range, log.clone()));
            let keeps_order = query.as_ref().is_some_and(LinesQuery::is_ordered_by_value);
            let Page { parts, mut stats, next } = match query {
                Some(query) => page(engine, call, query, group, inner.hash).await?,
                None => Default::default(),
            };
            inner.add_to(&mut stats);
            stats.warnings.extend(warnings);
            let mut stats = call.shown(stats, &parts);
            let direction = range.map_or(Direction::Backward, |r| r.direction);
            let (categorize, has_fields) = (call.categorize, takes_all_fields(&call.params)?);
            let write = move || {
                add_explanation(explain_request, &expr, &mut stats)?;
                let mut body = StreamsBody::new(parts, direction, categorize, stats);
                body.set_cursor(next.map(|cursor| cursor.to_text(inner.hash)));
                if has_fields {
                    body.add_fields();
                }
                if keeps_order {
                    body.keep_order();
                }
                let first = body.next().unwrap_or_default();
                Ok(if body.is_written() {
                    ResponseBody::Whole(first.into())
                } else {
                    ResponseBody::Lines(first, Box::new(body))
                })
            };
            engine.dispatcher.work(write).await
        }
        Expr::Metric(metric) => {
            let (mut series, mut stats) = match &range {
                Some(range) => {
                    let mut result = run_range_query(engine, &call.request, range, metric).await;
                    if let Some(request) = call.largest_instead(&result) {
                        result = run_range_query(engine, &request, range, metric).await;
                    }
                    result?
                }
                None => Default::default(),
            };
            if let Some(syntax) = table {
                return as_table(engine, syntax, series).await;
            }
            let may_lack_lines = !warnings.is_empty() || !call.request.omissions.warnings().is_empty();
            if series.is_empty() && call.warns_only_on_series && may_lack_lines {
                series.push(Series { labels: Labels::empty(), samples: Vec::new() });
            }
            inner.add_to(&mut stats);
            stats.warnings.extend(warnings);
            let mut stats = call.shown(stats, &[]);
            let write = move || {
                add_explanation(explain_request, &expr, &mut stats)?;
                Ok(response::matrix_body(&series, &stats))
            };
            encode(engine, write).await.map(ResponseBody::Whole)
        }
    }
}

/// The findings of the steps before a range query runs.
#[derive(Default)]
struct Prepared {
    inner: InnerResults,
    /// Set if the result depends on the other days of Grafana's range.
    group: Option<QueryGroup>,
    warnings: Vec<String>,
}

/// Replaces the inner queries in `expr` and in the text of `range`, and finds the warnings that need no result.
async fn prepare(
    engine: &Engine,
    call: &Call,
    range: &mut RangeRequest,
    expr: &mut Expr,
) -> Result<Prepared, QueryError> {
    let request = &call.request;
    let (mut group, mut warnings) = (None, Vec::new());
    if let Some(headers) = call.group
        && depends_on_whole_range(expr)
    {
        match headers.group(expr, range, call.now_ns, &request.limits) {
            Ok(found) => group = Some(found),
            Err(warning) => warnings.push(warning),
        }
    }
    let times = fit_steps(engine, call, range, expr)?;
    if is_first_page(call) {
        warnings.extend(warn_of_missing_lines(engine, request, expr, times, call.now_ns).await);
    }
    let inner = match &group {
        Some(group) => {
            let whole_times = fit_steps(engine, call, &mut group.whole(range), expr)?;
            resolve_for_group(engine, request, &mut range.query, expr, group, [times, whole_times]).await?
        }
        None => resolve_inner_queries(engine, request, &mut range.query, expr, times).await?,
    };
    Ok(Prepared { inner, group, warnings })
}

/// Returns whether `expr` has an inner query or a ranking. Metric queries ignore rankings.
fn depends_on_whole_range(expr: &Expr) -> bool {
    let is_ranking = |stage: &Stage| matches!(stage, Stage::Result(ResultStage::Ranked(_)));
    matches!(expr, Expr::Log(log) if log.stages.iter().any(is_ranking)) || !expr.inner_queries().is_empty()
}

/// Moves the start of a metric query to its [`first_step`], and returns its first and last step. Returns the range of a
/// log query.
fn fit_steps(engine: &Engine, call: &Call, range: &mut RangeRequest, expr: &Expr) -> Result<(i64, i64), QueryError> {
    let Expr::Metric(metric) = expr else { return Ok((range.start_ns, range.end_ns)) };
    range.start_ns = range.start_ns.max(first_step(call, metric, range.end_ns, range.step_ns)?);
    let steps = aligned_steps(engine, &call.request, range);
    Ok((steps.start_ns, steps.end_ns))
}

fn is_first_page(call: &Call) -> bool {
    matches!(call.params.get("cursor"), "" | "new")
}

async fn page(
    engine: &Engine,
    call: &Call,
    mut query: LinesQuery,
    group: Option<QueryGroup>,
    values: Option<u64>,
) -> Result<Page, QueryError> {
    let cursor = match call.params.get("cursor") {
        "" => None,
        "new" => Some(Cursor::first(query.range.direction)),
        text => Some(Cursor::from_text(text, values)?),
    };
    if query.is_ranked() && call.params.get("limit").is_empty() {
        query.range.limit = u64::MAX;
    }
    let (mut page, is_first) = match group {
        // Only the statistics of a group's first request are certain to tell whether the query selects streams.
        Some(group) if query.is_ranked() => {
            (read_group_ranking(&engine.cache, &call.request, &query, &group).await?, group.is_first)
        }
        _ => {
            (read_lines(&engine.dispatcher, &call.request, &query, &query.range, cursor).await?.0, is_first_page(call))
        }
    };
    page.stats.warnings.extend(query.expr.warning());
    if is_first && page.count() == 0 && !page.stats.has_streams() && !call.request.caller.needs_all_lines() {
        let hint = MetadataHint::find(&engine.dispatcher, &call.request, &query.expr, query.range.times()).await;
        page.stats.warnings.extend(hint.map(|hint| hint.text()));
    }
    Ok(page)
}

pub(super) async fn export(engine: &Engine, call: Call) -> Result<ResponseBody, QueryError> {
    let format = Format::parse(call.params.get("format"), call.params.get("columns"))?;
    let mut range = RangeRequest::parse(&call.params, call.now_ns)?;
    let Expr::Log(expr) = parsed(engine, &call, &mut range.query).await? else {
        // A table has no place for the warning that only its largest series are left.
        return export_series(engine, &Call { is_drilldown: false, ..call }, &format, &range).await;
    };
    if call.params.get("limit").is_empty() {
        range.limit = u64::MAX;
    }
    if call.params.get("direction").is_empty() {
        range.direction = Direction::Forward;
    }
    check_lookback(&call, range.start_ns, range.end_ns)?;
    let (expr, _) = resolve_log(engine, &call.request, &mut range, expr).await?;
    let mut first = format.heading();
    let mut export =
        Export::start(engine.dispatcher.clone(), call.request, LinesQuery::new(range, expr), format).await?;
    // An error of the first page can still become the status.
    while let Some(piece) = export.next_piece().await? {
        first.extend(piece);
        if export.knows_omissions() {
            break;
        }
    }
    Ok(ResponseBody::Export(first, Box::new(export)))
}

/// Exports a metric query over its `steps`, or at the instant of the parameter `time`.
async fn export_series(
    engine: &Engine,
    call: &Call,
    format: &Format,
    steps: &RangeRequest,
) -> Result<ResponseBody, QueryError> {
    if !matches!(format, Format::Csv | Format::JsonLines) {
        let text = "a metric query is exported as csv or jsonl, without columns: choose its labels with `by`";
        return Err(QueryError::bad_request(text));
    }
    if call.params.get("time").is_empty() {
        check_lookback(call, steps.start_ns, steps.end_ns)?;
        return range(engine, call, format.syntax()).await;
    }
    let InstantRequest { time_ns, .. } = InstantRequest::parse(&call.params, call.now_ns)?;
    check_lookback(call, time_ns, time_ns)?;
    instant(engine, call, format.syntax()).await
}

/// Refuses an export whose range a query would shorten silently.
fn check_lookback(call: &Call, start_ns: i64, end_ns: i64) -> Result<(), QueryError> {
    let limits = &call.request.limits;
    if check::time_range(start_ns, end_ns, call.now_ns, limits)? != Some((start_ns, end_ns)) {
        let lookback = limits.max_query_lookback;
        let text = format!("the export reaches further back than {lookback} (limits_config.max_query_lookback)");
        return Err(QueryError::refused(ErrorCode::QueryLimit, text));
    }
    Ok(())
}

async fn as_table(engine: &Engine, syntax: Syntax, series: Vec<Series>) -> Result<ResponseBody, QueryError> {
    let begin = move || {
        let mut table = SeriesTable::new(syntax, series);
        Ok(ResponseBody::Series(table.next().unwrap_or_default(), Box::new(table)))
    };
    engine.dispatcher.work(begin).await
}

/// Like [`range`], for an instant query.
pub(super) async fn instant(engine: &Engine, call: &Call, table: Option<Syntax>) -> Result<ResponseBody, QueryError> {
    let mut instant = InstantRequest::parse(&call.params, call.now_ns)?;
    let mut expr = parsed(engine, call, &mut instant.query).await?;
    let Expr::Metric(metric) = &expr else {
        let text = "log queries are not supported as an instant query type, please change your query to a range query \
                    type";
        return Err(QueryError::bad_request(text));
    };
    let time_ns = instant.time_ns;
    if check::time_range(time_ns, time_ns, call.now_ns, &call.request.limits)?.is_none() {
        return Ok(ResponseBody::Whole(response::vector_body(&[], &call.shown(Stats::default(), &[])).into()));
    }
    first_step(call, metric, time_ns, 0)?;
    let warnings = warn_of_missing_lines(engine, &call.request, &expr, (time_ns, time_ns), call.now_ns).await;
    let inner = resolve_inner_queries(engine, &call.request, &mut instant.query, &mut expr, (time_ns, time_ns)).await?;
    let Expr::Metric(metric) = &expr else { return Err(unexpected_outcome()) };
    // Each series of a rule is an alert or a recorded series, and Logs Drilldown draws a panel for each.
    let request = match call.request.caller.is_ruler() || call.is_drilldown {
        true => call.request.clone(),
        false => call.request.with_series_max(call.request.limits.max_instant_query_series),
    };
    let mut result = run_instant_query(engine, &request, &instant.query, time_ns, metric).await;
    if let Some(request) = call.largest_instead(&result) {
        result = run_instant_query(engine, &request, &instant.query, time_ns, metric).await;
    }
    if let Err(error) = &mut result
        && error.is_series_limit()
        && request.own_series_max.is_some()
    {
        error.message += ", and for instant queries max_instant_query_series";
    }
    let (series, scalar, mut stats) = result?;
    if let Some(syntax) = table {
        return as_table(engine, syntax, series).await;
    }
    inner.add_to(&mut stats);
    stats.warnings.extend(warnings);
    let mut stats = call.shown(stats, &[]);
    let explain_request = call.explain_request();
    // The cost of an explanation depends on the query, not on the result.
    let bytes = if explain_request.is_some() { usize::MAX } else { series.iter().map(|s| s.labels.heap_bytes()).sum() };
    let write = move || {
        add_explanation(explain_request, &expr, &mut stats)?;
        Ok(match series.first().and_then(|s| s.samples.first()) {
            Some(&(millis, value)) if scalar => response::scalar_body(millis, value, &stats),
            _ => response::vector_body(&series, &stats),
        })
    };
    engine.dispatcher.work_on(bytes, write).await.map(|body| ResponseBody::Whole(body.into()))
}

pub(super) async fn legacy_query(engine: &Engine, call: &Call) -> Result<Bytes, QueryError> {
    let mut range = RangeRequest::parse_legacy(&call.params, call.now_ns)?;
    let expr = parsed(engine, call, &mut range.query).await?;
    let limits = &call.request.limits;
    let Expr::Log(expr) = expr else {
        return Err(QueryError::bad_request("legacy endpoints only support streams result type"));
    };
    check::entries(range.limit, limits)?;
    let (parts, stats) = match check::time_range(range.start_ns, range.end_ns, call.now_ns, limits)? {
        Some((start_ns, end_ns)) => {
            let mut range = RangeRequest { start_ns, end_ns, ..range.clone() };
            let (expr, _) = resolve_log(engine, &call.request, &mut range, expr).await?;
            run_log_query(&engine.dispatcher, &call.request, &range, &expr).await?
        }
        None => Default::default(),
    };
    let stats = call.shown(stats, &parts);
    encode(engine, move || Ok(response::legacy_streams_body(&parts, range.direction, &stats))).await
}

/// Returns the first step whose windows lie within the caller's own lookback.
///
/// # Errors
/// If that is after `end_ns`.
fn first_step(call: &Call, metric: &MetricExpr, end_ns: i64, step_ns: i64) -> Result<i64, QueryError> {
    if !call.request.caller.has_own_lookback {
        return Ok(i64::MIN);
    }
    let mut reach_ns: i64 = 0;
    metric
        .for_each_range(&mut |leaf| reach_ns = reach_ns.max(leaf.range.range_ns.saturating_add(leaf.range.offset_ns)));
    let lookback = call.request.limits.max_query_lookback;
    let earliest_ns = call.now_ns.saturating_sub(lookback.as_nanos()).saturating_add(reach_ns);
    let first_ns = split::align(earliest_ns, earliest_ns, step_ns.max(1), false).end_ns;
    if first_ns > end_ns {
        let text = format!("the query reaches further back than {lookback} (limits_config.max_query_lookback)");
        return Err(QueryError::refused(ErrorCode::QueryLimit, text));
    }
    Ok(first_ns)
}

/// Adds the query's explanation to its statistics if the client requested it.
fn add_explanation(request: Option<ExplainRequest>, expr: &Expr, stats: &mut Stats) -> Result<(), QueryError> {
    if let Some(ExplainRequest { scope, optimizations }) = request {
        stats.explanation = explain(&scope.as_explained(expr.clone()), optimizations, stats, &scope.bounds())?;
    }
    Ok(())
}
