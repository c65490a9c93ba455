//! Settings of the index gateway.

use std::time::Duration;

use skald_catalog::GRACE;

/// Settings of an index gateway.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GatewayConfig {
    /// Time from the start to the first read of the catalog. A compactor acknowledges a delete request without notifying a
    /// gateway that it does not know yet. The gateway finds such a request if it reads the catalog only once it is known.
    pub open_delay: Duration,
    /// Interval between probes for a newer root, at one GET each. Pushes and gossip are faster; the probe makes up for
    /// a lost push.
    pub root_probe: Duration,
    /// Interval between probes past the end of every log, at one GET per writer. Makes up for a lost push from an
    /// ingester that has since stopped.
    pub log_probe: Duration,
    /// Grace period for superseded roots and the objects that only they reference. Must be equal in all processes.
    pub grace: Duration,
    /// Memory limit in bytes for the entries of a root's pages. Beyond it, the oldest days are read from the bucket on
    /// demand.
    pub entry_bytes_max: u64,
    /// Memory limit in bytes for the directories of unfolded objects. Beyond it, those with the oldest rows are read
    /// from the bucket on demand.
    pub unfolded_bytes_max: u64,
}

/// Enough for two thirds of a year at 1 TB a day.
const ENTRY_BYTES_MAX: u64 = 64 << 20;

/// Enough for two hours of flushes by six ingesters with a thousand tenants each. Running compactors are seconds
/// behind.
const UNFOLDED_BYTES_MAX: u64 = 64 << 20;

impl Default for GatewayConfig {
    fn default() -> Self {
        Self {
            open_delay: Duration::ZERO,
            root_probe: Duration::from_mins(1),
            log_probe: Duration::from_mins(5),
            grace: GRACE,
            entry_bytes_max: ENTRY_BYTES_MAX,
            unfolded_bytes_max: UNFOLDED_BYTES_MAX,
        }
    }
}
