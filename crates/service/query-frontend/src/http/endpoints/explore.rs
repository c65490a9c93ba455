//! Endpoints for exploring logs: fields, patterns, volumes, labels and streams.

use std::collections::BTreeSet;

use bytes::Bytes;
use serde_json::json;
use skald_logql::{Expr, LogExpr, Resolver, field_names};
use skald_model::is_label_name;
use skald_wire::task::requested_range;

use super::{Call, encode, encode_list, parsed};
use crate::{
    dispatch::IndexStats,
    engine::Engine,
    error::QueryError,
    explore::{
        self, ChangedField, ContrastRequest, StreamSizes, VolumeRequest, compare_patterns, count_index_stats,
        detect_fields, find_patterns, given_baseline, list_all_values, list_labels_or_metadata, list_streams,
        list_values_in_lines, run_contrast, run_volume_query,
    },
    http::{grafana::widen_instant, response},
    inner_query::resolve_log,
    request::{FieldsRequest, RangeRequest, StreamsRequest, check},
};

/// Serves the fields of a selection, or the values of the field `name`, encoded by `body`.
pub(super) async fn fields(
    engine: &Engine,
    call: &Call,
    name: Option<String>,
    body: fn(&explore::Detected) -> Vec<u8>,
) -> Result<Bytes, QueryError> {
    let FieldsRequest { mut lines, limit, all } = FieldsRequest::parse(&call.params, call.now_ns)?;
    let limits = &call.request.limits;
    let expr = lines_query(engine, call, &mut lines.query).await?;
    check::entries(lines.limit, limits)?;
    let Some((start_ns, end_ns)) = check::time_range(lines.start_ns, lines.end_ns, call.now_ns, limits)? else {
        return Ok(body(&Default::default()).into());
    };
    let mut lines = RangeRequest { start_ns, end_ns, ..lines };
    let (expr, _) = resolve_log(engine, &call.request, &mut lines, expr).await?;
    let parameters = FieldsRequest { lines, limit, all };
    let mut found = detect_fields(engine, &call.request, parameters, &expr, name).await?;
    found.warnings.extend(call.request.omissions.warnings());
    encode(engine, move || Ok(body(&found))).await
}

/// Serves the query that counts the values of a label or field, and the filter for one value. It reads no lines.
pub(super) async fn field(engine: &Engine, call: &Call) -> Result<Bytes, QueryError> {
    let log = lines_query(engine, call, &mut call.params.get("query").to_owned()).await?;
    let params = call.params.clone();
    let resolving = move || {
        let (name, value) = (field_names::of_key(params.get("field")), params.all("value").next());
        if name.is_empty() {
            return Err(QueryError::bad_request("the parameter field is missing: name a label or field"));
        }
        let resolver = Resolver::of(&log);
        let is_in_line = params.get("in_line") == "true";
        let resolved = if is_in_line { resolver.resolve_in_line(&name) } else { resolver.resolve(&name, value) };
        let is_field = resolved == resolver.resolve_in_line(&name);
        let field: &str = if is_field { field_names::merged(&name) } else { &name };
        let changed = (is_field && resolver.changes_lines()).then(|| ChangedField::new(&log, field));
        let (counted, label) = changed.as_ref().map_or_else(|| resolved.counted(&log), |it| it.counted(&log));
        let mut data = json!({"field": field, "query": counted.to_string(), "label": label});
        if let Some(value) = value {
            let filter = match &changed {
                Some(changed) => changed.filter(value)?,
                None => resolved.filter(value),
            };
            data["filter"] = json!(filter);
        }
        Ok(json!({"status": "success", "data": data}).to_string().into_bytes())
    };
    encode(engine, resolving).await
}

pub(super) async fn patterns(engine: &Engine, call: &Call) -> Result<Bytes, QueryError> {
    let mut range = RangeRequest::parse(&call.params, call.now_ns)?;
    let expr = lines_query(engine, call, &mut range.query).await?;
    let limits = &call.request.limits;
    let baseline = given_baseline(&call.params, (range.start_ns, range.end_ns), call.now_ns, limits)?;
    let mut patterns = match check::time_range(range.start_ns, range.end_ns, call.now_ns, limits)? {
        Some((start_ns, end_ns)) => {
            let mut range = RangeRequest { start_ns, end_ns, ..range };
            let (expr, _) = resolve_log(engine, &call.request, &mut range, expr).await?;
            match baseline {
                Some(baseline) => {
                    compare_patterns(engine, &call.request, &range, &expr, &baseline, call.now_ns).await?
                }
                None => find_patterns(engine, &call.request, &range, &expr).await?,
            }
        }
        None => Default::default(),
    };
    patterns.warnings.extend(call.request.omissions.warnings());
    encode(engine, move || Ok(response::patterns_body(&patterns))).await
}

pub(super) async fn contrast(engine: &Engine, call: &Call) -> Result<Bytes, QueryError> {
    let parameters = ContrastRequest::parse(&call.params, call.now_ns, &call.request.limits)?;
    let query = lines_query(engine, call, &mut call.params.get("query").to_owned()).await?;
    let (asked, selector) = (parameters.clone(), query.clone());
    let condition = match engine.dispatcher.work(move || Ok(asked.condition_query(&selector))).await? {
        Some(mut text) => Some(lines_query(engine, call, &mut text).await?),
        None => None,
    };
    let mut found = run_contrast(engine, &call.request, parameters, query, condition).await?;
    found.warnings.extend(call.request.omissions.warnings());
    encode(engine, move || Ok(response::contrast_body(&found))).await
}

pub(super) async fn volume(engine: &Engine, call: &Call, over_time: bool) -> Result<Bytes, QueryError> {
    let limits = &call.request.limits;
    let (params, now_ns) = (call.params.clone(), call.now_ns);
    let parameters = engine.dispatcher.work(move || VolumeRequest::parse(&params, now_ns, over_time)).await?;
    let (series, stats) = match check::time_range(parameters.start_ns, parameters.end_ns, call.now_ns, limits)? {
        Some((start_ns, end_ns)) => {
            run_volume_query(&engine.dispatcher, &call.request, &parameters.between(start_ns, end_ns)).await?
        }
        None => Default::default(),
    };
    let stats = call.shown(stats, &[]);
    encode(engine, move || Ok(response::volume_body(&series, &stats))).await
}

/// Serves the label names, or the values of the label `name`, encoded by `body`.
pub(super) async fn labels(
    engine: &Engine,
    call: &Call,
    name: Option<String>,
    body: fn(&BTreeSet<&str>) -> Vec<u8>,
) -> Result<Bytes, QueryError> {
    let (parameters, name) =
        (widen_instant(StreamsRequest::parse(&call.params, call.now_ns)?), name.unwrap_or_default());
    let (texts, cut) = if has_stages(engine, call, &name).await? {
        values_after_stages(engine, call, &parameters, &name).await?
    } else if let Some(parameters) = checked_streams_request(engine, call, parameters).await? {
        list_labels_or_metadata(&engine.dispatcher, &call.request, &parameters, &name).await?
    } else {
        Default::default()
    };
    let warnings = Vec::from_iter(call.request.omissions.warnings().into_iter().chain(cut));
    let write = move || Ok(response::with_warnings(body(&texts.iter().map(String::as_str).collect()), &warnings));
    encode(engine, write).await
}

/// Returns whether the values of `name` are asked for with a whole log query, and may be read from its lines.
async fn has_stages(engine: &Engine, call: &Call, name: &str) -> Result<bool, QueryError> {
    let query = call.params.get("query").to_owned();
    let is_name = is_label_name(name) || !name.is_ascii();
    if !is_name || !call.request.limits.list_metadata_values || !query.contains(['|', '!']) {
        return Ok(false);
    }
    let parsing =
        move || Ok(skald_logql::parse_log_selector_allow_empty(&query).is_ok_and(|log| !log.stages.is_empty()));
    engine.dispatcher.work(parsing).await
}

/// Returns the values of the label, metadata or parsed field `name` in the lines of the request's query.
async fn values_after_stages(
    engine: &Engine,
    call: &Call,
    parameters: &StreamsRequest,
    name: &str,
) -> Result<(Vec<String>, Option<String>), QueryError> {
    let log = lines_query(engine, call, &mut call.params.get("query").to_owned()).await?;
    let times = check::time_range(parameters.start_ns, parameters.end_ns, call.now_ns, &call.request.limits)?;
    let Some((start_ns, end_ns)) = times else { return Ok(Default::default()) };
    // One malformed line would fail the list.
    let query = format!("{log} | drop __error__, __error_details__");
    list_values_in_lines(&engine.dispatcher, &call.request, &query, requested_range(start_ns, end_ns), name).await
}

pub(super) async fn streams(
    engine: &Engine,
    call: &Call,
    parameters: StreamsRequest,
) -> Result<StreamSizes, QueryError> {
    match checked_streams_request(engine, call, widen_instant(parameters)).await? {
        Some(parameters) => list_streams(&engine.dispatcher, &call.request, &parameters).await,
        None => Ok(Default::default()),
    }
}

/// Serves `detected_labels`.
pub(super) async fn detected_labels(engine: &Engine, call: &Call) -> Result<Bytes, QueryError> {
    let parameters = StreamsRequest::parse(&call.params, call.now_ns)?;
    let values = match checked_streams_request(engine, call, widen_instant(parameters)).await? {
        Some(parameters) => list_all_values(&engine.dispatcher, &call.request, &parameters).await?,
        None => Default::default(),
    };
    encode_list(engine, call, move || Ok(response::detected_labels_body(&explore::detected_labels(&values)))).await
}

/// Serves `index/stats`.
pub(super) async fn index_stats(engine: &Engine, call: &Call) -> Result<Bytes, QueryError> {
    let parameters = StreamsRequest::parse(&call.params, call.now_ns)?;
    let stats = match checked_streams_request(engine, call, parameters).await? {
        Some(parameters) => count_index_stats(&engine.dispatcher, &call.request, &parameters).await?,
        None => IndexStats::default(),
    };
    Ok(response::with_warnings(response::index_stats_body(stats), &call.request.omissions.warnings()).into())
}

/// Validates a streams request and clamps its time range. Returns `None` if the whole range is too old.
async fn checked_streams_request(
    engine: &Engine,
    call: &Call,
    parameters: StreamsRequest,
) -> Result<Option<StreamsRequest>, QueryError> {
    let check = move || {
        for selector in &parameters.selectors {
            skald_logql::parse_matchers_allow_empty(selector)?;
        }
        Ok(parameters)
    };
    let parameters = engine.dispatcher.work(check).await?;
    let times = check::time_range(parameters.start_ns, parameters.end_ns, call.now_ns, &call.request.limits)?;
    Ok(times.map(|(start_ns, end_ns)| StreamsRequest { start_ns, end_ns, ..parameters }))
}

/// Parses and checks a log query. Removes its ranking or `context`, so that all matching lines are described.
async fn lines_query(engine: &Engine, call: &Call, text: &mut String) -> Result<LogExpr, QueryError> {
    let Expr::Log(mut expr) = parsed(engine, call, text).await? else {
        return Err(QueryError::bad_request("only log selector is supported"));
    };
    if expr.take_result_stage().is_some() {
        *text = expr.to_string();
    }
    Ok(expr)
}
