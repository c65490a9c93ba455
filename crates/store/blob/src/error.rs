//! Errors of a bucket, classified by how the caller should react.

/// [`BlobError::NotServed`] in words for tenants, who must not see the store's own message.
pub const NOT_SERVED: &str = "the store does not serve it, though it serves others";

/// MinIO's code for a write while too many of its drives are offline. Despite its name and its message, it has nothing to
/// do with the load.
pub(crate) const NO_WRITE_QUORUM: &str = "SlowDownWrite";

/// The reason for [`NO_WRITE_QUORUM`], in place of MinIO's message.
pub(crate) fn no_write_quorum() -> String {
    format!("MinIO has no write quorum, because too many of its drives or servers are offline (503 {NO_WRITE_QUORUM})")
}

/// The outcome of a failed operation.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
pub enum BlobError {
    /// The object does not exist. This is final, unless a write of it is in progress.
    #[error("object {key} does not exist")]
    NotFound {
        /// The requested key.
        key: String,
    },
    /// The key of a create already holds another writer's object. This is final.
    #[error("object {key} already exists")]
    AlreadyExists {
        /// The requested key.
        key: String,
    },
    /// A create may have taken effect, or may still do so within minutes. Read the key and compare before deciding
    /// anything.
    #[error("unknown whether object {key} was created: {reason}")]
    Ambiguous {
        /// The requested key.
        key: String,
        /// The failure that left the outcome unknown.
        reason: String,
    },
    /// The store is throttling requests. Nothing happened; retry later and more slowly.
    #[error("object store is throttling, at {key}: {reason}")]
    Throttled {
        /// The requested key.
        key: String,
        /// The store's message.
        reason: String,
    },
    /// The store has no space left, or the bucket has reached its quota. Nothing happened; deletes still work.
    #[error("object store is full, at {key}: {reason}")]
    Full {
        /// The requested key.
        key: String,
        /// The store's message.
        reason: String,
    },
    /// The store is unreachable or broken. Nothing happened; retry later.
    #[error("object store is unavailable, at {key}: {reason}")]
    Unavailable {
        /// The requested key.
        key: String,
        /// The cause.
        reason: String,
    },
    /// Reads of this key keep failing while others are served. The object may come back, and need not even exist.
    #[error("object {key} cannot be read: {NOT_SERVED}: {reason}")]
    NotServed {
        /// The requested key.
        key: String,
        /// The store's message.
        reason: String,
    },
    /// Authentication or authorization failed. The operator must fix it; retrying is useless.
    #[error("object store denies access, at {key}: {reason}")]
    Denied {
        /// The requested key.
        key: String,
        /// The store's message.
        reason: String,
    },
    /// The object is in an archive class, and cannot be read until the operator restores it.
    #[error("object {key} is archived, and must be restored before it can be read")]
    Archived {
        /// The requested key.
        key: String,
    },
    /// The key or prefix is not portable. This is a bug in the caller.
    #[error("invalid object key {key:?}: {reason}")]
    InvalidKey {
        /// The offending key.
        key: String,
        /// The rule that it breaks.
        reason: &'static str,
    },
    /// The range extends beyond the object, so the caller is wrong about its size.
    #[error("range {start}..{end} is outside of object {key}")]
    InvalidRange {
        /// The requested key.
        key: String,
        /// Start of the requested range.
        start: u64,
        /// End of the requested range, exclusive.
        end: u64,
    },
    /// The body exceeds [`crate::OBJECT_BYTES_MAX`]. This is a bug in the caller.
    #[error("object {key} of {bytes} bytes is too large")]
    TooLarge {
        /// The requested key.
        key: String,
        /// Its size.
        bytes: u64,
    },
    /// The store is misconfigured or behaves unexpectedly. The operator must investigate.
    #[error("object store failed, at {key}: {reason}")]
    Other {
        /// The requested key, or the resource being set up.
        key: String,
        /// The cause.
        reason: String,
    },
}

impl BlobError {
    /// Whether the call is safe to retry unchanged and may then succeed.
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::Throttled { .. } | Self::Full { .. } | Self::Unavailable { .. } | Self::NotServed { .. })
    }

    pub(crate) fn key_mut(&mut self) -> &mut String {
        match self {
            Self::NotFound { key }
            | Self::AlreadyExists { key }
            | Self::Ambiguous { key, .. }
            | Self::Throttled { key, .. }
            | Self::Full { key, .. }
            | Self::Unavailable { key, .. }
            | Self::NotServed { key, .. }
            | Self::Denied { key, .. }
            | Self::Archived { key }
            | Self::InvalidKey { key, .. }
            | Self::InvalidRange { key, .. }
            | Self::TooLarge { key, .. }
            | Self::Other { key, .. } => key,
        }
    }
}
