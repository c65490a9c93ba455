//! `distributor`: limits on push requests.

use serde::{Deserialize, Serialize};
use skald_limits::ByteSize;

/// Handling of pushes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct DistributorConfig {
    /// Default `100MB`. Size limit of a push body, both before and after decompression. At most `128MB`. Larger bodies
    /// are rejected with 413.
    pub max_recv_msg_size: ByteSize,
}

impl Default for DistributorConfig {
    fn default() -> Self {
        Self { max_recv_msg_size: ByteSize::mib(100) }
    }
}
