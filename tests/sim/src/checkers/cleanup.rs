//! ExpiredIsGone, DeletedIsGone, DeletesComplete and GarbageIsGone: after all expiry and the grace period, the bucket
//! holds only objects that the newest root references, and no expired or deleted rows.

use skald_catalog::{Audit, Entry};

use super::{Violations, watch::Watch};
use crate::removal::{self, DeleteRecord};

/// Checks a bucket that has been idle for longer than the grace period, and its audit `stock`.
pub(crate) fn check_cleanup(watch: &mut Watch, audit: &Audit, deletes: &[DeleteRecord], now_ns: i64) {
    let mut violations = Violations::default();
    if let Some(key) = watch.garbage().next() {
        violations.add("GarbageIsGone", || format!("{key} stays for ever"));
    }
    if let Some(loss) = audit.losses.first() {
        violations.add("LiveIsPresent", || format!("{} {}", loss.key, loss.reason));
    }
    if let Some(overlap) = audit.overlaps.first() {
        violations
            .add("PlanTerminates", || format!("{} sections of {} are never merged", overlap.sections, overlap.key));
    }
    let root = watch.newest().root().clone();
    for delete in deletes.iter().filter(|delete| delete.accepted_at.is_some() && delete.cancel_sent_at.is_none()) {
        let number = delete.id.as_ref().and_then(|id| u64::from_str_radix(id, 16).ok());
        let request = root.deletes.iter().find(|request| Some(request.number) == number);
        if request.is_none_or(|request| request.is_pending()) {
            violations.add("DeletesComplete", || format!("{delete:?} is never done: {request:?}"));
        }
    }
    let rows = watch.all_rows();
    let deleted = |row| deletes.iter().any(|delete| delete.must_hide(row, now_ns, 0));
    if let Some((object, row)) = rows.iter().find(|(_, row)| deleted(row)) {
        violations.add("DeletedIsGone", || format!("{object} holds {row:?}"));
    }
    let newest = watch.newest().clone();
    // Sections expire only as a whole.
    let mut expired = |entry: &Entry| {
        let rows = watch.rows(&entry.object, &entry.section);
        rows.is_some_and(|section| section.rows.iter().all(|row| removal::is_expired(row, now_ns)))
    };
    if let Some(entry) = newest.entries().find(|entry| expired(entry)) {
        violations.add("ExpiredIsGone", || format!("root {} still names {}", root.generation, entry.section.key));
    }
    watch.violations.merge(&violations);
}
