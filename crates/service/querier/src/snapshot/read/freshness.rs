//! Freshness tasks, which validate cached results with stamps: fingerprints of the rows in stretches of time.
//!
//! A part of the task's range gets up to three kinds of stamps, and one that has stayed the same is enough:
//!
//! - Sums of the rows themselves, which flushes, folds and merges keep. Not all rows have them.
//! - Without rows in memory, one for the whole part. It hashes the newest log positions that added rows, and needs no index.
//! - With unfolded rows, one for every few seconds. It hashes the sections there and the ingesters' last arrivals, so
//!   a push or a flush changes only the stamps of its own times.
//!
//! All change when retention or a delete request hides rows.

mod marks;
mod sums;

use std::{collections::BTreeSet, sync::Arc};

use skald_model::{CommitVector, Grain, Stretch, TimeSet, Timestamp};
use skald_segment::{Level, SectionEntry};
use skald_wire::{pb, slots_of, task::FreshnessTask};

use self::{
    marks::{Marks, hash},
    sums::{Totals, whole_slots},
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

/// Runs a freshness task.
pub(crate) async fn freshness(attempt: &Arc<Attempt>, task: &FreshnessTask) -> Result<pb::FreshnessOutcome, Failure> {
    let range = task.range;
    // The sum of a slot must not depend on which of its sections the range happens to touch.
    let mut scope = Scope::of_tenant(whole_slots(Grain::Quarter, [range]).hull());
    // The frontend divides a long task that returns no stamps. That is cheaper than a whole view of a large tenant.
    if task.parts.len() > 1 {
        scope = scope.abridged_if_long();
    }
    let snapshot = match Snapshot::open(attempt, scope, MemoryTimes).await {
        // This range is wider than that of the query, which may not need the lost rows.
        Err(Failure::LostRows(_)) => return Ok(UNCACHEABLE),
        // The loss may yet turn out to have no copy, and its cure need not change the fingerprint.
        Ok(snapshot) if snapshot.lacks_replica => return Ok(UNCACHEABLE),
        Ok(snapshot) if snapshot.windows.is_abridged => return Ok(UNCACHEABLE),
        snapshot => snapshot?,
    };
    let totals = Totals::of(&snapshot).await;
    // Completing a delete request must not change a fingerprint, since its rows stay hidden.
    let content = Content {
        attempt,
        sections: snapshot.unloaded.iter().map(|(_, entry)| entry).collect(),
        memory: &snapshot.memory,
        deletes: snapshot.deletes.iter().map(|request| (request.number, times_of(request))).collect(),
    };
    let mut stamps = Vec::new();
    for &part in &task.parts {
        stamps.extend(content.whole_stamp(part));
        stamps.extend(content.fine_stamps(part));
        stamps.extend(content.retention_cut(part).into_iter().flat_map(|cut| totals.stamps(part, cut)));
    }
    let whole = content.whole_stamp(range);
    Ok(pb::FreshnessOutcome {
        fingerprint: whole.map_or(0, |stamp| stamp.fingerprint),
        rows_in_memory: whole.is_none(),
        stamps: Some(pb::Stamps { stamps }),
    })
}

/// All that decides which rows a tenant has in the task's range.
struct Content<'a> {
    attempt: &'a Attempt,
    sections: Vec<&'a SectionEntry>,
    memory: &'a Unflushed,
    /// The number and times of each delete request.
    deletes: BTreeSet<(u64, Stretch)>,
}

impl Content<'_> {
    fn whole_stamp(&self, part: Stretch) -> Option<pb::Stamp> {
        if self.has_memory(part) {
            return None;
        }
        let cut = self.retention_cut(part)?;
        let mut sources = CommitVector::new();
        for section in self.sections_in(part) {
            sources.merge(&section.sources);
        }
        let (from, to) = part;
        let deletes = self.deletes.iter().filter(|(_, times)| times.0 < to && from < times.1);
        let deletes: Vec<u64> = deletes.map(|(number, _)| *number).collect();
        Some(pb::Stamp {
            from_ns: from.0,
            to_ns: to.0,
            fingerprint: hash((cut, deletes, positions(&sources))),
            is_sum: false,
        })
    }

    fn fine_stamps(&self, part: Stretch) -> Vec<pb::Stamp> {
        let is_folded = !self.has_memory(part) && self.sections_in(part).all(|section| section.level != Level::FLUSHED);
        let Some(cut) = self.retention_cut(part).filter(|_| !is_folded) else { return Vec::new() };
        let mut marks = Marks::default();
        for section in self.sections_in(part) {
            marks.add(slots_of(section.tmin, section.tmax), positions(&section.sources));
        }
        for &(number, times) in &self.deletes {
            marks.add(times, number);
        }
        let times = TimeSet::from(part);
        let Some(arrivals) = &self.memory.arrivals else {
            return marks.stamps(&times.without(&self.memory.times), cut);
        };
        // Flushed times do not depend on ingesters, so that a restart leaves their stamps alone.
        for &(from, to) in self.memory.times.intersection(&times).stretches() {
            for (ingester, arrivals) in arrivals {
                marks.add((from, to), (&ingester.id, arrivals.epoch));
                for arrival in &arrivals.last {
                    let stretch = (from.max(Timestamp(arrival.from_ns)), to.min(Timestamp(arrival.to_ns)));
                    marks.add(stretch, (&ingester.id, arrival.number));
                }
            }
        }
        marks.stamps(&times, cut)
    }

    fn has_memory(&self, part: Stretch) -> bool {
        self.memory.times.overlaps(part)
    }

    fn sections_in(&self, (from, to): Stretch) -> impl Iterator<Item = &SectionEntry> {
        self.sections.iter().filter(move |section| section.overlaps(from, to)).map(|section| &**section)
    }

    /// Returns `None` while rows of these times are expiring continuously, or are beyond the lookback.
    fn retention_cut(&self, (from, to): Stretch) -> Option<u64> {
        self.attempt.storage.retention.cut(from, to, self.attempt.now).filter(|_| from >= self.attempt.lookback_start())
    }
}

fn positions(sources: &CommitVector) -> Vec<(&str, u64)> {
    sources.iter().map(|(writer, seq)| (writer.as_str(), seq)).collect()
}
