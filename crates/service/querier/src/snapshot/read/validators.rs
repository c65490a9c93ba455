//! Freshness tasks, which return cache validators: fingerprints of the rows in time ranges.
//!
//! There are three kinds, and the frontend decides among them (`docs/decisions/stamps.md`):
//!
//! - Sums of the rows themselves, which flushes, folds and merges keep. Not all rows have them.
//! - At times without rows in memory, validators of the sections.
//! - At the other times, validators of the sections and the ingesters' last arrivals.
//!
//! All change when rows are added, removed or hidden.

mod marks;
mod sections;
mod sums;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use skald_logql::SEMANTICS_VERSION;
use skald_model::{CommitVector, Grain, TimeRange, TimeSet, Timestamp, WINDOW_NS, hull};
use skald_segment::SectionEntry;
use skald_wire::{pb, task::FreshnessTask};

use self::{
    marks::{Marks, hash},
    sections::{mark_each, mark_windows, positions, window_of},
    sums::{AGE_MAX, Totals, whole_slots},
};
use crate::{
    error::Failure,
    snapshot::{
        Snapshot,
        attempt::Attempt,
        open::ingester_query::{MemoryTimes, Unflushed},
        scope::Scope,
        times_of,
    },
};

/// The outcome for a range whose results must bypass the cache. The frontend then asks for each part on its own.
const UNCACHEABLE: pb::FreshnessOutcome = pb::FreshnessOutcome { fingerprint: 0, rows_in_memory: true, stamps: None };

/// Length of the windows of the last merge.
const DAY_NS: i64 = 24 * 3600 * 1_000_000_000;

/// Runs a freshness task.
pub(crate) async fn cache_validators(
    attempt: &Arc<Attempt>,
    task: &FreshnessTask,
) -> Result<pb::FreshnessOutcome, Failure> {
    let slots = whole_slots(Grain::Quarter, [task.range]).hull();
    // A recent day has many sections, and sums to outlast its merge.
    let window = |time| window_of(time, if time < attempt.now.earlier_by(AGE_MAX) { DAY_NS } else { WINDOW_NS });
    let range = hull([slots, window(task.range.0), window(task.range.1.saturating_add(-1))]);
    let mut scope = Scope::of_tenant(range);
    // The frontend divides a long task that returns no validators. That is cheaper than a whole view of a large tenant.
    if task.parts.len() > 1 {
        scope = scope.abridged_if_long();
    }
    let snapshot = match Snapshot::open(attempt, scope, MemoryTimes).await {
        // This range is wider than that of the query, which may not need the lost rows.
        Err(Failure::LostRows(_)) => return Ok(UNCACHEABLE),
        // A lost replica may yet turn out to have no copy, and its cure need not change the fingerprint. Without the
        // ingesters, nothing shows that their rows are unchanged.
        Ok(_) if attempt.views.lock().is_unsettled => return Ok(UNCACHEABLE),
        Ok(snapshot) if snapshot.windows.is_abridged => return Ok(UNCACHEABLE),
        snapshot => snapshot?,
    };
    let totals = Totals::of(&snapshot, slots).await;
    let content = Content {
        attempt,
        range,
        sections: snapshot.unloaded.iter().map(|(_, entry)| entry).collect(),
        memory: &snapshot.memory,
        deletes: snapshot
            .deletes
            .iter()
            .map(|request| (request.number, request.arrived_by, times_of(request)))
            .collect(),
    };
    // Parts differ only in how retention affects them.
    let mut by_cut: BTreeMap<u64, TimeRange> = BTreeMap::new();
    for &part in &task.parts {
        if let Some(cut) = content.retention_cut(part) {
            by_cut.entry(cut).and_modify(|times| *times = hull([*times, part])).or_insert(part);
        }
    }
    let mut validators = Vec::new();
    for (cut, times) in by_cut {
        // During a rollout, no validator confirms a result of another version.
        let seed = hash((SEMANTICS_VERSION, cut));
        validators.extend(content.validators(&times.into(), seed));
        validators.extend(totals.validators(times, seed));
    }
    let fingerprint = content.newest_commits(task.range);
    Ok(pb::FreshnessOutcome {
        fingerprint: fingerprint.unwrap_or_default(),
        rows_in_memory: fingerprint.is_none(),
        stamps: Some(pb::Stamps { stamps: validators }),
    })
}

/// All that decides which rows a tenant has in a range.
struct Content<'a> {
    attempt: &'a Attempt,
    range: TimeRange,
    sections: Vec<&'a SectionEntry>,
    memory: &'a Unflushed,
    /// The number of each delete request, the last arrival that it hides, and its times.
    deletes: BTreeSet<(u64, u64, TimeRange)>,
}

impl Content<'_> {
    /// Returns the validators of sections and of arrivals. No time has both kinds.
    fn validators(&self, times: &TimeSet, seed: u64) -> Vec<pb::Stamp> {
        let mut marks = Marks::default();
        for &(number, arrived_by, deleted) in &self.deletes {
            marks.add(deleted, (number, arrived_by));
        }
        // Flushed times do not depend on ingesters, so that a restart leaves their validators alone.
        let flushed = times.without(&self.memory.times);
        let mut validators = Vec::new();
        for length_ns in [WINDOW_NS, DAY_NS] {
            let mut marks = marks.clone();
            let windows = mark_windows(&mut marks, &self.sections, self.range, length_ns);
            validators.extend(marks.validators(&flushed.intersection(&windows), seed));
        }
        mark_each(&mut marks, &self.sections);
        validators.extend(marks.validators(&flushed, seed));

        let Some(arrivals) = &self.memory.arrivals else { return validators };
        for (ingester, arrivals) in arrivals {
            marks.add(self.range, (&ingester.id, arrivals.epoch));
            for arrival in &arrivals.last {
                marks.add((Timestamp(arrival.from_ns), Timestamp(arrival.to_ns)), (&ingester.id, arrival.number));
            }
        }
        let unflushed = marks.validators(&times.intersection(&self.memory.times), seed);
        validators.extend(unflushed.into_iter().map(|validator| pb::Stamp { has_arrivals: Some(true), ..validator }));
        validators
    }

    /// Returns [`pb::FreshnessOutcome::fingerprint`]. It misses removed rows, so it is no validator.
    fn newest_commits(&self, (from, to): TimeRange) -> Option<u64> {
        let cut = self.retention_cut((from, to))?;
        if self.memory.times.overlaps((from, to)) {
            return None;
        }
        let mut sources = CommitVector::new();
        for section in self.sections.iter().filter(|section| section.overlaps(from, to)) {
            sources.merge(&section.sources);
        }
        let deletes = self.deletes.iter().filter(|(.., times)| times.0 < to && from < times.1);
        let deletes: Vec<u64> = deletes.map(|(number, ..)| *number).collect();
        Some(hash((cut, deletes, positions(&sources))))
    }

    /// Returns `None` while rows of these times are expiring continuously, or are beyond the lookback.
    fn retention_cut(&self, (from, to): TimeRange) -> Option<u64> {
        if from >= self.attempt.lookback_start() {
            self.attempt.storage.retention.cut(from, to, self.attempt.now)
        } else {
            None
        }
    }
}
