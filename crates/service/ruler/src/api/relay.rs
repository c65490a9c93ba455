//! Posts the alerts of a ruler that cannot reach their receiver.

use std::sync::Arc;

use axum::{
    Json,
    body::{Body, to_bytes},
    extract::State,
    http::{HeaderMap, StatusCode},
};
use skald_server::ApiError;

use super::error::{api_error, job_error};
use crate::{
    notify::{Refusal, Relayed},
    shared::Shared,
};

/// Room for a full queue, which one chat message may count.
const BODY_BYTES_MAX: usize = 64 << 20;

pub(super) async fn serve(
    State(shared): State<Arc<Shared>>,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<Option<Refusal>>, ApiError> {
    // Checked even without users, because the body names the tenant.
    if !shared.rulers.is_sender(&headers) {
        return Err(api_error(StatusCode::FORBIDDEN, "only the rulers of this cluster may ask this"));
    }
    let body =
        to_bytes(body, BODY_BYTES_MAX).await.map_err(|error| api_error(StatusCode::BAD_REQUEST, error.to_string()))?;
    let request = shared.workers.run(move |_| serde_json::from_slice::<Relayed>(&body)).await.map_err(job_error)?;
    let request = request.map_err(|error| api_error(StatusCode::BAD_REQUEST, error.to_string()))?;
    let result = shared.notifier.serve(request).await;
    Ok(Json(result.ok_or_else(|| api_error(StatusCode::NOT_FOUND, "this ruler has no such receiver"))?.err()))
}
