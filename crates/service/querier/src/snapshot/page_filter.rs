//! The conditions of a query that a section's index and text filters can test. Pure.
//!
//! Every read of stored rows is planned with them, so this is also where matchers are applied to demoted labels.

use std::sync::Arc;

use skald_logql::{LineConditions, LogExpr, MatchOp, Matcher, SearchCondition, required_values};
use skald_model::LineCondition;
use skald_segment::{Column, FilterPlan, PageRead, ReadPlan, RowTest, SectionIndex, StreamSet};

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
    /// Whether stages require values.
    filters_values: bool,
    /// The `search` stages, which need more than the index and the text filters.
    pub(super) search: Option<Arc<SearchCondition>>,
}

/// Number of skipped pages, by reason.
#[derive(Clone, Copy)]
pub(super) struct Skipped {
    pub(super) by_time: usize,
    pub(super) by_labels: usize,
    pub(super) by_statistics: usize,
    pub(super) by_text: usize,
}

/// Result of pruning with a section's index, before its text filters are read.
pub(super) struct Planned {
    pub(super) pages: Vec<PageRead>,
    pub(super) condition: Arc<LineCondition>,
    pub(super) planned_bytes: u64,
    pub(super) skipped: Skipped,
    pub(super) filters: Option<FilterPlan>,
    /// Whether each page must be read whatever its filters say. Empty if none must.
    pub(super) is_exempt: Vec<bool>,
}

impl PageFilter {
    /// Derives the conditions of `expr`.
    pub(crate) fn of(expr: &LogExpr) -> Self {
        let equal = expr.matchers.iter().filter(|matcher| matcher.op() == MatchOp::Eq && !matcher.matches_empty());
        let required = required_values(expr);
        let filters_values = !required.is_empty();
        let values = required.into_iter().chain(equal).take(VALUES_MAX).cloned().collect();
        let tests = expr.matchers.iter().map(|matcher| {
            let owned = matcher.clone();
            RowTest::new(matcher.name(), move |value| owned.matches_bytes(value))
        });
        let search = SearchCondition::of(expr).map(Arc::new);
        Self { conditions: LineConditions::of(expr), values, tests: tests.collect(), filters_values, search }
    }

    /// Returns whether the stages of the query may exclude pages.
    pub(super) fn is_search(&self) -> bool {
        self.filters_values || self.search.is_some() || self.conditions.given(&|_| false) != LineCondition::Always
    }

    /// Prunes pages with the index alone, and plans the reads of the text filters.
    pub(super) fn plan(&self, index: &SectionIndex, is_selected: &StreamSet, read: ReadPlan) -> Planned {
        let planned = read.pages.len();
        let planned_bytes = read.pages.iter().map(PageRead::bytes).sum();
        let condition = Arc::new(self.condition(index, is_selected, &read.pages));
        let metadata = self.metadata(index, is_selected);
        let mut pages = read.pages;
        pages.retain(|read| {
            let page = &index.pages()[read.page as usize];
            metadata.iter().all(|(key, value)| index.may_hold(page, key, value.as_bytes()))
        });
        if !index.streams().demoted().is_empty() {
            pages.iter_mut().for_each(|page| page.select_rows(&self.tests));
        }
        // A few pages with a field's name in their metadata must not keep the others from being searched for its value.
        let mut searched = LineCondition::clone(&condition);
        let mut is_exempt = Vec::new();
        if searched == LineCondition::Always && metadata.is_empty() {
            searched = self.condition(index, is_selected, &[]);
        }
        if searched != *condition {
            is_exempt.extend(pages.chunks(1).map(|page| self.condition(index, is_selected, page) != searched));
        }
        let may_skip = is_exempt.is_empty() || is_exempt.contains(&false);
        let filters = if may_skip { FilterPlan::with_values(index, &searched, &metadata, &pages) } else { None };
        let skipped = Skipped {
            by_time: read.skipped_by_time,
            by_labels: read.skipped_by_labels,
            by_statistics: planned - pages.len(),
            by_text: 0,
        };
        Planned { pages, condition, planned_bytes, skipped, filters, is_exempt }
    }

    /// Returns the metadata keys and values that matching rows of a section must have.
    fn metadata(&self, index: &SectionIndex, is_selected: &StreamSet) -> Vec<(&str, &str)> {
        let values = self.values.iter().map(|value| (value.name(), value.value()));
        // If an ordinary stream label has the same name, rows can match without the metadata.
        values.filter(|(name, _)| !is_stream_label(index, is_selected, name)).collect()
    }

    /// Returns the line condition for `pages`. Labels that their streams or metadata have need not come from the line.
    fn condition(&self, index: &SectionIndex, is_selected: &StreamSet, pages: &[PageRead]) -> LineCondition {
        self.conditions.given_lines(index.is_verbatim(), &|name| {
            has_label(index, is_selected, name) || has_metadata(index, pages, name)
        })
    }
}

fn has_label(index: &SectionIndex, is_selected: &StreamSet, name: &str) -> bool {
    contains(index.streams().names(), name) && index.streams().of(is_selected).any(|stream| stream.has(name))
}

fn has_metadata(index: &SectionIndex, pages: &[PageRead], name: &str) -> bool {
    let Some(key) = index.metadata_keys().iter().position(|key| **key == *name) else { return false };
    let mut chunks = pages.iter().flat_map(|read| &index.pages()[read.page as usize].chunks);
    chunks.any(|chunk| chunk.column == Column::Metadata(key as u32))
}

/// Returns whether a selected stream may have `name` as a label that is not demoted.
fn is_stream_label(index: &SectionIndex, is_selected: &StreamSet, name: &str) -> bool {
    if !contains(index.streams().demoted(), name) {
        return contains(index.streams().names(), name);
    }
    index.streams().of(is_selected).any(|stream| stream.has(name) && !stream.is_demoted(name))
}

fn contains(names: &[Arc<str>], name: &str) -> bool {
    names.iter().any(|other| **other == *name)
}
