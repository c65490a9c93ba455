//! `POST /compactor/retention`: applies pending changes of retention now.

use axum::{
    extract::{Query, State},
    http::StatusCode,
};
use serde::Deserialize;
use skald_server::ApiError;

use super::common::{bad_request, catalog_error};
use crate::{queues::JobQueues, recorder::ApplyError};

/// Query parameters. `changes` has IDs, separated by commas.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Params {
    changes: String,
}

/// Serves `POST /compactor/retention`.
pub(super) async fn changes(
    State(queues): State<JobQueues>,
    Query(params): Query<Params>,
) -> Result<StatusCode, ApiError> {
    if params.changes.is_empty() {
        return Err(bad_request(
            "the parameter changes is missing; `skaldctl retention preview` lists the pending ones",
        ));
    }
    match queues.apply_everywhere(params.changes.split(',').map(str::to_owned).collect()).await {
        Ok(failures) if failures.is_empty() => Ok(StatusCode::NO_CONTENT),
        Ok(failures) => {
            let text = format!(
                "this compactor has applied the change, but not all others have; repeat the request once they have \
                 the same settings and answer. {}",
                failures.join(". ")
            );
            Err(ApiError::push(StatusCode::SERVICE_UNAVAILABLE, text))
        }
        Err(error @ ApplyError::Unknown(_)) => Err(ApiError::push(StatusCode::CONFLICT, error.to_string())),
        Err(ApplyError::Failed(error)) => Err(catalog_error(error)),
    }
}
