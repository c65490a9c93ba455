//! The ways in which a push can fail. Each protocol maps them to its own responses.

use skald_http_formats::push::PushBodyError;
use skald_memory::Shortage;
use skald_usage::Reason;

use super::excerpt::{shorten, without_quoted};

/// Loki's status for blocked tenants. It is a non-standard 2xx code, after which most agents drop the lines.
pub(crate) const BLOCKED: u16 = 260;

/// Maximum size counted for one rejected body. Its length comes from the client and can be any number.
const BODY_BYTES_MAX: u64 = 1 << 32;

/// Reason why a push was not fully accepted.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum PushError {
    /// 413, 422 or 400.
    Body(PushBodyError),
    /// 400, if the client is still connected: the body was not received completely.
    Aborted(String),
    /// 413: shared metadata or rules enlarge the push too much, so a retry cannot succeed.
    TooLarge(String),
    /// 400: some lines were rejected permanently, and the others are stored.
    Rejected(RejectedLines),
    /// 429: a rate or stream limit is exceeded. The rejected lines can be retried, and the others may be stored.
    Limited(String),
    /// The tenant is blocked: [`BLOCKED`].
    Blocked(RejectedLines),
    /// 503: the distributor is at capacity. Retryable.
    Busy(String),
    /// 500: a stream did not reach its quorum. Retryable.
    Unavailable(String),
}

impl PushError {
    /// The reason in the record of refusals, if the whole push fails with this error.
    pub(crate) fn reason(&self) -> Reason {
        match self {
            Self::Body(PushBodyError::TooLarge { .. } | PushBodyError::Memory(_)) | Self::TooLarge(_) => {
                Reason::PushTooLarge
            }
            Self::Body(PushBodyError::NothingFound(_)) => Reason::UnknownBody,
            Self::Body(PushBodyError::Invalid(_)) | Self::Rejected(_) => Reason::UnreadableBody,
            Self::Aborted(_) => Reason::BrokenOff,
            Self::Limited(_) => Reason::RateLimited,
            Self::Blocked(_) => Reason::Blocked,
            Self::Unavailable(text) if text.contains(skald_wire::DISK_FULL) => Reason::DiskFull,
            Self::Busy(_) | Self::Unavailable(_) => Reason::Unavailable,
        }
    }

    /// Whether agents send the push again.
    pub(crate) fn is_retryable(&self) -> bool {
        matches!(self, Self::Aborted(_) | Self::Limited(_) | Self::Busy(_) | Self::Unavailable(_))
    }

    /// The size of the rejected body, of which `bytes` are known.
    pub(crate) fn body_bytes(&self, bytes: u64) -> u64 {
        match self {
            Self::Body(PushBodyError::TooLarge { size, .. }) => *size,
            _ => bytes,
        }
        .min(BODY_BYTES_MAX)
    }

    /// The explanation for the log.
    pub(crate) fn log_text(&self) -> String {
        match self {
            // The error quotes the unreadable input, which may be a log line.
            Self::Body(cause) => shorten(without_quoted(&cause.to_string())),
            Self::Rejected(RejectedLines { text, .. })
            | Self::Blocked(RejectedLines { text, .. })
            | Self::Aborted(text)
            | Self::TooLarge(text)
            | Self::Limited(text)
            | Self::Busy(text)
            | Self::Unavailable(text) => text.clone(),
        }
    }
}

impl From<PushBodyError> for PushError {
    fn from(error: PushBodyError) -> Self {
        match error {
            PushBodyError::Memory(shortage) => shortage.into(),
            error => Self::Body(error),
        }
    }
}

impl From<Shortage> for PushError {
    fn from(shortage: Shortage) -> Self {
        match shortage {
            Shortage::TooLarge { .. } => Self::Body(PushBodyError::Memory(shortage)),
            Shortage::Full { .. } | Shortage::Largest { .. } => Self::Busy(shortage.to_string()),
        }
    }
}

/// Lines that were rejected and should not be retried.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RejectedLines {
    /// Whether other lines of the push are stored.
    pub(crate) partial: bool,
    /// Number of rejected lines.
    pub(crate) lines: u64,
    /// Explanation for the client.
    pub(crate) text: String,
}
