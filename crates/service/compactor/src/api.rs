//! The HTTP API: `POST /compactor/run`, changes of format (`rewrite`), pending changes of retention (`apply`), the
//! retention preview (`preview`) and Loki's delete API (`deletes`).
//!
//! The last two reach the catalog through `requests`, independently of the queues.

mod apply;
mod common;
mod deletes;
mod preview;
mod requests;
mod rewrite;

use std::sync::Arc;

use axum::{
    Json, Router,
    extract::{Query, State},
    http::StatusCode,
    response::{IntoResponse, Response},
    routing::{get, post},
};

pub(crate) use self::{common::Api, requests::RequestStore};
use crate::{error::CompactError, queues::JobQueues};

/// Builds all routes.
///
/// `POST /compactor/run` forces a round and waits for it. It returns 200 with the summary, or 204 if there was nothing
/// to do.
pub(crate) fn router(queues: JobQueues, api: Arc<Api>) -> Router {
    let run = Router::new()
        .route("/compactor/run", post(run))
        .route("/compactor/rewrite", get(rewrite::survey).post(rewrite::step))
        .route("/compactor/retention", post(apply::changes))
        .with_state(queues);
    let routes = Router::new()
        .route("/compactor/retention", get(preview::retention))
        .route("/loki/api/v1/delete", deletes::route(api.retention_enabled));
    run.merge(routes.with_state(api))
}

#[derive(serde::Deserialize)]
struct RunParams {
    #[serde(rename = "final", default)]
    is_final: bool,
}

async fn run(State(queues): State<JobQueues>, Query(params): Query<RunParams>) -> Response {
    match if params.is_final { queues.run_to_the_end().await } else { queues.run_now().await } {
        Ok(summary) if summary.is_idle() => StatusCode::NO_CONTENT.into_response(),
        Ok(summary) => Json(summary).into_response(),
        Err(error @ CompactError::Stopping) => (StatusCode::SERVICE_UNAVAILABLE, error.to_string()).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}
