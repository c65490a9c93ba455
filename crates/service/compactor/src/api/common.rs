//! State, error responses and time formats shared by the routes.

use std::{str::FromStr, sync::Arc, time::Duration};

use axum::http::StatusCode;
use serde::{Serialize, Serializer};
use skald_model::Timestamp;
use skald_server::ApiError;

use super::requests::RequestStore;
use crate::{deletions::Deletions, error::CompactError, recorder::Recorder, rules::LimitsOf, sizes::Sizes};

/// State of the routes.
pub(crate) struct Api {
    pub(crate) requests: RequestStore,
    pub(crate) deletions: Deletions,
    pub(crate) limits: LimitsOf,
    pub(crate) sizes: Sizes,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) memory: skald_memory::Memory,
    /// `compactor.retention_enabled`
    pub(crate) retention_enabled: bool,
    /// `compactor.delete_request_cancel_period`
    pub(crate) cancel_period: Duration,
}

/// A 400 response.
pub(super) fn bad_request(text: impl Into<String>) -> ApiError {
    ApiError::push(StatusCode::BAD_REQUEST, text.into())
}

/// Logs a failure to read or change the catalog, and returns a 500 response.
pub(super) fn catalog_error(error: CompactError) -> ApiError {
    tracing::warn!(%error, "cannot read or update the catalog; the request to the compactor's API fails with 500");
    ApiError::push(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
}

/// A timestamp serialized as seconds since the epoch, with millisecond precision. Whole seconds are integers, as in
/// Loki's responses, because `logcli` accepts nothing else.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seconds(pub(super) Timestamp);

impl Serialize for Seconds {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0.as_millis() {
            ms if ms % 1000 == 0 => serializer.serialize_i64(ms / 1000),
            ms => serializer.serialize_f64(ms as f64 / 1000.0),
        }
    }
}

/// Error message for a parameter `which` that [`parse_time`] rejects.
pub(super) fn bad_time(which: &str) -> String {
    format!("invalid {which} time: require unix seconds or RFC3339 format")
}

/// Parses ten digits of seconds, or RFC 3339.
pub(super) fn parse_time(text: &str) -> Option<Timestamp> {
    if text.len() == 10 && text.bytes().all(|b| b.is_ascii_digit()) {
        return text.parse().ok().map(Timestamp::from_secs);
    }
    let at = jiff::Timestamp::from_str(text).ok()?;
    i64::try_from(at.as_nanosecond()).ok().map(Timestamp)
}
