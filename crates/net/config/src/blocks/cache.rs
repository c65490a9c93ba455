//! `cache`: caches for stored data and query results, in memory, on the local disk, in Redis and in Memcached.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use skald_limits::ByteSize;

use super::BackendTlsConfig;
use crate::Secret;

/// The cache tiers, fastest first. A tier is consulted only if the previous one misses.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct CacheConfig {
    /// Default `64MB`. The process caches this much data in memory, but at most a quarter of its memory limit. `0`
    /// disables this cache.
    pub memory_size: ByteSize,
    /// The disk tier, which survives restarts.
    pub disk: DiskCacheConfig,
    /// The Redis tier, which processes share.
    pub redis: RedisConfig,
    /// The Memcached tier, which processes share.
    pub memcached: MemcachedConfig,
    /// Separate Memcached servers for query results. Without them, results go to `memcached`, too.
    pub results_memcached: MemcachedConfig,
}

impl Default for CacheConfig {
    fn default() -> Self {
        Self {
            memory_size: ByteSize::mib(64),
            disk: DiskCacheConfig::default(),
            redis: RedisConfig::default(),
            memcached: MemcachedConfig::default(),
            results_memcached: MemcachedConfig::default(),
        }
    }
}

impl CacheConfig {
    /// The two Memcached blocks with their paths: the general one, then that for results.
    pub fn memcached_blocks(&self) -> [(&'static str, &MemcachedConfig); 2] {
        [("cache.memcached", &self.memcached), ("cache.results_memcached", &self.results_memcached)]
    }
}

/// The cache on the local disk.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskCacheConfig {
    /// Default empty. Data is cached in this directory, where it survives restarts. Each process needs its own. If
    /// empty, a single process with all roles and a bucket uses `cache` below `common.path_prefix`, and other processes
    /// cache nothing on disk.
    pub directory: String,
    /// Default `10GB`. The cache on disk may grow to this size, while the disk has room. A larger one saves requests to
    /// Redis and the bucket. `0` disables this cache.
    pub size: ByteSize,
}

impl Default for DiskCacheConfig {
    fn default() -> Self {
        Self { directory: String::new(), size: ByteSize::gib(10) }
    }
}

/// The cache in Redis. An outage of Redis causes misses, never errors.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RedisConfig {
    /// Default none. Redis is reached at these addresses (`host:port`): one server, some nodes of a cluster, a
    /// cluster's configuration endpoint, or the Sentinels if `master_name` is set. If unset, Redis is not used.
    pub endpoint: Vec<String>,
    /// Default empty. If set, the Sentinels in `endpoint` are asked for the master of this name.
    pub master_name: String,
    /// Default empty. Skald logs in to Redis as this user. If empty, it is Redis' default user.
    pub username: String,
    /// Default empty. Skald logs in to the Redis servers with this password.
    pub password: Secret,
    /// Default empty. Skald logs in to the Sentinels with this password. They are never sent the servers' password.
    pub sentinel_password: Secret,
    /// Default `false`. If true, connections use TLS, also to the Sentinels and to the master that they name.
    pub tls_enabled: bool,
    /// Default empty. Servers are verified against the CA certificates in this PEM file. If empty, the system's are
    /// used.
    pub tls_ca_path: PathBuf,
}

/// A cache in Memcached. An outage of a server causes misses, never errors.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemcachedConfig {
    /// Default none. Entries are spread over these servers: `host:port`, `dns+name:port` for all addresses of a name,
    /// or `dnssrv+name` and `dnssrvnoa+name` for its SRV records. If this and `host` are unset, the block is not used.
    pub addresses: Vec<String>,
    /// Default empty. If `addresses` is unset, the servers are found in the SRV records of `_<service>._tcp.<host>`.
    pub host: String,
    /// Default `memcached`. The SRV records of `host` are looked up for this service name.
    pub service: String,
    /// Default `0`. Values larger than this are not sent, so set it to the servers' own limit (`-I`). With `0`, values
    /// of up to 2MB are sent, except for sizes that a server has rejected.
    pub max_item_size: ByteSize,
    /// TLS for the connections.
    #[serde(flatten)]
    pub tls: BackendTlsConfig,
}

impl Default for MemcachedConfig {
    fn default() -> Self {
        Self {
            addresses: Vec::new(),
            host: String::new(),
            service: "memcached".to_owned(),
            max_item_size: ByteSize(0),
            tls: BackendTlsConfig::default(),
        }
    }
}

impl MemcachedConfig {
    /// The entries of `addresses`, or else `host` and `service` in the same form. Empty if the block is not used.
    pub fn servers(&self) -> Vec<String> {
        let addresses: Vec<String> = self.addresses.iter().filter(|address| !address.is_empty()).cloned().collect();
        if addresses.is_empty() && !self.host.is_empty() {
            return vec![format!("dnssrvnoa+_{}._tcp.{}", self.service, self.host)];
        }
        addresses
    }
}
