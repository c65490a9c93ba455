//! Why a fold failed. Nothing was changed, except where the outcome of a commit stays unknown.

use skald_blob::BlobError;
use skald_catalog::CatalogError;
use skald_runtime::BlockingError;
use skald_segment::{SegmentError, WriteError};

/// The failure of a fold.
#[derive(Debug, thiserror::Error)]
pub enum CompactError {
    /// The catalog could not be read or changed.
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    /// Rows could not be read, or the result not written.
    #[error(transparent)]
    Blob(#[from] BlobError),
    /// An object is damaged, see `damage`, or of a newer release: then nothing is folded that comes after it, and
    /// queries go on reading it as it is.
    #[error("{object}: {source}")]
    Segment {
        /// Key of the object.
        object: String,
        /// What is wrong with it.
        source: SegmentError,
    },
    /// The result could not be encoded.
    #[error(transparent)]
    Write(#[from] WriteError),
    /// What is to be forgotten could not be told from the rest.
    #[error("deciding which rows to keep: {0}")]
    Query(#[from] skald_logql::QueryError),
    /// A delete request could not be understood.
    #[error("delete request: {0}")]
    Deletion(#[from] skald_retention::DeletionError),
    /// The process is stopping.
    #[error("compactor is stopping")]
    Stopping,
}

impl CompactError {
    /// For `map_err`: what is wrong was found in `object`.
    pub(crate) fn damaged(object: &str) -> impl FnOnce(SegmentError) -> Self {
        move |source| Self::Segment { object: object.to_owned(), source }
    }

    /// Resumes the panic of blocking work. Any other failure of it means that the runtime is shutting down.
    pub(crate) fn from_blocking(error: BlockingError) -> Self {
        error.resume_panic();
        Self::Stopping
    }
}
