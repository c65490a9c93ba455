//! Errors of internal calls, independent of the transport.

use tonic::{Code, Status};

/// The start of an ingester's error for a full disk, by which distributors recognise it. Every version has this text.
pub const DISK_FULL: &str = "the disk of the write-ahead log is nearly full";

/// Failure of an internal call. The message of every variant is written for the end user.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RpcError {
    /// The request can never succeed.
    #[error("{0}")]
    Invalid(String),
    /// A limit was reached; a later retry may succeed.
    #[error("{0}")]
    Exhausted(String),
    /// The callee is unreachable, starting, stopping or full; another replica may succeed.
    #[error("{0}")]
    Unavailable(String),
    /// The call timed out, but may have taken effect.
    #[error("deadline exceeded: {0}")]
    Deadline(String),
    /// The caller cancelled the call.
    #[error("cancelled")]
    Cancelled,
    /// The callee failed.
    #[error("{0}")]
    Internal(String),
}

impl RpcError {
    /// Returns whether the call may succeed later or at another replica.
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::Unavailable(_) | Self::Deadline(_) | Self::Exhausted(_))
    }
}

impl From<RpcError> for Status {
    fn from(error: RpcError) -> Self {
        let code = match error {
            RpcError::Invalid(_) => Code::InvalidArgument,
            RpcError::Exhausted(_) => Code::ResourceExhausted,
            RpcError::Unavailable(_) => Code::Unavailable,
            RpcError::Deadline(_) => Code::DeadlineExceeded,
            RpcError::Cancelled => Code::Cancelled,
            RpcError::Internal(_) => Code::Internal,
        };
        let text = match error {
            RpcError::Deadline(text) => text,
            other => other.to_string(),
        };
        Self::new(code, text)
    }
}

impl From<Status> for RpcError {
    fn from(status: Status) -> Self {
        let text = status.message().to_owned();
        match status.code() {
            Code::InvalidArgument | Code::OutOfRange | Code::FailedPrecondition | Code::Unimplemented => {
                Self::Invalid(text)
            }
            Code::ResourceExhausted => Self::Exhausted(text),
            Code::DeadlineExceeded => Self::Deadline(text),
            Code::Cancelled => Self::Cancelled,
            // A broken connection surfaces as one of these.
            Code::Unavailable | Code::Unknown | Code::Aborted => Self::Unavailable(text),
            _ => Self::Internal(text),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_survive_the_wire() {
        for error in [
            RpcError::Invalid("a".into()),
            RpcError::Exhausted("b".into()),
            RpcError::Unavailable("c".into()),
            RpcError::Deadline("d".into()),
            RpcError::Cancelled,
            RpcError::Internal("e".into()),
        ] {
            assert_eq!(RpcError::from(Status::from(error.clone())), error);
        }
    }
}
