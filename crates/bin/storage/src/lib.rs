//! From the configuration to the bucket. The servers and the tools that look at their bucket open it by this one
//! function, so that one `storage_config` means the same to all of them.
use std::sync::Arc;

use anyhow::{Context, Result};
use skald_blob::{BlobStore, StoreConfig};
use skald_config::{Backend, StorageConfig};

mod azure;
mod gcs;
mod s3;

/// Opens the bucket that `storage` names. Touches the disk for a filesystem store, so call it off the runtime's
/// threads; makes no request otherwise.
///
/// # Errors
/// When the settings name no store that this program can open.
pub fn open(storage: &StorageConfig) -> Result<Arc<dyn BlobStore>> {
    let store = match storage.backend {
        Backend::Filesystem | Backend::Auto => {
            StoreConfig::Filesystem { directory: storage.filesystem.directory.clone() }
        }
        Backend::InMemory => StoreConfig::Memory,
        Backend::S3 => StoreConfig::S3(s3::config(&storage.s3)?.into()),
        Backend::Gcs => StoreConfig::Gcs(gcs::config(&storage.gcs, |name| std::env::var(name).ok())?),
        Backend::Azure => StoreConfig::Azure(azure::config(&storage.azure)?),
    };
    skald_blob::open(&store).context("object store")
}

/// Whether [`open`] would succeed, found out without touching a store: what of the settings, certificates among them,
/// no request could be made with.
///
/// # Errors
/// As [`open`]'s.
pub fn verify(storage: &StorageConfig) -> Result<()> {
    match storage.backend {
        // Opening makes the directory.
        Backend::Filesystem | Backend::Auto | Backend::InMemory => Ok(()),
        Backend::S3 | Backend::Gcs | Backend::Azure => open(storage).map(drop),
    }
}

/// A setting that is empty where it was not given.
fn given(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}
