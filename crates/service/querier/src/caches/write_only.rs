//! A cache whose values are replaced instead of read.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use skald_cache::{Cache, CacheStats, Found};

/// Misses every key, and passes every value on.
pub(crate) struct WriteOnly(pub(crate) Arc<dyn Cache>);

#[async_trait]
impl Cache for WriteOnly {
    async fn get_many(&self, keys: &[String]) -> Vec<Option<Found>> {
        vec![None; keys.len()]
    }

    async fn put(&self, key: &str, value: Bytes) {
        self.0.put(key, value).await;
    }

    fn stats(&self) -> Vec<CacheStats> {
        self.0.stats()
    }
}
