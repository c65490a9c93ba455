//! Settings of the exchange with the stores, and the intervals that follow from them.

use std::time::Duration;

/// Settings of [`RingStores`](crate::RingStores).
#[derive(Clone, Debug)]
pub struct SyncConfig {
    /// This process's name, unique in the cluster.
    pub instance: String,
    /// Interval between heartbeats. The heartbeat timeout must be at least ten times as long.
    pub heartbeat_period: Duration,
    /// Lifetime of the tombstones of instances that left.
    pub left_timeout: Duration,
}

/// Shortest request timeout. A store waits for its disk and its quorum, however short the heartbeats are.
const REQUEST_TIMEOUT_MIN: Duration = Duration::from_secs(2);

/// Longest request timeout, which bounds the time lost to an endpoint that does not respond.
const REQUEST_TIMEOUT_MAX: Duration = Duration::from_secs(5);

/// Timeout of one request to one endpoint.
pub(crate) fn request_timeout(heartbeat_period: Duration) -> Duration {
    heartbeat_period.clamp(REQUEST_TIMEOUT_MIN, REQUEST_TIMEOUT_MAX)
}

/// Time without a change after which a watch or the store may be broken. Every member writes once per period.
pub(crate) fn quiet_max(heartbeat_period: Duration) -> Duration {
    heartbeat_period * 2
}

/// Minimum interval between reads of all keys, which is also the usual delay of a watch on Consul.
pub(crate) fn read_interval(heartbeat_period: Duration) -> Duration {
    heartbeat_period / 5
}
