//! A bucket in memory, for tests, simulations and processes that need no persistence.

use std::collections::BTreeMap;
use std::ops::{Bound, Range};
use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::RwLock;
use skald_runtime::Clock;

use crate::{BlobError, BlobMeta, BlobStore, check_key, check_prefix, store::check_size};

/// Objects in a map, shared by clones. It has every guarantee of [`BlobStore`] except durability.
#[derive(Clone)]
pub struct MemoryStore {
    objects: Arc<RwLock<BTreeMap<String, Object>>>,
    clock: Clock,
}

struct Object {
    body: Bytes,
    modified_ms: i64,
}

impl Default for MemoryStore {
    fn default() -> Self {
        MemoryStore::new()
    }
}

impl MemoryStore {
    /// An empty bucket that stamps objects with the system's time.
    pub fn new() -> MemoryStore {
        MemoryStore::with_clock(Clock::system())
    }

    /// An empty bucket that stamps objects with `clock`.
    pub fn with_clock(clock: Clock) -> MemoryStore {
        MemoryStore { objects: Arc::default(), clock }
    }

    fn with<T>(&self, key: &str, f: impl FnOnce(&Object) -> T) -> Result<T, BlobError> {
        check_key(key)?;
        let objects = self.objects.read();
        objects.get(key).map(f).ok_or_else(|| BlobError::NotFound { key: key.to_owned() })
    }

    fn write(&self, key: &str, body: Bytes, replace: bool) -> Result<(), BlobError> {
        check_key(key)?;
        check_size(key, body.len() as u64)?;
        let mut objects = self.objects.write();
        if !replace && objects.contains_key(key) {
            return Err(BlobError::AlreadyExists { key: key.to_owned() });
        }
        objects.insert(key.to_owned(), Object { body, modified_ms: self.clock.now_ms() });
        Ok(())
    }
}

#[async_trait]
impl BlobStore for MemoryStore {
    async fn create(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.write(key, body, false)
    }

    async fn create_from_file(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        let unreadable = |reason: String| BlobError::Other { key: key.to_owned(), reason };
        let body = tokio::fs::read(file).await.map_err(|e| unreadable(format!("{}: {e}", file.display())))?;
        self.write(key, body.into(), false)
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.write(key, body, true)
    }

    async fn get(&self, key: &str) -> Result<Bytes, BlobError> {
        self.with(key, |object| object.body.clone())
    }

    async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        self.with(key, |object| {
            if range.start > range.end || range.end > object.body.len() as u64 {
                return Err(BlobError::InvalidRange { key: key.to_owned(), start: range.start, end: range.end });
            }
            let at = |byte: u64| usize::try_from(byte).expect("checked against a length in memory");
            Ok(object.body.slice(at(range.start)..at(range.end)))
        })?
    }

    async fn get_suffix(&self, key: &str, len: u64) -> Result<(Bytes, u64), BlobError> {
        self.with(key, |object| {
            let start = object.body.len().saturating_sub(usize::try_from(len).unwrap_or(usize::MAX));
            (object.body.slice(start..), object.body.len() as u64)
        })
    }

    async fn head(&self, key: &str) -> Result<BlobMeta, BlobError> {
        self.with(key, |object| BlobMeta {
            key: key.to_owned(),
            size: object.body.len() as u64,
            modified_ms: object.modified_ms,
        })
    }

    async fn list(&self, prefix: &str, start_after: Option<&str>, limit: usize) -> Result<Vec<BlobMeta>, BlobError> {
        check_prefix(prefix)?;
        let from = match start_after {
            Some(after) if after >= prefix => Bound::Excluded(after),
            _ => Bound::Included(prefix),
        };
        let objects = self.objects.read();
        let below = objects.range::<str, _>((from, Bound::Unbounded)).take_while(|(key, _)| key.starts_with(prefix));
        let meta = |(key, object): (&String, &Object)| BlobMeta {
            key: key.clone(),
            size: object.body.len() as u64,
            modified_ms: object.modified_ms,
        };
        Ok(below.take(limit).map(meta).collect())
    }

    async fn delete(&self, keys: &[String]) -> Result<(), BlobError> {
        keys.iter().try_for_each(|key| check_key(key))?;
        let mut objects = self.objects.write();
        for key in keys {
            objects.remove(key);
        }
        Ok(())
    }
}
