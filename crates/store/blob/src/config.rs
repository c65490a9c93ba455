//! Selection and opening of a store.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use skald_disk::RealDisk;

use crate::{
    AzureConfig, AzureStore, BlobError, BlobStore, FilesystemStore, GcsConfig, GcsStore, MemoryStore, S3Options,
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

/// A bucket on S3.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct S3Config {
    /// Name of the bucket, which must exist.
    pub bucket: String,
    /// URL of the service; `None` for Amazon S3 in `region`.
    pub endpoint: Option<String>,
    /// Region for signatures. Defaults to the environment's, or else `us-east-1`.
    pub region: Option<String>,
    /// Static credentials. Defaults to those of the environment (keys, web identity, container), or else of the
    /// instance.
    pub access_key_id: Option<String>,
    /// Secret for `access_key_id`.
    pub secret_access_key: Option<String>,
    /// Token for temporary static credentials.
    pub session_token: Option<String>,
    /// Whether the bucket goes in the URL's path, as MinIO expects, instead of the host name.
    pub path_style: bool,
    /// Whether plain HTTP is allowed. Use it only on a trusted network.
    pub allow_http: bool,
    /// Certificates, encryption, storage class.
    pub options: S3Options,
}

impl fmt::Debug for S3Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hidden = |secret: &Option<String>| secret.as_ref().map(|_| "***");
        f.debug_struct("S3Config")
            .field("bucket", &self.bucket)
            .field("endpoint", &self.endpoint)
            .field("region", &self.region)
            .field("access_key_id", &self.access_key_id)
            .field("secret_access_key", &hidden(&self.secret_access_key))
            .field("session_token", &hidden(&self.session_token))
            .field("path_style", &self.path_style)
            .field("allow_http", &self.allow_http)
            .field("options", &self.options)
            .finish()
    }
}

/// Opens a store. Blocks for a few file operations and sends no request. Use [`crate::probe_create_only`] to check that
/// the bucket works.
pub fn open(config: &StoreConfig) -> Result<Arc<dyn BlobStore>, BlobError> {
    match config {
        StoreConfig::Filesystem { directory } => Ok(Arc::new(FilesystemStore::open(Arc::new(RealDisk), directory)?)),
        StoreConfig::Memory => Ok(Arc::new(MemoryStore::new())),
        StoreConfig::S3(s3) => Ok(Arc::new(S3Store::new(s3)?)),
        StoreConfig::Gcs(gcs) => Ok(Arc::new(GcsStore::new(gcs)?)),
        StoreConfig::Azure(azure) => Ok(Arc::new(AzureStore::new(azure)?)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AzureLogin, GcsLogin};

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
            }),
            StoreConfig::Azure(AzureConfig {
                account: "account".into(),
                container: "logs".into(),
                endpoint: "http://127.0.0.1:1/account".into(),
                authority: None,
                login: AzureLogin::AccountKey("c2VjcmV0".into()),
            }),
        ];
        for config in table {
            assert!(open(&config).is_ok(), "{config:?}");
        }
    }
}
