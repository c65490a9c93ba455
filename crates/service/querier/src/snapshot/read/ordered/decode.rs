//! Concurrent fetching and decoding of a log query's pages that have no duplicates.

use std::sync::Arc;

use skald_model::Rows;
use skald_segment::Selection;

use super::{
    OrderedRead,
    columns::{Candidates, ColumnFilter},
    pages::{PlannedPage, PlannedPages},
};
use crate::{
    cost::{RowPath, Timer, add},
    cpu::Compute,
    error::Failure,
    snapshot::fetch::{FetchedPage, Lease, StepReader},
};

/// Rows decoded from a batch of pages.
#[derive(Default)]
pub(super) struct Decoded {
    pub(super) rows: Vec<Rows>,
    pub(super) candidates: Vec<Candidates>,
}

impl OrderedRead {
    /// Fetches and decodes a batch of pages.
    pub(super) async fn decode(
        self: &Arc<Self>,
        batch: PlannedPages,
        lease: &mut Lease,
        widens: bool,
    ) -> Result<Decoded, Failure> {
        let PlannedPages { section, mut pages, condition, asks_rows } = batch;
        pages.retain(|planned| !self.request.horizon.excludes(planned.span));
        let ranges: Vec<_> = pages.iter().flat_map(|planned| planned.page.ranges.iter().cloned()).collect();
        let mut reader = StepReader { context: &self.context, section: &section, lease, widens, gap_factor: 0 };
        let mut fetched = reader.fetch(&ranges).await?.into_iter();
        self.compute(move |read, time_slice| {
            let mut decoded = Decoded::default();
            for PlannedPage { page, span, matching, is_observed } in pages {
                time_slice.check()?;
                let page = FetchedPage::take(page, &mut fetched, &condition, asks_rows);
                if !read.request.horizon.excludes(span) {
                    section.record_rows(&read.context.attempt.cost, RowPath::Unmerged, page.page.size().0);
                    read.decode_page(page, matching, is_observed, &mut decoded)?;
                }
            }
            decoded.rows.retain(|rows| !rows.is_empty());
            Ok(decoded)
        })
        .await
    }

    /// See [`PlannedPage`] for `matching` and `is_observed`.
    fn decode_page(
        &self,
        mut page: FetchedPage,
        matching: Option<Selection>,
        is_observed: bool,
        decoded: &mut Decoded,
    ) -> Result<(), Failure> {
        let _timer = Timer::start(&self.context.attempt.cost.times.decode);
        page.page.narrow(&self.request.horizon.times());
        let Some(mut selection) = page.page.select(&page.fetched)? else {
            decoded.rows.push(self.decode_text(page, is_observed)?);
            return Ok(());
        };
        add(&self.context.attempt.cost.pages_read, 1);
        self.context.attempt.meter_selection(&page.page, &selection)?;
        // If the columns tell exactly which rows match, their lines can wait: later pages may displace them.
        let is_deferred = self.request.filter.is_some() && self.may_bound_early(page.asks_rows);
        let rows = selection.len();
        let rows_from_columns = &self.context.attempt.cost.rows_from_columns;
        if is_deferred && self.request.filter.as_ref().is_some_and(ColumnFilter::passes_all) {
            add(rows_from_columns, rows as u64);
        } else if let Some(matching) = matching.filter(|_| is_deferred) {
            add(rows_from_columns, rows as u64);
            selection = selection.intersection(&matching);
        } else {
            let mut columns = page.page.reopen(&page.fetched, selection)?;
            let whole_rows = match &self.request.filter {
                Some(filter) => filter.select(&mut columns, &page.condition)?,
                None => {
                    columns.search(&page.condition)?;
                    columns.selection.len()
                }
            };
            add(rows_from_columns, rows.saturating_sub(whole_rows) as u64);
            if !is_deferred {
                decoded.rows.push(columns.rows()?);
                return Ok(());
            }
            selection = columns.selection;
        }
        if !selection.is_empty() {
            if !is_observed {
                self.request.horizon.observe(selection.timestamps());
            }
            decoded.candidates.push(Candidates { page, selection });
        }
        Ok(())
    }

    fn decode_text(&self, page: FetchedPage, is_observed: bool) -> Result<Rows, Failure> {
        let may_bound_early = self.may_bound_early(page.asks_rows);
        let FetchedPage { mut page, fetched, condition, .. } = page;
        if may_bound_early && !is_observed && self.context.scope.takes_every_row() {
            // Every row matches, so the timestamps alone may show that the lines need not be decompressed.
            let timestamps = page.timestamps(&fetched)?;
            self.request.horizon.observe(&timestamps);
            if !self.request.horizon.includes_any(&timestamps) {
                return Ok(Rows::default());
            }
            page.narrow(&self.request.horizon.times());
        }
        add(&self.context.attempt.cost.pages_read, 1);
        let matching = page.decode_matching(&fetched, &condition)?;
        self.context.attempt.meter(matching.omitted_rows, matching.omitted_bytes, 0)?;
        self.context.attempt.meter_rows(&matching.rows)?;
        Ok(matching.rows)
    }
}
