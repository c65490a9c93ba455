//! Changes to a root: applying one, and checking it for conflicts with concurrent commits.

use skald_model::{CommitVector, Timestamp, Writer};

use super::{
    content::Content,
    deletes::{self, DeleteChange, DeleteRequest},
    entry::{Entry, EntryKey},
    loss::{LossRecord, LossSubject},
    root::{CommitId, Cutoffs, HarmlessRise, Root},
};

/// The changes that one commit makes.
#[derive(Clone, Debug, Default)]
pub struct Change {
    /// New consumed positions. Other writers keep theirs.
    pub consumed: CommitVector,
    /// Writers whose SEAL lies within `consumed`.
    pub ended: Vec<Writer>,
    /// Entries to add.
    pub added: Vec<Entry>,
    /// Entries to remove.
    pub removed: Vec<EntryKey>,
    /// New orphan floor. Older unreferenced objects are about to be deleted.
    pub orphan_floor: Option<Timestamp>,
    /// With a new floor: the bucket's time of the youngest orphan that may be deleted, if it is known.
    pub orphans_through: Option<Timestamp>,
    /// New cutoffs of all tenants.
    pub cutoffs: Option<Cutoffs>,
    /// New pending cutoffs of all tenants.
    pub pending_cutoffs: Option<Cutoffs>,
    /// Positions up to which the logs have been deleted.
    pub collected: CommitVector,
    /// Changes to the delete requests, applied in order.
    pub deletes: Vec<DeleteChange>,
    /// Loss records to add, each in place of an earlier one of its subject. A change that consumes or removes rows
    /// without having read them must have their record.
    pub losses: Vec<LossRecord>,
    /// Settled losses that leave the root. Their own objects stay.
    pub forgotten_losses: Vec<LossSubject>,
}

impl Change {
    /// Whether this change, prepared on `prepared`, may be committed on `newest`.
    ///
    /// It may if the commits in between took none of its inputs, changed none of its loss records, cancelled no delete
    /// request that it applied, and ran no garbage collection that could have deleted its unreferenced output.
    pub fn still_fits(&self, prepared: &Root, newest: &Content) -> bool {
        let root = newest.root();
        let mut subjects = self.losses.iter().map(|record| &record.subject).chain(&self.forgotten_losses);
        root.spares_output_of(prepared)
            && ((self.cutoffs.is_none() && self.pending_cutoffs.is_none()) || root.has_cutoffs_of(prepared))
            && self.deletes.iter().all(|change| is_still_valid(change, prepared, root))
            && self.consumed.iter().all(|(writer, _)| root.consumed.get(writer) == prepared.consumed.get(writer))
            && subjects.all(|subject| root.loss(subject) == prepared.loss(subject))
            && self.removed.iter().all(|key| newest.contains(key))
    }
}

/// Whether `change`, prepared on `prepared`, is also valid on `newest`.
fn is_still_valid(change: &DeleteChange, prepared: &Root, newest: &Root) -> bool {
    match change {
        // A finished request matches fewer rows than a pending one, so the state must be unchanged.
        DeleteChange::Removed { number, .. } => is_pending(newest, *number) == is_pending(prepared, *number),
        // The check that no rows are left held only for the sections of `prepared`.
        DeleteChange::Finish { .. } => false,
        DeleteChange::Add(_) | DeleteChange::Forget(_) | DeleteChange::Cancel(_) | DeleteChange::Recheck => true,
    }
}

/// Whether the delete request `number` is pending, or `None` if `root` has no such request.
fn is_pending(root: &Root, number: u64) -> Option<bool> {
    root.deletes.iter().find(|request| request.number == number).map(DeleteRequest::is_pending)
}

impl Root {
    /// Applies `change` and returns the next generation.
    pub fn successor(&self, commit: CommitId, created_at: Timestamp, change: Change) -> Self {
        let mut next = self.clone();
        next.generation += 1;
        next.parent = self.commit;
        next.commit = commit;
        next.created_at = created_at;
        next.consumed.merge(&change.consumed);
        next.ended.extend(change.ended);
        if let Some(floor) = change.orphan_floor {
            // Raise it even if the clock went back, because commits prepared earlier must see a change.
            next.orphan_floor = floor.max(next.orphan_floor.saturating_add(1));
            // A job that has seen the old floor wrote its objects later than that.
            let is_harmless =
                change.orphans_through.is_some_and(|through| through < self.orphan_floor && self.orphan_floor < floor);
            next.harmless_rise = is_harmless.then_some(HarmlessRise { from: self.orphan_floor, to: floor });
        }
        if let Some(cutoffs) = change.cutoffs {
            next.cutoffs = cutoffs;
        }
        if let Some(cutoffs) = change.pending_cutoffs {
            next.pending_cutoffs = cutoffs;
        }
        next.collected.merge(&change.collected);
        deletes::apply(&mut next.deletes, &mut next.delete_history, change.deletes, next.generation);
        next.losses.retain(|record| !change.forgotten_losses.contains(&record.subject));
        for record in change.losses {
            next.losses.retain(|earlier| earlier.subject != record.subject);
            next.losses.push(record);
        }
        for key in change.removed {
            match next.added.binary_search_by(|entry| entry.key().cmp(&key)) {
                Ok(at) => {
                    next.added.remove(at);
                }
                Err(_) => next.removed.push(key),
            }
        }
        next.added.extend(change.added);
        next.added.sort_by_cached_key(Entry::key);
        next.removed.sort();
        next
    }
}
