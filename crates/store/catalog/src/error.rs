//! Errors of reading or changing the catalog.

use skald_blob::BlobError;
use skald_runtime::BlockingError;
use skald_segment::{SegmentError, WriteError};

use crate::state::FormatError;

/// The failure of a catalog operation. Nothing was changed unless the variant says otherwise.
#[derive(Debug, thiserror::Error)]
pub enum CatalogError {
    /// The bucket failed.
    #[error(transparent)]
    Blob(#[from] BlobError),
    /// A catalog object is corrupt or was written by a newer release.
    #[error("{key}: {source}")]
    Format {
        /// Key of the object.
        key: String,
        /// The decoding error.
        source: FormatError,
    },
    /// A flushed object is corrupt or was written by a newer release.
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
    /// An ingester's volume was written for another bucket.
    #[error("the WAL belongs to cluster {volume}, but the bucket to {bucket}")]
    ForeignVolume {
        /// The volume's cluster id.
        volume: String,
        /// The bucket's cluster, in words.
        bucket: String,
    },
    /// Roots were deleted faster than they could be read, several times in a row.
    #[error("the catalog of shard {shard} changes faster than it can be read")]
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
    /// The bucket has had roots, and none of them can be read.
    #[error(
        "the catalog is lost: cat/{shard}/r/ has no readable catalog version, although lines were compacted; \
         rebuild it with `skaldctl bucket repair`, or restore a backup"
    )]
    Lost {
        /// The shard.
        shard: u32,
    },
    /// A page that a query needs is missing or corrupt, and so is its copy.
    #[error(
        "lines of {extent} cannot be found: catalog page {key} is missing or damaged; a running compactor rebuilds \
         it, and so does `skaldctl bucket repair`"
    )]
    LostPage {
        /// Key of the page.
        key: String,
        /// The tenant of the query and the times of the page.
        extent: String,
    },
    /// The pages of the catalog exceed the [`Capacity`](crate::Capacity).
    #[error(
        "the catalog needs about {} MB of memory, and may take {} MB, so compaction, retention and delete requests have \
         stopped; pushes and queries go on. Raise the compactor's memory limit (common.memory_limit)",
        .needed_bytes.div_ceil(1_000_000),
        .bytes_max / 1_000_000
    )]
    TooLarge {
        /// Approximate memory of all pages.
        needed_bytes: u64,
        /// The limit.
        bytes_max: u64,
    },
    /// A repair would give up rows that its plan did not name.
    #[error(
        "the damage of {key} has changed since the repair was planned; run `skaldctl bucket repair` again for a new plan"
    )]
    Unplanned {
        /// Key of the object.
        key: String,
    },
    /// A repair could not encode the rows that it saved.
    #[error(transparent)]
    Write(#[from] WriteError),
    /// The decoding of an object did not finish.
    #[error(transparent)]
    Blocking(#[from] BlockingError),
    /// The newest root differs from the one seen earlier for the same generation. Either the bucket lets a create
    /// overwrite objects, or it was restored under a running cluster. Commits have been lost.
    #[error(
        "catalog version {key} was replaced by another: the object store ignores conditional writes, or was restored \
         while the cluster ran"
    )]
    Replaced {
        /// Key of the root.
        key: String,
    },
}

impl CatalogError {
    /// True if an object is missing or corrupt. A failure of the bucket is neither, nor is an intact object of a newer
    /// release.
    pub fn is_unreadable(&self) -> bool {
        match self {
            Self::Blob(error) => matches!(error, BlobError::NotFound { .. }),
            Self::Format { source, .. } => !matches!(source, FormatError::Newer { .. }),
            Self::Segment { source, .. } => source.is_damage(),
            _ => false,
        }
    }

    /// Whether the bucket works, but does not serve the object. It may be intact, so nothing may be rebuilt without it.
    pub fn is_not_served(&self) -> bool {
        matches!(self, Self::Blob(BlobError::NotServed { .. }))
    }

    /// Whether a retry may succeed.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Blob(error) => error.is_transient() || matches!(error, BlobError::Ambiguous { .. }),
            Self::Lost { .. } | Self::LostPage { .. } | Self::Unplanned { .. } | Self::Write(_) | Self::Blocking(_) => {
                false
            }
            Self::ForeignVolume { .. } | Self::TooLarge { .. } => false,
            Self::Unsettled { .. } | Self::Moving { .. } | Self::Missing { .. } => true,
            Self::Format { .. } | Self::Segment { .. } | Self::Replaced { .. } => false,
        }
    }
}
