//! The shared tier in Memcached: any number of servers, each responsible for a share of the keys.
//!
//! As with Redis, reads have a short timeout, writes run in the background, and values have a checksum.
//!
//! - `fleet`: the current servers, found by periodic discovery, and the placement of keys on them.
//! - `server`: the connections to one server, behind a circuit breaker.
//! - `connection`: the text protocol, which proxies speak as well.
//! - `key`: Memcached's limits on keys.

mod config;
mod connection;
mod fleet;
mod key;
mod server;

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use futures::future::join_all;
use skald_runtime::restarting;
use tokio_util::task::AbortOnDropHandle;

pub use self::config::{Discover, MemcachedConfig, MemcachedServer};
use self::{connection::Item, fleet::Fleet, server::Server};
use crate::{
    Cache, CacheStats, Found,
    counters::Counters,
    envelope,
    write_queue::{Batch, WriteQueue},
};

/// Keys per request. More keys are read over several connections at once.
const KEYS_PER_REQUEST_MAX: usize = 64;

/// A cache in Memcached. Dropping it ends its background tasks.
pub struct MemcachedCache {
    tier: &'static str,
    fleet: Arc<Fleet>,
    queue: WriteQueue,
    counters: Arc<Counters>,
    _discovery: AbortOnDropHandle<()>,
}

impl MemcachedCache {
    /// Starts the cache on the current tokio runtime. The servers need not be up: reads miss until they are reached.
    pub fn start(config: MemcachedConfig) -> Self {
        let (tier, counters) = (config.tier, Arc::new(Counters::default()));
        let fleet = Arc::new(Fleet::new(config, Arc::clone(&counters)));
        let discovery =
            restarting("memcached discovery", Arc::clone(&fleet), |fleet| Box::pin(fleet.clone().discover()));
        let discovery = AbortOnDropHandle::new(tokio::spawn(discovery));
        let (servers, counts) = (Arc::clone(&fleet), Arc::clone(&counters));
        let queue = WriteQueue::start(move |batch| write(Arc::clone(&servers), Arc::clone(&counts), batch));
        Self { tier, fleet, queue, counters, _discovery: discovery }
    }

    /// A message for the operator if a name does not resolve, or a server is not in use or rejects requests.
    pub fn problem(&self) -> Option<String> {
        self.fleet.problem()
    }

    /// Waits until the write queue is empty or `timeout` has passed. For tests.
    pub async fn drain(&self, timeout: Duration) {
        self.queue.drain(timeout).await;
    }

    /// Reads the `keys` at `positions` from their server, and returns the hits with their positions.
    async fn lookup(&self, server: &Server, keys: &[String], positions: &[usize]) -> Vec<(usize, Bytes)> {
        let names: Vec<String> = positions.iter().map(|&at| key::encode(&keys[at])).collect();
        let found = server.get(&names).await;
        let open = |(&at, name): (&usize, &String)| {
            let value = envelope::open(&keys[at], found.get(name)?);
            if value.is_none() {
                self.counters.failed();
            }
            Some((at, value?))
        };
        positions.iter().zip(&names).filter_map(open).collect()
    }
}

/// Sends a batch to all its servers at once.
async fn write(fleet: Arc<Fleet>, counters: Arc<Counters>, batch: Batch) {
    let item = |&at: &usize| {
        let (key, value) = &batch[at];
        Item { key: key::encode(key), value: envelope::seal(key, value) }
    };
    let shares = fleet.split(batch.iter().map(|(key, _)| key.as_str()));
    let items: Vec<Vec<Item>> = shares.iter().map(|(_, positions)| positions.iter().map(item).collect()).collect();
    let writes: Vec<_> = shares.iter().zip(&items).map(|((server, _), items)| server.set(items)).collect();
    let stored: usize = join_all(writes).await.into_iter().sum();
    counters.dropped(batch.len() - stored);
}

#[async_trait]
impl Cache for MemcachedCache {
    async fn get_many(&self, keys: &[String]) -> Vec<Option<Found>> {
        let shares = self.fleet.split(keys.iter().map(String::as_str));
        let mut lookups = Vec::new();
        for (server, positions) in shares.iter().filter(|(server, _)| server.is_up()) {
            lookups.extend(positions.chunks(KEYS_PER_REQUEST_MAX).map(|chunk| self.lookup(server, keys, chunk)));
        }
        let mut found = vec![None; keys.len()];
        for (at, value) in join_all(lookups).await.into_iter().flatten() {
            found[at] = Some(Found { value, tier: self.tier });
        }
        found.iter().for_each(|found| self.counters.looked_up(found.as_ref().map(|found| &found.value)));
        found
    }

    async fn put(&self, key: &str, value: Bytes) {
        let bytes = key::encode(key).len() + envelope::HEADER_BYTES + value.len();
        let has_room = self.fleet.server_of(key).is_some_and(|server| server.accepts(bytes));
        self.counters.offered(has_room && self.queue.enqueue(key, value));
    }

    fn stats(&self) -> Vec<CacheStats> {
        vec![self.counters.stats(self.tier, self.queue.queued_bytes())]
    }
}
