//! The cutoffs and pending cutoffs of a root, and the ways to raise them. No I/O.

use std::collections::HashSet;

use skald_catalog::{Change, Cutoffs, Entry, Root, raise_cutoffs};
use skald_model::{TenantId, Timestamp};

/// The cutoffs of a root.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Plan {
    pub(crate) cutoffs: Cutoffs,
    /// Each is later than its tenant's cutoff.
    pub(crate) pending: Cutoffs,
}

impl Plan {
    pub(crate) fn of(root: &Root) -> Self {
        Self { cutoffs: root.cutoffs.clone(), pending: root.pending_cutoffs.clone() }
    }

    /// The change that gives a root these cutoffs.
    pub(crate) fn to_change(&self) -> Change {
        Change { cutoffs: Some(self.cutoffs.clone()), pending_cutoffs: Some(self.pending.clone()), ..Change::default() }
    }

    /// The time before which the rows of `tenant` are hidden.
    pub(crate) fn hidden_before(&self, tenant: &TenantId) -> Option<Timestamp> {
        self.cutoffs.get(tenant).max(self.pending.get(tenant)).copied()
    }

    /// Whether `other` has the same cutoffs for `tenant`.
    pub(super) fn agrees_on(&self, tenant: &TenantId, other: &Self) -> bool {
        self.cutoffs.get(tenant) == other.cutoffs.get(tenant) && self.pending.get(tenant) == other.pending.get(tenant)
    }

    /// Gives up the rows of `tenant` before `time`.
    pub(crate) fn cut(&mut self, tenant: TenantId, time: Timestamp) {
        if self.pending.get(&tenant).is_some_and(|pending| *pending <= time) {
            self.pending.remove(&tenant);
        }
        let cutoff = self.cutoffs.entry(tenant).or_insert(time);
        *cutoff = time.max(*cutoff);
    }

    /// Raises the cutoffs until the rows of `entries` that are stored fit into `bytes_max`.
    pub(super) fn cut_stored(&mut self, entries: &[&Entry], bytes_max: u64, latest: Timestamp) {
        let raised = raised(|tenant| self.cutoffs.get(tenant).copied(), entries, bytes_max, latest);
        raised.into_iter().for_each(|(tenant, time)| self.cut(tenant, time));
    }

    /// Raises the cutoffs until the rows of `entries` that are visible fit into `bytes_max`.
    pub(super) fn cut_visible(&mut self, entries: &[&Entry], bytes_max: u64, latest: Timestamp) {
        let raised = raised(|tenant| self.hidden_before(tenant), entries, bytes_max, latest);
        raised.into_iter().for_each(|(tenant, time)| self.cut(tenant, time));
    }

    /// The same for the pending cutoffs.
    pub(super) fn hide(&mut self, entries: &[&Entry], bytes_max: u64, latest: Timestamp) {
        let raised = raised(|tenant| self.hidden_before(tenant), entries, bytes_max, latest);
        self.pending.extend(raised);
    }
}

/// Returns the cutoffs that must rise from the `current` ones, so that `entries` fit into `bytes_max`.
fn raised(
    current: impl Fn(&TenantId) -> Option<Timestamp>,
    entries: &[&Entry],
    bytes_max: u64,
    latest: Timestamp,
) -> Cutoffs {
    let tenants: HashSet<&TenantId> = entries.iter().map(|entry| entry.tenant()).collect();
    let mut cutoffs: Cutoffs = tenants.into_iter().filter_map(|it| Some((it.clone(), current(it)?))).collect();
    raise_cutoffs(&mut cutoffs, entries, bytes_max, latest);
    cutoffs.retain(|tenant, time| Some(*time) != current(tenant));
    cutoffs
}
