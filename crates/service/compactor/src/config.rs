//! Settings of the compactor.

use std::{path::PathBuf, time::Duration};

use skald_catalog::{FoldPolicy, GRACE, MergePolicy};

/// How a compactor works.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompactorConfig {
    /// When and how much to fold.
    pub policy: FoldPolicy,
    /// When and how much to merge what is folded.
    pub merge: MergePolicy,
    /// Whether rows expire by their tenants' limits, and can be deleted by request.
    pub retention_enabled: bool,
    /// Whether structured lines are stored as columns of their fields, which older versions cannot read.
    pub field_columns: bool,
    /// The directory in which objects are written before their upload. `None`, or where the disk refuses: memory holds
    /// them, up to some 60 MB.
    pub directory: Option<PathBuf>,
    /// How often it looks for what has expired or was deleted by request. Shorter frees space sooner; queries show nothing expired
    /// in any case.
    pub retention_interval: Duration,
    /// For how long a delete request can be taken back: only then its rows are removed.
    pub delete_cancel_period: Duration,
    /// How old a delete request is at least when it is done with: rows that were pushed before it may come
    /// out of an ingester's memory for so long.
    pub delete_settle: Duration,
    /// How often it looks at the root and past the end of each log (one GET per writer each time).
    /// Should be a fraction of the policy's fold age.
    pub interval: Duration,
    /// How often it lists the registered writers, to find those that gossip never told of.
    pub writers_probe: Duration,
    /// How long superseded roots and what only they name are kept. Must be equal everywhere.
    pub grace: Duration,
    /// How often it looks for what only expired roots name and deletes it. Longer keeps the copies of
    /// folded rows for longer; shorter costs a few LISTs each time.
    pub collect_interval: Duration,
    /// The log of a writer that has been out of the ring and silent for this long is sealed. Too short
    /// costs a writer that returns a new log; too long makes every compactor ask for its next object.
    pub seal_after: Duration,
}

impl Default for CompactorConfig {
    fn default() -> Self {
        Self {
            policy: FoldPolicy::default(),
            merge: MergePolicy::default(),
            retention_enabled: false,
            field_columns: true,
            directory: None,
            retention_interval: Duration::from_secs(600),
            delete_cancel_period: Duration::from_secs(24 * 3600),
            delete_settle: Duration::from_secs(2 * 3600),
            interval: Duration::from_secs(30),
            writers_probe: Duration::from_secs(600),
            grace: GRACE,
            collect_interval: Duration::from_secs(3600),
            seal_after: Duration::from_secs(3600),
        }
    }
}
