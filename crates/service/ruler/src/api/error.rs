//! Errors of the rules API as HTTP responses.

use axum::http::StatusCode;
use skald_server::{ApiError, JobError};

use crate::rules::RuleStoreError;

pub(super) fn api_error(status: StatusCode, text: impl Into<std::borrow::Cow<'static, str>>) -> ApiError {
    ApiError::push(status, text)
}

pub(super) fn store_error(error: RuleStoreError) -> ApiError {
    let status = match &error {
        RuleStoreError::ReadOnly | RuleStoreError::InFiles => StatusCode::METHOD_NOT_ALLOWED,
        RuleStoreError::Quota(_) => StatusCode::BAD_REQUEST,
        RuleStoreError::Job(error) => StatusCode::from_u16(error.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR),
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    };
    api_error(status, error.to_string())
}

pub(super) fn job_error(error: JobError) -> ApiError {
    store_error(error.into())
}
