//! Page pruning: selects the pages of a section that may contain matching rows.
//!
//! Pages are excluded by stream, time, the ranges of their metadata values, and their text filters for lines and
//! metadata. If a filter is damaged its pages are read, so results never depend on filters.
//!
//! Every read of stored rows is planned here, so this is also where matchers are applied to demoted labels.

use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use skald_logql::{LineConditions, LogExpr, MatchOp, Matcher, required_values};
use skald_model::{DEMOTED_VALUE, LineCondition, TimeSet};
use skald_segment::{Columns, FilterPlan, PageRead, ReadPlan, RowTest, SectionIndex, plan_streams};
use skald_server::TimeSlice;

use crate::{
    attempt::Attempt,
    counters::{Timer, add},
    cpu::on_thread,
    error::Failure,
    section::{Section, Selected},
};

/// Number of sections whose filters one task reads concurrently, to hide the bucket's latency.
const SECTIONS_AT_ONCE: usize = 16;

/// Maximum number of metadata values to check per page. More would hardly exclude more pages.
const VALUES_MAX: usize = 16;

/// Conditions that a query puts on stored rows. Derived once and applied to each section.
pub(crate) struct PageFilter {
    /// Conditions on lines.
    conditions: LineConditions,
    /// Required values, which a row may have as metadata or as stream labels.
    values: Vec<Matcher>,
    /// The matchers of the selector, for streams that have demoted their labels.
    tests: Vec<RowTest>,
}

/// Selected streams and times of a section.
#[derive(Clone)]
pub(crate) struct Part<'a> {
    pub(crate) section: &'a Section,
    pub(crate) is_selected: Vec<bool>,
    pub(crate) times: TimeSet,
}

impl<'a> Part<'a> {
    pub(crate) fn new(selected: &'a Selected, times: &TimeSet) -> Self {
        Self { section: &selected.section, is_selected: selected.is_selected.clone(), times: times.clone() }
    }
}

/// Returns the parts of `sections` that may have rows in `times`.
pub(crate) fn parts<'a>(sections: &'a [Selected], times: &TimeSet) -> Vec<Part<'a>> {
    let overlapping = sections.iter().filter(|s| times.overlaps(s.section.entry.tmin, s.section.entry.tmax));
    overlapping.map(|selected| Part::new(selected, times)).collect()
}

/// The pages of a section that remain after pruning.
pub(crate) struct Remaining<'a> {
    pub(crate) section: &'a Section,
    pub(crate) pages: Vec<PageRead>,
    /// Condition that every matching line meets.
    pub(crate) condition: Arc<LineCondition>,
    /// Stored bytes of all pages with selected streams and times.
    pub(crate) planned_bytes: u64,
    skipped: Skipped,
}

/// Number of skipped pages, by reason.
#[derive(Clone, Copy)]
struct Skipped {
    by_time: usize,
    by_labels: usize,
    by_statistics: usize,
    by_text: usize,
}

/// Result of pruning with a section's index, before its text filters are read.
struct Planned {
    pages: Vec<PageRead>,
    condition: Arc<LineCondition>,
    planned_bytes: u64,
    skipped: Skipped,
    filters: Option<FilterPlan>,
}

/// Returns the pages of each part that may contain a matching line. Counts the others as skipped.
pub(crate) async fn pages<'a>(
    attempt: &Attempt,
    page_filter: &Arc<PageFilter>,
    parts: Vec<Part<'a>>,
    columns: &Columns,
) -> Result<Vec<Remaining<'a>>, Failure> {
    let remaining = passing(attempt, page_filter, parts, columns).await?;
    for Remaining { skipped, .. } in &remaining {
        add(&attempt.counters.pages_skipped_by_time, skipped.by_time as u64);
        add(&attempt.counters.pages_skipped_by_labels, skipped.by_labels as u64);
        add(&attempt.counters.pages_skipped_by_statistics, skipped.by_statistics as u64);
        add(&attempt.counters.pages_skipped_by_text, skipped.by_text as u64);
    }
    Ok(remaining)
}

/// Like [`pages`], but does not update the skip counters. Used for size estimates.
pub(crate) async fn passing<'a>(
    attempt: &Attempt,
    page_filter: &Arc<PageFilter>,
    parts: Vec<Part<'a>>,
    columns: &Columns,
) -> Result<Vec<Remaining<'a>>, Failure> {
    let _timer = Timer::start(&attempt.counters.times.filters);
    let pruned: Vec<_> = parts.into_iter().map(|part| prune_part(attempt, page_filter, part, columns)).collect();
    stream::iter(pruned).buffered(SECTIONS_AT_ONCE).try_collect().await
}

async fn prune_part<'a>(
    attempt: &Attempt,
    page_filter: &Arc<PageFilter>,
    Part { section, is_selected, times }: Part<'a>,
    columns: &Columns,
) -> Result<Remaining<'a>, Failure> {
    let (index, page_filter, columns) = (section.index.clone(), page_filter.clone(), columns.clone());
    let plan = move |_: &TimeSlice| {
        Ok(page_filter.plan(&index, &is_selected, plan_streams(&index, &is_selected, &times, &columns)))
    };
    let Planned { mut pages, condition, planned_bytes, mut skipped, filters } =
        on_thread(&attempt.workers, plan).await?;
    if let Some(filters) = filters {
        let fetched: Vec<Bytes> = attempt
            .fetcher
            .filters(&attempt.counters, &attempt.tenant, &section.object, &filters.area, &filters.ranges)
            .await?;
        let verdict = on_thread(&attempt.workers, move |_| Ok(filters.evaluate(&fetched))).await?;
        for fault in &verdict.faults {
            tracing::warn!(tenant = %attempt.tenant, object = %section.object, %fault, "damaged text filter");
        }
        let considered = pages.len();
        let mut passes = verdict.passes.into_iter();
        pages.retain(|_| passes.next().unwrap_or(true));
        skipped.by_text = considered - pages.len();
    }
    Ok(Remaining { section, pages, condition, planned_bytes, skipped })
}

impl PageFilter {
    /// Derives the conditions of `expr`.
    pub(crate) fn of(expr: &LogExpr) -> Self {
        let equal = expr.matchers.iter().filter(|matcher| matcher.op() == MatchOp::Eq && !matcher.matches_empty());
        let values = required_values(expr).into_iter().chain(equal).take(VALUES_MAX).cloned().collect();
        let tests = expr.matchers.iter().map(|matcher| {
            let owned = matcher.clone();
            RowTest::new(matcher.name(), move |value| owned.matches_bytes(value))
        });
        Self { conditions: LineConditions::of(expr), values, tests: tests.collect() }
    }

    /// Prunes pages with the index alone, and plans the reads of the text filters.
    fn plan(&self, index: &SectionIndex, is_selected: &[bool], read: ReadPlan) -> Planned {
        let planned = read.pages.len();
        let planned_bytes = read.pages.iter().map(PageRead::bytes).sum();
        let condition = Arc::new(self.condition(index));
        let (metadata, mut pages) = (self.metadata(index, is_selected), read.pages);
        pages.retain(|read| {
            let page = &index.pages()[read.page as usize];
            metadata.iter().all(|(key, value)| index.may_hold(page, key, value.as_bytes()))
        });
        if !index.labels().demoted().is_empty() {
            pages.iter_mut().for_each(|page| page.select_rows(&self.tests));
        }
        let filters = FilterPlan::with_values(index, &condition, &metadata, &pages);
        let skipped = Skipped {
            by_time: read.skipped_by_time,
            by_labels: read.skipped_by_labels,
            by_statistics: planned - pages.len(),
            by_text: 0,
        };
        Planned { pages, condition, planned_bytes, skipped, filters }
    }

    /// Returns the metadata keys and values that matching rows of a section must have.
    fn metadata(&self, index: &SectionIndex, is_selected: &[bool]) -> Vec<(&str, &str)> {
        let lists = |names: &[Arc<str>], name: &str| names.iter().any(|other| **other == *name);
        // If an ordinary stream label has the same name, rows can match without the metadata.
        let is_label = |name: &str| {
            if !lists(index.labels().demoted(), name) {
                return lists(index.labels().names(), name);
            }
            let mut selected = index.streams().iter().zip(is_selected).filter(|(_, is_selected)| **is_selected);
            selected.any(|(stream, _)| stream.labels.get(name).is_some_and(|value| value != DEMOTED_VALUE))
        };
        self.values.iter().map(|value| (value.name(), value.value())).filter(|(name, _)| !is_label(name)).collect()
    }

    /// Returns the line condition for a section. Labels that its streams or metadata have need not come from the line.
    fn condition(&self, index: &SectionIndex) -> LineCondition {
        let names = || index.labels().names().iter().chain(index.metadata_keys());
        self.conditions.given(&|name| names().any(|other| **other == *name))
    }
}
