//! Errors of the rules API as HTTP responses.

use axum::http::StatusCode;
use skald_server::ApiError;

use crate::rules::RuleStoreError;

pub(super) fn refused(status: StatusCode, text: impl Into<std::borrow::Cow<'static, str>>) -> ApiError {
    ApiError::push(status, text)
}

pub(super) fn failed(error: RuleStoreError) -> ApiError {
    let status = match error {
        RuleStoreError::ReadOnly => StatusCode::METHOD_NOT_ALLOWED,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    };
    refused(status, error.to_string())
}
