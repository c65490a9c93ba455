//! Finds the stored rows that may have copies. Only these need a merge: of all others a query reads just the columns that
//! it uses, or counts them in the index.
//!
//! Copies share their timestamp, and their stream or a variant of it. Indexes show where two sections, or a section and the
//! ingesters, have rows of one stream in the same range of time. `compare` then looks at the rows themselves.

mod compare;

use std::sync::Arc;

use skald_copies::{Collision, Comparison, Extent, Overlaps, StreamTimes};
use skald_model::{Rows, STREAM_SHARD_LABEL, TimeRange, TimeSet, common, hull};
use skald_planner::Slice;

use super::inventory::Inventory;
use crate::snapshot::open::recent::MemoryRows;
use crate::{
    caches::ContentHash,
    snapshot::open::{context::ReadContext, section::SectionSlice},
};

/// Number of time ranges at which the colliding streams of a section are merged. Each costs a search in every stream.
const RANGES_MAX: usize = 16;

/// The search for copies in one span. The sources of its collisions are the sections, followed by the ingesters' rows.
pub(crate) struct CopySearch {
    inventory: Inventory,
    memory: MemoryRows,
    /// Times at which the rows of any stream may have copies.
    any_stream: TimeSet,
    comparison: Comparison,
}

impl CopySearch {
    /// Searches the indexes of a `inventory` in which nothing is merged yet. CPU-bound.
    ///
    /// `reads_all` tells that the query would read every page of a merge. Otherwise two folded sections are not compared:
    /// over a long range that would fetch far more than a search or a limited query does.
    pub(crate) fn new(context: &ReadContext, mut inventory: Inventory, memory: MemoryRows, reads_all: bool) -> Self {
        let overlapping = overlapping(&inventory);
        let mut overlaps = variant_overlaps(&inventory.sections, &overlapping, memory.received());
        let unreceived = match memory {
            MemoryRows::Received(_) => TimeSet::new(),
            MemoryRows::Plain | MemoryRows::Altered => inventory.memory_times.intersection(&inventory.span),
        };
        match memory {
            MemoryRows::Altered => overlaps.add_unknown(&unreceived),
            _ => overlaps.add_unknown(&altered_times(&inventory.sections, &unreceived)),
        }
        let any_stream = [unreceived, context.imports.times(&inventory.sections), overlaps.times()];
        let any_stream = TimeSet::union(any_stream.iter().flat_map(TimeSet::ranges).copied());
        inventory.overlaps = Arc::new(overlaps);

        let undecided = inventory.span.without(&any_stream);
        let mut collisions = collisions(&inventory.sections, &overlapping, memory.received());
        collisions.retain(|collision| !collision.times.intersection(&undecided).is_empty());
        collisions.iter_mut().for_each(|collision| recall(context, &inventory.sections, collision));
        let comparison =
            Comparison::new(collisions, |collision| reads_all || !is_folded(&inventory.sections, collision));
        Self { inventory, memory, any_stream, comparison }
    }

    /// Returns whether [`CopySearch::compare`] has work.
    pub(crate) fn needs_pages(&self) -> bool {
        self.comparison.depth().is_some()
    }

    /// Returns the inventory, in which all rows that may still have copies are merged. CPU-bound.
    pub(crate) fn finish(self) -> Inventory {
        let Self { mut inventory, any_stream, comparison, .. } = self;
        let mut by_section: Vec<Vec<(usize, TimeRange)>> = vec![Vec::new(); inventory.sections.len()];
        for collision in comparison.finish() {
            let times = collision.times.intersection(&inventory.span);
            for side in collision.sides {
                if let Some(colliding) = by_section.get_mut(side.source) {
                    colliding.extend(times.ranges().iter().map(|&range| (side.stream, range)));
                }
            }
        }
        let any_stream = any_stream.intersection(&inventory.span);
        let sections = inventory.sections.iter().zip(&by_section);
        inventory.copies =
            sections.map(|(selected, colliding)| merged_slice(selected, colliding, &any_stream)).collect();
        inventory
    }
}

/// Settles `collision` if an earlier task has compared it.
fn recall(context: &ReadContext, sections: &[SectionSlice], collision: &mut Collision) {
    let comparisons = &context.attempt.storage.fetcher.caches.comparisons;
    // An outcome may leave out equal timestamps whose rows differ.
    if !collision.is_settled
        && !context.scope.orders_ties
        && let Some(times) = section_ids(sections, collision).and_then(|ids| comparisons.get(ids, collision.stream))
    {
        collision.times = times;
        collision.is_settled = true;
    }
}

/// Returns `None` for a collision with the ingesters' rows.
fn section_ids(sections: &[SectionSlice], collision: &Collision) -> Option<[ContentHash; 2]> {
    let [a, b] = collision.sources().map(|source| sections.get(source));
    Some([a?, b?].map(|selected| selected.section.content))
}

fn is_folded(sections: &[SectionSlice], collision: &Collision) -> bool {
    collision.sources().iter().all(|&source| sections.get(source).is_some_and(|selected| !selected.section.unfolded))
}

/// Returns a slice of a section that includes the `colliding` streams and times, and all rows at the times `any_stream`.
fn merged_slice(selected: &SectionSlice, colliding: &[(usize, TimeRange)], any_stream: &TimeSet) -> Option<Slice> {
    let times = TimeSet::union(colliding.iter().map(|(_, range)| *range)).coarser(0, RANGES_MAX);
    if any_stream.overlaps(selected.section.entry.times()) {
        return Some(selected.slice.at(TimeSet::union(times.ranges().iter().chain(any_stream.ranges()).copied())));
    }
    if colliding.is_empty() {
        return None;
    }
    Some(Slice { streams: colliding.iter().map(|&(stream, _)| stream).collect(), times })
}

/// Returns those of `times` at which selected streams with altered labels have rows.
fn altered_times(sections: &[SectionSlice], times: &TimeSet) -> TimeSet {
    let sections = sections.iter().filter(|selected| {
        times.overlaps(selected.section.entry.times()) && Extent::any_altered(&selected.section.index)
    });
    let altered = sections
        .flat_map(SectionSlice::streams)
        .filter(|stream| stream.has_demoted() || stream.has(STREAM_SHARD_LABEL));
    TimeSet::union(altered.map(|stream| stream.times())).intersection(times)
}

/// Returns the collisions of the selected streams: first among sections, then with the `received` rows.
fn collisions(sections: &[SectionSlice], overlapping: &[Option<TimeRange>], received: &[Rows]) -> Vec<Collision> {
    // Most folded sections overlap nothing, and their streams need not be sorted.
    let sources = sections.iter().zip(overlapping).enumerate().filter_map(|(source, (selected, overlap))| {
        let overlap = TimeSet::from((*overlap)?);
        let index = &*selected.section.index;
        let streams = selected.slice.streams.filter(|stream| overlap.overlaps(index.streams().get(stream).times()));
        Some((source, &selected.section.entry, index, streams))
    });
    let times = StreamTimes::new(sources);
    let mut collisions = times.collisions();
    collisions.extend(received.iter().flat_map(|rows| times.collisions_with(sections.len(), rows)));
    collisions
}

fn variant_overlaps(sections: &[SectionSlice], overlapping: &[Option<TimeRange>], received: &[Rows]) -> Overlaps {
    // A flushed section may have both variants itself.
    let doubtful =
        sections.iter().zip(overlapping).filter(|(selected, overlap)| overlap.is_some() || selected.section.unfolded);
    let mut extents: Vec<Extent> = received.iter().flat_map(Extent::of_rows).collect();
    let is_any_altered = extents.iter().any(Extent::is_altered)
        || doubtful.clone().any(|(selected, _)| Extent::any_altered(&selected.section.index));
    if !is_any_altered {
        return Overlaps::default();
    }
    extents.extend(doubtful.flat_map(|(selected, _)| Extent::of_section(&selected.section.entry, selected.streams())));
    Overlaps::find(&extents)
}

/// Returns, for each section, the hull of the times at which it overlaps the ingesters' rows or a section that may have
/// copies of its rows.
fn overlapping(inventory: &Inventory) -> Vec<Option<TimeRange>> {
    let entries = inventory.sections.iter().map(|selected| &selected.section.entry);
    let in_memory = entries.clone().map(|entry| inventory.memory_times.intersection(&entry.times().into()));
    let mut found: Vec<_> = in_memory.map(|times| (!times.is_empty()).then(|| times.hull())).collect();
    let mut by_start: Vec<_> = entries.enumerate().collect();
    by_start.sort_unstable_by_key(|(_, entry)| entry.tmin);
    for (at, &(a, earlier)) in by_start.iter().enumerate() {
        for &(b, later) in by_start[at + 1..].iter().take_while(|(_, later)| later.tmin <= earlier.tmax) {
            if !earlier.is_disjoint_from(later) {
                let shared = common(earlier.times(), later.times());
                for side in [a, b] {
                    found[side] = Some(found[side].map_or(shared, |known| hull([known, shared])));
                }
            }
        }
    }
    found
}
