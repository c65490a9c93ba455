//! The operations that a scan runs on its pages.
//!
//! If the query reads fields, it asks for their groups. If it needs whole lines, it first asks a large read for the matches of
//! its line filters, and fetches the lines only where there is one. Columns then decide its filters on fields, so that only
//! the passing lines are restored. A list of values asks for the distinct rows.

use std::sync::Arc;

use skald_model::{LineCondition, Rows, coverage::Mark};
use skald_segment::{DistinctRows, Grouped, Groups, Lines, Matches, Matching, PageGroups, Precision, Reply};

use super::request::ScanRequest;
use crate::{
    cost::{Timer, add},
    error::Failure,
    snapshot::{
        choose::prune::SectionPages,
        delivery::{Answering, Batch, Consumer, Outlet},
        fetch::{Next, Page, Reading},
        open::context::ReadContext,
        read::column_filter::{ColumnFilter, Tested},
    },
};

/// Number of selectors whose groups of a page are in memory together.
const SELECTORS_AT_ONCE: usize = 8;

impl ScanRequest {
    /// Returns the pages of `sections`, of which those are fetched whole that no operation would make cheaper.
    pub(super) fn pages(&self, context: &ReadContext, sections: Vec<SectionPages>) -> Vec<Page> {
        let mut pages: Vec<Page> = sections.into_iter().flat_map(|section| section.into_pages(|_| ())).collect();
        if !context.attempt.storage.trusts_plans {
            return pages;
        }
        let bytes = pages.iter().map(|page| page.plan().bytes()).sum();
        let is_late = context.attempt.storage.fetcher.thresholds.store.materialises_late(bytes);
        let reads_paths = self.reads_paths();
        for page in &mut pages {
            let plan = page.plan();
            page.is_whole = match (self.is_grouped(page), plan.has_columns()) {
                _ if self.keys_in_dictionary(page).is_some() => false,
                (true, _) if plan.is_decided_by_hits() => false,
                (true, true) if plan.has_path_index() && reads_paths => false,
                // A head in the index names its columns without a round trip.
                (true, true) => !is_late && plan.has_description_apart(),
                (true, false) => self.need.needs_lines,
                (false, true) => !is_late || *page.source.condition == LineCondition::Always,
                (false, false) => true,
            };
        }
        if is_late && pages.iter().any(|page| !page.is_whole && page.plan().has_columns()) {
            add(&context.attempt.cost.late_reads.scans, 1);
        }
        pages
    }

    /// Returns the keys of a list of values, if the dictionary of `page` has the answer and none of its rows is hidden.
    fn keys_in_dictionary(&self, page: &Page) -> Option<&[Arc<str>]> {
        self.listed_keys().filter(|keys| !page.source.asks_rows && page.plan().has_dictionary_for(keys))
    }

    fn is_grouped(&self, page: &Page) -> bool {
        self.fields.is_some() && !page.source.asks_rows
    }

    fn precision(&self) -> Precision {
        if self.need.takes_minutes { Precision::Minute } else { Precision::Exact }
    }

    /// Restores the lines of a fetched page, apart from those that its columns show to fail the query's filters.
    fn passing_lines(&self, context: &ReadContext, page: &mut Page) -> Result<Matching, Failure> {
        let reads_lines = self.fields.is_none() && self.need.needs_lines && !self.need.only_lengths;
        if !reads_lines || !page.plan().has_columns() {
            return page.lines();
        }
        let compile = || context.scope.pushed_down().and_then(ColumnFilter::of).filter(ColumnFilter::tests_fields);
        let Some(filter) = self.filter.get_or_init(compile) else { return page.lines() };
        let tested = filter.test(&mut page.reader, &page.source.condition, Precision::Exact)?;
        let Reply::Answer(Tested { searched, passing, .. }) = tested else { return page.lines() };
        let ((page_rows, page_bytes), omitted_rows) = (page.plan().size(), (searched - passing.len()) as u64);
        let mut matching = Matching {
            rows: Rows::default(),
            omitted_rows,
            omitted_bytes: page_bytes * omitted_rows / page_rows.max(1),
        };
        if !passing.is_empty() {
            matching.rows = page.reader.answer(&mut Lines { among: Some(&passing), ..Lines::all() })?.rows;
        }
        add(&context.attempt.cost.rows_from_columns, omitted_rows);
        Ok(matching)
    }

    /// Groups a fetched page for some selectors, from position `first` on.
    fn groups(&self, page: &mut Page, first: usize) -> Result<Grouped, Failure> {
        self.with_readers(|readers| {
            let end = readers.len().min(first + SELECTORS_AT_ONCE);
            let (condition, precision) = (&page.source.condition, self.precision());
            page.reader.answer(&mut Groups { condition, readers: &mut readers[first..end], precision })
        })
    }
}

impl Reading<()> for ScanRequest {
    fn ask(&self, context: &ReadContext, page: &mut Page) -> Result<Next, Failure> {
        if let Some(keys) = self.keys_in_dictionary(page) {
            return Ok(Next::keep_after(page.reader.missing_ranges(&mut DistinctRows { keys })?));
        }
        let condition = &page.source.condition;
        if self.is_grouped(page) {
            let precision = self.precision();
            let missing =
                self.with_readers(|readers| page.reader.missing_ranges(&mut Groups { condition, readers, precision }))?;
            return Ok(Next::keep_after(missing));
        }
        match page.reader.ask(&mut Matches { condition, precision: Precision::Exact })? {
            Reply::Missing(missing) => Ok(Next::Fetch(missing)),
            Reply::Answer(found) if found.rows.is_empty() => {
                Mark::LateScan.hit();
                add(&context.attempt.cost.pages_read, 1);
                context.attempt.meter_share(page.plan(), found.searched as u64)?;
                Ok(Next::Drop)
            }
            Reply::Answer(_) => Ok(Next::keep_after(page.reader.missing_ranges(&mut Lines::all())?)),
        }
    }
}

impl<C: Consumer> Answering<(), C> for ScanRequest {
    type Answer = Grouped;

    fn answer(&self, context: &ReadContext, page: &mut Page) -> Result<Grouped, Failure> {
        if let Some(keys) = self.keys_in_dictionary(page) {
            let rows = page.reader.answer(&mut DistinctRows { keys })?;
            return Ok(Grouped::Rows(Matching { rows, ..Matching::default() }));
        }
        if self.is_grouped(page) { self.groups(page, 0) } else { self.passing_lines(context, page).map(Grouped::Rows) }
    }

    fn deliver(&self, mut page: Page, answer: Grouped, outlet: &mut Outlet<'_, C>) -> Result<(), Failure> {
        let attempt = &outlet.context.attempt;
        let PageGroups { searched, metadata_bytes, mut groups, has_used_path_index, .. } = match answer {
            Grouped::Groups(groups) => groups,
            // Like the examples of groups, these rows lack the lines and times that retention and delete requests test.
            Grouped::Rows(Matching { rows, .. }) if self.keys_in_dictionary(&page).is_some() => {
                let (selected, _) = page.plan().size();
                let bytes = page.plan().metadata_share(selected);
                attempt.meter(selected, bytes, bytes)?;
                add(&attempt.cost.rows_from_columns, selected - rows.len() as u64);
                return outlet.consumer.consume(Batch::Rows(rows), outlet.time_slice);
            }
            Grouped::Rows(matching) => return outlet.matching(matching),
        };
        match metadata_bytes {
            Some(bytes) => attempt.meter(searched as u64, bytes, bytes)?,
            None => attempt.meter_share(page.plan(), searched as u64)?,
        }
        add(&attempt.cost.pages_read_by_paths, has_used_path_index.into());
        let mut whole_rows = 0;
        for first in (0..self.fields.iter().flatten().count()).step_by(SELECTORS_AT_ONCE) {
            if first > 0 {
                outlet.time_slice.check()?;
                let _timer = Timer::start(&attempt.cost.times.decode);
                let Grouped::Groups(later) = self.groups(&mut page, first)? else { return Err(Batch::unrequested()) };
                groups = later.groups;
            }
            whole_rows = groups.iter().map(|groups| groups.whole_rows).fold(whole_rows, usize::max);
            outlet.consumer.consume(Batch::Groups { first, groups: std::mem::take(&mut groups) }, outlet.time_slice)?;
        }
        add(&attempt.cost.rows_from_columns, searched.saturating_sub(whole_rows) as u64);
        Ok(())
    }
}
