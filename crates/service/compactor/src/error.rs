//! Errors of the compactor. A failed job changes nothing, unless the outcome of its commit is unknown.

use skald_blob::BlobError;
use skald_catalog::{CatalogError, keys};
use skald_runtime::BlockingError;
use skald_segment::{SegmentError, WriteError};
use skald_server::query_text;

/// Failure of a compactor job.
#[derive(Debug, thiserror::Error)]
pub enum CompactError {
    /// The catalog could not be read or changed.
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    /// Reading the inputs or uploading the output failed.
    #[error(transparent)]
    Blob(#[from] BlobError),
    /// An object is damaged (see `jobs::heal`) or was written by a newer release. In the second case nothing after
    /// it is folded, and queries keep reading it unfolded.
    #[error("{object}: {source}")]
    Segment {
        /// Key of the object.
        object: String,
        /// The decoding error.
        source: SegmentError,
    },
    /// The output could not be encoded.
    #[error(transparent)]
    Write(#[from] WriteError),
    /// Evaluating which rows to drop failed.
    #[error("cannot evaluate which lines retention and delete requests keep: {0}")]
    Query(#[from] skald_logql::QueryError),
    /// The query of a delete request is invalid.
    #[error("delete request: {}", query_text(.0))]
    Deletion(#[from] skald_retention::DeletionError),
    /// There was no memory for compiling delete requests.
    #[error("cannot compile the delete requests: {0}")]
    Job(#[from] skald_server::JobError),
    /// The parts of a merge do not add up, so its output is not committed.
    #[error("the parts of a merge account for {found} of {expected} rows, so its output is discarded")]
    Incomplete {
        /// Rows that were written or dropped.
        found: u64,
        /// Rows of the inputs.
        expected: u64,
    },
    /// The process is shutting down.
    #[error("compactor is stopping")]
    Stopping,
}

impl CompactError {
    /// Returns a `map_err` adapter that attaches the key of `object`.
    pub(crate) fn damaged(object: &str) -> impl FnOnce(SegmentError) -> Self {
        move |source| Self::Segment { object: object.to_owned(), source }
    }

    /// The flushed or folded object that could not be read, if that is the error.
    pub(crate) fn unreadable_object(&self) -> Option<&str> {
        let key = match self {
            Self::Segment { object, .. } => object,
            Self::Catalog(CatalogError::Segment { key, .. })
            | Self::Blob(BlobError::NotFound { key } | BlobError::InvalidRange { key, .. })
            | Self::Blob(BlobError::NotServed { key, .. })
            | Self::Catalog(CatalogError::Blob(BlobError::NotServed { key, .. })) => key,
            _ => return None,
        };
        keys::holds_rows(key).then_some(key)
    }

    /// Whether the bucket as a whole has failed, and may recover.
    pub(crate) fn is_transient(&self) -> bool {
        match self {
            _ if self.is_not_served() => false,
            Self::Catalog(error) => error.is_transient(),
            Self::Blob(error) => error.is_transient(),
            _ => false,
        }
    }

    /// Whether the bucket works, but does not serve an object.
    pub(crate) fn is_not_served(&self) -> bool {
        matches!(
            self,
            Self::Blob(BlobError::NotServed { .. }) | Self::Catalog(CatalogError::Blob(BlobError::NotServed { .. }))
        )
    }

    /// Whether the bucket has no space left.
    pub(crate) fn is_full(&self) -> bool {
        matches!(self, Self::Blob(BlobError::Full { .. }) | Self::Catalog(CatalogError::Blob(BlobError::Full { .. })))
    }

    /// Resumes the panic of blocking work. Any other failure of it means that the runtime is shutting down.
    pub(crate) fn from_blocking(error: BlockingError) -> Self {
        error.resume_panic();
        Self::Stopping
    }
}
