//! Requests to a bucket, with retries and with errors that say which of the two buckets failed.

use bytes::Bytes;
use skald_blob::{BlobError, BlobMeta};
use skald_catalog::{Catalog, CatalogError, DeleteLedger, LiveObject, check_object};
use skald_import::retry;
use skald_runtime::blocking;

use crate::error::{BackupError, Result};

/// The cluster's bucket or the repository's.
pub(crate) struct Bucket {
    pub(crate) catalog: Catalog,
    failed: fn(CatalogError) -> BackupError,
}

impl Bucket {
    pub(crate) fn cluster(catalog: &Catalog) -> Self {
        Self { catalog: catalog.clone(), failed: BackupError::Cluster }
    }

    pub(crate) fn repository(catalog: Catalog) -> Self {
        Self { catalog, failed: BackupError::Repository }
    }

    /// Runs an idempotent `request`.
    pub(crate) async fn call<T>(&self, request: impl AsyncFnMut() -> Result<T, CatalogError>) -> Result<T> {
        retry(request).await.map_err(self.failed)
    }

    /// The object, or `None` if it does not exist.
    pub(crate) async fn get(&self, key: &str) -> Result<Option<Bytes>> {
        self.call(async || match self.catalog.store().get(key).await {
            Err(BlobError::NotFound { .. }) => Ok(None),
            outcome => Ok(Some(outcome?)),
        })
        .await
    }

    pub(crate) async fn put(&self, key: &str, body: Bytes) -> Result<()> {
        self.call(async || Ok(self.catalog.store().put(key, body.clone()).await?)).await
    }

    pub(crate) async fn put_long_lived(&self, key: &str, body: Bytes) -> Result<()> {
        self.call(async || Ok(self.catalog.store().put_long_lived(key, body.clone()).await?)).await
    }

    pub(crate) async fn delete(&self, key: &str) -> Result<()> {
        self.call(async || Ok(self.catalog.store().delete(&[key.to_owned()]).await?)).await
    }

    pub(crate) async fn list(&self, prefix: &str) -> Result<Vec<BlobMeta>> {
        self.call(async || self.catalog.list_all(prefix).await).await
    }

    /// A key that shows that a cluster has used the bucket, if there is one.
    pub(crate) async fn trace_of_cluster(&self) -> Result<Option<String>> {
        for prefix in ["writers/", "cat/", "log/", "seg/"] {
            if let Some(meta) = self.call(async || Ok(self.catalog.store().list(prefix, None, 1).await?)).await?.pop() {
                return Ok(Some(meta.key));
            }
        }
        Ok(None)
    }

    pub(crate) async fn deletes(&self) -> Result<DeleteLedger> {
        self.call(async || DeleteLedger::load(&self.catalog).await).await
    }

    /// Saves a `ledger` that was read from this bucket.
    pub(crate) async fn save_deletes(&self, ledger: &mut DeleteLedger) -> Result<()> {
        self.call(async || ledger.save(&self.catalog).await).await
    }
}

/// Decodes all of a flushed or folded object, and describes the first damage, unless all of it only makes queries slower.
pub(crate) async fn find_damage(key: &str, body: Bytes) -> Result<Option<String>> {
    let object = LiveObject { key: key.to_owned(), size: body.len() as u64, sections: Vec::new() };
    let checked = blocking(move || check_object(&object, &body)).await?;
    Ok(if checked.is_harmless { None } else { checked.faults.into_iter().next() })
}
