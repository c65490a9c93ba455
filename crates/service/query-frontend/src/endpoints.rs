//! The read API, one function per endpoint, from parameters to response body. HTTP handling is in `routes`.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use skald_http_formats::params::Params;
use skald_logql::{Expr, LogExpr};
use skald_model::Direction;

use crate::{
    check,
    context::RequestContext,
    detected,
    engine::Engine,
    error::{QueryError, unexpected_outcome},
    explain::explain,
    largest,
    request::{FieldsRequest, InstantRequest, RangeRequest, StreamsRequest},
    response::{self, StreamsBody},
    sending::ResponseBody,
    stats::Stats,
    streams::StreamSizes,
    volume::VolumeRequest,
};

/// An endpoint of the read API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Endpoint {
    Query,
    QueryRange,
    Labels,
    LabelValues(String),
    Series,
    IndexStats,
    DetectedLabels,
    DetectedFields,
    DetectedFieldValues(String),
    DrilldownLimits,
    Patterns,
    /// Volume of the whole time range.
    Volume,
    VolumeRange,
    LegacyQuery,
    LegacyLabels,
    LegacyLabelValues(String),
}

/// Input of an endpoint.
pub(crate) struct Call {
    pub(crate) request: RequestContext,
    pub(crate) params: Params,
    pub(crate) now_ns: i64,
    /// The client sent `X-Loki-Response-Encoding-Flags: categorize-labels`.
    pub(crate) categorize: bool,
    /// The client is Grafana's Logs Drilldown.
    pub(crate) is_drilldown: bool,
}

impl Call {
    /// Returns the user's bounds if the request has `explain=true`.
    fn explain_bounds(&self) -> Option<Vec<String>> {
        (self.params.get("explain") == "true").then(|| self.request.scope.bounds())
    }

    /// Returns the context for a retry with the largest series, if a Logs Drilldown query exceeded the series limit.
    fn largest_instead<T>(&self, result: &Result<T, QueryError>) -> Option<RequestContext> {
        let error = result.as_ref().err().filter(|_| self.is_drilldown)?;
        largest::instead(&self.request, error)
    }
}

/// Handles one request.
pub(crate) async fn handle(engine: Arc<Engine>, endpoint: Endpoint, call: Call) -> Result<ResponseBody, QueryError> {
    let body = match endpoint {
        Endpoint::Query => instant(&engine, &call).await,
        Endpoint::QueryRange => return range(&engine, &call).await,
        Endpoint::LegacyQuery => legacy_query(&engine, &call).await,
        Endpoint::Labels => labels(&engine, &call, None, response::labels_body).await,
        Endpoint::LabelValues(name) => labels(&engine, &call, Some(name), response::labels_body).await,
        Endpoint::LegacyLabels => labels(&engine, &call, None, response::legacy_labels_body).await,
        Endpoint::LegacyLabelValues(name) => labels(&engine, &call, Some(name), response::legacy_labels_body).await,
        Endpoint::Series => {
            let parameters = StreamsRequest::parse_series(&call.params, call.now_ns)?;
            let (uses, _) = streams(&engine, &call, parameters).await?;
            encode(&engine, move || Ok(response::series_body(uses.keys()))).await
        }
        Endpoint::IndexStats => {
            let parameters = StreamsRequest::parse(&call.params, call.now_ns)?;
            let (uses, pieces) = streams(&engine, &call, parameters).await?;
            encode(&engine, move || Ok(response::index_stats_body(&uses, pieces))).await
        }
        Endpoint::DetectedLabels => {
            let parameters = StreamsRequest::parse(&call.params, call.now_ns)?;
            let (uses, _) = streams(&engine, &call, parameters).await?;
            encode(&engine, move || Ok(response::detected_labels_body(&detected::labels(&uses)))).await
        }
        Endpoint::DetectedFields => fields(&engine, &call, None, response::detected_fields_body).await,
        Endpoint::DetectedFieldValues(name) => fields(&engine, &call, Some(name), response::detected_values_body).await,
        Endpoint::DrilldownLimits => Ok(response::drilldown_limits_body(&call.request.limits).into()),
        Endpoint::Patterns => patterns(&engine, &call).await,
        Endpoint::Volume => volume(&engine, &call, false).await,
        Endpoint::VolumeRange => volume(&engine, &call, true).await,
    };
    body.map(ResponseBody::Whole)
}

/// Serves the fields of a selection, or the values of the field `name`, encoded by `body`.
async fn fields(
    engine: &Engine,
    call: &Call,
    name: Option<String>,
    body: fn(&detected::Detected) -> Vec<u8>,
) -> Result<Bytes, QueryError> {
    let FieldsRequest { lines, limit } = FieldsRequest::parse(&call.params, call.now_ns)?;
    let limits = &call.request.limits;
    let expr = lines_query(engine, call, &lines.query).await?;
    check::entries(lines.limit, limits)?;
    let Some((start_ns, end_ns)) = check::time_range(lines.start_ns, lines.end_ns, call.now_ns, limits)? else {
        return Ok(body(&Default::default()).into());
    };
    let parameters = FieldsRequest { lines: RangeRequest { start_ns, end_ns, ..lines }, limit };
    let found = engine.fields(&call.request, parameters, &expr, name).await?;
    encode(engine, move || Ok(body(&found))).await
}

/// Runs `parse` on the query workers and checks the query against the tenant's limits.
async fn parsed(
    engine: &Engine,
    call: &Call,
    parse: impl FnOnce() -> Result<Expr, QueryError> + Send + 'static,
) -> Result<Expr, QueryError> {
    let limits = call.request.limits.clone();
    let checked = move || {
        let expr = parse()?;
        check::query(&expr, &limits)?;
        Ok(expr)
    };
    engine.work(checked).await
}

/// Parses and checks a log query.
async fn lines_query(engine: &Engine, call: &Call, text: &str) -> Result<LogExpr, QueryError> {
    let text = text.to_owned();
    let parse = move || Ok(Expr::Log(skald_logql::parse_log_selector(&text)?));
    let Expr::Log(expr) = parsed(engine, call, parse).await? else { return Err(unexpected_outcome()) };
    Ok(expr)
}

/// Parses and checks a query of any kind.
async fn query(engine: &Engine, call: &Call, text: &str) -> Result<Expr, QueryError> {
    let text = text.to_owned();
    parsed(engine, call, move || Ok(skald_logql::parse(&text)?)).await
}

async fn range(engine: &Engine, call: &Call) -> Result<ResponseBody, QueryError> {
    let range = RangeRequest::parse(&call.params, call.now_ns)?;
    let expr = query(engine, call, &range.query).await?;
    let limits = &call.request.limits;
    if matches!(expr, Expr::Log(_)) {
        check::entries(range.limit, limits)?;
    }
    let times = check::time_range(range.start_ns, range.end_ns, call.now_ns, limits)?;
    let range = times.map(|(start_ns, end_ns)| RangeRequest { start_ns, end_ns, ..range.clone() });
    let explain_bounds = call.explain_bounds();
    match &expr {
        Expr::Log(log) => {
            let (parts, mut stats) = match &range {
                Some(range) => engine.log(&call.request, range, log).await?,
                None => Default::default(),
            };
            let direction = range.map_or(Direction::Backward, |r| r.direction);
            let categorize = call.categorize;
            let write = move || {
                add_explanation(explain_bounds, &expr, &mut stats)?;
                let mut body = StreamsBody::new(parts, direction, categorize, stats);
                let first = body.next().unwrap_or_default();
                Ok(if body.is_written() {
                    ResponseBody::Whole(first.into())
                } else {
                    ResponseBody::Lines(first, Box::new(body))
                })
            };
            engine.work(write).await
        }
        Expr::Metric(metric) => {
            let (series, mut stats) = match &range {
                Some(range) => {
                    let mut result = engine.metric_range(&call.request, range, metric).await;
                    if let Some(request) = call.largest_instead(&result) {
                        result = engine.metric_range(&request, range, metric).await;
                    }
                    result?
                }
                None => Default::default(),
            };
            let write = move || {
                add_explanation(explain_bounds, &expr, &mut stats)?;
                Ok(response::matrix_body(&series, &stats))
            };
            encode(engine, write).await.map(ResponseBody::Whole)
        }
    }
}

/// Adds the query's explanation to its statistics if the client requested it, in which case `bounds` is set.
fn add_explanation(bounds: Option<Vec<String>>, expr: &Expr, stats: &mut Stats) -> Result<(), QueryError> {
    if let Some(bounds) = bounds {
        stats.explanation = explain(expr, stats, &bounds)?;
    }
    Ok(())
}

async fn instant(engine: &Engine, call: &Call) -> Result<Bytes, QueryError> {
    let instant = InstantRequest::parse(&call.params, call.now_ns)?;
    let expr = query(engine, call, &instant.query).await?;
    let Expr::Metric(metric) = &expr else {
        let text = "log queries are not supported as an instant query type, please change your query to a range query \
                    type";
        return Err(QueryError::bad_request(text));
    };
    let time_ns = instant.time_ns;
    if check::time_range(time_ns, time_ns, call.now_ns, &call.request.limits)?.is_none() {
        return Ok(response::vector_body(&[], &Stats::default()).into());
    }
    let mut result = engine.metric_instant(&call.request, &instant.query, time_ns, metric).await;
    if let Some(request) = call.largest_instead(&result) {
        result = engine.metric_instant(&request, &instant.query, time_ns, metric).await;
    }
    let (series, scalar, mut stats) = result?;
    let explain_bounds = call.explain_bounds();
    encode(engine, move || {
        add_explanation(explain_bounds, &expr, &mut stats)?;
        Ok(match series.first().and_then(|s| s.samples.first()) {
            Some(&(millis, value)) if scalar => response::scalar_body(millis, value, &stats),
            _ => response::vector_body(&series, &stats),
        })
    })
    .await
}

async fn legacy_query(engine: &Engine, call: &Call) -> Result<Bytes, QueryError> {
    let range = RangeRequest::parse_legacy(&call.params, call.now_ns)?;
    let expr = query(engine, call, &range.query).await?;
    let limits = &call.request.limits;
    let Expr::Log(expr) = expr else {
        return Err(QueryError::bad_request("legacy endpoints only support streams result type"));
    };
    check::entries(range.limit, limits)?;
    let (parts, stats) = match check::time_range(range.start_ns, range.end_ns, call.now_ns, limits)? {
        Some((start_ns, end_ns)) => {
            let range = RangeRequest { start_ns, end_ns, ..range.clone() };
            engine.log(&call.request, &range, &expr).await?
        }
        None => Default::default(),
    };
    encode(engine, move || Ok(response::legacy_streams_body(&parts, range.direction, &stats))).await
}

async fn patterns(engine: &Engine, call: &Call) -> Result<Bytes, QueryError> {
    let range = RangeRequest::parse(&call.params, call.now_ns)?;
    let expr = lines_query(engine, call, &range.query).await?;
    let limits = &call.request.limits;
    let patterns = match check::time_range(range.start_ns, range.end_ns, call.now_ns, limits)? {
        Some((start_ns, end_ns)) => {
            engine.patterns(&call.request, &RangeRequest { start_ns, end_ns, ..range }, &expr).await?
        }
        None => Default::default(),
    };
    encode(engine, move || Ok(response::patterns_body(&patterns))).await
}

async fn volume(engine: &Engine, call: &Call, over_time: bool) -> Result<Bytes, QueryError> {
    let limits = &call.request.limits;
    let (params, now_ns) = (call.params.clone(), call.now_ns);
    let parameters = engine.work(move || VolumeRequest::parse(&params, now_ns, over_time)).await?;
    let (series, stats) = match check::time_range(parameters.start_ns, parameters.end_ns, call.now_ns, limits)? {
        Some((start_ns, end_ns)) => engine.volume(&call.request, &parameters.between(start_ns, end_ns)).await?,
        None => Default::default(),
    };
    encode(engine, move || Ok(response::volume_body(&series, &stats))).await
}

/// Serves the label names, or the values of the label `name`, encoded by `body`.
async fn labels(
    engine: &Engine,
    call: &Call,
    name: Option<String>,
    body: fn(&BTreeSet<&str>) -> Vec<u8>,
) -> Result<Bytes, QueryError> {
    let texts = match checked_streams_request(engine, call, StreamsRequest::parse(&call.params, call.now_ns)?).await? {
        Some(parameters) => engine.labels(&call.request, &parameters, &name.unwrap_or_default()).await?,
        None => Vec::new(),
    };
    encode(engine, move || Ok(body(&texts.iter().map(String::as_str).collect()))).await
}

async fn streams(engine: &Engine, call: &Call, parameters: StreamsRequest) -> Result<(StreamSizes, u64), QueryError> {
    match checked_streams_request(engine, call, parameters).await? {
        Some(parameters) => engine.streams(&call.request, &parameters).await,
        None => Ok(Default::default()),
    }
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
    let parameters = engine.work(check).await?;
    let times = check::time_range(parameters.start_ns, parameters.end_ns, call.now_ns, &call.request.limits)?;
    Ok(times.map(|(start_ns, end_ns)| StreamsRequest { start_ns, end_ns, ..parameters }))
}

/// Encodes a body on the query workers, since it may be many megabytes.
async fn encode(
    engine: &Engine,
    write: impl FnOnce() -> Result<Vec<u8>, QueryError> + Send + 'static,
) -> Result<Bytes, QueryError> {
    engine.work(write).await.map(Bytes::from)
}

/// Serves `format_query`. Returns the status and body.
pub(crate) fn format_query(params: &Params) -> (u16, Vec<u8>) {
    match skald_logql::parse(params.get("query")) {
        Ok(expr) => (200, response::format_query_body("success", "data", &skald_logql::pretty(&expr))),
        Err(error) => (400, response::format_query_body("invalid-query", "error", &error.to_string())),
    }
}
