//! The sections of a portion with their rows that may have copies, and the merges that these need.

use std::sync::Arc;

use skald_copies::Overlaps;
use skald_model::{TimeRange, TimeSet};
use skald_planner::Slice;

use crate::snapshot::open::section::{SectionSlice, demoted_rows};

/// Maximum number of sections in one merge. Each keeps a few pages in memory.
const MERGED_AT_ONCE: usize = 32;

/// The sections of a time span, and their rows that may have copies.
#[derive(Clone)]
pub(crate) struct Inventory {
    pub(crate) span: TimeSet,
    /// The sections that have selected streams.
    pub(crate) sections: Vec<SectionSlice>,
    /// For each section, a slice within the span that includes all its rows with copies. Most sections have none.
    pub(crate) copies: Vec<Option<Slice>>,
    /// Number of the view's sections in the span.
    pub(crate) listed_count: usize,
    /// Number of sections whose index was loaded.
    pub(crate) loaded_count: usize,
    /// Times of the ingesters' rows. These rows are always merged, at least with each other.
    pub(crate) memory_times: TimeSet,
    /// The rows whose copies may have other labels.
    pub(crate) overlaps: Arc<Overlaps>,
}

impl Inventory {
    /// Returns the number of rows in the selected streams that have demoted labels and overlap `range`.
    pub(crate) fn demoted_rows(&self, range: TimeRange) -> u64 {
        self.sections
            .iter()
            .map(|selected| demoted_rows(selected.section.index.streams(), &selected.slice.streams, range))
            .sum()
    }

    /// Returns the times of all rows that are merged.
    pub(crate) fn merged_times(&self) -> TimeSet {
        let sets = self.copies.iter().flatten().map(|slice| &slice.times).chain([&self.memory_times]);
        TimeSet::union(sets.flat_map(TimeSet::ranges).copied()).intersection(&self.span)
    }

    /// Returns the times to merge with the rows of ingesters. An ingester sends its rows stream by stream over the whole
    /// range, so they all need a single merge.
    pub(crate) fn merged_with_memory(&self) -> TimeSet {
        let times = self.merged_times();
        TimeSet::union(times.ranges().iter().copied().filter(|&range| self.memory_times.overlaps(range)))
    }

    /// Groups `times` into merges, so that each page is read by few merges and no merge has too many sections.
    pub(crate) fn merge_batches(&self, times: &TimeSet) -> Vec<TimeSet> {
        let with_copies = self.sections.iter().zip(&self.copies).filter(|(_, copies)| copies.is_some());
        let entries: Vec<_> = with_copies.map(|(selected, _)| &selected.section.entry).collect();
        let mut merges: Vec<Vec<TimeRange>> = Vec::new();
        let mut in_batch = vec![false; entries.len()];
        for &(from, to) in times.ranges() {
            let overlaps = entries.iter().map(|entry| entry.overlaps(from, to));
            let new = overlaps.clone().zip(&in_batch).filter(|(overlaps, included)| *overlaps && !**included).count();
            let included = in_batch.iter().filter(|included| **included).count();
            match merges.last_mut() {
                Some(last) if included + new <= MERGED_AT_ONCE => last.push((from, to)),
                _ => {
                    merges.push(vec![(from, to)]);
                    in_batch.fill(false);
                }
            }
            in_batch.iter_mut().zip(overlaps).for_each(|(included, overlaps)| *included |= overlaps);
        }
        debug_assert_eq!(merges.concat(), times.ranges(), "each time is in exactly one merge");
        merges.into_iter().map(TimeSet::union).collect()
    }
}
