//! Page pruning: selects the pages of a section that may contain matching rows.
//!
//! Pages are excluded by stream, time, the ranges of their metadata values, and their text filters for lines and
//! metadata. If a filter is damaged its pages are read, so results never depend on filters.

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use skald_model::{LineCondition, TimeSet};
use skald_segment::{Columns, PageRead, plan_streams};

use super::{
    context::ReadContext,
    page_filter::{Planned, Skipped},
    section::{Section, Selected},
};
use crate::{
    cost::{Timer, add},
    cpu::Compute,
    error::Failure,
};

/// Number of sections whose filters one task reads concurrently, to hide the bucket's latency.
const SECTIONS_AT_ONCE: usize = 16;

/// Selected streams and times of a section.
#[derive(Clone)]
pub(crate) struct SectionSlice {
    pub(crate) section: Arc<Section>,
    pub(crate) is_selected: Vec<bool>,
    pub(crate) times: TimeSet,
}

impl SectionSlice {
    pub(crate) fn new(selected: &Selected, times: &TimeSet) -> Self {
        Self { section: selected.section.clone(), is_selected: selected.is_selected.clone(), times: times.clone() }
    }
}

/// Returns the slices of `sections` that may have rows in `times`.
pub(crate) fn slices(sections: &[Selected], times: &TimeSet) -> Vec<SectionSlice> {
    let overlapping = sections.iter().filter(|s| times.overlaps(s.section.entry.tmin, s.section.entry.tmax));
    overlapping.map(|selected| SectionSlice::new(selected, times)).collect()
}

/// The pages of a section that remain after pruning.
pub(crate) struct SectionPages {
    pub(crate) section: Arc<Section>,
    pub(crate) pages: Vec<PageRead>,
    /// Condition that every matching line meets.
    pub(crate) condition: Arc<LineCondition>,
    /// Stored bytes of all pages with selected streams and times.
    pub(crate) planned_bytes: u64,
    skipped: Skipped,
}

/// Returns the pages of each slice that may contain a matching line. Counts the others as skipped.
pub(crate) async fn pages(
    context: &Arc<ReadContext>,
    slices: Vec<SectionSlice>,
    columns: &Columns,
) -> Result<Vec<SectionPages>, Failure> {
    let remaining = passing(context, slices, columns).await?;
    for SectionPages { skipped, .. } in &remaining {
        add(&context.attempt.cost.pages_skipped_by_time, skipped.by_time as u64);
        add(&context.attempt.cost.pages_skipped_by_labels, skipped.by_labels as u64);
        add(&context.attempt.cost.pages_skipped_by_statistics, skipped.by_statistics as u64);
        add(&context.attempt.cost.pages_skipped_by_text, skipped.by_text as u64);
    }
    Ok(remaining)
}

/// Like [`pages`], but does not update the skip counters. Used for size estimates.
pub(crate) async fn passing(
    context: &Arc<ReadContext>,
    slices: Vec<SectionSlice>,
    columns: &Columns,
) -> Result<Vec<SectionPages>, Failure> {
    let _timer = Timer::start(&context.attempt.cost.times.filters);
    let pruned: Vec<_> = slices.into_iter().map(|slice| prune_slice(context, slice, columns)).collect();
    stream::iter(pruned).buffered(SECTIONS_AT_ONCE).try_collect().await
}

async fn prune_slice(
    context: &Arc<ReadContext>,
    SectionSlice { section, is_selected, times }: SectionSlice,
    columns: &Columns,
) -> Result<SectionPages, Failure> {
    let attempt = &context.attempt;
    let index = section.index.clone();
    let columns = columns.clone();
    // The index comes first, so that filters are fetched only for the pages that it leaves.
    let job = context.compute(move |context, _| {
        let read = plan_streams(&index, &is_selected, &times, &columns);
        Ok(context.scope.page_filter.plan(&index, &is_selected, read))
    });
    let Planned { mut pages, condition, planned_bytes, mut skipped, filters } = job.await?;
    if let Some(filters) = filters {
        let fetched = attempt.fetch_filters(&section.object, &filters.area, &filters.ranges).await?;
        let verdict = context.compute(move |_, _| Ok(filters.evaluate(&fetched))).await?;
        for fault in &verdict.faults {
            tracing::warn!(tenant = %attempt.tenant, object = %section.object, %fault, "damaged text filter");
        }
        let considered = pages.len();
        let mut passes = verdict.passes.into_iter();
        pages.retain(|_| passes.next().unwrap_or(true));
        skipped.by_text = considered - pages.len();
    }
    Ok(SectionPages { section, pages, condition, planned_bytes, skipped })
}
