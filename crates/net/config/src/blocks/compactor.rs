//! `compactor`: folding, merging and forgetting of what is stored.

use serde::{Deserialize, Serialize};
use skald_limits::Period;

/// Folding, merging and forgetting of what is stored.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct CompactorConfig {
    /// Default `1m`. How often the log is looked at for something to fold. Longer: fewer objects
    /// written, replicas' copies stay longer.
    pub compaction_interval: Period,
    /// Default `false`: everything is kept. On: `retention_period` and `retention_stream` of each tenant's
    /// limits take effect, and lines can be deleted by request. Queriers need to be told, too: they hide
    /// lines from the instant on at which they expire.
    pub retention_enabled: bool,
    /// Default `24h`. For so long a delete request can be taken back; then its lines are removed. Queries
    /// hide them at once.
    pub delete_request_cancel_period: Period,
    /// Default `true`. Lines of JSON, `logfmt` and the like are stored as columns of their fields, which take a third less,
    /// and queries that look at few fields read only these. Switch it off while processes run, or may come back, that are
    /// too old to know this setting: they cannot read columns.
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
