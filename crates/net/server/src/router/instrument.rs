//! Request metrics for both ports, with Loki's route names, and the handler for panics.

use std::{any::Any, collections::HashSet, mem::DropGuard, sync::Arc, time::Instant};

use axum::{
    extract::{MatchedPath, Request, State},
    middleware::Next,
    response::{IntoResponse, Response},
};
use http::{StatusCode, header};
use parking_lot::RwLock;
use prometheus_client::metrics::gauge::Gauge;
use tonic::Code;

use crate::{
    api::ApiError,
    telemetry::{Metrics, RequestLabels, RouteLabels, logging::query_text},
};

/// The name of all unknown methods and paths. Otherwise any client could create unlimited series.
const OTHER: &str = "other";

const METHODS: [&str; 9] = ["GET", "POST", "PUT", "DELETE", "HEAD", "OPTIONS", "PATCH", "CONNECT", "TRACE"];

/// State of the metrics middleware.
#[derive(Clone)]
pub(crate) struct Instrument {
    metrics: Metrics,
    /// The HTTP path prefix, which is left out of route names.
    prefix: Arc<str>,
    /// Paths of the gRPC methods that have turned out to exist. The router knows only the services.
    grpc_methods: Arc<RwLock<HashSet<String>>>,
}

impl Instrument {
    pub(crate) fn new(metrics: Metrics, prefix: &str) -> Self {
        Self { metrics, prefix: prefix.into(), grpc_methods: Arc::default() }
    }
}

/// Measures an HTTP request.
pub(crate) async fn http(State(state): State<Instrument>, request: Request, next: Next) -> Response {
    let matched = request.extensions().get::<MatchedPath>();
    let route = matched.map_or_else(|| OTHER.to_owned(), |path| route_name(path.as_str(), &state.prefix));
    let method = METHODS.into_iter().find(|known| *known == request.method().as_str()).unwrap_or(OTHER).to_owned();
    let ws = if request.headers().contains_key(header::SEC_WEBSOCKET_KEY) { "true" } else { "false" };
    let started = Instant::now();
    let _in_flight = in_flight(&state.metrics, &method, &route);
    let response = next.run(request).await;
    let status_code = response.status().as_str().to_owned();
    let labels = RequestLabels { method, route, status_code, ws };
    state.metrics.own().requests.get_or_create(&labels).observe(started.elapsed().as_secs_f64());
    response
}

/// Measures a gRPC call up to its response headers.
pub(crate) async fn grpc(State(state): State<Instrument>, request: Request, next: Next) -> Response {
    let route = match request.extensions().get::<MatchedPath>() {
        Some(_) => request.uri().path().to_owned(),
        None => OTHER.to_owned(),
    };
    let started = Instant::now();
    let is_known = state.grpc_methods.read().contains(&route);
    let _in_flight = in_flight(&state.metrics, "gRPC", if is_known { &route } else { OTHER });
    let response = next.run(request).await;
    // A call that fails before streaming has its code in the headers. Later failures are in the trailers, and the
    // service's own metrics count them.
    let code = response.headers().get("grpc-status").map_or(Code::Ok, |code| Code::from_bytes(code.as_bytes()));
    let status_code = if code == Code::Ok { "success".to_owned() } else { format!("{code:?}") };
    let route = if code == Code::Unimplemented { OTHER.to_owned() } else { route };
    if !is_known {
        state.grpc_methods.write().insert(route.clone());
    }
    let labels = RequestLabels { method: "gRPC".to_owned(), route, status_code, ws: "false" };
    state.metrics.own().requests.get_or_create(&labels).observe(started.elapsed().as_secs_f64());
    response
}

/// Counts a request until the guard is dropped, so that cancelled requests are subtracted too.
fn in_flight(metrics: &Metrics, method: &str, route: &str) -> DropGuard<Gauge, fn(Gauge)> {
    let labels = RouteLabels { method: method.to_owned(), route: route.to_owned() };
    let gauge = metrics.own().inflight.get_or_create_owned(&labels);
    gauge.inc();
    DropGuard::new(gauge, |gauge| _ = gauge.dec())
}

/// `/loki/api/v1/label/{name}/values` → `loki_api_v1_label_name_values`.
fn route_name(path: &str, prefix: &str) -> String {
    let path = path.strip_prefix(prefix).unwrap_or(path).trim_matches('/');
    if path.is_empty() {
        return "root".to_owned();
    }
    let mut name = String::with_capacity(path.len());
    for c in path.chars().filter(|c| !matches!(c, '{' | '}' | '*')) {
        name.push(if c.is_ascii_alphanumeric() { c } else { '_' });
    }
    name
}

/// Logs a panic and responds with 500, so that a bug affects only the request that hit it.
pub(crate) fn on_panic(panic: Box<dyn Any + Send>) -> Response {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no message");
    tracing::error!(panic = query_text(text), "request panicked, and fails with 500; this is a bug, please report it");
    ApiError::query(StatusCode::INTERNAL_SERVER_ERROR, "internal error").into_response()
}

#[cfg(test)]
mod tests {
    use super::route_name;

    #[test]
    fn route_names_are_lokis() {
        for (path, prefix, name) in [
            ("/loki/api/v1/push", "", "loki_api_v1_push"),
            ("/loki/api/v1/label/{name}/values", "", "loki_api_v1_label_name_values"),
            ("/logs/loki/api/v1/tail", "/logs", "loki_api_v1_tail"),
            ("/", "", "root"),
            ("/ingester/prepare_shutdown", "", "ingester_prepare_shutdown"),
        ] {
            assert_eq!(route_name(path, prefix), name, "{path}");
        }
    }
}
