//! The real protocol, and broken variants that the checkers must catch.
//!
//! Production code knows nothing of the variants. Each breaks a reader's policy, a setting or an injected store, or
//! adds a faulty garbage collector.

/// The protocol variant that a history runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Variant {
    /// The real protocol.
    Protocol,
    /// Readers query the catalog before the ingesters.
    CatalogFirst,
    /// Readers do not state the positions that the view must cover.
    NoCommitVector,
    /// SEALs are deleted together with the log that they end.
    CollectSeals,
    /// Garbage is deleted without committing a root first.
    DeleteBeforeCommit,
    /// Garbage collection lets running jobs commit, although it takes their young output for old orphans.
    CollectYoungOrphans,
    /// Gateways step from root to root regardless of their view's age.
    StepFromOldView,
    /// The bucket lets one root overwrite another.
    TwoRootsPerGeneration,
    /// Readers query only the ingesters that would receive a write now.
    AskReplicaSetOnly,
    /// Readers ignore the final log positions of ingesters that have left. Runs with a replication factor of one,
    /// because a replica would mask the fault.
    DropLeaversWatermark,
    /// Compactors keep rows for a few seconds less than readers show them.
    ExpireEarly,
    /// Readers show expired rows that are still stored.
    ShowExpired,
    /// Readers show deleted rows that are still stored.
    ShowDeleted,
}

impl Variant {
    /// All variants that must be caught.
    pub const BROKEN: [Self; 12] = [
        Self::CatalogFirst,
        Self::NoCommitVector,
        Self::CollectSeals,
        Self::DeleteBeforeCommit,
        Self::CollectYoungOrphans,
        Self::StepFromOldView,
        Self::TwoRootsPerGeneration,
        Self::AskReplicaSetOnly,
        Self::DropLeaversWatermark,
        Self::ExpireEarly,
        Self::ShowExpired,
        Self::ShowDeleted,
    ];
}
