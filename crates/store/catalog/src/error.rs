//! Errors of reading or changing the catalog.

use skald_blob::BlobError;
use skald_segment::SegmentError;

use crate::frame::FormatError;

/// The failure of a catalog operation. Nothing was changed unless the variant says otherwise.
#[derive(Debug, thiserror::Error)]
pub enum CatalogError {
    /// The bucket failed.
    #[error(transparent)]
    Blob(#[from] BlobError),
    /// A catalog object is damaged or was written by a newer release.
    #[error("{key}: {source}")]
    Format {
        /// Key of the object.
        key: String,
        /// The decoding error.
        source: FormatError,
    },
    /// A flushed object is damaged or was written by a newer release.
    #[error("{key}: {source}")]
    Segment {
        /// Key of the object.
        key: String,
        /// The decoding error.
        source: SegmentError,
    },
    /// The outcome of a create stayed unknown after several attempts. It may have succeeded, or may still succeed.
    #[error("unknown whether {key} was created")]
    Unsettled {
        /// Key of the object.
        key: String,
    },
    /// Roots were deleted faster than they could be read, several times in a row.
    #[error("roots of shard {shard} change faster than they can be read")]
    Moving {
        /// The shard.
        shard: u32,
    },
    /// A required object does not exist: a log object that the newest root has not consumed, or a page of that root.
    #[error("{key} is needed but does not exist")]
    Missing {
        /// Key of the object.
        key: String,
    },
    /// The newest root differs from the one seen earlier for the same generation. Either the bucket lets a create
    /// overwrite objects, or it was restored under a running cluster. Commits have been lost.
    #[error("{key} was replaced by another root: the bucket does not keep what was created once")]
    Replaced {
        /// Key of the root.
        key: String,
    },
}

impl CatalogError {
    /// Whether a retry may succeed.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Blob(error) => error.is_transient() || matches!(error, BlobError::Ambiguous { .. }),
            Self::Unsettled { .. } | Self::Moving { .. } | Self::Missing { .. } => true,
            Self::Format { .. } | Self::Segment { .. } | Self::Replaced { .. } => false,
        }
    }
}
