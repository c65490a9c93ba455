//! `/compactor/rewrite`: counts the sections of another segment format, and rewrites some of them.

use axum::{
    Json,
    extract::{Query, State},
    http::StatusCode,
};
use serde::Deserialize;
use skald_model::{SegmentFormat, TimeRange, Timestamp};
use skald_server::ApiError;

use super::common::{bad_request, bad_time, catalog_error, parse_time};
use crate::{error::CompactError, jobs::Progress, queues::JobQueues};

/// Query parameters. All may be empty.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Params {
    /// The format that the caller expects the compactor to write.
    format: String,
    start: String,
    end: String,
}

/// Serves `GET /compactor/rewrite`.
pub(super) async fn survey(
    State(queues): State<JobQueues>,
    Query(params): Query<Params>,
) -> Result<Json<Progress>, ApiError> {
    let times = check(&params)?;
    queues.survey_formats(times).await.map(Json).map_err(failure)
}

/// Serves `POST /compactor/rewrite`.
pub(super) async fn step(
    State(queues): State<JobQueues>,
    Query(params): Query<Params>,
) -> Result<Json<Progress>, ApiError> {
    let times = check(&params)?;
    queues.reformat(times).await.map(Json).map_err(failure)
}

/// Checks the parameters, and returns their time range.
fn check(params: &Params) -> Result<TimeRange, ApiError> {
    let start = time("start", &params.start)?.unwrap_or(Timestamp::MIN);
    let end = time("end", &params.end)?.unwrap_or(Timestamp::MAX);
    if start >= end {
        return Err(bad_request("start must be before end"));
    }
    let format = SegmentFormat::NEWEST;
    if !params.format.is_empty() && params.format != format.to_string() {
        let text =
            format!("this release writes only segment format {format}; Skald 1.3.0 is the last to write format 1");
        return Err(ApiError::push(StatusCode::CONFLICT, text));
    }
    Ok((start, end))
}

fn time(name: &str, text: &str) -> Result<Option<Timestamp>, ApiError> {
    (!text.is_empty()).then(|| parse_time(text).ok_or_else(|| bad_request(bad_time(name)))).transpose()
}

fn failure(error: CompactError) -> ApiError {
    match error {
        CompactError::Stopping => ApiError::push(StatusCode::SERVICE_UNAVAILABLE, error.to_string()),
        error => catalog_error(error),
    }
}
