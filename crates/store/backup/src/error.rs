//! Errors that end a backup, a restore or a prune.

use skald_catalog::CatalogError;
use skald_import::ImportError;
use skald_runtime::BlockingError;

/// Reason why an operation stopped. Running it again continues from there.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The cluster's bucket failed.
    #[error("cannot use Skald's bucket: {0}")]
    Cluster(#[source] CatalogError),
    /// The repository's bucket failed.
    #[error("cannot use the backup repository: {0}")]
    Repository(#[source] CatalogError),
    /// An object of the repository is missing or differs from what was written.
    #[error("{key} in the repository {problem}")]
    Damaged {
        /// Its key in the repository.
        key: String,
        /// What is wrong with it.
        problem: &'static str,
    },
    /// The operation makes no sense or is unsafe. The text says what to do.
    #[error("{0}")]
    Refused(String),
    /// Rows could not be added to the cluster.
    #[error(transparent)]
    Append(#[from] ImportError),
    /// Blocking work panicked.
    #[error(transparent)]
    Blocking(#[from] BlockingError),
}

impl BackupError {
    /// Whether a bucket works, but has not served an object in all retries.
    pub(crate) fn is_not_served(&self) -> bool {
        matches!(self, Self::Cluster(error) | Self::Repository(error) if error.is_not_served())
    }
}

pub(crate) type Result<T, E = BackupError> = std::result::Result<T, E>;
