//! Finds the days of a view that may have window filters. No I/O: the querier checks the filters against the sections.

use std::collections::BTreeMap;

use skald_catalog::{View, ViewSection, day_of, keys};
use skald_model::Timestamp;
use skald_segment::{SectionKey, SectionSpan, is_worth_summarising};
use skald_wire::pb;

/// Window filters take two round trips. They are not worth reading in place of fewer indexes than this.
const WANTED_SECTIONS_MIN: usize = 2;

/// Returns the large days of the `wanted` sections of `view`.
pub(crate) fn filtered_days(view: &View, wanted: &[ViewSection<'_>]) -> Vec<pb::FilteredDay> {
    let mut days: BTreeMap<SectionKey, Vec<u64>> = BTreeMap::new();
    for found in wanted.iter().filter(|found| !found.unfolded) {
        days.entry(day_of(&found.section.key)).or_default().push(SectionSpan::of(found.object, found.section).id);
    }
    days.retain(|day, sections| sections.len() >= WANTED_SECTIONS_MIN && is_large(view, day));
    days.into_iter().map(|(day, sections)| pb::FilteredDay { folder: keys::filters_folder(&day), sections }).collect()
}

fn is_large(view: &View, day: &SectionKey) -> bool {
    let times = day.window_start..Timestamp(day.window_start.0.saturating_add_unsigned(day.window_len));
    let folded = view.sections(&day.tenant, times).into_iter().filter(|found| !found.unfolded);
    let (count, bytes) = folded.fold((0, 0), |(count, bytes), found| (count + 1, bytes + found.section.stored_bytes));
    is_worth_summarising(count, bytes)
}
