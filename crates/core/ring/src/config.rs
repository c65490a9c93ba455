//! Replication settings of a ring.

use std::time::Duration;

/// Replication settings of a ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RingConfig {
    /// Replicas per stream. Odd numbers work best: 1, 3, 5.
    pub replication_factor: usize,
    /// An instance without a heartbeat for this long is unhealthy: it accepts no writes and owns no shards.
    pub heartbeat_timeout: Duration,
    /// Replicas in distinct zones; never more replicas than zones then. The number of zones should be the
    /// replication factor or more.
    pub zone_awareness: bool,
}

impl Default for RingConfig {
    /// Loki's defaults.
    fn default() -> Self {
        Self { replication_factor: 3, heartbeat_timeout: Duration::from_mins(1), zone_awareness: false }
    }
}

impl RingConfig {
    /// Number of replicas that must acknowledge a write: floor(rf/2)+1.
    pub const fn quorum(&self) -> usize {
        self.replication_factor / 2 + 1
    }

    /// Number of failures that a read tolerates: floor(rf/2).
    pub const fn tolerated_failures(&self) -> usize {
        self.replication_factor / 2
    }
}
