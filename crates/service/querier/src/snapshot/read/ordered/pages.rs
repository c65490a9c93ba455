//! The pages without duplicates that an ordered read has yet to fetch.

use std::{borrow::Borrow, collections::VecDeque, sync::Arc};

use skald_model::{LineCondition, Stretch, common, hull};
use skald_segment::{PageRead, Selection};

use crate::snapshot::{choose::prune::SectionPages, open::section::Section};

/// A page, and what the sieve has found out about it.
pub(super) struct PlannedPage {
    pub(super) page: PageRead,
    /// The times of its rows that may be in the result.
    pub(super) span: Stretch,
    /// The rows that pass the query's filters, if they are known. They may include rows outside the range.
    pub(super) matching: Option<Selection>,
    /// Whether the horizon has seen its timestamps.
    pub(super) is_observed: bool,
}

impl Borrow<PageRead> for PlannedPage {
    fn borrow(&self) -> &PageRead {
        &self.page
    }
}

/// Some pages of one section.
pub(super) struct PlannedPages {
    pub(super) section: Arc<Section>,
    pub(super) pages: Vec<PlannedPage>,
    /// Condition that every matching line meets.
    pub(super) condition: Arc<LineCondition>,
    /// Whether some of their rows may be hidden.
    pub(super) asks_rows: bool,
}

impl PlannedPages {
    /// Takes the times of `pruned` within `span`.
    pub(super) fn new(pruned: SectionPages, span: Stretch) -> Self {
        let SectionPages { section, pages, condition, asks_rows, .. } = pruned;
        let pages = pages.into_iter().map(|page| {
            let (first, last) = page.span;
            PlannedPage { span: common((first, last.next()), span), page, matching: None, is_observed: false }
        });
        Self { section, pages: pages.collect(), condition, asks_rows }
    }

    /// Returns the times of all pages.
    pub(super) fn span(&self) -> Stretch {
        hull(self.pages.iter().map(|page| page.span))
    }

    /// Removes and returns the pages for which `test` is true.
    pub(super) fn extract(&mut self, mut test: impl FnMut(&PlannedPage) -> bool) -> Self {
        let pages = self.pages.extract_if(.., |page| test(page)).collect();
        self.with(pages)
    }

    /// Divides the pages into the batches that `next` takes.
    pub(super) fn batches(mut self, next: fn(&mut VecDeque<PlannedPage>) -> Option<Vec<PlannedPage>>) -> Vec<Self> {
        let mut pages = VecDeque::from(std::mem::take(&mut self.pages));
        std::iter::from_fn(|| next(&mut pages)).map(|batch| self.with(batch)).collect()
    }

    fn with(&self, pages: Vec<PlannedPage>) -> Self {
        Self { section: self.section.clone(), pages, condition: self.condition.clone(), asks_rows: self.asks_rows }
    }
}
