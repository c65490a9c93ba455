//! How a task fails, by what is done about it.

use skald_blob::BlobError;
use skald_logql::{ParseError, QueryError, StatusClass};
use skald_segment::SegmentError;
use skald_server::GivenUp;
use skald_wire::{RpcError, pb};

/// Why a task, or one attempt at it, came to no end.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub(crate) enum Failure {
    /// Final: an HTTP status and the text for the client.
    #[error("{message}")]
    Final {
        /// HTTP status.
        status: u16,
        /// For the client.
        message: String,
    },
    /// An object of the view is gone: the view is older than the garbage collection. A new one helps.
    #[error("{0}")]
    Stale(String),
    /// An ingester went away in the middle of its answer. Without it, the rest may still be enough.
    #[error("ingester {id} went away: {reason}")]
    IngesterLost {
        /// Its instance id.
        id: String,
        /// The error of its stream.
        reason: String,
    },
    /// An ingester sent as many rows as it was asked for, and some of them may not be seen any more.
    #[error("an ingester's limited answer held rows that have expired or were deleted")]
    Hidden,
    /// The catalog knows of other deletions than rows were asked for by.
    #[error("{} deletions are under way", .0.len())]
    Deleted(Vec<pb::Deletion>),
    /// The task is more than one querier should do: what is to be run instead.
    #[error("too large for one task")]
    TooLarge(pb::ShardsOutcome),
    /// Nobody waits for the outcome.
    #[error("cancelled")]
    Cancelled,
}

impl Failure {
    /// 400: the query is at fault.
    pub(crate) fn bad_request(message: impl Into<String>) -> Self {
        Self::Final { status: 400, message: message.into() }
    }

    /// 429: the process is busy with other queries, or has no memory beside them.
    pub(crate) fn busy(message: impl Into<String>) -> Self {
        Self::Final { status: 429, message: message.into() }
    }

    /// 500: we are.
    pub(crate) fn internal(message: impl Into<String>) -> Self {
        Self::Final { status: 500, message: message.into() }
    }

    /// As the outcome of a task.
    pub(crate) fn into_task_error(self) -> pb::TaskError {
        match self {
            Self::Final { status, message } => pb::TaskError { status: status.into(), message },
            Self::Cancelled => pb::TaskError { status: 499, message: "the request was cancelled by the client".into() },
            other => pb::TaskError { status: 500, message: other.to_string() },
        }
    }
}

impl From<RpcError> for Failure {
    fn from(error: RpcError) -> Self {
        let status = match error {
            RpcError::Invalid(_) => 400,
            RpcError::Exhausted(_) => 429,
            RpcError::Deadline(_) => 504,
            RpcError::Cancelled => return Self::Cancelled,
            RpcError::Unavailable(_) | RpcError::Internal(_) => 500,
        };
        Self::Final { status, message: error.to_string() }
    }
}

impl From<BlobError> for Failure {
    fn from(error: BlobError) -> Self {
        match error {
            BlobError::NotFound { .. } => Self::Stale(error.to_string()),
            other => Self::internal(other.to_string()),
        }
    }
}

impl From<SegmentError> for Failure {
    fn from(error: SegmentError) -> Self {
        Self::internal(error.to_string())
    }
}

impl From<GivenUp> for Failure {
    fn from(_: GivenUp) -> Self {
        Self::Cancelled
    }
}

impl From<ParseError> for Failure {
    fn from(error: ParseError) -> Self {
        Self::bad_request(error.to_string())
    }
}

impl From<QueryError> for Failure {
    fn from(error: QueryError) -> Self {
        match error.status_class() {
            StatusClass::BadRequest | StatusClass::Limit => Self::bad_request(error.to_string()),
            StatusClass::Busy => Self::busy(error.to_string()),
            StatusClass::Internal => Self::internal(error.to_string()),
        }
    }
}
