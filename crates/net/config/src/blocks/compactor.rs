//! `compactor`: folding, merging and expiry of stored data.

use serde::{Deserialize, Serialize};
use skald_limits::Period;

/// Folding, merging and expiry of stored data.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct CompactorConfig {
    /// Default `1m`. At this interval, the compactor looks for flushed objects to fold (first-level compaction). With a
    /// longer interval it writes fewer objects, but the other replicas keep the flushed lines on their disks for
    /// longer.
    pub compaction_interval: Period,
    /// Default `false`. If true, each tenant's `retention_period`, `retention_stream`, `retention_size` and delete
    /// requests take effect. If false, everything is kept. Set it on queriers too, since they hide lines as soon as the
    /// lines expire.
    pub retention_enabled: bool,
    /// Default `0`. When the disk of a `filesystem` store is fuller than this percentage, the oldest lines of all
    /// tenants are removed, except the lines of the last hour. This needs `retention_enabled`. `0` sets no limit. Other
    /// files on the disk count too, but while they alone reach the limit, it removes nothing. A value above
    /// `ingester.wal.disk_full_threshold` is lowered to it. The steps for
    /// [a full disk](retention-and-deletes.md#a-full-disk) begin 5 percentage points above this value, and at the
    /// latest shortly before that threshold.
    pub retention_disk_percent: u32,
    /// Default `24h`. A delete request can be cancelled for this long. Its lines are removed afterwards, but queries
    /// hide them immediately.
    pub delete_request_cancel_period: Period,
    /// Default `true`. If true, the fields of lines and the varying parts of plain text are stored as columns, so that a
    /// query reads only the columns that it uses. If false, lines are stored as compressed text. Existing columns stay
    /// readable.
    pub field_columns: bool,
    /// Default `0`. The segment format to write: `2`, or `0` for the newest, which is `2`. The value `1` has no effect,
    /// and causes a warning.
    pub segment_format: u32,
}

impl Default for CompactorConfig {
    fn default() -> Self {
        Self {
            compaction_interval: Period::minutes(1),
            retention_enabled: false,
            retention_disk_percent: 0,
            delete_request_cancel_period: Period::hours(24),
            field_columns: true,
            segment_format: 0,
        }
    }
}
