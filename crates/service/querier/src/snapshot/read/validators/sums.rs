//! Validators from the [sums of rows](RowSums), which stay the same wherever the rows lie.

use std::{cmp::Reverse, collections::BTreeMap, ops::Range, sync::Arc, time::Duration};

use futures::future::join_all;
use skald_model::{Grain, RowSums, TimeRange, TimeSet, Timestamp, common};
use skald_segment::Level;
use skald_wire::pb;

use super::marks::hash;
use crate::{
    caches::{Decoded, SectionId},
    fetcher::IndexRead,
    snapshot::{
        Snapshot,
        attempt::Attempt,
        open::{
            ingester_query::MemoryTimes,
            section::{Listed, neighbours},
        },
        times_of,
    },
};

/// Older rows have had their last merge, so validators of their sections serve as well and need no index.
pub(super) const AGE_MAX: Duration = Duration::from_hours(2 * 24);
/// Number of the newest sections whose sums are used, and of those whose indexes one task loads for them.
const SECTIONS_MAX: usize = 512;
const LOADS_MAX: usize = 64;
/// The query may not need these indexes, and must not wait for a bucket in trouble.
const LOAD_TIMEOUT: Duration = Duration::from_secs(1);

/// Time ranges with the sum of all rows in their slots. Those of different grains overlap.
pub(super) struct Totals(Vec<(TimeRange, u64)>);

impl Totals {
    /// `range` consists of whole slots, so that a sum does not depend on which of its sections a task touches.
    pub(super) async fn of(snapshot: &Snapshot<MemoryTimes>, range: TimeRange) -> Self {
        let (attempt, memory) = (&snapshot.context.attempt, &snapshot.memory);
        let recent = common(range, (attempt.now.earlier_by(AGE_MAX), Timestamp::MAX));
        // Under a delete request, the arrival of a row decides whether it is visible, and no sum has that.
        let deleted = TimeSet::union(snapshot.deletes.iter().map(times_of));
        let wanted = TimeSet::from(recent).without(&deleted);
        let sections: Vec<_> = snapshot.unloaded.iter().filter(|(_, entry)| wanted.overlaps(entry.times())).collect();
        let flushed =
            sections.iter().filter(|(_, entry)| entry.level == Level::FLUSHED).map(|(_, entry)| entry.times());

        // Only the slots that still get rows are worth dividing.
        let in_memory = || memory.sums.iter().flat_map(RowSums::slots).map(|(times, _)| times);
        let by_seconds = whole_slots(Grain::Minute, in_memory());
        let by_minutes = whole_slots(Grain::Quarter, in_memory().chain(flushed));

        let (stored, unsummed) = sums_of(attempt, sections).await;
        let known = wanted.without(&unsummed).without(&memory.unsummed);
        let all: Vec<&RowSums> = stored.iter().map(|sums| &**sums).chain(&memory.sums).collect();
        let mut totals = add_up(&all, Grain::Quarter, &known);
        totals.extend(add_up(&all, Grain::Minute, &known.intersection(&by_minutes)));
        totals.extend(add_up(&all, Grain::Seconds, &known.intersection(&by_seconds)));
        Self(totals)
    }

    /// Returns the validators within `part`. Each fingerprint includes `seed`.
    pub(super) fn validators(&self, part: TimeRange, seed: u64) -> impl Iterator<Item = pb::Stamp> {
        let within = self.0.iter().map(move |&(times, sum)| (common(times, part), sum));
        within.filter(|((from, to), _)| from < to).map(move |((from, to), sum)| pb::Stamp {
            from_ns: from.0,
            to_ns: to.0,
            fingerprint: hash(("sum", seed, sum)),
            is_sum: true,
            has_arrivals: None,
        })
    }
}

pub(super) fn whole_slots(grain: Grain, ranges: impl IntoIterator<Item = TimeRange>) -> TimeSet {
    TimeSet::union(ranges.into_iter().map(|(from, to)| grain.around(from, to.saturating_add(-1))))
}

/// Returns the sum of `all` for each slot of `grain` within `times`, and 0 for the gaps. It leaves out the times for
/// which some have only a coarser sum.
fn add_up(all: &[&RowSums], grain: Grain, times: &TimeSet) -> Vec<(TimeRange, u64)> {
    let slots = whole_slots(grain, times.ranges().iter().copied());
    let mut by_slot: BTreeMap<i64, u64> = BTreeMap::new();
    let mut coarser = Vec::new();
    for sums in all {
        for (own, sum) in sums.slots().filter(|(own, _)| slots.overlaps(*own)) {
            if sums.grain() > grain {
                coarser.push(own);
            } else {
                let total = by_slot.entry(grain.slot(own.0)).or_default();
                *total = total.wrapping_add(sum);
            }
        }
    }
    let times = times.without(&TimeSet::union(coarser));
    let gaps = times.without(&TimeSet::union(by_slot.keys().map(|&slot| grain.times(slot))));
    let mut totals: Vec<_> = gaps.ranges().iter().map(|&gap| (gap, 0)).collect();
    for (slot, sum) in by_slot {
        let within = times.intersection(&grain.times(slot).into());
        totals.extend(within.ranges().iter().map(|&range| (range, sum)));
    }
    totals
}

/// Returns the sums of those `sections` for which they are to be had, and the times of the others.
async fn sums_of(attempt: &Attempt, mut sections: Vec<&Listed>) -> (Vec<Arc<RowSums>>, TimeSet) {
    let fetcher = &attempt.storage.fetcher;
    let cached = |(reference, entry): &Listed| fetcher.caches.row_sums.get(&SectionId::of(&reference.object, entry));
    sections.sort_by_key(|(_, entry)| Reverse(entry.tmax));

    let mut wanted = Vec::new();
    let mut bytes = 0;
    for &section in sections.iter().take(SECTIONS_MAX).filter(|section| cached(section).is_none()).take(LOADS_MAX) {
        let range = fetcher.thresholds.first_read(&section.1);
        bytes += range.end - range.start;
        if bytes <= fetcher.thresholds.portion_bytes || wanted.is_empty() {
            wanted.push(section);
        }
    }
    let around = neighbours(&wanted, &fetcher.thresholds);
    let loads: Vec<_> =
        wanted.into_iter().zip(around).map(|(section, around)| load(attempt, section, around)).collect();
    // Sections that fail or are late get the other kinds of validators. The query finds out itself if it needs them.
    let _ = tokio::time::timeout(LOAD_TIMEOUT, join_all(loads)).await;

    let (mut sums, mut unsummed) = (Vec::new(), Vec::new());
    for (rank, section) in sections.into_iter().enumerate() {
        match cached(section).flatten() {
            Some(own) if rank < SECTIONS_MAX => sums.push(own),
            _ => unsummed.push(section.1.times()),
        }
    }
    (sums, TimeSet::union(unsummed))
}

/// Brings the sums of a section into the cache. See [`IndexRead::around`].
async fn load(attempt: &Attempt, (reference, entry): &Listed, around: Range<u64>) {
    let Attempt { cost, tenant, storage, .. } = attempt;
    let (object, reservation) = (&attempt.locate(&reference.object), &attempt.budget.reservation());
    let head = storage.fetcher.index_head(IndexRead { cost, tenant, object, entry, around, reservation }).await;
    if let Ok(Decoded::Head(index, ..)) = head.as_ref().map(|head| &head.decoded) {
        storage.fetcher.caches.row_sums.insert(SectionId::of(object.name, entry), index.row_sums().cloned());
    }
}
