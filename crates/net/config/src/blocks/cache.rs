//! `cache`: caches for stored data and query results, in memory, on the local disk and in Redis.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use skald_limits::ByteSize;

use crate::Secret;

/// The cache tiers, fastest first. A tier is consulted only if the previous one misses.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct CacheConfig {
    /// Default `64MB`. Size of the memory tier, for all kinds of entries together. `0` disables it.
    pub memory_size: ByteSize,
    /// The disk tier, which survives restarts.
    pub disk: DiskCacheConfig,
    /// The Redis tier, which processes share.
    pub redis: RedisConfig,
}

impl Default for CacheConfig {
    fn default() -> Self {
        Self { memory_size: ByteSize::mib(64), disk: DiskCacheConfig::default(), redis: RedisConfig::default() }
    }
}

/// The cache on the local disk.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskCacheConfig {
    /// Default empty. Directory of the disk tier. Each process needs its own. If empty, there is no disk tier.
    pub directory: String,
    /// Default `10GB`. Size of the disk tier. A larger one saves requests to Redis and the bucket.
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
    /// Default none. `host:port` of one server, of some nodes of a cluster, of a cluster's configuration endpoint, or
    /// of the Sentinels if `master_name` is set. If unset, there is no Redis tier.
    pub endpoint: Vec<String>,
    /// Default empty. Name of the master in Sentinel.
    pub master_name: String,
    /// Default empty. User name for the Redis servers.
    pub username: String,
    /// Default empty. Password for the Redis servers.
    pub password: Secret,
    /// Default empty. Password for the Sentinels. They are never sent the servers' password.
    pub sentinel_password: Secret,
    /// Default `false`. Connects with TLS, also to the Sentinels and to the master that they name.
    pub tls_enabled: bool,
    /// Default empty. File with the trusted CA certificates. If empty, the system's are used.
    pub tls_ca_path: PathBuf,
}
