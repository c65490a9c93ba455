//! The read API, one function per endpoint, from parameters to response body. HTTP handling is in `routes`.

mod explore;
mod query;
mod search;
mod usage;

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use skald_http_formats::params::Params;
use skald_logql::{Expr, Hint, Optimizations, ParseError, syntax::may_have_alias};
use skald_logql_engine::LogEntries;

use super::{grafana, response, sending::ResponseBody};
use crate::{
    engine::Engine,
    error::QueryError,
    merge::Stats,
    metric_query::largest,
    request::{GroupHeaders, RequestContext, Scope, StreamsRequest, check},
};

use explore::{contrast, detected_labels, fields, index_stats, labels, patterns, streams, volume};
use query::{export, instant, legacy_query, range};

/// An endpoint of the read API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Endpoint {
    Query,
    QueryRange,
    Export,
    Labels,
    LabelValues(String),
    Series,
    IndexStats,
    DetectedLabels,
    DetectedFields,
    DetectedFieldValues(String),
    DrilldownLimits,
    Patterns,
    Contrast,
    SearchQuery,
    SearchReasons,
    SearchField,
    /// Volume of the whole time range.
    Volume,
    VolumeRange,
    Refusals,
    Usage,
    UsagePatterns,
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
    /// See [`grafana::warns_only_on_series`].
    pub(crate) warns_only_on_series: bool,
    /// The client is Grafana's Logs Drilldown.
    pub(crate) is_drilldown: bool,
    /// Set if Grafana has split the range of the query.
    pub(crate) group: Option<GroupHeaders>,
    /// The warnings about the text of the query, once it is parsed. They say nothing of missing lines, so no header has them.
    pub(crate) hints: OnceLock<Vec<String>>,
}

/// The parts of a request that its explanation depends on.
struct ExplainRequest {
    scope: Scope,
    optimizations: Optimizations,
}

impl Call {
    /// Returns the settings of the explanation if the request has `explain=true`.
    fn explain_request(&self) -> Option<ExplainRequest> {
        (self.params.get("explain") == "true")
            .then(|| ExplainRequest { scope: self.request.scope.clone(), optimizations: self.request.optimizations })
    }

    /// Returns the statistics and warnings for the client of a result with the log lines `returned`.
    fn shown(&self, mut stats: Stats, returned: &[LogEntries]) -> Stats {
        stats.warnings.extend(self.hints.get().into_iter().flatten().cloned());
        stats.warnings.extend(self.request.omissions.warnings());
        stats.shown_to(&self.request.scope, returned)
    }

    /// Returns the context for a retry with the largest series, if a Logs Drilldown query exceeded the series limit.
    fn largest_instead<T>(&self, result: &Result<T, QueryError>) -> Option<RequestContext> {
        let error = result.as_ref().err()?;
        if !self.is_drilldown {
            return None;
        }
        largest::instead(&self.request, error)
    }
}

/// Handles one request.
pub(crate) async fn handle(engine: Arc<Engine>, endpoint: Endpoint, call: Call) -> Result<ResponseBody, QueryError> {
    let body = match endpoint {
        Endpoint::Query => return instant(&engine, &call, None).await,
        Endpoint::QueryRange => return range(&engine, &call, None).await,
        Endpoint::Export => return export(&engine, call).await,
        Endpoint::LegacyQuery => legacy_query(&engine, &call).await,
        Endpoint::Labels => labels(&engine, &call, None, response::labels_body).await,
        Endpoint::LabelValues(name) => labels(&engine, &call, Some(name), response::labels_body).await,
        Endpoint::LegacyLabels => labels(&engine, &call, None, response::legacy_labels_body).await,
        Endpoint::LegacyLabelValues(name) => labels(&engine, &call, Some(name), response::legacy_labels_body).await,
        Endpoint::Series => {
            let parameters = StreamsRequest::parse_series(&call.params, call.now_ns)?;
            let uses = streams(&engine, &call, parameters).await?;
            encode_list(&engine, &call, move || Ok(response::series_body(uses.keys()))).await
        }
        Endpoint::IndexStats => index_stats(&engine, &call).await,
        Endpoint::DetectedLabels => detected_labels(&engine, &call).await,
        Endpoint::DetectedFields => fields(&engine, &call, None, response::detected_fields_body).await,
        Endpoint::DetectedFieldValues(name) => fields(&engine, &call, Some(name), response::detected_values_body).await,
        Endpoint::DrilldownLimits => Ok(response::drilldown_limits_body(&call.request.limits).into()),
        Endpoint::Patterns => patterns(&engine, &call).await,
        Endpoint::Contrast => contrast(&engine, &call).await,
        Endpoint::SearchQuery => search::query(&engine, &call).await,
        Endpoint::SearchReasons => search::reasons(&engine, &call).await,
        Endpoint::SearchField => explore::field(&engine, &call).await,
        Endpoint::Refusals => usage::refusals(&engine, &call).await,
        Endpoint::Usage => usage::report(&engine, &call).await,
        Endpoint::UsagePatterns => usage::patterns(&engine, &call).await,
        Endpoint::Volume => volume(&engine, &call, false).await,
        Endpoint::VolumeRange => volume(&engine, &call, true).await,
    };
    body.map(ResponseBody::Whole)
}

/// Parses a query on the query workers and checks it against the request's limits. `text` becomes the query for
/// tasks and cache keys, which has no aliases.
async fn parsed(engine: &Engine, call: &Call, text: &mut String) -> Result<Expr, QueryError> {
    let mut expr = parsed_with(engine, call, text, skald_logql::parse).await?;
    let is_histogram = call.request.caller.is_histogram();
    if is_histogram && let Expr::Metric(metric) = &mut expr {
        grafana::count_all_lines(metric);
    }
    if is_histogram || may_have_alias(text) {
        *text = expr.to_string();
    }
    Ok(expr)
}

async fn parsed_with(
    engine: &Engine,
    call: &Call,
    text: &str,
    parse: fn(&str) -> Result<Expr, ParseError>,
) -> Result<Expr, QueryError> {
    let text = text.to_owned();
    let request = call.request.clone();
    let metrics = engine.dispatcher.metrics.clone();
    let checked = move || {
        let expr = parse(&text).map_err(|error| error.with_hint(&text))?;
        if check::is_blocked(&expr, &text, &request.caller.tags, &request.limits) {
            request.scope.sources().iter().for_each(|source| metrics.blocked(&source.tenant));
            return Err(QueryError::bad_request("query blocked by policy (blocked_queries)"));
        }
        check::query(&expr, &request.limits)?;
        Ok((expr, Hint::warnings(&text)))
    };
    let (expr, hints) = engine.dispatcher.work(checked).await?;
    call.hints.get_or_init(|| hints);
    Ok(expr)
}

/// Encodes a body on the query workers, since it may be many megabytes.
async fn encode(
    engine: &Engine,
    write: impl FnOnce() -> Result<Vec<u8>, QueryError> + Send + 'static,
) -> Result<Bytes, QueryError> {
    engine.dispatcher.work(write).await.map(Bytes::from)
}

/// Like [`encode`], for a list of labels or streams, which has no warnings of its own.
async fn encode_list(
    engine: &Engine,
    call: &Call,
    write: impl FnOnce() -> Result<Vec<u8>, QueryError> + Send + 'static,
) -> Result<Bytes, QueryError> {
    let warnings = call.request.omissions.warnings();
    encode(engine, move || Ok(response::with_warnings(write()?, &warnings))).await
}

/// Serves `format_query`. Returns the status and body.
pub(crate) fn format_query(params: &Params) -> (u16, Vec<u8>) {
    match skald_logql::parse(params.get("query")) {
        Ok(expr) => (200, response::format_query_body("success", "data", &skald_logql::pretty(&expr))),
        Err(error) => (
            400,
            response::format_query_body("invalid-query", "error", &error.with_hint(params.get("query")).to_string()),
        ),
    }
}
