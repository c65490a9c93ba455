//! Serves this ruler's checkpoint to the other rulers.

use std::sync::Arc;

use axum::{
    extract::{Query, State},
    http::{HeaderMap, StatusCode},
};
use bytes::Bytes;
use serde::Deserialize;
use skald_server::ApiError;

use super::error::api_error;
use crate::{checkpoint::encode, shared::Shared};

#[derive(Deserialize)]
pub(super) struct Params {
    /// Leaves out the groups that this ruler neither runs nor sends for.
    #[serde(default)]
    own: bool,
}

pub(super) async fn serve(
    State(shared): State<Arc<Shared>>,
    Query(params): Query<Params>,
    headers: HeaderMap,
) -> Result<Bytes, ApiError> {
    // Checked even without users: a proxy that confines clients to a tenant cannot confine this response.
    if !shared.rulers.is_sender(&headers) {
        return Err(api_error(StatusCode::FORBIDDEN, "only the rulers of this cluster may ask this"));
    }
    let mut entries = shared.checkpoints.table.entries();
    if params.own {
        let is_own = |key: &_| shared.running.lock().contains_key(key) || shared.notifier.sends_for(key);
        entries.retain(|key, entry| entry.definition.is_none() || is_own(key));
    }
    encode(entries).await.map_err(|error| api_error(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))
}
