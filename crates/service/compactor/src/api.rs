//! The HTTP side: `POST /compactor/run`, `GET /compactor/retention`, and what they share with the delete API
//! in `deletes`.

pub(crate) mod deletes;
pub(crate) mod preview;
pub(crate) mod requests;

use std::{str::FromStr, sync::Arc, time::Duration};

use axum::{
    Json, Router,
    extract::{Query, State},
    http::StatusCode,
    response::{IntoResponse, Response},
    routing::{get, post},
};
use serde::{Deserialize, Serialize, Serializer};
use skald_model::Timestamp;
use skald_server::ApiError;

use crate::{
    api::preview::{TenantPreview, preview},
    api::requests::Requests,
    error::CompactError,
    rules::LimitsOf,
    service::Compactor,
};

/// What the routes work with.
pub(crate) struct Api {
    pub(crate) requests: Requests,
    pub(crate) limits: LimitsOf,
    /// `compactor.retention_enabled`
    pub(crate) retention_enabled: bool,
    /// `compactor.delete_request_cancel_period`
    pub(crate) cancel_period: Duration,
}

/// `POST /compactor/run`: does everything now and waits; 200 with what was done, 204 when there was
/// nothing to do. `GET /compactor/retention?at=`: what retention would remove. And Loki's delete API.
pub(crate) fn router(compactor: &Arc<Compactor>, api: &Arc<Api>) -> Router {
    let run = Router::new().route("/compactor/run", post(run)).with_state(Arc::clone(compactor));
    let routes = Router::new()
        .route("/compactor/retention", get(retention))
        .route("/loki/api/v1/delete", deletes::route(api.retention_enabled));
    run.merge(routes.with_state(Arc::clone(api)))
}

async fn run(State(compactor): State<Arc<Compactor>>) -> Response {
    match compactor.run_now().await {
        Ok(summary) if summary.is_idle() => StatusCode::NO_CONTENT.into_response(),
        Ok(summary) => Json(summary).into_response(),
        Err(error @ CompactError::Stopping) => (StatusCode::SERVICE_UNAVAILABLE, error.to_string()).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

/// The instant to look at; the bucket's time where it is empty.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Params {
    at: String,
}

/// What retention removes, or would remove while it is not enabled.
#[derive(Debug, Serialize)]
struct Retention {
    enabled: bool,
    at: Seconds,
    tenants: Vec<TenantPreview>,
}

async fn retention(State(api): State<Arc<Api>>, Query(params): Query<Params>) -> Result<Json<Retention>, ApiError> {
    let at = match params.at.as_str() {
        "" => api.requests.now().await.map_err(failed)?,
        at => instant(at).ok_or_else(|| refused(bad_time("at")))?,
    };
    let content = api.requests.content().await.map_err(failed)?;
    let tenants = preview(api.requests.catalog(), &content, &api.limits, at).await.map_err(failed)?;
    Ok(Json(Retention { enabled: api.retention_enabled, at: Seconds(at), tenants }))
}

/// 400: the request is wrong.
pub(crate) fn refused(text: impl Into<String>) -> ApiError {
    ApiError::push(StatusCode::BAD_REQUEST, text.into())
}

/// 500: the catalog could not be asked or changed.
pub(crate) fn failed(error: CompactError) -> ApiError {
    tracing::warn!(%error, "the catalog could not be asked or changed");
    ApiError::push(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
}

/// An instant as seconds since the epoch, to the millisecond. Whole ones are integers, as in Loki's answers: `logcli`
/// reads nothing else.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Seconds(pub(crate) Timestamp);

impl Serialize for Seconds {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0.as_millis() {
            ms if ms % 1000 == 0 => serializer.serialize_i64(ms / 1000),
            ms => serializer.serialize_f64(ms as f64 / 1000.0),
        }
    }
}

/// What is said where [`instant`] finds none in the parameter `which`.
pub(crate) fn bad_time(which: &str) -> String {
    format!("invalid {which} time: require unix seconds or RFC3339 format")
}

/// Ten digits of seconds, or RFC 3339.
pub(crate) fn instant(text: &str) -> Option<Timestamp> {
    if text.len() == 10 && text.bytes().all(|b| b.is_ascii_digit()) {
        return text.parse().ok().map(Timestamp::from_secs);
    }
    let at = jiff::Timestamp::from_str(text).ok()?;
    i64::try_from(at.as_nanosecond()).ok().map(Timestamp)
}
