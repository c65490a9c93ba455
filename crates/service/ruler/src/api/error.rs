//! Errors of the rules API as HTTP responses.

use axum::http::StatusCode;
use skald_server::ApiError;

use crate::rules::RuleStoreError;

pub(super) fn api_error(status: StatusCode, text: impl Into<std::borrow::Cow<'static, str>>) -> ApiError {
    ApiError::push(status, text)
}

pub(super) fn store_error(error: RuleStoreError) -> ApiError {
    let status = match error {
        RuleStoreError::ReadOnly => StatusCode::METHOD_NOT_ALLOWED,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    };
    api_error(status, error.to_string())
}
