//! `compactor`: folding, merging and expiry of stored data.

use serde::{Deserialize, Serialize};
use skald_limits::Period;

/// Folding, merging and expiry of stored data.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct CompactorConfig {
    /// Default `1m`. Interval between checks for flushed objects to fold. A longer interval writes fewer objects, but
    /// keeps the replicas' duplicates longer.
    pub compaction_interval: Period,
    /// Default `false`. Enables each tenant's `retention_period` and `retention_stream`, and delete requests. If off,
    /// everything is kept. Set it on queriers too, since they hide lines as soon as these expire.
    pub retention_enabled: bool,
    /// Default `24h`. Time during which a delete request can be cancelled. Its lines are removed afterwards, but
    /// queries hide them immediately.
    pub delete_request_cancel_period: Period,
    /// Default `true`. Stores JSON, `logfmt` and similar lines as one column per field. This takes a third less space,
    /// and queries read only the fields that they use. Turn it off while versions that predate this setting are running
    /// or may be rolled back to, because they cannot read columns.
    pub field_columns: bool,
}

impl Default for CompactorConfig {
    fn default() -> Self {
        Self {
            compaction_interval: Period::minutes(1),
            retention_enabled: false,
            delete_request_cancel_period: Period::hours(24),
            field_columns: true,
        }
    }
}
