//! Errors of read requests: an HTTP status, a code and a message for the client.

use skald_limits::Period;
use skald_logql::{ParseError, StatusClass};
use skald_model::ErrorCode;
use skald_server::{Cancelled, JobError};
use skald_wire::{RpcError, pb};

/// Timeout message. Loki's clients match it to decide whether a smaller query may work.
const TIMED_OUT: &str = "request timed out, decrease the duration of the request or add more label matchers (prefer \
                         exact match over regex match) to reduce the amount of data processed";

/// Error of a request, as sent to the client.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub(crate) struct QueryError {
    /// HTTP status.
    pub(crate) status: u16,
    pub(crate) code: ErrorCode,
    /// The complete response body.
    pub(crate) message: String,
}

impl QueryError {
    /// An error with this HTTP status.
    pub(crate) fn new(status: u16, message: impl Into<String>) -> Self {
        Self { status, code: ErrorCode::Other, message: message.into() }
    }

    /// 400, for a reason that the frontend or a client reacts to.
    pub(crate) fn refused(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { status: 400, code, message: message.into() }
    }

    /// 400: the request can never succeed.
    pub(crate) fn bad_request(message: impl Into<String>) -> Self {
        Self::new(400, message)
    }

    /// 429: the server is overloaded. An immediate retry would make it worse.
    pub(crate) fn busy(message: impl Into<String>) -> Self {
        Self::new(429, message)
    }

    /// 500: server error.
    pub(crate) fn internal(message: impl Into<String>) -> Self {
        Self::new(500, message)
    }

    /// 504: the query timed out.
    pub(crate) fn timed_out() -> Self {
        Self { status: 504, code: ErrorCode::Timeout, message: TIMED_OUT.into() }
    }

    /// Returns whether the query exceeded the series limit.
    pub(crate) fn is_series_limit(&self) -> bool {
        self.code == ErrorCode::SeriesLimit
    }

    /// Returns whether the query exceeded the tenant's limit on its memory.
    pub(crate) fn is_memory_limit(&self) -> bool {
        self.code == ErrorCode::MemoryLimit
    }

    /// Returns whether the query did not fit into its own memory limit, or beside other queries.
    pub(crate) fn is_out_of_memory(&self) -> bool {
        self.is_memory_limit() || (self.status == 429 && self.code != ErrorCode::Overloaded)
    }

    /// Returns whether the request was found wrong or too costly.
    pub(crate) fn is_refusal(&self) -> bool {
        self.status == 400 || self.is_out_of_memory()
    }

    /// Adds the configured `timeout` to the message of a timeout error.
    pub(crate) fn after(mut self, timeout: Period) -> Self {
        if self.status == 504 {
            self.message = format!("{TIMED_OUT}; limits_config.query_timeout is {timeout}");
        }
        self
    }

    /// Returns whether a retry may succeed.
    pub(crate) fn is_transient(&self) -> bool {
        self.status >= 500 && self.status != 504
    }
}

impl From<ParseError> for QueryError {
    fn from(error: ParseError) -> Self {
        Self::bad_request(error.to_string())
    }
}

impl From<skald_logql::QueryError> for QueryError {
    fn from(error: skald_logql::QueryError) -> Self {
        match error.status_class() {
            StatusClass::BadRequest | StatusClass::Limit => Self::refused(error.code(), error.to_string()),
            StatusClass::Busy => Self::busy(error.to_string()),
            StatusClass::Internal => Self::internal(error.to_string()),
        }
    }
}

impl From<RpcError> for QueryError {
    fn from(error: RpcError) -> Self {
        let status = match error {
            RpcError::Invalid(_) => 400,
            RpcError::Exhausted(_) => 429,
            RpcError::Unavailable(_) => 503,
            RpcError::Deadline(_) => return Self::timed_out(),
            RpcError::Cancelled => return Self::new(499, "the request was cancelled by the client"),
            RpcError::Internal(_) => 500,
        };
        Self::new(status, error.to_string())
    }
}

impl From<JobError> for QueryError {
    fn from(error: JobError) -> Self {
        Self::new(error.status(), error.to_string())
    }
}

impl From<Cancelled> for QueryError {
    fn from(_: Cancelled) -> Self {
        RpcError::Cancelled.into()
    }
}

impl From<pb::TaskError> for QueryError {
    fn from(error: pb::TaskError) -> Self {
        if error.status == 504 {
            return Self::timed_out();
        }
        let status = u16::try_from(error.status).ok().filter(|s| (400..600).contains(s)).unwrap_or(500);
        Self { status, code: ErrorCode::received(&error.code, status, &error.message), message: error.message }
    }
}

/// Returns the error for an outcome that does not match its task, due to a querier of another version or a bug.
pub(crate) fn unexpected_outcome() -> QueryError {
    QueryError::internal("a task ended with the outcome of another kind of task")
}
