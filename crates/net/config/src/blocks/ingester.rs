//! `ingester`: the write-ahead log, the memtable and its flushes, and ring membership.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use skald_limits::{ByteSize, Period};

/// The write-ahead log, the memtable and its flushes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct IngesterConfig {
    /// Joining and leaving the ring.
    pub lifecycler: LifecyclerConfig,
    /// Durability of rows until they are flushed.
    pub wal: WalConfig,
    /// Default `64MB`. Size of rows at which the memtable is flushed. A larger one means fewer objects, but more memory
    /// and a longer replay.
    pub memtable_size: ByteSize,
    /// Default `5m`. Maximum time from a row's arrival until its upload to the object store starts.
    pub memtable_age: Period,
    /// Default `false`. If off, an ingester that has been silent for ten heartbeat timeouts is removed from the ring
    /// only if no line can go missing as a result, which is never the case with replication factor 1. If on, it is
    /// removed even if it alone has some lines, so that pushes and queries continue without it.
    pub autoforget_unhealthy: bool,
}

impl Default for IngesterConfig {
    fn default() -> Self {
        Self {
            lifecycler: LifecyclerConfig::default(),
            wal: WalConfig::default(),
            memtable_size: ByteSize::mib(64),
            memtable_age: Period::minutes(5),
            autoforget_unhealthy: false,
        }
    }
}

/// Joining and leaving the ring.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct LifecyclerConfig {
    /// Default `true`. If off, a stopping ingester keeps its place in the ring, so that a restart moves no streams.
    pub unregister_on_shutdown: bool,
    /// Default empty. Availability zone of this process, for `common.ring.zone_awareness_enabled`.
    pub availability_zone: String,
}

impl Default for LifecyclerConfig {
    fn default() -> Self {
        Self { unregister_on_shutdown: true, availability_zone: String::new() }
    }
}

/// The write-ahead log. It is always on.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct WalConfig {
    /// Default `wal` below `common.path_prefix`. Directory of the write-ahead log. The ingester's place in the ring is
    /// saved there too.
    pub dir: PathBuf,
    /// Default `true`. Acknowledges a push only after fdatasync. If off, a power failure may lose the last seconds of
    /// acknowledged lines.
    pub fsync: bool,
    /// Default `0.9`. Used share of the file system above which pushes are rejected, so that flushes can still finish.
    /// It does not apply while 2 GB are free.
    pub disk_full_threshold: f64,
}

impl Default for WalConfig {
    fn default() -> Self {
        Self { dir: PathBuf::new(), fsync: true, disk_full_threshold: 0.9 }
    }
}
