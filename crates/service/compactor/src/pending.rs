//! Finds the pending changes of retention that will remove stored rows, for the preview, `/status` and the alert. No I/O.

use std::collections::{BTreeMap, HashMap};

use skald_catalog::{Content, Cutoffs};
use skald_model::{TenantId, Timestamp};
use skald_retention::{Cause, History, Keep, Replaced, RetentionRecord, Subject};
use skald_wire::pb;

/// A pending change, for one of the tenants whose rows it may remove.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PendingChange {
    pub(crate) cause: Cause,
    /// The time from which the first rows may be removed.
    pub(crate) removal_at: Timestamp,
    pub(crate) tenant: TenantId,
    pub(crate) id: String,
}

impl From<PendingChange> for pb::PendingChange {
    fn from(PendingChange { cause, removal_at, tenant, id }: PendingChange) -> Self {
        Self { id, tenant: tenant.to_string(), removal_at_ns: removal_at.0, cause: cause.name().to_owned() }
    }
}

/// The pending change of one history.
struct Change<'a> {
    id: String,
    /// Each replaced rule set, the shortest period of the rows that only it keeps, and whether its size is larger.
    replaced: Vec<(&'a Replaced, Option<Keep>, bool)>,
}

impl<'a> Change<'a> {
    fn new(record: &RetentionRecord, subject: &Subject, history: &'a History) -> Self {
        let compare = |replaced: &'a Replaced| {
            let current = history.current()?;
            Some((replaced, current.shortened_period(&replaced.rules), current.lowers_size(&replaced.rules)))
        };
        Self { id: record.change_id(subject), replaced: history.replaced().iter().filter_map(compare).collect() }
    }

    /// Returns `None` if the change removes no row of `tenant`, whose `oldest` row is given. `is_cut` tells that a
    /// pending size hides some.
    fn of_tenant(&self, tenant: &TenantId, oldest: Timestamp, is_cut: bool) -> Option<PendingChange> {
        let removing = self.replaced.iter().filter(|(replaced, period, is_larger)| {
            (*is_larger && is_cut) || period.is_some_and(|period| oldest < period.since(replaced.until))
        });
        let (cause, removal_at) = removing.map(|(replaced, ..)| (replaced.cause, replaced.until)).min()?;
        Some(PendingChange { cause, removal_at, tenant: tenant.clone(), id: self.id.clone() })
    }
}

/// Returns the changes of `record` under which rows of `content` may go when their delay ends. They are ordered by
/// cause and time. `pending_cutoffs` tell which tenants exceed a pending size.
pub(crate) fn find(record: &RetentionRecord, content: &Content, pending_cutoffs: &Cutoffs) -> Vec<PendingChange> {
    if record.next_end().is_none() {
        return Vec::new();
    }
    let mut oldest: BTreeMap<&TenantId, Timestamp> = BTreeMap::new();
    for entry in content.entries() {
        let time = oldest.entry(entry.tenant()).or_insert(Timestamp::MAX);
        *time = entry.section.tmin.min(*time);
    }
    let of_disk = Change::new(record, &Subject::Disk, record.disk());
    let (mut changes, mut found) = (HashMap::new(), Vec::new());
    for (tenant, oldest) in oldest {
        let own = changes.entry(record.subject_of(tenant));
        let own = own.or_insert_with_key(|subject| Change::new(record, subject, record.of(tenant)));
        let (oldest, is_cut) = (oldest.max(content.root().cutoff(tenant)), pending_cutoffs.contains_key(tenant));
        found.extend([&*own, &of_disk].into_iter().filter_map(|change| change.of_tenant(tenant, oldest, is_cut)));
    }
    found.sort_unstable();
    found
}
