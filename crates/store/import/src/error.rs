//! Errors that end an import, or one attempt at a day.

use std::io;

use skald_blob::BlobError;
use skald_catalog::CatalogError;
use skald_runtime::BlockingError;
use skald_segment::{SegmentError, WriteError};

/// Reason why an import stopped. Everything committed before it stays, and another run continues from there.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// Loki's bucket cannot be read.
    #[error("cannot read Loki's bucket: {0}")]
    Source(#[source] BlobError),
    /// Skald's bucket cannot be read or written.
    #[error("cannot use Skald's bucket: {0}")]
    Destination(#[from] CatalogError),
    /// One of Skald's segments is damaged, so its rows cannot be compared.
    #[error("{key} in Skald's bucket is damaged (see `skaldctl bucket verify`): {source}")]
    Segment {
        /// The object.
        key: String,
        /// The damage.
        source: SegmentError,
    },
    /// A period in the requested time has an index that cannot be read.
    #[error("a period of schema_config has {0}: exclude it with --from or --to")]
    UnsupportedIndex(String),
    /// No period has an index file, whatever the scope of the import. The store is most likely not the one that Loki uses.
    #[error(
        "there is no index of Loki's in {0}: check that --config has the storage and schema settings that Loki runs \
         with, or name a folder with --loki-folder"
    )]
    NoIndex(String),
    /// Skald's ingesters hold rows that the import must compare with Loki's, and do not flush them.
    #[error("{0}")]
    Unflushed(String),
    /// Delete requests cannot be applied. Importing without them would bring deleted lines back.
    #[error("cannot apply delete requests: {0}")]
    Deletes(String),
    /// A retention rule is invalid.
    #[error("invalid retention settings of tenant {0}")]
    Retention(String),
    /// A temporary file failed.
    #[error("cannot use a temporary file (see --temp-dir): {0}")]
    Temporary(#[from] io::Error),
    /// The segment writer rejected rows.
    #[error("cannot write a segment: {0}")]
    Write(#[from] WriteError),
    /// Blocking work panicked.
    #[error(transparent)]
    Blocking(#[from] BlockingError),
    /// A bucket changed in a way that invalidates the work in progress. The importer plans the day again, and returns
    /// this error only after several attempts without progress.
    #[error("the buckets keep changing: {0}; run the command again to continue")]
    Stale(&'static str),
}

impl ImportError {
    pub(crate) fn destination(error: BlobError) -> Self {
        Self::Destination(error.into())
    }
}

pub(crate) type Result<T, E = ImportError> = std::result::Result<T, E>;
