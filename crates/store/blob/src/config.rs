//! Selection and opening of a store.

use std::path::PathBuf;
use std::sync::Arc;

use skald_disk::RealDisk;

use crate::{
    AzureConfig, AzureStore, BlobError, BlobStore, FilesystemStore, GcsConfig, GcsStore, MemoryStore, Pacer, S3Config,
    S3Store,
};

/// A bucket to open with [`open`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreConfig {
    /// A local directory, created if missing. It suits a single machine, or a shared file system with hard links.
    Filesystem {
        /// Root directory of the store.
        directory: PathBuf,
    },
    /// The memory of this process. Objects are lost when it exits.
    Memory,
    /// S3 or a compatible service.
    S3(Box<S3Config>),
    /// Google Cloud Storage.
    Gcs(GcsConfig),
    /// Azure Blob Storage.
    Azure(AzureConfig),
}

/// Opens a store. Blocks for a few file operations and sends no request. Use [`crate::probe_create_only`] to check that
/// the bucket works.
pub fn open(config: &StoreConfig) -> Result<Arc<dyn BlobStore>, BlobError> {
    open_paced(config, Pacer::default())
}

/// Like [`open`], with the `pacer` for the requests of a cloud backend.
pub fn open_paced(config: &StoreConfig, pacer: Pacer) -> Result<Arc<dyn BlobStore>, BlobError> {
    match config {
        StoreConfig::Filesystem { directory } => Ok(Arc::new(FilesystemStore::open(Arc::new(RealDisk), directory)?)),
        StoreConfig::Memory => Ok(Arc::new(MemoryStore::new())),
        StoreConfig::S3(s3) => Ok(Arc::new(S3Store::paced(s3, pacer)?)),
        StoreConfig::Gcs(gcs) => Ok(Arc::new(GcsStore::paced(gcs, pacer)?)),
        StoreConfig::Azure(azure) => Ok(Arc::new(AzureStore::paced(azure, pacer)?)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AzureLogin, GcsLogin, StoreTls};

    #[test]
    fn secrets_are_not_printed() {
        let config = S3Config {
            bucket: "logs".into(),
            access_key_id: Some("id".into()),
            secret_access_key: Some("hunter2".into()),
            session_token: Some("hunter3".into()),
            ..S3Config::default()
        };
        let text = format!("{:?}", StoreConfig::S3(config.into()));
        assert!(!text.contains("hunter") && text.contains("logs"), "{text}");
    }

    #[test]
    fn opening_needs_no_service() {
        let dir = tempfile::tempdir().unwrap();
        let s3 = S3Config {
            bucket: "logs".into(),
            endpoint: Some("http://127.0.0.1:1".into()),
            region: Some("us-east-1".into()),
            access_key_id: Some("id".into()),
            secret_access_key: Some("secret".into()),
            path_style: true,
            allow_http: true,
            ..S3Config::default()
        };
        let table = [
            StoreConfig::Filesystem { directory: dir.path().join("a/b") },
            StoreConfig::Memory,
            StoreConfig::S3(S3Config { path_style: false, ..s3.clone() }.into()),
            StoreConfig::S3(s3.into()),
            StoreConfig::Gcs(GcsConfig {
                bucket: "logs".into(),
                endpoint: "http://127.0.0.1:1".into(),
                login: GcsLogin::Anonymous,
                tls: StoreTls::default(),
            }),
            StoreConfig::Azure(AzureConfig {
                account: "account".into(),
                container: "logs".into(),
                endpoint: "http://127.0.0.1:1/account".into(),
                authority: None,
                login: AzureLogin::AccountKey("c2VjcmV0".into()),
                tls: StoreTls::default(),
            }),
        ];
        for config in table {
            assert!(open(&config).is_ok(), "{config:?}");
        }
    }
}
