//! A part of a bucket that serves as a bucket of its own.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;

use crate::{BlobError, BlobMeta, BlobStore, check_key, check_prefix};

/// A store whose objects lie below a prefix of another. The keys in its listings and errors lack the prefix.
pub struct PrefixedStore {
    inner: Arc<dyn BlobStore>,
    /// Ends with a slash.
    prefix: String,
}

impl PrefixedStore {
    /// The objects of `inner` below `folder`, which has the form of a key.
    ///
    /// # Errors
    /// If `folder` is not a portable key.
    pub fn new(inner: Arc<dyn BlobStore>, folder: &str) -> Result<Self, BlobError> {
        check_key(folder)?;
        Ok(Self { inner, prefix: format!("{folder}/") })
    }

    fn full(&self, key: &str) -> Result<String, BlobError> {
        check_key(key)?;
        Ok(format!("{}{key}", self.prefix))
    }

    /// Removes the prefix from the key in an error, by which callers tell which object it concerns.
    fn relative<T>(&self, outcome: Result<T, BlobError>) -> Result<T, BlobError> {
        outcome.map_err(|mut error| {
            let key = error.key_mut();
            if let Some(own) = key.strip_prefix(&self.prefix) {
                *key = own.to_owned();
            }
            error
        })
    }
}

#[async_trait]
impl BlobStore for PrefixedStore {
    async fn create(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.relative(self.inner.create(&self.full(key)?, body).await)
    }

    async fn create_from_file(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        self.relative(self.inner.create_from_file(&self.full(key)?, file).await)
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.relative(self.inner.put(&self.full(key)?, body).await)
    }

    async fn put_long_lived(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.relative(self.inner.put_long_lived(&self.full(key)?, body).await)
    }

    async fn create_long_lived(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        self.relative(self.inner.create_long_lived(&self.full(key)?, file).await)
    }

    async fn get(&self, key: &str) -> Result<Bytes, BlobError> {
        self.relative(self.inner.get(&self.full(key)?).await)
    }

    async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        self.relative(self.inner.get_range(&self.full(key)?, range).await)
    }

    async fn get_ranges(&self, key: &str, ranges: &[Range<u64>]) -> Result<Vec<Bytes>, BlobError> {
        self.relative(self.inner.get_ranges(&self.full(key)?, ranges).await)
    }

    async fn get_suffix(&self, key: &str, len: u64) -> Result<(Bytes, u64), BlobError> {
        self.relative(self.inner.get_suffix(&self.full(key)?, len).await)
    }

    async fn head(&self, key: &str) -> Result<BlobMeta, BlobError> {
        let meta = self.relative(self.inner.head(&self.full(key)?).await)?;
        Ok(BlobMeta { key: key.to_owned(), ..meta })
    }

    async fn list(&self, prefix: &str, start_after: Option<&str>, limit: usize) -> Result<Vec<BlobMeta>, BlobError> {
        check_prefix(prefix)?;
        let folder = format!("{}{prefix}", self.prefix);
        let start_after = start_after.filter(|key| !key.is_empty()).map(|key| format!("{}{key}", self.prefix));
        // A listing of everything may begin with the marker of the prefix's own folder, which is dropped.
        let asked = limit.saturating_add(usize::from(prefix.is_empty()));
        let listed = self.relative(self.inner.list(&folder, start_after.as_deref(), asked).await)?;
        let own = listed.into_iter().filter_map(|meta| {
            let key = meta.key.strip_prefix(&self.prefix).filter(|key| !key.is_empty())?.to_owned();
            Some(BlobMeta { key, ..meta })
        });
        Ok(own.take(limit).collect())
    }

    async fn delete(&self, keys: &[String]) -> Result<(), BlobError> {
        let keys = keys.iter().map(|key| self.full(key)).collect::<Result<Vec<_>, _>>()?;
        self.relative(self.inner.delete(&keys).await)
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::MemoryStore;

    async fn keys(store: &dyn BlobStore) -> Vec<String> {
        store.list("", None, usize::MAX).await.unwrap().into_iter().map(|meta| meta.key).collect()
    }

    #[tokio::test]
    async fn neighbours_do_not_see_each_other() {
        let bucket = Arc::new(MemoryStore::new());
        let [a, ab] = ["a", "ab"].map(|folder| PrefixedStore::new(bucket.clone(), folder).unwrap());
        a.create("log/1", "a".into()).await.unwrap();
        ab.create("log/1", "ab".into()).await.unwrap();
        ab.create("log/2", "ab".into()).await.unwrap();
        assert_eq!(keys(&*bucket).await, ["a/log/1", "ab/log/1", "ab/log/2"]);
        assert_eq!(keys(&a).await, ["log/1"]);
        assert_eq!(a.get("log/2").await, Err(BlobError::NotFound { key: "log/2".into() }));
        assert_matches!(a.get("../ab/log/2").await, Err(BlobError::InvalidKey { .. }));
        a.delete(&["log/1".into(), "log/2".into()]).await.unwrap();
        assert_eq!(keys(&*bucket).await, ["ab/log/1", "ab/log/2"]);
    }
}
