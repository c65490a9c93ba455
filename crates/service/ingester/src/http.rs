//! The ingester's HTTP routes, for operators and rollout tools.

use std::sync::Arc;

use axum::{
    Router,
    extract::{Query, State},
    http::StatusCode,
    response::{IntoResponse, Response},
    routing::get,
};
use serde::Deserialize;

use crate::service::{FinalFlush, Ingester, StopOptions};

impl Ingester {
    /// The public HTTP routes.
    pub fn router(self: &Arc<Self>) -> Router {
        Router::new()
            .route("/flush", get(flush).post(flush))
            .route("/ingester/shutdown", get(shutdown).post(shutdown))
            .route("/ingester/prepare_shutdown", get(prepared).post(prepare).delete(unprepare))
            .route("/ingester/read_only", get(read_only).post(begin_read_only).delete(end_read_only))
            .with_state(self.clone())
    }
}

/// Starts a flush of all rows. Responds once the metrics show it, without waiting for its end.
async fn flush(State(ingester): State<Arc<Ingester>>) -> StatusCode {
    // A separate task, so that a client disconnect cannot cancel it. The runtime reports a panic.
    let _ = tokio::spawn(async move { ingester.freeze().await }).await;
    StatusCode::NO_CONTENT
}

#[derive(Deserialize)]
#[serde(default)]
struct ShutdownParams {
    flush: bool,
    delete_ring_tokens: bool,
    terminate: bool,
}

impl Default for ShutdownParams {
    fn default() -> Self {
        Self { flush: true, delete_ring_tokens: false, terminate: true }
    }
}

async fn shutdown(State(ingester): State<Arc<Ingester>>, Query(params): Query<ShutdownParams>) -> Response {
    if ingester.is_stopping() {
        return (StatusCode::SERVICE_UNAVAILABLE, "ingester is not running\n").into_response();
    }
    let flush = if params.flush { FinalFlush::All } else { FinalFlush::Nothing };
    let options = StopOptions { flush, delete_token: params.delete_ring_tokens };
    // A separate task, so that a client disconnect cannot leave the ingester half stopped.
    let stopping = tokio::spawn(async move {
        ingester.stop(options).await;
        if params.terminate {
            ingester.terminate();
        }
    });
    match stopping.await {
        Ok(()) => StatusCode::NO_CONTENT.into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")).into_response(),
    }
}

async fn prepared(State(ingester): State<Arc<Ingester>>) -> &'static str {
    if ingester.is_prepared() { "set\n" } else { "unset\n" }
}

async fn prepare(State(ingester): State<Arc<Ingester>>) -> Response {
    respond(ingester.set_prepared(true).await)
}

async fn unprepare(State(ingester): State<Arc<Ingester>>) -> Response {
    respond(ingester.set_prepared(false).await)
}

async fn read_only(State(ingester): State<Arc<Ingester>>) -> &'static str {
    if ingester.is_read_only() { "set\n" } else { "unset\n" }
}

/// Directs new pushes to other ingesters. Queries are unaffected.
async fn begin_read_only(State(ingester): State<Arc<Ingester>>) -> StatusCode {
    ingester.set_read_only(true);
    StatusCode::NO_CONTENT
}

async fn end_read_only(State(ingester): State<Arc<Ingester>>) -> StatusCode {
    ingester.set_read_only(false);
    StatusCode::NO_CONTENT
}

fn respond(result: std::io::Result<()>) -> Response {
    match result {
        Ok(()) => StatusCode::NO_CONTENT.into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")).into_response(),
    }
}
