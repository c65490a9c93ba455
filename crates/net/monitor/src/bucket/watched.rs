//! A store that reports trouble: requests that fail, and requests that hang.

use std::{ops::Range, path::Path, sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use skald_blob::{BlobError, BlobMeta, BlobStore};
use skald_health::Dependency;
use skald_outliers::probe::while_slow;

use crate::monitor::Monitor;

/// A request that takes longer may hang.
pub(super) const SLOW: Duration = Duration::from_secs(3);

/// The words with which `skald-tls` begins the reason for refusing a server.
const REFUSED_CERTIFICATE: &str = "the server's certificate is refused";

/// Passes all requests on to `inner`.
pub(super) struct WatchedStore {
    pub(super) inner: Arc<dyn BlobStore>,
    /// Gets a suspicion for each failed or slow request. One probe tests both reads and writes.
    pub(super) monitor: Monitor,
}

impl WatchedStore {
    async fn watch<T>(&self, request: impl Future<Output = Result<T, BlobError>>) -> Result<T, BlobError> {
        let result = while_slow(request, SLOW, || self.monitor.suspect(Dependency::BucketReads)).await;
        if !matches!(
            result,
            Ok(_) | Err(BlobError::NotFound { .. } | BlobError::AlreadyExists { .. } | BlobError::NotServed { .. })
        ) {
            self.monitor.suspect(Dependency::BucketReads);
        }
        result.map_err(as_outage)
    }
}

/// A tool gives up on a refused certificate. For a server it is an outage, which ends when the certificate is renewed.
fn as_outage(error: BlobError) -> BlobError {
    match error {
        BlobError::Other { key, reason } if reason.contains(REFUSED_CERTIFICATE) => {
            BlobError::Unavailable { key, reason }
        }
        other => other,
    }
}

#[async_trait]
impl BlobStore for WatchedStore {
    async fn create(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.watch(self.inner.create(key, body)).await
    }

    async fn create_from_file(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        self.watch(self.inner.create_from_file(key, file)).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.watch(self.inner.put(key, body)).await
    }

    async fn put_long_lived(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.watch(self.inner.put_long_lived(key, body)).await
    }

    async fn create_long_lived(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        self.watch(self.inner.create_long_lived(key, file)).await
    }

    async fn get(&self, key: &str) -> Result<Bytes, BlobError> {
        self.watch(self.inner.get(key)).await
    }

    async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        self.watch(self.inner.get_range(key, range)).await
    }

    async fn get_ranges(&self, key: &str, ranges: &[Range<u64>]) -> Result<Vec<Bytes>, BlobError> {
        self.watch(self.inner.get_ranges(key, ranges)).await
    }

    async fn get_suffix(&self, key: &str, len: u64) -> Result<(Bytes, u64), BlobError> {
        self.watch(self.inner.get_suffix(key, len)).await
    }

    async fn head(&self, key: &str) -> Result<BlobMeta, BlobError> {
        self.watch(self.inner.head(key)).await
    }

    async fn list(&self, prefix: &str, start_after: Option<&str>, limit: usize) -> Result<Vec<BlobMeta>, BlobError> {
        self.watch(self.inner.list(prefix, start_after, limit)).await
    }

    async fn delete(&self, keys: &[String]) -> Result<(), BlobError> {
        self.watch(self.inner.delete(keys)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_certificate_is_an_outage() {
        for (reason, is_transient) in [("the server's certificate is refused: it expired", true), ("501", false)] {
            let error = as_outage(BlobError::Other { key: "k".to_owned(), reason: reason.to_owned() });
            assert_eq!(error.is_transient(), is_transient, "{reason}");
        }
    }
}
