//! Settings of the compactor.

use std::{path::PathBuf, time::Duration};

use skald_catalog::{FoldPolicy, GRACE, MergePolicy};
use skald_retention::RETENTION_DELAY;

/// Settings of a compactor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompactorConfig {
    /// When and how much to fold.
    pub policy: FoldPolicy,
    /// When and how much to merge folded sections.
    pub merge: MergePolicy,
    /// Enables retention by the tenants' limits, and delete requests.
    pub retention_enabled: bool,
    /// Whether structured lines are stored as columns of their fields.
    pub field_columns: bool,
    /// Directory for packs until their upload. If `None`, or if the disk fails, they are buffered in memory, up to
    /// about 60 MB.
    pub directory: Option<PathBuf>,
    /// Interval between checks for expired and deleted rows. A shorter one frees space sooner. Queries hide expired
    /// rows regardless.
    pub retention_interval: Duration,
    /// Time for which replaced retention settings still keep their rows.
    pub retention_delay: Duration,
    /// Period in which a delete request can be cancelled. Its rows are removed only afterwards.
    pub delete_cancel_period: Duration,
    /// Minimum age at which a delete request finishes. Rows pushed before it may stay in an ingester's memory this
    /// long.
    pub delete_settle: Duration,
    /// Interval between polls of the root and the end of each log (one GET per writer). Should be a fraction of the
    /// policy's fold age.
    pub interval: Duration,
    /// Interval between listings of the registered writers, which find writers that gossip missed.
    pub writers_probe: Duration,
    /// Grace period for superseded roots and the objects that only they reference. Must be equal in all processes.
    pub grace: Duration,
    /// Interval between garbage collections. A longer one keeps the duplicates of folded rows longer. Each collection
    /// costs a few LISTs.
    pub gc_interval: Duration,
    /// Time after which the log of a silent writer outside the ring is sealed. If too short, a returning writer must
    /// start a new log. If too long, every compactor keeps polling for its next object.
    pub seal_after: Duration,
    /// Percentage of a filesystem store's disk above which the oldest rows go. 0 sets no limit.
    pub disk_percent: u32,
    /// Percentage of that disk from which ingesters refuse pushes. It is freed before that.
    pub refusal_percent: u32,
    /// Memory that the catalog may take. Beyond it, all jobs stop.
    pub catalog_bytes_max: u64,
    /// Cores that folds may use, and merges as well.
    pub cores: usize,
    /// Bytes of lines below which a part of a job is not worth a compactor of its own. Each part adds a section.
    pub part_bytes: u64,
    /// Time after which a compactor does the work that it has asked of another one itself.
    pub peer_timeout: Duration,
}

impl Default for CompactorConfig {
    fn default() -> Self {
        Self {
            policy: FoldPolicy::default(),
            merge: MergePolicy::default(),
            retention_enabled: false,
            field_columns: true,
            directory: None,
            retention_interval: Duration::from_mins(10),
            retention_delay: RETENTION_DELAY,
            delete_cancel_period: Duration::from_hours(24),
            delete_settle: Duration::from_hours(2),
            interval: Duration::from_secs(30),
            writers_probe: Duration::from_mins(10),
            grace: GRACE,
            gc_interval: Duration::from_hours(1),
            seal_after: Duration::from_hours(1),
            disk_percent: 0,
            refusal_percent: 90,
            catalog_bytes_max: u64::MAX,
            cores: 1,
            part_bytes: 32 << 20,
            peer_timeout: Duration::from_mins(10),
        }
    }
}
