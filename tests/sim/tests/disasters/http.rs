//! Requests to the HTTP routes of a process.

use std::{
    fmt,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use axum::{
    Router,
    body::Body,
    http::{Method, Request, StatusCode},
};
use futures::StreamExt;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::runtime::Handle;
use tower::ServiceExt;

/// The query string of a request.
#[derive(Clone, Default)]
pub(crate) struct Parameters(Vec<String>);

impl Parameters {
    pub(crate) fn with(mut self, name: &str, value: impl ToString) -> Self {
        let encode = |text: &str| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
        self.0.push(format!("{}={}", encode(name), encode(&value.to_string())));
        self
    }
}

impl fmt::Display for Parameters {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0.join("&"))
    }
}

pub(crate) type Header = (&'static str, &'static str);

pub(crate) const NO_CACHE: Header = ("Cache-Control", "no-cache");
pub(crate) const FROM_RULER: Header = (skald_server::RULER_TOKEN, "any");

/// Schedulers tell queries apart by the IDs of their requests.
static REQUESTS: AtomicU64 = AtomicU64::new(0);

/// The HTTP routes of a process.
#[derive(Clone)]
pub(crate) struct Server {
    pub(crate) process: Handle,
    pub(crate) routes: Router,
    /// A further header for each request.
    pub(crate) header: Option<Header>,
    /// The first warning of a response that it may lack lines.
    pub(crate) warning: Arc<OnceLock<String>>,
}

impl Server {
    /// Sends a request to a route of Loki's API. It must be awaited in [`Server::process`].
    pub(crate) async fn request(
        &self,
        method: Method,
        path: &str,
        parameters: &Parameters,
        tenant: &str,
        json: String,
    ) -> (StatusCode, String) {
        let request = Request::builder().method(method).uri(format!("/loki/api/v1/{path}?{parameters}"));
        let request = request.header("X-Scope-OrgID", tenant).header("Content-Type", "application/json");
        let request = self.header.into_iter().fold(request, |request, (name, value)| request.header(name, value));
        let request = request.body(Body::from(json)).expect("a valid request");
        self.send(request).await
    }

    /// Sends any request. It must be awaited in [`Server::process`].
    pub(crate) async fn send(&self, request: Request<Body>) -> (StatusCode, String) {
        let id = REQUESTS.fetch_add(1, Relaxed).to_string();
        let response = skald_server::with_request(id.into(), "", self.routes.clone().oneshot(request));
        let response = response.await.expect("routes do not fail");
        let mut status = response.status();
        let warning = response.headers().get("x-skald-warning").map(|text| text.to_str().expect("ASCII").to_owned());
        let is_export = response.headers().contains_key("content-disposition");
        let mut body = Vec::new();
        let mut chunks = response.into_body().into_data_stream();
        while let Some(chunk) = chunks.next().await {
            // An export that fails midway ends with its reason.
            let Ok(chunk) = chunk else {
                status = StatusCode::INTERNAL_SERVER_ERROR;
                break;
            };
            body.extend_from_slice(&chunk);
        }
        let body = String::from_utf8_lossy_owned(body);
        if let Some(warning) = warning {
            assert!(is_export || warning.split("; ").all(|text| body.contains(text)), "no {warning} in {body}");
            self.warning.get_or_init(|| warning);
        }
        (status, body)
    }
}
