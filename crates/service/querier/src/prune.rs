//! What is read of sections: the pages with wanted streams and times, without those that hold no wanted row, as the
//! ranges of their metadata values and their filters of lines and of metadata show.
//!
//! The pages of a damaged filter are read: answers never depend on filters.

use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use skald_logql::{LineConditions, LogExpr, Matcher, required_values};
use skald_model::{LineCondition, TimeSet};
use skald_segment::{Columns, FilterPlan, PageRead, ReadPlan, SectionIndex, plan_streams};
use skald_server::Turn;

use crate::{
    attempt::Attempt,
    counters::{Timer, add},
    cpu::on_thread,
    error::Failure,
    section::{Section, Selected},
};

/// Sections whose filters are asked at a time by one task: hides the bucket's latency.
const SECTIONS_AT_ONCE: usize = 16;

/// Metadata values that every page is asked for: more of them hardly leave out more pages.
const VALUES_MAX: usize = 16;

/// Conditions that the stages of a query put on stored rows. Derived once and asked of each section.
pub(crate) struct Needles {
    /// Conditions on lines.
    conditions: LineConditions,
    /// Matchers of values that rows have as metadata or as labels of their stream.
    values: Vec<Matcher>,
}

/// Streams of a section, and when.
#[derive(Clone)]
pub(crate) struct Part<'a> {
    pub(crate) section: &'a Section,
    pub(crate) wanted: Vec<bool>,
    pub(crate) times: TimeSet,
}

/// The parts of `sections` that may have rows in `times`.
pub(crate) fn parts<'a>(sections: &'a [Selected], times: &TimeSet) -> Vec<Part<'a>> {
    let overlapping = sections.iter().filter(|s| times.overlaps(s.section.entry.tmin, s.section.entry.tmax));
    overlapping.map(|s| Part { section: &s.section, wanted: s.wanted.clone(), times: times.clone() }).collect()
}

/// The part of a section that is left to read.
pub(crate) struct Left<'a> {
    pub(crate) section: &'a Section,
    pub(crate) pages: Vec<PageRead>,
    /// What a line that is kept contains.
    pub(crate) condition: Arc<LineCondition>,
    /// Stored bytes of all pages with wanted streams and times.
    pub(crate) planned_bytes: u64,
    skipped: Skipped,
}

/// How many pages were left out, by what showed that they hold nothing.
#[derive(Clone, Copy)]
struct Skipped {
    by_time: usize,
    by_labels: usize,
    by_statistics: usize,
    by_text: usize,
}

/// What a section's index tells, before its text filters are read.
struct Planned {
    pages: Vec<PageRead>,
    condition: Arc<LineCondition>,
    planned_bytes: u64,
    skipped: Skipped,
    filters: Option<FilterPlan>,
}

/// For each part the pages that may hold a line which the stages of a query keep. Counts the others as skipped.
pub(crate) async fn pages<'a>(
    a: &Attempt,
    needles: &Arc<Needles>,
    parts: Vec<Part<'a>>,
    columns: &Columns,
) -> Result<Vec<Left<'a>>, Failure> {
    let left = passing(a, needles, parts, columns).await?;
    for Left { skipped, .. } in &left {
        add(&a.counters.pages_skipped_by_time, skipped.by_time as u64);
        add(&a.counters.pages_skipped_by_labels, skipped.by_labels as u64);
        add(&a.counters.pages_skipped_by_statistics, skipped.by_statistics as u64);
        add(&a.counters.pages_skipped_by_text, skipped.by_text as u64);
    }
    Ok(left)
}

/// As [`pages`], without counting: for planning, when nothing is read yet.
pub(crate) async fn passing<'a>(
    a: &Attempt,
    needles: &Arc<Needles>,
    parts: Vec<Part<'a>>,
    columns: &Columns,
) -> Result<Vec<Left<'a>>, Failure> {
    let _timer = Timer::start(&a.counters.times.filters);
    let asked: Vec<_> = parts.into_iter().map(|part| ask(a, needles, part, columns)).collect();
    stream::iter(asked).buffered(SECTIONS_AT_ONCE).try_collect().await
}

async fn ask<'a>(
    a: &Attempt,
    needles: &Arc<Needles>,
    Part { section, wanted, times }: Part<'a>,
    columns: &Columns,
) -> Result<Left<'a>, Failure> {
    let (index, needles, columns) = (section.index.clone(), needles.clone(), columns.clone());
    let plan = move |_: &Turn| Ok(needles.plan(&index, plan_streams(&index, &wanted, &times, &columns)));
    let Planned { mut pages, condition, planned_bytes, mut skipped, filters } = on_thread(&a.workers, plan).await?;
    if let Some(filters) = filters {
        let fetched: Vec<Bytes> =
            a.fetcher.filters(&a.counters, &a.tenant, &section.object, &filters.area, &filters.ranges).await?;
        let answer = on_thread(&a.workers, move |_| Ok(filters.answer(&fetched))).await?;
        for fault in &answer.faults {
            tracing::warn!(tenant = %a.tenant, object = %section.object, %fault, "damaged text filter");
        }
        let considered = pages.len();
        let mut passes = answer.passes.into_iter();
        pages.retain(|_| passes.next().unwrap_or(true));
        skipped.by_text = considered - pages.len();
    }
    Ok(Left { section, pages, condition, planned_bytes, skipped })
}

impl Needles {
    /// The conditions of `expr`.
    pub(crate) fn of(expr: &LogExpr) -> Self {
        let values = required_values(expr).into_iter().take(VALUES_MAX).cloned().collect();
        Self { conditions: LineConditions::of(expr), values }
    }

    /// The pages of a section that its index alone leaves, and what to read of its text filters.
    fn plan(&self, index: &SectionIndex, read: ReadPlan) -> Planned {
        let planned = read.pages.len();
        let planned_bytes = read.pages.iter().map(PageRead::bytes).sum();
        let condition = Arc::new(self.condition(index));
        let (metadata, mut pages) = (self.metadata(index), read.pages);
        pages.retain(|read| {
            let page = &index.pages()[read.page as usize];
            metadata.iter().all(|(key, value)| index.may_hold(page, key, value.as_bytes()))
        });
        let filters = FilterPlan::with_values(index, &condition, &metadata, &pages);
        let skipped = Skipped {
            by_time: read.skipped_by_time,
            by_labels: read.skipped_by_labels,
            by_statistics: planned - pages.len(),
            by_text: 0,
        };
        Planned { pages, condition, planned_bytes, skipped, filters }
    }

    /// The metadata keys and values that wanted rows of a section have.
    fn metadata(&self, index: &SectionIndex) -> Vec<(&str, &str)> {
        // Where streams have a label of that name, rows may have the value without metadata.
        let is_label = |name: &str| index.labels().names().iter().any(|label| **label == *name);
        self.values.iter().map(|value| (value.name(), value.value())).filter(|(name, _)| !is_label(name)).collect()
    }

    /// The condition on lines of a section. Its streams and its metadata tell which labels need not come from the line.
    fn condition(&self, index: &SectionIndex) -> LineCondition {
        let names = || index.labels().names().iter().chain(index.metadata_keys());
        self.conditions.given(&|name| names().any(|known| **known == *name))
    }
}
