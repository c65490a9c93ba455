//! Calls of the query API on behalf of an assistant.

use std::{ops::Range, sync::Arc};

use axum::{
    Router,
    body::{Body, to_bytes},
    extract::Request,
    http::{Extensions, HeaderMap, HeaderValue, header},
};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use skald_logql::Budget;
use skald_memory::{Memory, Part};
use skald_runtime::Clock;
use skald_server::{Audit, Workers, current_request_id, query_text, with_request};
use tower::ServiceExt;

use crate::render::timestamp;

/// Limit on a response of the query API, and the factor by which parsing enlarges it.
const RESPONSE_BYTES_MAX: usize = 8 << 20;
const PARSED_FACTOR: usize = 8;

/// Settings and dependencies of the endpoint.
pub struct McpParts {
    /// The routes of the query API.
    pub queries: Router,
    /// `frontend.mcp_max_query_bytes_read`; 0: no limit.
    pub query_bytes_max: u64,
    /// Thread pool that parses queries and responses.
    pub workers: Workers,
    /// Memory budget of the process.
    pub memory: Memory,
    /// The wall clock.
    pub clock: Clock,
}

/// The query API as one request may use it.
#[derive(Clone)]
pub(crate) struct Api {
    pub(crate) parts: Arc<McpParts>,
    headers: HeaderMap,
    /// The user, the tenants and the line of the audit log.
    extensions: Extensions,
    request_id: Arc<str>,
    memory: Budget,
}

impl Api {
    pub(crate) fn new(parts: Arc<McpParts>, request: &Request) -> Self {
        let mut headers = request.headers().clone();
        headers.remove(header::CONTENT_LENGTH);
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"));
        headers.insert("x-loki-response-encoding-flags", HeaderValue::from_static("categorize-labels,no-empty-series"));
        // An assistant takes turns with its user's own queries.
        headers.entry("x-loki-actor-path").or_insert(HeaderValue::from_static("mcp"));
        let memory = Budget::within(parts.memory.share(Part::Queries), u64::MAX);
        let request_id = current_request_id().unwrap_or_default();
        Self { parts, headers, extensions: request.extensions().clone(), request_id, memory }
    }

    /// Calls the endpoint at `path` below `/loki/api/v1/`. An error is the text for the assistant.
    pub(crate) async fn get(&self, path: &str, range: &Range<i64>, params: &[(&str, &str)]) -> Result<Value, String> {
        let mut form = format!("start={}&end={}", timestamp(range.start), timestamp(range.end));
        let mut audited = format!("{path} {}", form.replace('&', " "));
        for (name, value) in params {
            form += &format!("&{name}={}", encoded(value));
            audited += &format!(" {name}={}", query_text(value));
        }
        // A tool makes several calls, and the fields of its audit line have only the last one.
        if let Some(audit) = self.extensions.get::<Audit>() {
            audit.detail("call", &audited);
        }
        let request = axum::http::Request::post(format!("/loki/api/v1/{path}")).body(Body::from(form));
        let mut request = request.map_err(|error| error.to_string())?;
        request.headers_mut().clone_from(&self.headers);
        request.extensions_mut().clone_from(&self.extensions);
        let Ok(response) = with_request(self.request_id.clone(), "", self.parts.queries.clone().oneshot(request)).await;
        let is_success = response.status().is_success();
        let body = to_bytes(response.into_body(), RESPONSE_BYTES_MAX).await;
        let body =
            body.map_err(|error| format!("the result is too large, narrow the query or lower the limit: {error}"))?;
        if !is_success {
            return Err(String::from_utf8_lossy(&body).trim().to_owned());
        }
        self.memory.charge(PARSED_FACTOR * body.len()).map_err(|error| error.to_string())?;
        self.work(move || serde_json::from_slice(&body).map_err(|error| error.to_string())).await
    }

    /// Runs `work` on the query workers.
    pub(crate) async fn work<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, String> + Send + 'static,
    ) -> Result<T, String> {
        self.parts.workers.run(move |_| work()).await.map_err(|error| error.to_string())?
    }
}

pub(crate) fn encoded(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}
