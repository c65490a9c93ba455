//! Failures of a task, classified by how the executor reacts to them.

use skald_blob::{BlobError, NOT_SERVED};
use skald_model::ErrorCode;

use skald_logql::{ParseError, QueryError, StatusClass};
use skald_segment::SegmentError;
use skald_server::Cancelled;
use skald_wire::{
    RpcError,
    pb::{self, task_outcome::Outcome},
    task::{DecodeError, TooLarge},
};

/// Failure of a task or of one attempt at it.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub(crate) enum Failure {
    /// An error that is returned to the client without another attempt.
    #[error("{message}")]
    Final {
        /// HTTP status.
        status: u16,
        code: ErrorCode,
        /// Message for the client.
        message: String,
    },
    /// An object of the view is missing or damaged. The next view leaves it out: garbage collection has removed it, or
    /// its rows are read from a copy.
    #[error("object {} cannot be read: {}. Run `skaldctl bucket repair`", .0.object, .0.cause)]
    Unreadable(pb::UnreadableObject),
    /// Stored bytes cannot be decoded. They may have come from a cache.
    #[error("{0}")]
    Undecodable(SegmentError),
    /// The task needs rows that may have no copy left.
    #[error("{0}")]
    LostRows(String),
    /// An ingester failed in the middle of its response. The others may still form a quorum.
    #[error("ingester {id} went away: {reason}")]
    IngesterLost {
        /// Its instance id.
        id: String,
        /// The error of its stream.
        reason: String,
    },
    /// An ingester has dropped a memory section since it offered it, or has failed. The rows are not lost.
    #[error("cannot read unflushed lines from an ingester: {0}")]
    SectionGone(String),
    /// The task is too large for one querier. Contains its size or shards.
    #[error("too large for one task")]
    TooLarge(TooLarge),
    /// The consumer of a scan needs no more rows. The scan ends, and returns the consumer.
    #[error("enough rows were read")]
    Enough,
    /// The caller has cancelled the task.
    #[error("cancelled")]
    Cancelled,
}

impl Failure {
    /// An error for the client, with this HTTP status.
    pub(crate) fn new(status: u16, message: impl Into<String>) -> Self {
        Self::Final { status, code: ErrorCode::Other, message: message.into() }
    }

    /// 400, for a reason that the frontend or a client reacts to.
    pub(crate) fn refused(code: ErrorCode, message: impl Into<String>) -> Self {
        Self::Final { status: 400, code, message: message.into() }
    }

    /// 400: the query is invalid.
    pub(crate) fn bad_request(message: impl Into<String>) -> Self {
        Self::new(400, message)
    }

    /// 429: other queries are using the process's capacity or memory.
    pub(crate) fn busy(message: impl Into<String>) -> Self {
        Self::new(429, message)
    }

    /// 500: server error.
    pub(crate) fn internal(message: impl Into<String>) -> Self {
        Self::new(500, message)
    }

    /// The bucket's `object` is missing or damaged.
    pub(crate) fn unreadable(object: impl Into<String>, cause: impl Into<String>) -> Self {
        Self::Unreadable(pb::UnreadableObject { object: object.into(), cause: cause.into() })
    }

    /// The response of the ingester `id` broke off or is malformed.
    pub(crate) fn ingester_lost(id: &str, reason: impl ToString) -> Self {
        Self::IngesterLost { id: id.to_owned(), reason: reason.to_string() }
    }

    /// Returns whether a task that ends this way needs the attention of an operator.
    pub(crate) fn is_server_error(&self) -> bool {
        match self {
            Self::Final { status, .. } => *status >= 500,
            Self::Unreadable(_) | Self::Undecodable(_) | Self::LostRows(_) => true,
            Self::IngesterLost { .. } | Self::SectionGone(_) => true,
            Self::TooLarge(_) | Self::Enough | Self::Cancelled => false,
        }
    }

    /// Converts the failure to the outcome of its task.
    pub(crate) fn into_outcome(self) -> pb::TaskOutcome {
        match self {
            Self::TooLarge(size) => {
                pb::TaskOutcome { outcome: Some(Outcome::Shards(size.into())), ..Default::default() }
            }
            Self::Final { status, code, message } => pb::TaskOutcome::failed(status, code, message),
            Self::Cancelled => {
                pb::TaskOutcome::failed(499, ErrorCode::Other, "the request was cancelled by the client")
            }
            other => pb::TaskOutcome::failed(500, ErrorCode::Other, other.to_string()),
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
        Self::new(status, error.to_string())
    }
}

impl From<DecodeError> for Failure {
    fn from(error: DecodeError) -> Self {
        match error {
            DecodeError::UnknownTask => Self::refused(ErrorCode::UnknownTask, error.to_string()),
            DecodeError::Malformed(error) => error.into(),
        }
    }
}

impl From<BlobError> for Failure {
    fn from(error: BlobError) -> Self {
        match error {
            BlobError::NotFound { key } => Self::unreadable(key, "it does not exist"),
            BlobError::InvalidRange { key, .. } => Self::unreadable(key, "it is cut short"),
            BlobError::NotServed { key, .. } => Self::unreadable(key, NOT_SERVED),
            other => Self::internal(other.to_string()),
        }
    }
}

impl From<SegmentError> for Failure {
    fn from(error: SegmentError) -> Self {
        Self::Undecodable(error)
    }
}

impl From<tokio::task::JoinError> for Failure {
    fn from(error: tokio::task::JoinError) -> Self {
        Self::internal(error.to_string())
    }
}

impl From<Cancelled> for Failure {
    fn from(_: Cancelled) -> Self {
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
            StatusClass::BadRequest | StatusClass::Limit => Self::refused(error.code(), error.to_string()),
            StatusClass::Busy => Self::busy(error.to_string()),
            StatusClass::Internal => Self::internal(error.to_string()),
        }
    }
}
