//! A read-through cache that coalesces concurrent misses into one fetch.

use std::collections::HashMap;
use std::future::Future;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::{BoxFuture, Shared, WeakShared};
use parking_lot::Mutex;

use crate::Cache;

type Fetch<E> = BoxFuture<'static, Result<Bytes, E>>;

/// A cache in front of a fetch. `E` is the fetch's error, which all waiting callers share.
///
/// The map of running fetches has one entry per requested key, so the number of callers bounds it.
pub struct ReadThrough<E: Clone + Send + Sync + 'static> {
    cache: Arc<dyn Cache>,
    flights: Mutex<HashMap<String, WeakShared<Fetch<E>>>>,
}

impl<E: Clone + Send + Sync + 'static> ReadThrough<E> {
    /// Reads through `cache`.
    pub fn new(cache: Arc<dyn Cache>) -> ReadThrough<E> {
        ReadThrough { cache, flights: Mutex::new(HashMap::new()) }
    }

    /// Returns the cached value and its tier, or else runs `fetch` and caches its result. Concurrent calls for one key
    /// share one fetch and its result, including an error. The fetch is cancelled when its last caller is dropped.
    pub async fn get_or_fetch<F>(&self, key: &str, fetch: F) -> Result<(Bytes, Option<&'static str>), E>
    where
        F: Future<Output = Result<Bytes, E>> + Send + 'static,
    {
        if let Some(found) = self.cache.get_many(&[key.to_owned()]).await.pop().flatten() {
            return Ok((found.value, Some(found.tier)));
        }
        let flight = self.join(key, fetch);
        let guard = CallerGuard { read_through: self, key, flight: Some(flight.clone()) };
        let result = flight.await;
        drop(guard);
        result.map(|value| (value, None))
    }

    fn join<F>(&self, key: &str, fetch: F) -> Shared<Fetch<E>>
    where
        F: Future<Output = Result<Bytes, E>> + Send + 'static,
    {
        let mut flights = self.flights.lock();
        if let Some(flight) = flights.get(key).and_then(WeakShared::upgrade) {
            return flight;
        }
        let (cache, owned_key) = (self.cache.clone(), key.to_owned());
        let fetch_and_put = async move {
            let value = fetch.await?;
            cache.put(&owned_key, value.clone()).await;
            Ok(value)
        };
        let flight = fetch_and_put.boxed().shared();
        if let Some(weak) = flight.downgrade() {
            flights.insert(key.to_owned(), weak);
        }
        flight
    }
}

/// Removes a finished or abandoned fetch from the map when a caller returns or is cancelled.
struct CallerGuard<'a, E: Clone + Send + Sync + 'static> {
    read_through: &'a ReadThrough<E>,
    key: &'a str,
    flight: Option<Shared<Fetch<E>>>,
}

impl<E: Clone + Send + Sync + 'static> Drop for CallerGuard<'_, E> {
    fn drop(&mut self) {
        let flight = self.flight.take();
        let mut flights = self.read_through.flights.lock();
        // A finished fetch can no longer be downgraded. Its result is already in the cache.
        let finished = flight.as_ref().is_some_and(|f| f.peek().is_some());
        let ours = flights.get(self.key).is_some_and(|weak| match weak.upgrade() {
            Some(current) => flight.as_ref().is_some_and(|f| f.ptr_eq(&current)),
            None => true,
        });
        // Count under the lock, so that no caller joins before the removal. This caller has two handles: the guard's
        // and the awaited one.
        let last = flight.as_ref().and_then(Shared::strong_count).is_none_or(|count| count <= 2);
        if ours && (finished || last) {
            flights.remove(self.key);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use futures::future::join_all;
    use tokio::sync::oneshot;

    use super::*;
    use crate::{MemoryCache, MemoryConfig};

    fn read_through() -> ReadThrough<String> {
        ReadThrough::new(Arc::new(MemoryCache::new(MemoryConfig::default())))
    }

    #[tokio::test]
    async fn many_callers_share_one_fetch() {
        let cache = read_through();
        let fetches = Arc::new(AtomicUsize::new(0));
        for result in [Err("gone".to_owned()), Ok(Bytes::from_static(b"v"))] {
            fetches.store(0, Ordering::Relaxed);
            let callers = (0..10).map(|_| {
                let (fetches, result) = (fetches.clone(), result.clone());
                cache.get_or_fetch("k", async move {
                    fetches.fetch_add(1, Ordering::Relaxed);
                    // Each caller's poll advances the shared fetch by one step, so yield until all have joined.
                    for _ in 0..20 {
                        tokio::task::yield_now().await;
                    }
                    result
                })
            });
            let results = join_all(callers).await;
            let expect = result.clone().map(|value| (value, None));
            assert!(results.iter().all(|r| *r == expect), "{results:?}");
            assert_eq!(fetches.load(Ordering::Relaxed), 1);
            assert!(cache.flights.lock().is_empty());
        }
        let cached = cache.get_or_fetch("k", async { unreachable!("the value is cached") }).await;
        assert_eq!(cached, Ok((Bytes::from_static(b"v"), Some("memory"))));
    }

    #[tokio::test]
    async fn cancelled_caller_does_not_cancel_the_others() {
        let cache = Arc::new(read_through());
        let (send, receive) = oneshot::channel::<()>();
        let leader = cache.get_or_fetch("k", async move {
            receive.await.map_err(|e| e.to_string())?;
            Ok(Bytes::from_static(b"v"))
        });
        let mut leader = Box::pin(leader);
        assert!(futures::poll!(&mut leader).is_pending());
        let mut follower = Box::pin(cache.get_or_fetch("k", async { unreachable!("there is a fetch") }));
        assert!(futures::poll!(&mut follower).is_pending());
        drop(leader);
        send.send(()).unwrap();
        assert_eq!(follower.await, Ok((Bytes::from_static(b"v"), None)));
        assert!(cache.flights.lock().is_empty());
    }

    #[tokio::test]
    async fn an_abandoned_fetch_is_dropped() {
        let cache = read_through();
        let (send, receive) = oneshot::channel::<()>();
        let mut only = Box::pin(cache.get_or_fetch("k", async move {
            receive.await.map_err(|e| e.to_string())?;
            Ok(Bytes::new())
        }));
        assert!(futures::poll!(&mut only).is_pending());
        drop(only);
        assert!(send.is_closed());
        assert!(cache.flights.lock().is_empty());
    }
}
