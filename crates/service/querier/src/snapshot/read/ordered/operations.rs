//! The operations of a log query on pages without duplicates. The query first finds the matching rows, and then reads lines.
//!
//! The *horizon* is the cutoff time of a top-N query. For example, once a query for the newest 100 lines knows 100 matches
//! from 12:00 on, no row before 12:00 can enter the result. The timestamps of matching rows move the horizon, and lines are
//! restored only for the rows that end up within the horizon.

use skald_logql_engine::eval::Table;
use skald_model::{LineCondition, Rows, TimeRange};
use skald_segment::{Lines, Matches, MatchingRows, Precision, Reply};

use super::OrderedRead;
use crate::{
    cost::{RowPath, add},
    error::Failure,
    snapshot::{
        delivery::{Answering, Batch, Consumer, Outlet},
        fetch::Page,
        open::{context::ReadContext, ingester_query::Content},
        read::column_filter::Tested,
    },
};

/// All that is known of the rows of a page.
pub(super) struct Candidates {
    /// The time range of the rows that may be in the result.
    pub(super) span: TimeRange,
    /// The rows that may pass the query's filters, or `None` before the test. Some of these rows may lie outside the range.
    pub(super) tested: Option<Tested>,
    /// Whether the timestamps of the passing rows have already moved the horizon.
    pub(super) is_observed: bool,
}

/// The rows of a page that may enter the result.
pub(super) enum Found {
    Nothing,
    Rows(Rows),
    Table(Table),
}

impl OrderedRead {
    /// Returns whether [`OrderedRead::test`] can skip rows of `page` before lines are decoded: by filtering on columns, or, if
    /// every row matches, by moving the horizon.
    pub(super) fn can_test(&self, page: &Page<Candidates>) -> bool {
        let filters = self.request.filter.is_some() || *page.source.condition != LineCondition::Always;
        if self.passes_all() { self.is_exact(page) } else { filters && page.plan().has_columns() }
    }

    /// Returns whether the rows that pass [`OrderedRead::test`] all enter the result, and so may move the horizon.
    pub(super) fn is_exact(&self, page: &Page<Candidates>) -> bool {
        (self.passes_all() || self.request.filter.is_some()) && self.may_bound_early(page.source.asks_rows)
    }

    /// Finds the rows of `page` that may match, without restoring any line.
    pub(super) fn test(&self, page: &mut Page<Candidates>, precision: Precision) -> Result<Reply<Tested>, Failure> {
        let passes_all = self.passes_all();
        let condition = if passes_all { &LineCondition::Always } else { &*page.source.condition };
        if !passes_all && let Some(filter) = self.request.filter.as_ref() {
            return filter.test(&mut page.reader, condition, precision);
        }
        Ok(page.reader.ask(&mut Matches { condition, precision })?.map(|MatchingRows { searched, rows }| Tested {
            searched,
            whole_rows: if passes_all { 0 } else { rows.len() },
            passing: rows,
        }))
    }

    /// Returns the rows that may match and are within the horizon. All bytes of `page` must have been fetched.
    fn candidates(&self, page: &mut Page<Candidates>) -> Result<Tested, Failure> {
        let mut tested = match &page.state.tested {
            Some(known) => {
                let all = page
                    .reader
                    .answer(&mut Matches { condition: &LineCondition::Always, precision: Precision::Exact })?;
                Tested {
                    searched: all.searched,
                    passing: all.rows.intersection(&known.passing),
                    whole_rows: known.whole_rows,
                }
            }
            None => match self.test(page, Precision::Exact)? {
                Reply::Answer(tested) => tested,
                Reply::Missing(_) => return Err(Failure::internal("a page that was fetched whole lacks bytes")),
            },
        };
        let horizon = &self.request.horizon;
        if self.is_exact(page) && !std::mem::replace(&mut page.state.is_observed, true) {
            horizon.observe(tested.passing.timestamps());
        }
        tested.passing.retain(|_, timestamp| horizon.includes(timestamp));
        Ok(tested)
    }
}

impl<C: Consumer> Answering<Candidates, C> for OrderedRead {
    type Answer = Found;

    fn answer(&self, ReadContext { attempt, .. }: &ReadContext, page: &mut Page<Candidates>) -> Result<Found, Failure> {
        let (horizon, cost) = (&self.request.horizon, &attempt.cost);
        if horizon.excludes(page.state.span) {
            return Ok(Found::Nothing);
        }
        page.source.section.record_rows(cost, RowPath::Unmerged, page.plan().size().0);
        page.reader.narrow(&horizon.times());
        if page.plan().has_columns() {
            let Tested { searched, passing, whole_rows } = self.candidates(page)?;
            add(&cost.pages_read, 1);
            add(&cost.rows_from_columns, searched.saturating_sub(whole_rows) as u64);
            attempt.meter_share(page.plan(), searched as u64)?;
            if passing.is_empty() {
                return Ok(Found::Nothing);
            }
            if let Some(table) = &self.request.table
                && !page.source.asks_rows
                && let Some(table) = table.read(page, &passing)?
            {
                return Ok(Found::Table(table));
            }
            return Ok(Found::Rows(page.reader.answer(&mut Lines { among: Some(&passing), ..Lines::all() })?.rows));
        }
        // If every row matches, the timestamps alone may show that the text need not be decompressed.
        if self.can_test(page) {
            if self.candidates(page)?.passing.is_empty() {
                return Ok(Found::Nothing);
            }
            page.reader.narrow(&horizon.times());
        }
        add(&cost.pages_read, 1);
        let matching = page.lines()?;
        attempt.meter(matching.omitted_rows, matching.omitted_bytes, 0)?;
        attempt.meter_rows(&matching.rows)?;
        Ok(Found::Rows(matching.rows))
    }

    fn deliver(&self, _: Page<Candidates>, found: Found, outlet: &mut Outlet<'_, C>) -> Result<(), Failure> {
        match found {
            Found::Rows(rows) if !rows.is_empty() => outlet.metered_rows(rows, Content::Whole),
            Found::Table(table) => outlet.consumer.consume(Batch::Table(table), outlet.time_slice),
            Found::Rows(_) | Found::Nothing => Ok(()),
        }
    }
}
