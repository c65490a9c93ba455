//! Finds the pending changes of retention that will remove stored rows, for the preview, `/status` and the alert.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use skald_catalog::{Content, Cutoffs, Entry, kept_after};
use skald_model::{TenantId, Timestamp};
use skald_retention::{Cause, History, Keep, RETENTION_DELAY, Replaced, Retention, RetentionRecord, RuleSet, Subject};
use skald_runtime::blocking;
use skald_wire::pb;

use crate::{error::CompactError, kept_rows::KeptRows};

/// Time for which an expired row may be stored anyway, since a section of up to a day expires as a whole.
const EXPIRY_LAG: Duration = Duration::from_hours(48);

/// Sections that are compared at a time. The first waiting row ends the search.
const SECTIONS_AT_ONCE: usize = 32;

/// A pending change, for one of the tenants whose rows it will remove.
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

/// The current periods beside those of a replaced rule set.
#[derive(Clone)]
struct Periods {
    current: Retention,
    both: Retention,
    /// No younger row differs.
    shortened: Keep,
}

impl Periods {
    /// Returns `None` if no period is shorter now.
    fn new(current: &RuleSet, earlier: &RuleSet) -> Option<Self> {
        let shortened = current.shortened_period(earlier)?;
        let both = Retention::with_earlier(current, [earlier], Keep::Forever).ok()?;
        Some(Self { current: Retention::of_rule_set(current).ok()?, both, shortened })
    }

    /// Returns true if only the replaced rule set keeps a row of `tenant` at `time`.
    async fn differ(
        &self,
        kept: &KeptRows,
        content: &Content,
        tenant: &TenantId,
        time: Timestamp,
    ) -> Result<bool, CompactError> {
        let (cutoff, before) = (content.root().cutoff(tenant), self.shortened.since(time));
        let is_old = |entry: &&Entry| entry.section.tmin < before && entry.section.tmax >= cutoff;
        let old: Vec<&Entry> = content.find(tenant, Timestamp::MIN..before).filter(is_old).collect();
        for entries in old.chunks(SECTIONS_AT_ONCE) {
            if kept.count(entries, &self.current, time).await? != kept.count(entries, &self.both, time).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// A change, and the periods and the time at which they must differ for it to count. Without these it is certain.
type Suspect = (PendingChange, Option<(Periods, Timestamp)>);

/// The pending change of one history.
struct Change<'a> {
    id: String,
    current: &'a RuleSet,
    replaced: Vec<(&'a Replaced, Option<Periods>)>,
}

impl<'a> Change<'a> {
    fn new(record: &RetentionRecord, subject: &Subject, history: &'a History) -> Option<Self> {
        let current = history.current()?;
        let replaced = history.replaced().map(|it| (it, Periods::new(current, &it.rules))).collect();
        Some(Self { id: record.change_id(subject), current, replaced })
    }

    /// Adds the ways in which this may remove rows of `tenant`, whose `pending_cutoff` is given.
    ///
    /// An undone change counts as a new one if it leaves more behind than the usual lag. The tenant's override may have
    /// been right, and its history imported meanwhile.
    fn suspect(&self, content: &Content, tenant: &TenantId, pending_cutoff: Option<Timestamp>, all: &mut Vec<Suspect>) {
        for (Replaced { rules, until, cause }, periods) in &self.replaced {
            let change =
                |cause| PendingChange { cause, removal_at: *until, tenant: tenant.clone(), id: self.id.clone() };
            let is_undone = *cause == Cause::Undone;
            if let Some(periods) = periods {
                all.push((change(*cause), Some((periods.clone(), *until))));
                // A row that the change has hidden may expire under the earlier period too, before the delay ends.
                let (cause, lag) = if is_undone { (Cause::Changed, EXPIRY_LAG) } else { (*cause, Duration::ZERO) };
                all.push((change(cause), Some((periods.clone(), until.earlier_by(RETENTION_DELAY + lag)))));
            }
            if let Some(cutoff) = pending_cutoff
                && self.current.lowers_size(rules)
            {
                let is_new = is_undone && hides_most(content, tenant, cutoff);
                all.push((change(if is_new { Cause::Changed } else { *cause }), None));
            }
            let mut requests = content.root().deletes.iter().filter(|request| request.tenant == *tenant);
            if rules.keeps_deleted && !self.current.keeps_deleted && requests.any(|request| request.is_pending()) {
                all.push((change(*cause), None));
            }
        }
    }
}

/// Returns true if more than half of the bytes of `tenant` lie before `cutoff`.
fn hides_most(content: &Content, tenant: &TenantId, cutoff: Timestamp) -> bool {
    let bytes_after = |time| {
        let sections = content.find(tenant, Timestamp::MIN..Timestamp::MAX).map(|entry| &entry.section);
        sections.map(|section| kept_after(section, section.stored_bytes, time)).sum::<u64>()
    };
    bytes_after(cutoff) < bytes_after(content.root().cutoff(tenant)) / 2
}

fn suspects(record: &RetentionRecord, content: &Content, pending_cutoffs: &Cutoffs) -> Vec<Suspect> {
    let of_disk = Change::new(record, &Subject::Disk, record.disk());
    let (mut changes, mut all) = (HashMap::new(), Vec::new());
    for tenant in content.entries().map(Entry::tenant).collect::<BTreeSet<_>>() {
        let own = changes.entry(record.subject_of(tenant));
        let own = own.or_insert_with_key(|subject| Change::new(record, subject, record.of(tenant)));
        for change in own.iter().chain(&of_disk) {
            change.suspect(content, tenant, pending_cutoffs.get(tenant).copied(), &mut all);
        }
    }
    all.sort_by(|a, b| a.0.cmp(&b.0));
    all
}

/// Returns the changes of `record` that hide rows of `content` before their delay ends, ordered by cause and time.
/// `pending_cutoffs` tell which tenants exceed a pending size.
pub(crate) async fn find(
    kept: &KeptRows,
    record: Arc<RetentionRecord>,
    content: Arc<Content>,
    pending_cutoffs: Cutoffs,
) -> Result<Vec<PendingChange>, CompactError> {
    if record.next_end().is_none() {
        return Ok(Vec::new());
    }
    let searched = content.clone();
    let suspects = blocking(move || suspects(&record, &searched, &pending_cutoffs));
    let (mut found, mut known) = (Vec::new(), BTreeSet::new());
    for (change, doubt) in suspects.await.map_err(CompactError::from_blocking)? {
        let key = (change.tenant.clone(), change.id.clone());
        if known.contains(&key) {
            continue;
        }
        if let Some((periods, time)) = doubt
            && !periods.differ(kept, &content, &change.tenant, time).await?
        {
            continue;
        }
        known.insert(key);
        found.push(change);
    }
    Ok(found)
}
