//! S3 and compatible services (MinIO, Ceph, R2).
//!
//! Reads, listings and deletes use the `object_store` crate. Writes do not; see [`crate::upload`].

mod address;
mod checksum;
mod config;
mod credentials;
mod options;
mod profile;
mod write;

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey};

pub use checksum::S3Checksum;
pub use config::S3Config;
pub use options::{S3Encryption, S3Options};

use crate::remote::{self, Remote};
use crate::transport::chain_text;
use crate::upload::{Body, Mode};
use crate::{BlobError, BlobMeta, BlobStore, Pacer};
use write::Uploader;

/// Default region for signatures.
const REGION: &str = "us-east-1";

/// A bucket on S3.
pub struct S3Store {
    remote: Remote,
    uploader: Uploader,
}

impl S3Store {
    /// Creates the clients without sending a request. Blocks to read profiles.
    pub fn new(config: &S3Config) -> Result<S3Store, BlobError> {
        Self::paced(config, Pacer::default())
    }

    pub(crate) fn paced(config: &S3Config, pacer: Pacer) -> Result<S3Store, BlobError> {
        S3Store::open(config, pacer).map_err(|reason| BlobError::Other { key: config.bucket.clone(), reason })
    }

    fn open(config: &S3Config, pacer: Pacer) -> Result<S3Store, String> {
        // Web identity, container and instance credentials, AWS_REGION, AWS_ENDPOINT_URL.
        let environment = AmazonS3Builder::from_env();
        let variable = |key| environment.get_config_value(&key);
        let region = config.region.clone().or_else(|| variable(AmazonS3ConfigKey::Region));
        let region = region.unwrap_or_else(|| REGION.to_owned());
        let from_environment =
            || variable(AmazonS3ConfigKey::S3Endpoint).or_else(|| variable(AmazonS3ConfigKey::Endpoint));
        let endpoint = config.endpoint.clone().or_else(from_environment);
        let url = address::bucket_url(&config.bucket, endpoint.as_deref(), &region, config.path_style)?;
        if url.starts_with("http://") && config.endpoint.is_some() && !config.allow_http {
            return Err(format!("{url} is plain HTTP, which is not allowed"));
        }
        let profile = profile::Profile::locate(|name| std::env::var(name).ok());
        let credentials = credentials::provider(config, &environment, &profile, &region)?;
        let tls = &config.options.tls;
        let client = || -> Result<Arc<AmazonS3>, String> {
            let builder = environment.clone().with_bucket_name(&config.bucket).with_region(&region);
            // With virtual-hosted style the client uses the URL unchanged. It already contains the bucket.
            let builder =
                builder.with_config(AmazonS3ConfigKey::S3Endpoint, &url).with_virtual_hosted_style_request(true);
            let builder = builder.with_credentials(credentials.clone()).with_retry(remote::no_retry());
            let builder = builder.with_http_connector(tls.connector()?);
            builder.build().map(Arc::new).map_err(|e| chain_text(&e))
        };
        let reads = client()?;
        let writes = client()?;
        let uploader = Uploader {
            requester_pays: variable(AmazonS3ConfigKey::RequestPayer).is_some_and(|value| is_requester(&value)),
            bucket_url: url,
            region,
            pacer: pacer.clone(),
            credentials,
            http: tls.client()?,
            headers: config.options.headers()?,
            checksum: config.options.checksum,
        };
        Ok(S3Store { remote: Remote::new(reads.clone(), writes, reads, pacer), uploader })
    }
}

/// Whether a value of `AWS_REQUEST_PAYER` lets the requester pay, as `object_store` reads it for the other requests.
fn is_requester(value: &str) -> bool {
    ["requester", "true", "1", "on", "yes", "y"].iter().any(|word| value.eq_ignore_ascii_case(word))
}

#[async_trait]
impl BlobStore for S3Store {
    async fn create(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.uploader.write(key, &Body::Bytes(body), Mode::Create).await
    }

    async fn create_from_file(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        self.uploader.write(key, &Body::file(key, file).await?, Mode::Create).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.uploader.write(key, &Body::Bytes(body), Mode::Replace).await
    }

    async fn put_long_lived(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.uploader.write_long_lived(key, &Body::Bytes(body), Mode::Replace).await
    }

    async fn create_long_lived(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        self.uploader.write_long_lived(key, &Body::file(key, file).await?, Mode::Create).await
    }

    async fn get(&self, key: &str) -> Result<Bytes, BlobError> {
        self.remote.get(key).await
    }

    async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        self.remote.get_range(key, range).await
    }

    async fn get_suffix(&self, key: &str, len: u64) -> Result<(Bytes, u64), BlobError> {
        self.remote.get_suffix(key, len).await
    }

    async fn head(&self, key: &str) -> Result<BlobMeta, BlobError> {
        self.remote.head(key).await
    }

    async fn list(&self, prefix: &str, start_after: Option<&str>, limit: usize) -> Result<Vec<BlobMeta>, BlobError> {
        self.remote.list(prefix, start_after, limit).await
    }

    async fn delete(&self, keys: &[String]) -> Result<(), BlobError> {
        self.remote.delete(keys).await
    }
}
