//! Exports: all lines of a log query, read in large pages and encoded in small pieces.
//!
//! A stored page of many streams spans its whole window, so every page of an export decodes all of them again. A page
//! therefore takes as many lines as memory allows.
//!
//! # Reading path
//!
//! 1. [`crate::log_query::export`]: `next_piece()` encodes some lines, and `read()` gets the next page of them.
//! 2. [`crate::log_query::lines`]: `read_lines()` applies a ranking or `context`, also for ordinary queries.
//! 3. [`crate::log_query::cursor`]: `read_page()` runs a log query, or a pick task if the lines of one timestamp exceed
//!    a page.
//! 4. `crates/core/logql-engine/src/eval/pick.rs`: `push()` keeps the best rows of a querier's scan.

mod columns;
mod format;
mod series;
mod sizing;
mod table;
mod unsent;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use skald_limits::ByteSize;
use skald_logql_engine::LogEntries;
use skald_model::TimeSet;

pub(crate) use format::Format;
pub(crate) use series::SeriesTable;
pub(crate) use table::Syntax;

use super::{
    cursor::{Cursor, Page},
    lines::{LinesQuery, read_lines},
};
use crate::{
    dispatch::{Dispatcher, check_size},
    error::QueryError,
    request::{RangeRequest, RequestContext, inspect, tenant_budget},
};
use sizing::{SAMPLE_LINES, Sizing};
use unsent::Unsent;

/// Lines may be longer than those before them. A page that exceeds its planned size by this factor is given up, before
/// it takes the memory of other queries.
const EXCESS_MAX: u64 = 4;

/// Time for evicted queries to release their memory. Without it, all smaller pages would fail within the same shortage.
const BUSY_DELAY: Duration = Duration::from_millis(100);

/// A running export.
pub(crate) struct Export {
    dispatcher: Arc<Dispatcher>,
    request: RequestContext,
    /// Its limit is the number of matches that may still be read.
    query: LinesQuery,
    pub(crate) format: Format,
    /// The first line that has not been read.
    cursor: Cursor,
    sizing: Sizing,
    unsent: Option<Unsent>,
    /// The warnings in the header of the response, once the first page is read.
    announced: Option<Vec<String>>,
}

impl Export {
    /// Checks the size of the whole export. Pages are exempt from the read limit, since they read some lines twice.
    pub(crate) async fn start(
        dispatcher: Arc<Dispatcher>,
        mut request: RequestContext,
        mut query: LinesQuery,
        format: Format,
    ) -> Result<Self, QueryError> {
        let RangeRequest { start_ns, end_ns, direction, .. } = query.range;
        check_size(&dispatcher, &request, vec![inspect::log_selection(&query.expr, start_ns, end_ns)]).await?;
        Arc::make_mut(&mut request.limits).max_query_bytes_read = ByteSize(0);
        // Rankings and `context` need the labels of their lines.
        if let (Format::Table(columns, ..), None) = (&format, &query.stage) {
            query.range.columns = columns.for_queriers();
        }
        let (cursor, sizing) = (Cursor::first(direction), Sizing::new(&query));
        Ok(Self { dispatcher, request, query, format, cursor, sizing, unsent: None, announced: None })
    }

    /// Returns the next piece of text, which may be empty, or `None` at the end.
    pub(crate) async fn next_piece(&mut self) -> Result<Option<Vec<u8>>, QueryError> {
        if self.unsent.is_none() {
            let Some(rest) = self.cursor.rest(&self.query.range).filter(|rest| rest.limit > 0) else { return Ok(None) };
            self.read(rest).await?;
        }
        let Some(mut unsent) = self.unsent.take() else { return Ok(Some(Vec::new())) };
        let format = self.format.clone();
        let (text, unsent) = self.dispatcher.work(move || Ok((unsent.encode_piece(&format), unsent))).await?;
        self.unsent = Some(unsent).filter(|unsent| unsent.lines() > 0);
        if let Some(share) = self.request.memory.share() {
            // The two pieces before it may still be on their way to the client.
            share.force_hold(3 * text.len() as u64);
        }
        Ok(Some(text))
    }

    /// Waits until the process needs the memory of the lines that are not sent yet, and drops them. They are read again
    /// in smaller pages. So a slow client keeps neither pushes nor queries out.
    pub(crate) async fn give_way(&mut self) {
        let Some(unsent) = &self.unsent else { return std::future::pending().await };
        let next = unsent.evicted().await;
        self.cursor = Cursor::at(next.0);
        self.query.range.limit += unsent.lines();
        self.unsent = None;
    }

    /// Reads a page from the start of `rest`, or prepares another attempt. Each page has its own timeout.
    async fn read(&mut self, rest: RangeRequest) -> Result<(), QueryError> {
        let (limits, memory) = (&self.request.limits, &self.request.process_memory);
        let (timeout, page_bytes) = (limits.query_timeout, sizing::page_bytes(limits, memory.free()));
        let is_ranked = self.query.is_ranked();
        let part = if is_ranked { rest } else { self.sizing.next_part(rest, page_bytes) };
        let bytes_max = (!is_ranked && part.limit > SAMPLE_LINES).then_some(EXCESS_MAX * page_bytes);
        let request = RequestContext {
            deadline: Instant::now() + timeout.duration(),
            memory: tenant_budget(memory, &self.request.scope, bytes_max.unwrap_or(u64::MAX)),
            task_memory_max: bytes_max.unwrap_or(0),
            ..self.request.clone()
        };
        let result = tokio::time::timeout(timeout.duration(), self.read_part(&request, &part)).await;
        let (mut page, mut matches) = match result.unwrap_or_else(|_| Err(QueryError::timed_out())) {
            Ok(read) => read,
            Err(error) if !is_ranked && self.sizing.shrink(&part, &error) => {
                if error.status == 429 {
                    tokio::time::sleep(BUSY_DELAY).await;
                }
                return Ok(());
            }
            Err(error) => return Err(error.after(timeout)),
        };
        self.check_warnings()?;
        // The response may begin with this page, even if the scheduler has given the query no place for it.
        self.request.ticket.iter().for_each(|ticket| ticket.begin());
        // No cursor can divide equal lines, so a page exceeds its limit if it has too little room for them.
        if matches > part.limit {
            if part.limit < self.query.range.limit {
                self.sizing.insist_on(2 * part.limit);
                return Ok(());
            }
            matches = part.limit;
            if let (Some(last), None) = (page.parts.last_mut(), &self.query.stage) {
                last.truncate(matches as usize);
            }
        }
        let was_sample = self.sizing.is_sampling();
        self.sizing.learn(&part, &page, matches);
        // The short sample must not divide a timestamp whose lines fit into a full page.
        if was_sample && matches > 0 && page.next.is_some_and(Cursor::splits_instant) {
            return Ok(());
        }
        self.query.range.limit -= matches;
        self.cursor = page.next.unwrap_or_else(|| Cursor::after(&part));
        // Only the lines of a plain query can be read again from any timestamp.
        self.unsent = Some(Unsent::new(page.parts, request.memory, self.query.stage.is_none()));
        Ok(())
    }

    /// Returns the lines of `part` and the number of matches among them. Only these lines stay charged to `request`.
    async fn read_part(&self, request: &RequestContext, part: &RangeRequest) -> Result<(Page, u64), QueryError> {
        let (page, matches) = read_lines(&self.dispatcher, request, &self.query, part, Some(self.cursor)).await?;
        request.release_since(0, page.parts.iter().map(LogEntries::bytes).sum())?;
        Ok((page, matches))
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
}
