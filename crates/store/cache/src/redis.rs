//! The shared tier: Redis as a single server, behind Sentinel, or as a cluster.
//!
//! A cache must never be slower than no cache. Reads therefore have a short timeout, and values have a checksum, so
//! that damaged or foreign data is a miss.
//!
//! - `link`: a circuit breaker. After a few failures or timeouts it skips the server until a reconnect succeeds.
//! - `connector`, `dialer`, `connection`: connecting to any of the three topologies.

mod connection;
mod connector;
mod dialer;
mod link;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;

use crate::write_queue::{Batch, WriteQueue};
use crate::{Cache, CacheStats, Found, counters::Counters, envelope};
use link::Link;

const TIER: &str = "redis";

/// Keys per MGET: enough to save round trips, and few enough not to delay other responses on the connection by
/// megabytes.
const KEYS_PER_REQUEST_MAX: usize = 64;

/// The servers to use, as URLs: `redis://[user:password@]host:port[/db]`, or `rediss://` for TLS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RedisServers {
    /// A single server or a cluster, detected from the first node that responds. A cluster is given by some of its
    /// nodes, or by the single address of a managed service.
    Nodes {
        /// Their URLs.
        urls: Vec<String>,
    },
    /// The master that Sentinel names. It is reached over TLS if the sentinels are.
    Sentinel {
        /// URLs of the sentinels, without logins.
        urls: Vec<String>,
        /// Name of the monitored master.
        master: String,
    },
}

/// Settings of a [`RedisCache`].
#[derive(Clone)]
pub struct RedisConfig {
    /// The servers.
    pub servers: RedisServers,
    /// User for the data servers. Overrides the one in the URL.
    pub username: Option<String>,
    /// Password for the data servers. Overrides the one in the URL.
    pub password: Option<String>,
    /// Password for the sentinels, which is separate.
    pub sentinel_password: Option<String>,
    /// TLS for `rediss://` URLs. `None` trusts the system's certificate authorities.
    pub tls: Option<Arc<rustls::ClientConfig>>,
    /// Certificate authorities (PEM) that replace the system's for the nodes of a cluster. The client library opens
    /// those connections itself, and cannot use `tls`.
    pub cluster_authorities: Option<Vec<u8>>,
    /// Prepended to every key, for servers shared with others.
    pub key_prefix: String,
    /// Lifetime of an entry. The server's memory limit and eviction policy still apply.
    pub ttl: Duration,
    /// Timeout of a read, which then counts as a miss. It should not exceed the bucket's latency.
    pub get_timeout: Duration,
    /// Timeout of a write. Writes run in the background.
    pub put_timeout: Duration,
    /// Maximum size of a value. A larger one would delay the responses behind it.
    pub value_bytes_max: usize,
}

impl RedisConfig {
    /// The defaults for these servers.
    pub fn new(servers: RedisServers) -> RedisConfig {
        RedisConfig {
            servers,
            username: None,
            password: None,
            sentinel_password: None,
            tls: None,
            cluster_authorities: None,
            key_prefix: "skald/".to_owned(),
            ttl: Duration::from_hours(24),
            get_timeout: Duration::from_millis(100),
            put_timeout: Duration::from_millis(500),
            value_bytes_max: 2 << 20,
        }
    }
}

impl std::fmt::Debug for RedisConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Omits the passwords, and `servers` because URLs may contain passwords, too.
        f.debug_struct("RedisConfig")
            .field("username", &self.username)
            .field("key_prefix", &self.key_prefix)
            .field("ttl", &self.ttl)
            .field("get_timeout", &self.get_timeout)
            .field("put_timeout", &self.put_timeout)
            .field("value_bytes_max", &self.value_bytes_max)
            .finish_non_exhaustive()
    }
}

/// An invalid configuration. It does not depend on whether the server is up.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
#[error("invalid Redis configuration: {reason}")]
pub struct RedisError {
    reason: String,
}

/// A cache in Redis. Dropping it ends its background tasks.
pub struct RedisCache {
    link: Arc<Link>,
    writer: WriteQueue,
    config: Arc<RedisConfig>,
    counters: Arc<Counters>,
}

impl RedisCache {
    /// Starts the cache on the current tokio runtime. The server need not be up: all reads miss until it is reached.
    pub fn start(config: RedisConfig) -> Result<RedisCache, RedisError> {
        let counters = Arc::new(Counters::default());
        let link = Link::start(&config, counters.clone()).map_err(|e| RedisError { reason: e.to_string() })?;
        let config = Arc::new(config);
        let (to, settings, counts) = (link.clone(), config.clone(), counters.clone());
        let writer = WriteQueue::start(move |batch| write(to.clone(), settings.clone(), counts.clone(), batch));
        Ok(RedisCache { link, writer, config, counters })
    }

    /// Whether the server is currently in use.
    pub fn is_up(&self) -> bool {
        self.link.is_up()
    }

    /// A message for the operator if the server is not in use or rejects some requests.
    pub fn problem(&self) -> Option<String> {
        self.link.problem()
    }

    /// Waits until the server is in use. For tests.
    pub async fn wait_up(&self) {
        self.link.wait_up().await;
    }

    /// Waits until the write queue is empty or `timeout` has passed. For tests.
    pub async fn drain(&self, timeout: Duration) {
        self.writer.drain(timeout).await;
    }

    async fn lookup(&self, keys: &[String]) -> Option<Vec<Option<Bytes>>> {
        let mut command = redis::cmd("MGET");
        for key in keys {
            command.arg(format!("{}{key}", self.config.key_prefix));
        }
        let response = self.link.query::<Vec<Option<Vec<u8>>>>(&command, self.config.get_timeout).await?;
        let response = response.ok().filter(|values| values.len() == keys.len());
        if response.is_none() {
            self.counters.failed();
        }
        Some(response?.into_iter().zip(keys).map(|(sealed, key)| self.open(key, sealed?)).collect())
    }

    fn open(&self, key: &str, sealed: Vec<u8>) -> Option<Bytes> {
        let value = envelope::open(key, &sealed.into());
        if value.is_none() {
            self.counters.failed();
        }
        value
    }
}

/// Sends a batch of values.
async fn write(link: Arc<Link>, config: Arc<RedisConfig>, counters: Arc<Counters>, batch: Batch) {
    let ttl_ms = u64::try_from(config.ttl.as_millis()).unwrap_or(u64::MAX).max(1);
    let set = |(key, value): (String, Bytes)| {
        let mut set = redis::cmd("SET");
        set.arg(format!("{}{key}", config.key_prefix)).arg(&envelope::seal(&key, &value)[..]).arg("PX").arg(ttl_ms);
        set
    };
    let values = batch.len();
    match link.execute(batch.into_iter().map(set).collect(), config.put_timeout).await {
        Some(Ok(())) => {}
        Some(Err(e)) => {
            counters.failed();
            tracing::debug!(error = %e, values, "values were not written to redis");
        }
        None => counters.dropped(values),
    }
}

#[async_trait]
impl Cache for RedisCache {
    async fn get_many(&self, keys: &[String]) -> Vec<Option<Found>> {
        let requests = keys.chunks(KEYS_PER_REQUEST_MAX).map(|chunk| async {
            let values = self.lookup(chunk).await;
            values.unwrap_or_else(|| vec![None; chunk.len()])
        });
        let values: Vec<Option<Bytes>> = futures::future::join_all(requests).await.into_iter().flatten().collect();
        values.iter().for_each(|value| self.counters.looked_up(value.as_ref()));
        values.into_iter().map(|value| Some(Found { value: value?, tier: TIER })).collect()
    }

    async fn put(&self, key: &str, value: Bytes) {
        let accepted =
            value.len() <= self.config.value_bytes_max && self.link.is_up() && self.writer.enqueue(key, value);
        self.counters.offered(accepted);
    }

    fn stats(&self) -> Vec<CacheStats> {
        vec![self.counters.stats(TIER, self.writer.queued_bytes())]
    }
}

#[cfg(test)]
mod tests;
