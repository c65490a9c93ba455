//! Exports: all lines of a log query, read and encoded page by page.
//!
//! # Reading path
//!
//! 1. [`crate::log_query::export`]: `next_page()` chooses the size of a page, and encodes it.
//! 2. [`crate::log_query::lines`]: `read_lines()` applies a ranking or `context`, also for ordinary queries.
//! 3. [`crate::log_query::cursor`]: `read_page()` runs a log query, or a pick task if the lines of one timestamp exceed
//!    a page.
//! 4. `crates/core/logql-engine/src/eval/pick.rs`: `push()` keeps the best rows of a querier's scan.

mod columns;
mod format;

use std::{sync::Arc, time::Instant};

use skald_limits::ByteSize;
use skald_logql_engine::LogEntries;
use skald_model::{Direction, TimeSet};

pub(crate) use format::Format;

use super::{
    cursor::Cursor,
    lines::{LinesQuery, read_lines},
};
use crate::{
    dispatch::{Dispatcher, check_size, split::DAY_NS},
    error::QueryError,
    request::{RangeRequest, RequestContext, inspect},
};

/// Target size of a page, and the limits on its lines. The first is short, because the size of lines is still unknown.
const PAGE_BYTES: u64 = 4 << 20;
const FIRST_PAGE_LINES: u64 = 100;
const PAGE_LINES_MAX: u64 = 9_000;

/// Limits on the time range in which one page is searched. It follows the density of the lines, because a query with a
/// filter plans its whole range, and would do so again for each page. It exceeds the upper limit only
/// while the selected streams have no lines at all.
const WINDOW_NS_MIN: i64 = 60_000_000_000;
const WINDOW_NS_MAX: i64 = DAY_NS;
const FIRST_WINDOW_NS: i64 = DAY_NS / 24;

/// A running export.
pub(crate) struct Export {
    dispatcher: Arc<Dispatcher>,
    request: RequestContext,
    /// Its limit is the number of matches that may still be sent.
    query: LinesQuery,
    pub(crate) format: Format,
    cursor: Cursor,
    is_first_page: bool,
    /// The warnings in the header of the response, once the first page is read.
    announced: Option<Vec<String>>,
    page_lines: u64,
    window_ns: i64,
}

impl Export {
    /// Checks the size of the whole export. Pages are exempt from the read limit, since they read some lines twice.
    pub(crate) async fn start(
        dispatcher: Arc<Dispatcher>,
        mut request: RequestContext,
        query: LinesQuery,
        format: Format,
    ) -> Result<Self, QueryError> {
        let RangeRequest { start_ns, end_ns, direction, .. } = query.range;
        check_size(&dispatcher, &request, vec![inspect::log_selection(&query.expr, start_ns, end_ns)]).await?;
        Arc::make_mut(&mut request.limits).max_query_bytes_read = ByteSize(0);
        let cursor = Cursor::first(direction);
        Ok(Self {
            dispatcher,
            request,
            query,
            format,
            cursor,
            is_first_page: true,
            announced: None,
            page_lines: FIRST_PAGE_LINES,
            window_ns: FIRST_WINDOW_NS,
        })
    }

    /// Returns the text of the next page, which may be empty, or `None` at the end. Each page has its own timeout.
    pub(crate) async fn next_page(&mut self) -> Result<Option<Vec<u8>>, QueryError> {
        let Some(part) = self.next_part() else { return Ok(None) };
        let timeout = self.request.limits.query_timeout;
        self.request.deadline = Instant::now() + timeout.duration();
        let reading = read_lines(&self.dispatcher, &self.request, &self.query, &part, Some(self.cursor));
        let result = tokio::time::timeout(timeout.duration(), reading).await;
        let result = result.unwrap_or_else(|_| Err(QueryError::timed_out()));
        if result.as_ref().is_err_and(|error| self.shrink_after(error)) {
            self.request.release_since(0, 0)?;
            return Ok(Some(Vec::new()));
        }
        let (page, matches) = result.map_err(|error| error.after(timeout))?;
        self.check_warnings()?;
        let (next, cost) = (page.next, &page.stats.tasks);
        let is_void = matches == 0 && next.is_none() && cost.rows + cost.pages_read + cost.pages_skipped == 0;
        self.request.memory.charge(2 * page.parts.iter().map(LogEntries::bytes).sum::<usize>())?;
        let format = self.format.clone();
        let text = self.dispatcher.work(move || Ok(format.encode(&page.parts))).await?;
        // The two pages before it may still be on their way to the client.
        self.request.release_since(0, 3 * text.len())?;
        if let Some(fitting) = (PAGE_BYTES * matches).checked_div(text.len() as u64) {
            self.page_lines = fitting.clamp(1, PAGE_LINES_MAX);
            // The short first page must not divide a timestamp whose lines fit into a full one.
            if std::mem::take(&mut self.is_first_page) && next.is_some_and(Cursor::splits_instant) {
                return Ok(Some(Vec::new()));
            }
        }
        self.query.range.limit -= matches;
        self.cursor = next.unwrap_or_else(|| Cursor::after(&part));
        let window_ns = if next.is_some() { self.window_ns / 2 } else { self.window_ns.saturating_mul(8) };
        self.window_ns = if is_void { window_ns } else { window_ns.clamp(WINDOW_NS_MIN, WINDOW_NS_MAX) };
        Ok(Some(text))
    }

    /// Fails if lines have gone missing since the first page, because only the header can warn of that.
    fn check_warnings(&mut self) -> Result<(), QueryError> {
        self.request.omissions.cover(&TimeSet::from(self.query.range.times()));
        let warnings = self.request.omissions.warnings();
        let announced = self.announced.get_or_insert_with(|| warnings.clone());
        match warnings.into_iter().find(|warning| !announced.contains(warning)) {
            Some(warning) => Err(QueryError::internal(warning)),
            None => Ok(()),
        }
    }

    /// Returns whether the times that may lack lines are known. They come with a page that has been read.
    pub(crate) fn knows_omissions(&self) -> bool {
        self.announced.is_some()
    }

    /// Returns whether to try again with a smaller page, because lines may suddenly be longer or denser.
    fn shrink_after(&mut self, error: &QueryError) -> bool {
        let may_help = self.page_lines > FIRST_PAGE_LINES || (error.status == 504 && self.window_ns > WINDOW_NS_MIN);
        self.page_lines = self.page_lines.min(FIRST_PAGE_LINES);
        self.window_ns = WINDOW_NS_MIN;
        may_help
    }

    fn next_part(&self) -> Option<RangeRequest> {
        let mut part = self.cursor.rest(&self.query.range).filter(|rest| rest.limit > 0)?;
        if self.query.is_ranked() {
            return Some(part);
        }
        part.limit = part.limit.min(self.page_lines);
        match part.direction {
            Direction::Forward => part.end_ns = part.end_ns.min(part.start_ns.saturating_add(self.window_ns)),
            Direction::Backward => part.start_ns = part.start_ns.max(part.end_ns.saturating_sub(self.window_ns)),
        }
        Some(part)
    }
}
