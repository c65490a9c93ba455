//! SwapIsAtomic, RunIsDisjointInside, WindowNeverCrossed, ClassIsUniform and DeletesAreRecorded.
//!
//! A commit moves rows but neither adds nor loses any, except expired and deleted ones. No two sections of a run share
//! a row, so they can be counted. No section has rows outside its window, or rows with different retention periods.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    sync::Arc,
};

use skald_catalog::{Content, DeleteRequest, Entry, keys};
use skald_segment::{Directory, DirectoryRead, SectionEntry};

use super::{Violations, objects::Objects};
use crate::{
    removal::{self, CANCEL_PERIOD, DeleteFilter},
    rows::{self, Row, Section},
};

/// Compares the rows that `next` consumed or removed since `base` with the rows that it added. `counted` has the rows that a
/// delete request has removed and counted while another section still had a duplicate.
pub(super) fn check(
    next: &Content,
    base: &Content,
    objects: &mut Objects,
    counted: &mut HashSet<u64>,
    now_ms: i64,
    violations: &mut Violations,
) {
    let generation = next.root().generation;
    let location = |entry: &Entry| (entry.object.clone(), entry.section.data.start);
    let before: HashSet<_> = base.entries().map(location).collect();
    let after: HashSet<_> = next.entries().map(location).collect();
    let mut removed_rows: HashMap<u64, Row> = HashMap::new();
    for entry in base.entries().filter(|entry| !after.contains(&location(entry))) {
        removed_rows.extend(by_id(&section(objects, entry)));
    }
    for (writer, upto) in next.root().consumed.iter() {
        for seq in base.root().consumed.get(writer) + 1..=upto {
            let key = keys::log_key(writer, seq);
            match flushed(objects, &key) {
                Some(sections) => {
                    sections.iter().for_each(|entry| removed_rows.extend(by_id(&section(objects, entry))))
                }
                None => {
                    violations.add("SwapIsAtomic", || format!("root {generation} consumes {key}, which is not there"))
                }
            }
        }
    }
    let mut new = BTreeSet::new();
    let mut runs = HashSet::new();
    for entry in next.entries().filter(|entry| !before.contains(&location(entry))) {
        let SectionEntry { key, tmin, tmax, run_id, .. } = &entry.section;
        if !key.contains(tmin.0) || !key.contains(tmax.0) {
            violations.add("WindowNeverCrossed", || format!("root {generation}: {key}"));
        }
        let rows = &section(objects, entry).rows;
        if rows.iter().any(|row| removal::class(row) != removal::class(&rows[0])) {
            violations.add("ClassIsUniform", || format!("root {generation}: {key} expires in parts"));
        }
        new.extend(rows.iter().map(|row| row.id));
        runs.insert(*run_id);
    }
    disjoint(next, &runs, objects, violations);
    if let Some(id) = new.iter().find(|&id| !removed_rows.contains_key(id)) {
        violations.add("SwapIsAtomic", || format!("root {generation} makes up row {id}"));
    }
    removed_rows.retain(|id, _| !new.contains(id));
    if !removed_rows.is_empty() {
        // Duplicates of rows in other sections may be dropped.
        let mut duplicates = Vec::new();
        for entry in next.entries() {
            duplicates.extend(section(objects, entry).rows.iter().filter_map(|row| removed_rows.remove(&row.id)));
        }
        let surplus = check_dropped(next, base, removed_rows.into_values(), counted, now_ms, violations);
        duplicates.retain(|row| !is_expired(row, now_ms) && is_deleted_in(base, row, now_ms));
        if surplus >= duplicates.len() as u64 {
            counted.extend(duplicates.iter().map(|row| row.id));
        }
    }
}

/// Counts the sections that a merge has copied for `next`. They have the bytes of a section of another run in `base`, and
/// stay apart from another section of their class.
pub(super) fn copied(next: &Content, base: &Content, objects: &Objects) -> usize {
    let data = |entry: &Entry| {
        let range = &entry.section.data;
        objects.get(&entry.object).map(|body| body.slice(range.start as usize..range.end as usize))
    };
    let new: Vec<&Entry> = next.entries().filter(|entry| !base.contains(&entry.key())).collect();
    let is_copy = |entry: &Entry| {
        let run_id = entry.section.run_id;
        let of_class = new.iter().filter(|other| other.section.run_id == run_id && other.keep == entry.keep);
        of_class.count() > 1 && base.entries().any(|old| old.section.run_id != run_id && data(old) == data(entry))
    };
    new.iter().filter(|entry| is_copy(entry)).count()
}

/// Checks the rows that are in `base` but not in `next`. Each must have expired or been deleted, and the delete
/// requests must count the deleted ones. Returns how many further rows they count.
fn check_dropped(
    next: &Content,
    base: &Content,
    removed_rows: impl Iterator<Item = Row>,
    counted: &HashSet<u64>,
    now_ms: i64,
    violations: &mut Violations,
) -> u64 {
    let generation = next.root().generation;
    let requests = &base.root().deletes;
    let mut deleted = 0;
    for row in removed_rows.filter(|row| !is_expired(row, now_ms)) {
        if !is_deleted_in(base, &row, now_ms) {
            violations.add("SwapIsAtomic", || format!("root {generation} loses {row:?}"));
        }
        // A merge drops a late row that its run has already. A request may meanwhile have removed the row from that run.
        deleted += u64::from(!counted.contains(&row.id));
    }
    let removed = |requests: &[DeleteRequest]| requests.iter().map(|request| request.rows).sum::<u64>();
    let recorded = removed(&next.root().deletes) - removed(requests).min(removed(&next.root().deletes));
    if recorded < deleted {
        violations.add("DeletesAreRecorded", || {
            format!("root {generation} removes {deleted} rows by request and notes {recorded}")
        });
    }
    recorded.saturating_sub(deleted)
}

fn is_expired(row: &Row, now_ms: i64) -> bool {
    removal::is_expired(row, now_ms * 1_000_000)
}

fn is_deleted_in(content: &Content, row: &Row, now_ms: i64) -> bool {
    content.root().deletes.iter().any(|request| is_deleted(row, request, now_ms))
}

/// Checks that the sections of each of the `runs` share no row.
fn disjoint(next: &Content, runs: &HashSet<u128>, objects: &mut Objects, violations: &mut Violations) {
    let mut seen: HashSet<(u128, u64)> = HashSet::new();
    for entry in next.entries().filter(|entry| runs.contains(&entry.section.run_id)) {
        for Row { id, .. } in &section(objects, entry).rows {
            if !seen.insert((entry.section.run_id, *id)) {
                let generation = next.root().generation;
                violations.add("RunIsDisjointInside", || format!("root {generation} has row {id} twice in one run"));
            }
        }
    }
}

/// Whether a compactor may remove `row` for `request`. The cancel period must be over. If the request has finished, the
/// row must also have arrived by then.
fn is_deleted(row: &Row, request: &DeleteRequest, now_ms: i64) -> bool {
    let cancel_ms = CANCEL_PERIOD.as_millis() as i64;
    let due = request.created_at.as_millis() + cancel_ms <= now_ms;
    let in_range = (request.from.0..=request.through.0).contains(&row.timestamp);
    let of_tenant = rows::tenant(request.tenant.as_str()) == row.tenant;
    let holds = request.finished_at.is_none_or(|finished_at| row.arrival as i64 <= finished_at.0);
    due && in_range && of_tenant && holds && DeleteFilter::parse(&request.query).matches(row)
}

/// The sections of a flushed object: empty for a SEAL, `None` if the object does not exist.
fn flushed(objects: &Objects, key: &str) -> Option<Vec<Entry>> {
    let body = objects.get(key)?;
    let Ok(DirectoryRead::Directory(directory)) = Directory::locate(body, body.len() as u64) else {
        return Some(Vec::new());
    };
    let entry = |section| Entry::new(key.into(), section);
    Some(directory.sections.into_iter().map(entry).collect())
}

/// The rows of a section. Empty if its object is missing, which another checker reports.
fn section(objects: &mut Objects, entry: &Entry) -> Arc<Section> {
    objects.rows(&entry.object, &entry.section).unwrap_or_default()
}

fn by_id(section: &Section) -> impl Iterator<Item = (u64, Row)> + '_ {
    section.rows.iter().map(|row| (row.id, *row))
}
