//! A tier that holds only some kinds of keys.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;

use crate::{Cache, CacheStats, Found};

/// Passes the selected keys to a cache. All others miss, without being counted.
pub struct SelectiveCache {
    cache: Arc<dyn Cache>,
    selects: fn(&str) -> bool,
}

impl SelectiveCache {
    /// Restricts `cache` to the keys for which `selects` is true.
    pub fn new(cache: Arc<dyn Cache>, selects: fn(&str) -> bool) -> Self {
        Self { cache, selects }
    }
}

#[async_trait]
impl Cache for SelectiveCache {
    async fn get_many(&self, keys: &[String]) -> Vec<Option<Found>> {
        let selected: Vec<String> = keys.iter().filter(|key| (self.selects)(key)).cloned().collect();
        let mut found = self.cache.get_many(&selected).await.into_iter();
        keys.iter().map(|key| if (self.selects)(key) { found.next().flatten() } else { None }).collect()
    }

    async fn put(&self, key: &str, value: Bytes) {
        if (self.selects)(key) {
            self.cache.put(key, value).await;
        }
    }

    fn stats(&self) -> Vec<CacheStats> {
        self.cache.stats()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{MemoryCache, MemoryConfig};

    #[tokio::test]
    async fn other_keys_never_reach_the_cache() {
        let cache = SelectiveCache::new(Arc::new(MemoryCache::new(MemoryConfig::default())), |key| key != "b");
        let keys = ["a", "b", "c"].map(str::to_owned);
        for key in &keys {
            cache.put(key, key.clone().into()).await;
        }
        let values: Vec<_> = cache.get_many(&keys).await.into_iter().map(|found| Some(found?.value)).collect();
        assert_eq!(values, [Some("a".into()), None, Some("c".into())]);
        let stats = &cache.stats()[0];
        assert_eq!((stats.puts, stats.hits, stats.misses), (2, 2, 0));
    }
}
