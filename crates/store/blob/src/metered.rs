//! Counters of a bucket's requests, errors and bytes. Requests cost money, and bytes cost time.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use tokio::time::Instant;

use crate::remote::LIST_PAGE_KEYS_MAX;
use crate::{BlobError, BlobMeta, BlobStore, Operation};

/// Receives the operation, the counts and the duration of each call.
type Observer = Box<dyn Fn(Operation, OperationStats, Duration) + Send + Sync>;

/// A store that counts its operations.
pub struct MeteredStore {
    inner: Arc<dyn BlobStore>,
    counters: [Counters; Operation::ALL.len()],
    observer: Option<Observer>,
}

#[derive(Default)]
struct Counters {
    requests: AtomicU64,
    errors: AtomicU64,
    bytes: AtomicU64,
}

/// Counts of one operation since the store was opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OperationStats {
    /// Completed calls.
    pub requests: u64,
    /// Failed calls. `NotFound` and `AlreadyExists` are normal results and do not count.
    pub errors: u64,
    /// Bytes of objects written or read by calls that succeeded.
    pub bytes: u64,
}

/// Counts of all operations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreStats([OperationStats; Operation::ALL.len()]);

impl StoreStats {
    /// The counts of one operation.
    pub fn of(&self, operation: Operation) -> OperationStats {
        self.0[operation as usize]
    }

    /// Calls of any operation.
    pub fn requests(&self) -> u64 {
        self.0.iter().map(|o| o.requests).sum()
    }
}

impl MeteredStore {
    /// Wraps `inner`. A read of several joined ranges counts as one request.
    pub fn new(inner: Arc<dyn BlobStore>) -> MeteredStore {
        MeteredStore { inner, counters: Default::default(), observer: None }
    }

    /// Passes the operation, the counts and the duration of each call to `observer`. Unlike [`MeteredStore::stats`], this
    /// includes the calls that their caller abandons, which are no errors.
    #[must_use]
    pub fn with_observer(self, observer: impl Fn(Operation, OperationStats, Duration) + Send + Sync + 'static) -> Self {
        Self { observer: Some(Box::new(observer)), ..self }
    }

    /// The counts so far.
    pub fn stats(&self) -> StoreStats {
        StoreStats(std::array::from_fn(|i| self.counters[i].load()))
    }

    /// Runs `call`, and counts it. `size` gives the requests and the bytes of a call that succeeds.
    async fn count<T>(
        &self,
        operation: Operation,
        call: impl Future<Output = Result<T, BlobError>>,
        size: impl FnOnce(&T) -> (u64, u64),
    ) -> Result<T, BlobError> {
        let stats = OperationStats { requests: 1, errors: 0, bytes: 0 };
        let mut running = Running { store: self, operation, began: Instant::now(), stats };
        let result = call.await;
        match &result {
            Ok(value) => (running.stats.requests, running.stats.bytes) = size(value),
            Err(BlobError::NotFound { .. } | BlobError::AlreadyExists { .. }) => {}
            Err(_) => running.stats.errors = 1,
        }
        self.counters[operation as usize].add(running.stats);
        result
    }
}

/// A call in flight. It reports on drop, so that the observer also sees the calls to a hung bucket that time out.
struct Running<'a> {
    store: &'a MeteredStore,
    operation: Operation,
    began: Instant,
    stats: OperationStats,
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        if let Some(observer) = &self.store.observer {
            observer(self.operation, self.stats, self.began.elapsed());
        }
    }
}

impl Counters {
    fn add(&self, call: OperationStats) {
        self.requests.fetch_add(call.requests, Ordering::Relaxed);
        self.errors.fetch_add(call.errors, Ordering::Relaxed);
        self.bytes.fetch_add(call.bytes, Ordering::Relaxed);
    }

    fn load(&self) -> OperationStats {
        OperationStats {
            requests: self.requests.load(Ordering::Relaxed),
            errors: self.errors.load(Ordering::Relaxed),
            bytes: self.bytes.load(Ordering::Relaxed),
        }
    }
}

#[async_trait]
impl BlobStore for MeteredStore {
    async fn create(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        let len = body.len() as u64;
        self.count(Operation::Create, self.inner.create(key, body), |()| (1, len)).await
    }

    async fn create_from_file(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        let len = tokio::fs::metadata(file).await.map_or(0, |m| m.len());
        self.count(Operation::Create, self.inner.create_from_file(key, file), |()| (1, len)).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        let len = body.len() as u64;
        self.count(Operation::Put, self.inner.put(key, body), |()| (1, len)).await
    }

    async fn put_long_lived(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        let len = body.len() as u64;
        self.count(Operation::Put, self.inner.put_long_lived(key, body), |()| (1, len)).await
    }

    async fn create_long_lived(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        let len = tokio::fs::metadata(file).await.map_or(0, |m| m.len());
        self.count(Operation::Create, self.inner.create_long_lived(key, file), |()| (1, len)).await
    }

    async fn get(&self, key: &str) -> Result<Bytes, BlobError> {
        self.count(Operation::Get, self.inner.get(key), |b| (1, b.len() as u64)).await
    }

    async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        self.count(Operation::GetRange, self.inner.get_range(key, range), |b| (1, b.len() as u64)).await
    }

    async fn get_suffix(&self, key: &str, len: u64) -> Result<(Bytes, u64), BlobError> {
        self.count(Operation::GetSuffix, self.inner.get_suffix(key, len), |(b, _)| (1, b.len() as u64)).await
    }

    async fn head(&self, key: &str) -> Result<BlobMeta, BlobError> {
        self.count(Operation::Head, self.inner.head(key), |_| (1, 0)).await
    }

    async fn list(&self, prefix: &str, start_after: Option<&str>, limit: usize) -> Result<Vec<BlobMeta>, BlobError> {
        let pages = |listed: &Vec<BlobMeta>| listed.len().div_ceil(LIST_PAGE_KEYS_MAX).max(1) as u64;
        self.count(Operation::List, self.inner.list(prefix, start_after, limit), |listed| (pages(listed), 0)).await
    }

    async fn delete(&self, keys: &[String]) -> Result<(), BlobError> {
        self.count(Operation::Delete, self.inner.delete(keys), |()| (1, 0)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryStore;

    #[tokio::test]
    async fn counts_by_operation() {
        let store = MeteredStore::new(Arc::new(MemoryStore::new()));
        store.create("a", Bytes::from_static(b"hello")).await.unwrap();
        store.create("a", Bytes::from_static(b"hello")).await.unwrap_err();
        store.get("b").await.unwrap_err();
        store.get_range("a", 0..9).await.unwrap_err();
        store.get_ranges("a", &[0..1, 3..5]).await.unwrap();
        let stats = store.stats();
        let table = [(Operation::Create, 2, 0, 5), (Operation::Get, 1, 0, 0), (Operation::GetRange, 2, 1, 5)];
        for (operation, requests, errors, bytes) in table {
            assert_eq!(stats.of(operation), OperationStats { requests, errors, bytes }, "{operation:?}");
        }
        assert_eq!(stats.requests(), 5);
    }
}
