//! Finds the runs that may be copies of each other, because they overlap in time and have not been merged yet. No I/O.

use std::collections::BTreeMap;

use skald_catalog::{Entry, MergeGroup, MergePolicy, MergeReason, plan_merges};
use skald_model::Timestamp;

/// A pending merge of runs that overlap.
pub(crate) struct Overlap {
    pub(crate) reason: MergeReason,
    pub(crate) group: MergeGroup,
    /// The sections that may be copies. The others of the group have no row in common.
    pub(crate) possible_copies: Vec<Entry>,
}

/// Finds the overlaps among `entries`. Runs that no merge will ever compare count as distinct.
pub(crate) fn find_overlaps<'a>(entries: impl IntoIterator<Item = &'a Entry>, policy: &MergePolicy) -> Vec<Overlap> {
    // Every merge that time will make due, but none that joins the windows of a day.
    let policy = MergePolicy { promote_bytes_max: 0, ..policy.clone() };
    let mut overlaps = Vec::new();
    for job in plan_merges(entries, Timestamp::MAX, true, &policy) {
        for group in job.groups {
            let possible_copies = possible_copies(&group);
            if !possible_copies.is_empty() {
                overlaps.push(Overlap { reason: job.reason, group, possible_copies });
            }
        }
    }
    overlaps
}

/// Goes through the runs from the largest down, and accepts each whose times overlap no accepted run. Returns the
/// sections of all other runs.
fn possible_copies(group: &MergeGroup) -> Vec<Entry> {
    let mut runs: BTreeMap<u128, Vec<&Entry>> = BTreeMap::new();
    for entry in group.inputs.iter().chain(&group.existing) {
        runs.entry(entry.section.run_id).or_default().push(entry);
    }
    let mut runs: Vec<Vec<&Entry>> = runs.into_values().collect();
    runs.sort_by_cached_key(|run| std::cmp::Reverse(stored_bytes(run.iter().copied())));
    let mut distinct: Vec<(Timestamp, Timestamp)> = Vec::new();
    let mut copies = Vec::new();
    for run in runs {
        let from = run.iter().map(|entry| entry.section.tmin).fold(Timestamp::MAX, Timestamp::min);
        let through = run.iter().map(|entry| entry.section.tmax).fold(Timestamp::MIN, Timestamp::max);
        if distinct.iter().any(|&(first, last)| from <= last && first <= through) {
            copies.extend(run.into_iter().cloned());
        } else {
            distinct.push((from, through));
        }
    }
    copies
}

/// Sum of the stored bytes of `entries`.
pub(crate) fn stored_bytes<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> u64 {
    entries.into_iter().map(|entry| entry.section.stored_bytes).sum()
}
