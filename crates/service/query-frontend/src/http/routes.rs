//! HTTP handling of the read API: methods, headers, bodies and statuses. The content is in [`super::endpoints`].

use std::{
    mem::DropGuard,
    sync::Arc,
    time::{Duration, Instant},
};

use axum::{
    Extension, Router,
    body::Body,
    extract::{Path, State},
    http::{HeaderMap, HeaderValue, Method, Request as HttpRequest, StatusCode, header},
    response::{IntoResponse, Response},
    routing::{MethodRouter, get},
};
use bytes::Bytes;
use skald_access::{Bound, User};
use skald_config::LimitsHandle;
use skald_http_formats::{NO_OPTIMIZATIONS, WARNING, params::Params};
use skald_logql::{Budget, Optimizations};
use skald_memory::{Memory, Part};
use skald_model::{TenantId, Timestamp};
use skald_runtime::{Clock, spawn_roaming};
use skald_server::{
    AllTenants, ApiError, Audit, AuditLine, Bounded, FORM_BYTES_MAX, Lease, Rulers, Tenants, current_request_id,
    in_current_request, is_long_get, wants_categorized_labels,
};
use tokio::sync::Semaphore;

use super::{
    endpoints::{self, Call, Endpoint},
    query_log::QueryLine,
    response::tenant_limits_body,
    running::{Listed, Running},
    sending::out_of_memory,
};
use crate::{
    engine::Engine,
    error::QueryError,
    explore::{RefusalsRequest, UsageRequest, report_refusals, report_usage_of_tenants, usage_body},
    metric_query::largest,
    request::{
        Caller, GroupHeaders, InstantRequest, MetadataBounds, Omissions, RequestContext, Scope, Ticket, tenant_budget,
        time_range,
    },
};

/// Value of `Retry-After` in an overload: time for some of the running queries to end.
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// State shared by the routes.
pub(crate) struct RouteState {
    pub(crate) engine: Arc<Engine>,
    pub(crate) limits: LimitsHandle,
    pub(crate) rulers: Rulers,
    pub(crate) memory: Memory,
    pub(crate) clock: Clock,
    pub(crate) log_queries_longer_than: Duration,
    /// See [`crate::QueryFrontendParts::history_age`].
    pub(crate) history_age: Option<Duration>,
    pub(crate) running: Arc<Running>,
    pub(crate) metadata_bounds: MetadataBounds,
}

type App = State<Arc<RouteState>>;

/// All routes of the frontend.
pub(crate) fn router(shared: Arc<RouteState>) -> Router {
    Router::new()
        .route("/loki/api/v1/query", read(Endpoint::Query))
        .route("/loki/api/v1/query_range", read(Endpoint::QueryRange))
        .route("/loki/api/v1/export", read(Endpoint::Export))
        .route("/loki/api/v1/search/query", read(Endpoint::SearchQuery))
        .route("/loki/api/v1/search/reasons", read(Endpoint::SearchReasons))
        .route("/loki/api/v1/search/field", read(Endpoint::SearchField))
        .route("/loki/api/v1/labels", read(Endpoint::Labels))
        .route("/loki/api/v1/label", read(Endpoint::Labels))
        .route("/loki/api/v1/label/{name}/values", read_named(Endpoint::LabelValues))
        .route("/loki/api/v1/series", read(Endpoint::Series))
        .route("/loki/api/v1/index/stats", read(Endpoint::IndexStats))
        .route("/loki/api/v1/detected_labels", read(Endpoint::DetectedLabels))
        .route("/loki/api/v1/detected_fields", read(Endpoint::DetectedFields))
        .route("/loki/api/v1/detected_field/{name}/values", read_named(Endpoint::DetectedFieldValues))
        .route("/loki/api/v1/drilldown-limits", read(Endpoint::DrilldownLimits))
        .route("/config/tenant/v1/limits", get(tenant_limits))
        .route("/loki/api/v1/patterns", read(Endpoint::Patterns))
        .route("/loki/api/v1/contrast", read(Endpoint::Contrast))
        .route("/loki/api/v1/index/volume", read(Endpoint::Volume))
        .route("/loki/api/v1/index/volume_range", read(Endpoint::VolumeRange))
        .route("/loki/api/v1/usage", read(Endpoint::Usage))
        .route("/loki/api/v1/usage/patterns", read(Endpoint::UsagePatterns))
        .route("/tenants/usage", get(usage_of_tenants))
        .route("/loki/api/v1/refusals", read(Endpoint::Refusals))
        .route("/tenants/refusals", get(refusals_of_tenants))
        .route("/loki/api/v1/format_query", get(format_query).post(format_query))
        .route("/api/prom/query", read(Endpoint::LegacyQuery))
        .route("/api/prom/label", read(Endpoint::LegacyLabels))
        .route("/api/prom/label/{name}/values", read_named(Endpoint::LegacyLabelValues))
        .route("/api/prom/series", read(Endpoint::Series))
        .with_state(shared)
}

fn read(endpoint: Endpoint) -> MethodRouter<Arc<RouteState>> {
    let handler = move |State(shared): App, Tenants(tenants): Tenants, request: HttpRequest<Body>| {
        let endpoint = endpoint.clone();
        async move { serve(shared, tenants, endpoint, request).await }
    };
    get(handler.clone()).post(handler)
}

fn read_named(endpoint: fn(String) -> Endpoint) -> MethodRouter<Arc<RouteState>> {
    let handler = move |State(shared): App,
                        Tenants(tenants): Tenants,
                        Path(name): Path<String>,
                        request: HttpRequest<Body>| async move {
        serve(shared, tenants, endpoint(name), request).await
    };
    get(handler).post(handler)
}

fn scope(tenants: Vec<(TenantId, Bound)>, limits: &LimitsHandle, request: &HttpRequest<Body>) -> Scope {
    let limits = |tenant: &TenantId| limits.for_tenant(tenant);
    // A dashboard for all tenants selects and groups by the tenant's label, also when its user may read only one.
    if request.extensions().get::<AllTenants>().is_some() {
        Scope::labelled(tenants, limits)
    } else {
        Scope::new(tenants, limits)
    }
}

async fn serve(
    shared: Arc<RouteState>,
    tenants: Vec<(TenantId, Bound)>,
    endpoint: Endpoint,
    request: HttpRequest<Body>,
) -> Response {
    let scope = scope(tenants, &shared.limits, &request);
    let optimizations = match optimizations(request.headers()) {
        Ok(optimizations) => optimizations,
        Err(error) => return rejection(error).into_response(),
    };
    // Counts the request as cancelled if this future is dropped before it has a result.
    let cancelled = DropGuard::new(&shared.engine.dispatcher.metrics.cancelled, |counter| _ = counter.inc());
    let result = serve_inner(&shared, scope, endpoint, optimizations, request).await;
    DropGuard::dismiss(cancelled);
    let mut response = result.unwrap_or_else(|error| rejection(error).into_response());
    if optimizations.are_off() {
        response.headers_mut().insert(NO_OPTIMIZATIONS, HeaderValue::from_static("true"));
    }
    response
}

/// Reads [`NO_OPTIMIZATIONS`]. A mistyped value is refused, or a client would compare a result with itself.
fn optimizations(headers: &HeaderMap) -> Result<Optimizations, QueryError> {
    let Some(value) = headers.get(NO_OPTIMIZATIONS) else { return Ok(Optimizations::On) };
    match &value.as_bytes().to_ascii_lowercase()[..] {
        b"true" => Ok(Optimizations::Off),
        b"false" => Ok(Optimizations::On),
        _ => Err(QueryError::bad_request(format!("X-Skald-No-Optimizations must be true or false, not {value:?}"))),
    }
}

async fn serve_inner(
    shared: &Arc<RouteState>,
    scope: Scope,
    endpoint: Endpoint,
    optimizations: Optimizations,
    request: HttpRequest<Body>,
) -> Result<Response, QueryError> {
    let (parts, body) = request.into_parts();
    let params = params(&parts.method, &parts.headers, parts.uri.query(), body).await?;
    let audit = parts.extensions.get::<Audit>().cloned().unwrap_or_default();
    audit.note(params.iter());
    let mut limits = scope.limits();
    let caller = Arc::new(Caller::of(&parts, &scope, &shared.rulers, &mut limits)?);
    let query_timeout = limits.query_timeout;
    let timeout = query_timeout.duration();
    let parallelism = limits.max_query_parallelism.max(1) as usize;
    let memory = tenant_budget(&shared.memory, &scope, u64::MAX);
    let cache_control = parts.headers.get(header::CACHE_CONTROL).and_then(|v| v.to_str().ok()).unwrap_or("");
    let now_ns = shared.clock.now_ns();
    let misread_time = skald_http_formats::params::misread_time(&params, now_ns);
    let omissions = Omissions::new(misread_time.as_deref());
    let needs_all_lines = caller.needs_all_lines() || matches!(endpoint, Endpoint::Export);
    let history_age = if needs_all_lines { None } else { shared.history_age };
    let range = named_range(&endpoint, &params, now_ns);
    let call = Call {
        request: RequestContext {
            query_ns: 0,
            read_states: Vec::new(),
            process_memory: shared.memory.clone(),
            task_memory_max: 0,
            parallelism,
            task_permits: Arc::new(Semaphore::new(parallelism)),
            scope: scope.clone(),
            caller: caller.clone(),
            limits,
            id: current_request_id().map_or_else(String::new, |id| id.to_string()),
            deadline: Instant::now() + timeout,
            ticket: Ticket::of(&caller, timeout).map(Arc::new),
            no_cache: optimizations.are_off() || cache_control.trim().eq_ignore_ascii_case("no-cache"),
            optimizations,
            sizes_whole_streams: false,
            wants_largest: false,
            own_series_max: None,
            omissions: omissions.clone(),
            history_before_ns: history_age.zip(range).and_then(|(age, range)| end_of_history(age, range.1, now_ns)),
            memory: memory.clone(),
            bytes_read: Arc::clone(&audit.bytes),
        },
        params,
        now_ns,
        categorize: wants_categorized_labels(&parts.headers),
        warns_only_on_series: super::grafana::warns_only_on_series(&parts.headers),
        is_drilldown: largest::is_drilldown(&parts.headers),
        group: GroupHeaders::of(&parts.headers),
        hints: Default::default(),
    };
    let tenant = scope.name();
    let user = parts.extensions.get::<Arc<User>>().map(|user| user.name());
    shared.metadata_bounds.check(user.unwrap_or_default(), &scope);
    let bytes_read = Arc::clone(&call.request.bytes_read);
    let listed = shared.running.list(&tenant, user, parts.uri.path(), call.params.get("query"), &bytes_read);
    let slow_after = shared.log_queries_longer_than;
    let line = QueryLine::begin(slow_after, endpoint.clone(), (&tenant, user), range, audit, &parts.headers);
    let mut active = Active { shared: shared.clone(), scope, listed, line };
    let handling = spawn_roaming(in_current_request(endpoints::handle(shared.engine.clone(), endpoint, call)));
    let result = tokio::select! {
        result = tokio::time::timeout(timeout, handling) => result.unwrap_or_else(|_| Err(QueryError::timed_out())),
        error = active.listed.cancelled() => Err(error),
        shortage = out_of_memory(&memory) => Err(QueryError::busy(shortage.to_string())),
    };
    let mut result = result.map_err(|error| caller.explain(error.after(query_timeout)));
    if let (Err(error), Some(text)) = (&mut result, misread_time) {
        error.message += &format!("; {text}");
    }
    active.line.set_result(&result);
    let (body, warnings) = (result?, omissions.warnings());
    let headers = body.download_headers();
    let interrupted = active.interrupted(parts.extensions.get::<Lease>().cloned().unwrap_or_default());
    let body = body.into_body(
        memory,
        &shared.engine.dispatcher.workers,
        interrupted,
        parts.extensions.get::<AuditLine>().cloned(),
    );
    let mut response = match headers {
        Some(headers) => (headers, body).into_response(),
        None => json(StatusCode::OK, body),
    };
    if !warnings.is_empty() {
        let value = HeaderValue::from_str(&warnings.join("; ")).expect("these warnings are ASCII");
        response.headers_mut().insert(WARNING, value);
    }
    Ok(response)
}

/// Returns the time range that a request names, unless its parameters are invalid.
fn named_range(endpoint: &Endpoint, params: &Params, now_ns: i64) -> Option<(i64, i64)> {
    match endpoint {
        Endpoint::Query => InstantRequest::parse(params, now_ns).ok().map(|it| (it.time_ns, it.time_ns)),
        _ => time_range(params, now_ns).ok(),
    }
}

/// Returns the time that is `age` ago, if the request's range ends before it and may be answered without the ingesters.
/// Queriers check each task against that time, because offsets and baselines can reach beyond the range.
fn end_of_history(age: Duration, end_ns: i64, now_ns: i64) -> Option<i64> {
    let before = Timestamp(now_ns).earlier_by(age);
    (end_ns < before.0).then_some(before.0)
}

/// Guard that keeps a request listed, and counts and logs it at its end. The guard of an export outlives the handler.
struct Active {
    shared: Arc<RouteState>,
    scope: Scope,
    listed: Listed,
    line: QueryLine,
}

impl Active {
    /// Waits until the request is cancelled, or its user loses access.
    async fn interrupted(self, lease: Lease) -> QueryError {
        tokio::select! {
            error = self.listed.cancelled() => error,
            revoked = lease.revoked() => QueryError::new(403, revoked.to_string()),
        }
    }
}

impl Drop for Active {
    fn drop(&mut self) {
        for source in self.scope.sources() {
            self.shared.engine.dispatcher.metrics.ended(&source.tenant, &source.bytes_read);
        }
    }
}

/// Reads the parameters of a request from its query string and form body.
async fn params(
    method: &Method,
    headers: &HeaderMap,
    query_string: Option<&str>,
    body: Body,
) -> Result<Params, QueryError> {
    let content_type = headers.get(header::CONTENT_TYPE).and_then(|v| v.to_str().ok()).unwrap_or("");
    let is_form = content_type.split(';').next().unwrap_or("").trim() == "application/x-www-form-urlencoded";
    let mut form = Bytes::new();
    if is_form && (*method == Method::POST || is_long_get(headers)) {
        form = axum::body::to_bytes(body, FORM_BYTES_MAX).await.map_err(|error| {
            let sent = headers.get(header::CONTENT_LENGTH).and_then(|v| v.to_str().ok()).unwrap_or("more");
            let text = format!("cannot read a form of {sent} bytes, {FORM_BYTES_MAX} are the most: {error}");
            QueryError::bad_request(text)
        })?;
    }
    let form = std::str::from_utf8(&form).map_err(|_| QueryError::bad_request("parameters must be UTF-8"))?;
    Params::parse(form, query_string.unwrap_or("")).map_err(QueryError::bad_request)
}

async fn format_query(State(shared): App, request: HttpRequest<Body>) -> Response {
    let (parts, body) = request.into_parts();
    let formatted = async {
        let params = params(&parts.method, &parts.headers, parts.uri.query(), body).await?;
        shared.engine.dispatcher.work(move || Ok(endpoints::format_query(&params))).await
    };
    match formatted.await {
        Ok((status, body)) => json(StatusCode::from_u16(status).unwrap_or(StatusCode::OK), body),
        Err(error) => rejection(error).into_response(),
    }
}

async fn tenant_limits(State(shared): App, Bounded(tenant, _): Bounded, user: Option<Extension<Arc<User>>>) -> String {
    let mut limits = shared.limits.for_tenant(&tenant);
    for own in user.iter().flat_map(|user| user.limits(&tenant)) {
        own.tighten(Arc::make_mut(&mut limits));
    }
    tenant_limits_body(&limits)
}

async fn usage_of_tenants(State(shared): App, uri: axum::http::Uri) -> Result<Response, ApiError> {
    let reporting = async {
        let params = Params::parse("", uri.query().unwrap_or("")).map_err(QueryError::bad_request)?;
        let memory = Budget::within(shared.memory.share(Part::Queries), u64::MAX);
        report_usage_of_tenants(&shared.engine, UsageRequest::parse(&params, shared.clock.now_ns(), 0)?, &memory).await
    };
    reporting.await.map(|body| json(StatusCode::OK, body)).map_err(rejection)
}

async fn refusals_of_tenants(State(shared): App, uri: axum::http::Uri) -> Result<Response, ApiError> {
    let reporting = async {
        let params = Params::parse("", uri.query().unwrap_or("")).map_err(QueryError::bad_request)?;
        let memory = Budget::within(shared.memory.share(Part::Queries), u64::MAX);
        let request = RefusalsRequest::parse(&params, shared.clock.now_ns(), 0)?;
        let (refusals, warnings) = report_refusals(&shared.engine, None, request, &memory).await?;
        shared.engine.dispatcher.work(move || usage_body(&refusals, &warnings)).await
    };
    reporting.await.map(|body| json(StatusCode::OK, body)).map_err(rejection)
}

fn json(status: StatusCode, body: impl Into<Body>) -> Response {
    let content_type = HeaderValue::from_static("application/json; charset=UTF-8");
    (status, [(header::CONTENT_TYPE, content_type)], body.into()).into_response()
}

fn rejection(error: QueryError) -> ApiError {
    let status = StatusCode::from_u16(error.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let rejection = ApiError::query(status, error.message).with_code(error.code);
    if status == StatusCode::TOO_MANY_REQUESTS { rejection.retry_after(RETRY_AFTER) } else { rejection }
}
