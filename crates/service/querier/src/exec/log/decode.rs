//! Concurrent fetching and decoding of a log query's pages that have no duplicates.

use std::sync::Arc;

use skald_model::{LineCondition, Rows};
use skald_segment::PageRead;

use super::{
    columns::{Candidates, ColumnFilter},
    query::Query,
};
use crate::{
    attempt::count,
    counters::{Timer, add},
    cpu::on_thread,
    error::Failure,
    exec::{fields::count_selected, takes_every_row},
    source::FetchedPage,
    time_spans::Span,
};

/// Rows decoded from a batch of pages.
#[derive(Default)]
pub(super) struct Decoded {
    pub(super) rows: Vec<Rows>,
    pub(super) candidates: Vec<Candidates>,
}

impl Query {
    /// Fetches and decodes a batch of pages.
    pub(super) async fn decode(
        self: &Arc<Self>,
        object: &str,
        pages: Vec<(Span, PageRead)>,
        condition: Arc<LineCondition>,
    ) -> Result<Decoded, Failure> {
        let attempt = &self.attempt;
        let ranges: Vec<_> = pages.iter().flat_map(|(_, page)| page.ranges.iter().cloned()).collect();
        let fetching = Timer::start(&attempt.counters.times.fetch);
        let mut fetched = attempt.fetcher.pages(&attempt.counters, &attempt.tenant, object, &ranges).await?.into_iter();
        drop(fetching);
        let query = self.clone();
        on_thread(&attempt.workers, move |time_slice| {
            let mut decoded = Decoded::default();
            for (span, page) in pages {
                time_slice.check()?;
                let page = FetchedPage::take(page, &mut fetched, &condition);
                if !query.horizon.excludes(span) {
                    query.decode_page(page, &mut decoded)?;
                }
            }
            decoded.rows.retain(|rows| !rows.is_empty());
            Ok(decoded)
        })
        .await
    }

    fn decode_page(&self, mut page: FetchedPage, decoded: &mut Decoded) -> Result<(), Failure> {
        let _timer = Timer::start(&self.attempt.counters.times.decode);
        page.page.narrow(&self.horizon.visible());
        let Some(mut selection) = page.page.select(&page.fetched)? else {
            decoded.rows.push(self.decode_text(page)?);
            return Ok(());
        };
        add(&self.attempt.counters.pages_read, 1);
        count_selected(&self.attempt, &page.page, &selection)?;
        let is_deferred = self.filter.is_some() && self.may_bound_early;
        if !is_deferred || !self.filter.as_ref().is_some_and(ColumnFilter::passes_all) {
            let mut columns = page.page.reopen(&page.fetched, selection)?;
            match &self.filter {
                Some(filter) => filter.select(&mut columns, &page.condition)?,
                None => columns.search(&page.condition)?,
            }
            if !is_deferred {
                decoded.rows.push(columns.rows()?);
                return Ok(());
            }
            selection = columns.selection;
        }
        if !selection.is_empty() {
            self.horizon.observe(selection.timestamps());
            decoded.candidates.push(Candidates { page, selection });
        }
        Ok(())
    }

    fn decode_text(&self, FetchedPage { mut page, fetched, condition }: FetchedPage) -> Result<Rows, Failure> {
        if self.may_bound_early && takes_every_row(&self.expr) {
            let timestamps = page.timestamps(&fetched)?;
            self.horizon.observe(&timestamps);
            if !timestamps.into_iter().any(|timestamp| self.horizon.includes(timestamp)) {
                return Ok(Rows::default());
            }
            page.narrow(&self.horizon.visible());
        }
        add(&self.attempt.counters.pages_read, 1);
        let Some(rows) = page.decode_matching(&fetched, &condition)? else {
            let (rows, bytes) = page.size();
            count(&self.attempt.counters, &self.attempt.limits, rows, bytes, 0)?;
            return Ok(Rows::default());
        };
        self.count(&rows)?;
        Ok(rows)
    }
}
