//! Page pruning: selects the pages of a section that may contain matching rows.
//!
//! Pages are excluded by stream, time, the ranges of their metadata values, and their text filters for lines and
//! metadata. If a filter is damaged its pages are read, so results never depend on filters.

mod search;

use std::sync::Arc;

use bytes::Bytes;
use futures::future::try_join_all;
use skald_logql::syntax::ast::{LabelFilter, Stage};
use skald_model::{LineCondition, TimeRange, common, coverage::Mark};
use skald_planner::Slice;
use skald_segment::{Columns, FilterPlan, LineSelection, MetadataSelection, PageRead, plan_streams};

use crate::{
    cost::{Timer, add},
    cpu::Compute,
    error::Failure,
    snapshot::{
        fetch::{Page, Source},
        open::{
            context::ReadContext,
            section::{Listed, Section, SectionSlice},
        },
        page_filter::{Planned, Skipped},
    },
};

/// Number of sections whose filters one task reads concurrently, to hide the bucket's latency. They share their jobs,
/// since a change of threads costs more than pruning a small section.
const SECTIONS_AT_ONCE: usize = 32;

/// A query of more stored bytes fetches only the stripes that it needs. Whole filters take a twentieth of that, and
/// would take longer and evict the cache.
const WHOLE_FILTERS_UP_TO_BYTES: u64 = 512 << 20;

/// The pages of a section that remain after pruning.
pub(crate) struct SectionPages {
    pub(crate) section: Arc<Section>,
    pub(crate) pages: Vec<PageRead>,
    /// Condition that every matching line meets.
    pub(crate) condition: Arc<LineCondition>,
    /// Whether some of their rows may be hidden.
    pub(crate) asks_rows: bool,
    /// Stored bytes of all pages with selected streams and times.
    pub(crate) planned_bytes: u64,
    skipped: Skipped,
    /// See [`Planned::is_exempt`].
    is_exempt: Vec<bool>,
}

impl SectionPages {
    /// Returns the source of its pages.
    pub(crate) fn source(&self) -> Arc<Source> {
        Arc::new(Source { section: self.section.clone(), condition: self.condition.clone(), asks_rows: self.asks_rows })
    }

    /// Returns its pages for a fetch, each with the `state` that a read keeps for it.
    pub(crate) fn into_pages<S>(self, mut state: impl FnMut(&PageRead) -> S) -> Vec<Page<S>> {
        let source = self.source();
        self.pages
            .into_iter()
            .map(|page| (state(&page), page))
            .map(|(state, page)| Page::new(&source, page, state))
            .collect()
    }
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
    mut slices: Vec<SectionSlice>,
    columns: &Columns,
) -> Result<Vec<SectionPages>, Failure> {
    let _timer = Timer::start(&context.attempt.cost.times.filters);
    let mut pruned = Vec::with_capacity(slices.len());
    while !slices.is_empty() {
        let batch: Vec<_> = slices.drain(..slices.len().min(SECTIONS_AT_ONCE)).collect();
        let mut sections = prune_batch(context, batch, columns.clone()).await?;
        // Estimates of sizes plan no metadata, without which a search can exclude nothing.
        if let (Some(search), MetadataSelection::All) = (&context.scope.page_filter.search, &columns.metadata) {
            sections = search::prune(context, search, sections).await?;
        }
        // A search of many sections would otherwise hold the memory of all the pages that it has excluded.
        sections.iter_mut().for_each(|section| section.pages.shrink_to_fit());
        pruned.extend(sections);
    }
    Ok(pruned)
}

async fn prune_batch(
    context: &Arc<ReadContext>,
    slices: Vec<SectionSlice>,
    columns: Columns,
) -> Result<Vec<SectionPages>, Failure> {
    // The index comes first, so that filters are fetched only for the pages that it leaves.
    let job = context.compute(move |context, time_slice| {
        let mut sections = Vec::with_capacity(slices.len());
        let mut plans: Vec<(usize, FilterPlan)> = Vec::new();
        for SectionSlice { section, slice: Slice { streams: is_selected, times }, asks_rows } in slices {
            time_slice.check()?;
            let tested = asks_rows.then(|| with_tested(context, columns.clone()));
            let times = context.scope.times.as_ref().map(|used| times.intersection(used)).unwrap_or(times);
            let read = plan_streams(&section.index, &is_selected, &times, tested.as_ref().unwrap_or(&columns));
            let verdict = context.verdicts.on(&section.object, &section.entry);
            let Planned { pages, condition, planned_bytes, skipped, filters, is_exempt } =
                context.scope.page_filter.plan(&section.index, &is_selected, read, verdict);
            plans.extend(filters.map(|plan| (sections.len(), plan)));
            sections.push(SectionPages { section, pages, condition, asks_rows, planned_bytes, skipped, is_exempt });
        }
        Ok((sections, plans))
    });
    let (mut sections, plans) = job.await?;
    if plans.is_empty() {
        return Ok(sections);
    }
    let mut fetches = Vec::with_capacity(plans.len());
    for (at, plan) in &plans {
        fetches.push(fetch_filters(context, &sections[*at].section.object, plan));
    }
    let fetched = try_join_all(fetches).await?;
    let job = context.compute(move |context, time_slice| {
        for ((at, plan), fetched) in plans.into_iter().zip(fetched) {
            time_slice.check()?;
            apply_filters(context, &mut sections[at], plan, &fetched);
        }
        Ok(sections)
    });
    job.await
}

/// Adds the columns that retention and delete requests test.
pub(crate) fn with_tested(context: &ReadContext, columns: Columns) -> Columns {
    let visible = context.visible();
    let range = context.scope.range;
    let tested = visible.retention_keys(range).map(str::to_owned);
    let metadata = match columns.metadata {
        _ if visible.needs_all_metadata(range) => MetadataSelection::All,
        MetadataSelection::All => MetadataSelection::All,
        MetadataSelection::None => MetadataSelection::Keys(tested.collect()),
        MetadataSelection::Keys(keys) => MetadataSelection::Keys(keys.into_iter().chain(tested).collect()),
    };
    Columns {
        lines: if visible.needs_lines(range) { LineSelection::Whole } else { columns.lines },
        metadata,
        arrivals: columns.arrivals || visible.needs_arrivals(),
    }
}

/// Estimates the stored bytes that a query over `query_ns` searches, from the sections of its task over `range`. Each task
/// alone may be small enough for whole filters, while all together would read hundreds of MB of them.
pub(crate) fn searched_bytes(listed: &[Listed], range: TimeRange, query_ns: u64) -> u64 {
    let length = |(from, to): TimeRange| to.0.saturating_sub(from.0).max(0) as f64;
    let mut own_bytes = 0;
    let mut bytes_in_range = 0.0;
    for (_, entry) in listed {
        own_bytes += entry.stored_bytes;
        bytes_in_range += entry.stored_bytes as f64 * length(common(entry.times(), range)) / length(entry.times());
    }
    own_bytes.max((bytes_in_range * query_ns as f64 / length(range).max(1.0)) as u64)
}

async fn fetch_filters(context: &ReadContext, object: &str, plan: &FilterPlan) -> Result<Vec<Bytes>, Failure> {
    let is_small = context.searched_bytes <= WHOLE_FILTERS_UP_TO_BYTES;
    context.attempt.fetch_filters(object, is_small.then_some(&plan.area), &plan.ranges).await
}

/// Returns whether each page of `plan` passes its filters.
fn evaluate(context: &ReadContext, object: &str, plan: &FilterPlan, fetched: &[Bytes]) -> Vec<bool> {
    let verdict = plan.evaluate(fetched);
    for fault in &verdict.faults {
        tracing::warn!(
            tenant = %context.attempt.tenant, %object, %fault,
            "damaged text filter; the query reads the pages instead, so it is slower but complete"
        );
    }
    verdict.passes
}

fn apply_filters(context: &ReadContext, pruned: &mut SectionPages, plan: FilterPlan, fetched: &[Bytes]) {
    let considered = pruned.pages.len();
    let mut passes = evaluate(context, &pruned.section.object, &plan, fetched).into_iter();
    let mut is_exempt = std::mem::take(&mut pruned.is_exempt).into_iter();
    pruned.pages.retain(|_| passes.next().unwrap_or(true) | is_exempt.next().unwrap_or(false));
    Mark::TextFilter.hit_if(pruned.pages.len() < considered);
    let is_link =
        matches!(context.scope.expr.stages[..], [Stage::LabelFormat(_), Stage::LabelFilter(LabelFilter::Or(_))]);
    Mark::TraceLink.hit_if(is_link && pruned.pages.len() < considered);
    pruned.skipped.by_text += considered - pruned.pages.len();
}
