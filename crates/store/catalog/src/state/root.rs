//! The root: the state of a shard after one commit.
//!
//! Each root is one object, and the key of a generation can be created only once. Creating generation `g + 1` is
//! therefore the commit, and failing to create it changes nothing. A root references everything: pages of entries, the
//! entries not yet in pages, and the consumed position of each log.

mod codec;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skald_model::{CommitVector, LogPosition, TenantId, Timestamp, Writer};

use super::{
    deletes::{DeleteHistory, DeleteRequest},
    entry::{Entry, EntryKey},
    loss::{LossRecord, LossState, LossSubject},
    page::PageRef,
};
use crate::keys::Shard;

/// Id of one commit attempt. Identifies the committer's own root after an ambiguous response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct CommitId(pub u128);

impl CommitId {
    /// The commit id of all recovered roots.
    pub(crate) const RECOVERED: Self = Self(u128::MAX);
}

/// The time through which windows of one length are closed. Rows that arrive for them afterwards are late.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Closed {
    /// Length of the windows in nanoseconds.
    pub window_ns: u64,
    /// Windows that end at or before this are closed.
    pub through: Timestamp,
}

/// Per tenant, the time before which retention by size has given up its rows.
pub type Cutoffs = BTreeMap<TenantId, Timestamp>;

/// A rise of the orphan floor by a garbage collection that deleted no orphan written since `from`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HarmlessRise {
    /// The floor before the collection.
    pub from: Timestamp,
    /// The floor after it.
    pub to: Timestamp,
}

/// A root as listed in the bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RootAge {
    /// The root's generation.
    pub generation: u64,
    /// Time of writing, in milliseconds by the bucket's clock.
    pub modified_ms: i64,
}

/// One generation of a shard's state. [`Root::genesis`] describes an empty bucket and is never stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Root {
    /// The shard.
    pub shard: Shard,
    /// 0 for the genesis, incremented by each commit.
    pub generation: u64,
    /// Commit id of the previous generation.
    pub parent: CommitId,
    /// Commit id of this generation.
    pub commit: CommitId,
    /// Creation time by the committer's clock. Informational only.
    pub created_at: Timestamp,
    /// Per writer, the position up to which the log is folded. Never decreases.
    pub consumed: CommitVector,
    /// Writers whose SEAL is consumed: their logs have ended.
    pub ended: BTreeSet<Writer>,
    /// Pages in the order of their keys; their key ranges do not overlap.
    pub pages: Vec<PageRef>,
    /// Entries that are in no page yet, in the order of their keys.
    pub added: Vec<Entry>,
    /// Sorted keys of the entries that are still in pages but have been removed.
    pub removed: Vec<EntryKey>,
    /// Unreferenced objects created before this may be deleted. Commits prepared before it was raised lose, unless
    /// the rise was harmless.
    pub orphan_floor: Timestamp,
    /// The last harmless rise of the floor. It means nothing once the floor has risen again.
    pub harmless_rise: Option<HarmlessRise>,
    /// Rows before these times are hidden, and are removed even if they arrive later.
    pub cutoffs: Cutoffs,
    /// Rows before these times are only hidden, by a size whose change is pending.
    pub pending_cutoffs: Cutoffs,
    /// Version of the retention rules that has been applied.
    pub retention_version: u64,
    /// Per window length, the time through which windows are closed.
    pub closed_through: Vec<Closed>,
    /// Per writer, the position up to which garbage collection has deleted the log. Never decreases.
    pub collected: CommitVector,
    /// The delete requests that this root and its ancestors have held.
    pub delete_history: DeleteHistory,
    /// Delete requests, ordered by number. Finished ones stay for a while.
    pub deletes: Vec<DeleteRequest>,
    /// Losses, one per subject. Settled ones stay for a while.
    pub losses: Vec<LossRecord>,
    /// Tag and content of optional fields from newer releases, preserved unparsed.
    pub unknown: Vec<(u64, Bytes)>,
}

impl Root {
    /// Generation 0: the state of a shard before its first commit.
    pub fn genesis(shard: Shard) -> Self {
        Self {
            shard,
            generation: 0,
            parent: CommitId::default(),
            commit: CommitId::default(),
            created_at: Timestamp(0),
            consumed: CommitVector::new(),
            ended: BTreeSet::new(),
            pages: Vec::new(),
            added: Vec::new(),
            removed: Vec::new(),
            orphan_floor: Timestamp(0),
            harmless_rise: None,
            cutoffs: Cutoffs::new(),
            pending_cutoffs: Cutoffs::new(),
            retention_version: 0,
            closed_through: Vec::new(),
            collected: CommitVector::new(),
            delete_history: DeleteHistory::default(),
            deletes: Vec::new(),
            losses: Vec::new(),
            unknown: Vec::new(),
        }
    }

    /// True if the root was recovered: it exists only in memory, in place of one that cannot be read in full.
    pub fn is_recovered(&self) -> bool {
        self.commit == CommitId::RECOVERED
    }

    /// The time of the earliest row of `tenant` that retention by size keeps.
    pub fn cutoff(&self, tenant: &TenantId) -> Timestamp {
        self.cutoffs.get(tenant).copied().unwrap_or(Timestamp::MIN)
    }

    /// The time before which a size hides the rows of `tenant`, whether or not they may be removed yet.
    pub fn hidden_before(&self, tenant: &TenantId) -> Option<Timestamp> {
        self.cutoffs.get(tenant).max(self.pending_cutoffs.get(tenant)).copied()
    }

    /// Whether `other` has the same cutoffs of both kinds.
    pub fn has_cutoffs_of(&self, other: &Self) -> bool {
        self.cutoffs == other.cutoffs && self.pending_cutoffs == other.pending_cutoffs
    }

    /// Whether the objects that a job wrote after reading `prepared` have been neither deleted nor reinstated.
    pub fn spares_output_of(&self, prepared: &Self) -> bool {
        let rise = HarmlessRise { from: prepared.orphan_floor, to: self.orphan_floor };
        rise.from == rise.to || self.harmless_rise == Some(rise)
    }

    /// Whether the unreadable rows of the flushed object at `position` have been given up.
    pub fn has_given_up(&self, position: &LogPosition) -> bool {
        self.losses.iter().any(|loss| loss.state == LossState::GivenUp && loss.subject.includes(position))
    }

    /// Whether `position` is at or behind the SEAL of its log, which is the last consumed position of an ended one.
    pub fn has_cut_off(&self, position: &LogPosition) -> bool {
        self.ended.contains(&position.writer) && position.seq >= self.consumed.get(&position.writer)
    }

    /// Whether readers no longer count on the flushed object at `position`, even if it comes back.
    pub fn has_written_off(&self, position: &LogPosition) -> bool {
        self.has_cut_off(position) || self.has_given_up(position)
    }

    /// The record of `subject`, if the root has one.
    pub fn loss(&self, subject: &LossSubject) -> Option<&LossRecord> {
        self.losses.iter().find(|record| record.subject == *subject)
    }
}

#[cfg(test)]
mod tests;
