//! Pages of a log query whose rows have no copies: fetched and decoded side by side with other pages.

use std::sync::Arc;

use skald_model::{LineCondition, Rows};
use skald_segment::PageRead;

use super::{columns::Candidates, query::Query};
use crate::{
    attempt::count,
    counters::{Timer, add},
    cpu::on_thread,
    error::Failure,
    exec::{fields::count_selected, takes_every_row},
    source::FetchedPage,
    window::Span,
};

/// The rows of some pages.
#[derive(Default)]
pub(super) struct Decoded {
    pub(super) rows: Vec<Rows>,
    pub(super) candidates: Vec<Candidates>,
}

impl Query {
    /// The rows of pages that are fetched together.
    pub(super) async fn decode(
        self: &Arc<Self>,
        object: &str,
        pages: Vec<(Span, PageRead)>,
        condition: Arc<LineCondition>,
    ) -> Result<Decoded, Failure> {
        let a = &self.a;
        let ranges: Vec<_> = pages.iter().flat_map(|(_, page)| page.ranges.iter().cloned()).collect();
        let fetching = Timer::start(&a.counters.times.fetch);
        let mut fetched = a.fetcher.pages(&a.counters, &a.tenant, object, &ranges).await?.into_iter();
        drop(fetching);
        let query = self.clone();
        on_thread(&a.workers, move |turn| {
            let mut decoded = Decoded::default();
            for (span, page) in pages {
                turn.check()?;
                let page = FetchedPage::take(page, &mut fetched, &condition);
                if !query.horizon.hides(span) {
                    query.decode_page(page, &mut decoded)?;
                }
            }
            decoded.rows.retain(|rows| !rows.is_empty());
            Ok(decoded)
        })
        .await
    }

    fn decode_page(&self, mut page: FetchedPage, decoded: &mut Decoded) -> Result<(), Failure> {
        let _timer = Timer::start(&self.a.counters.times.decode);
        page.page.narrow(&self.horizon.visible());
        let Some(mut columns) = page.page.open(&page.fetched)? else {
            decoded.rows.push(self.decode_text(page)?);
            return Ok(());
        };
        add(&self.a.counters.pages_read, 1);
        count_selected(&self.a, &page.page, &columns)?;
        match &self.filter {
            Some(filter) => filter.select(&mut columns, &page.condition)?,
            None => columns.search(&page.condition)?,
        }
        if self.filter.is_none() || !self.may_promise {
            decoded.rows.push(columns.rows()?);
        } else if !columns.selection.is_empty() {
            let selection = columns.selection;
            self.horizon.promise(selection.timestamps());
            decoded.candidates.push(Candidates { page, selection });
        }
        Ok(())
    }

    fn decode_text(&self, FetchedPage { mut page, fetched, condition }: FetchedPage) -> Result<Rows, Failure> {
        if self.may_promise && takes_every_row(&self.expr) {
            let timestamps = page.timestamps(&fetched)?;
            self.horizon.promise(&timestamps);
            if !timestamps.into_iter().any(|timestamp| self.horizon.shows(timestamp)) {
                return Ok(Rows::default());
            }
            page.narrow(&self.horizon.visible());
        }
        add(&self.a.counters.pages_read, 1);
        let Some(rows) = page.decode_matching(&fetched, &condition)? else {
            let (rows, bytes) = page.size();
            count(&self.a.counters, &self.a.limits, rows, bytes, 0)?;
            return Ok(Rows::default());
        };
        self.count(&rows)?;
        Ok(rows)
    }
}
