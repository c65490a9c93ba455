//! Replication settings of a ring.

use std::time::Duration;

/// What a ring needs to know beyond its members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RingConfig {
    /// Copies of every stream. Odd numbers are sensible: 1, 3, 5.
    pub replication_factor: usize,
    /// An instance not heard of for longer is unhealthy: it takes no writes and owns no shards meanwhile.
    pub heartbeat_timeout: Duration,
    /// Replicas in distinct zones; never more replicas than zones then. The number of zones should be the
    /// replication factor or more.
    pub zone_awareness: bool,
}

impl Default for RingConfig {
    /// Loki's defaults.
    fn default() -> Self {
        Self { replication_factor: 3, heartbeat_timeout: Duration::from_secs(60), zone_awareness: false }
    }
}

impl RingConfig {
    /// How many copies of a write must be acknowledged: floor(rf/2)+1.
    pub const fn quorum(&self) -> usize {
        self.replication_factor / 2 + 1
    }

    /// How many of those asked by a read may stay silent: floor(rf/2).
    pub const fn tolerated_failures(&self) -> usize {
        self.replication_factor / 2
    }
}
