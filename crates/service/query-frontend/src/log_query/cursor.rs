//! Pages of a log query that neither skip nor repeat lines.
//!
//! An ordinary query may cut anywhere among the lines of its last timestamp, so those are left to the next page. If they
//! alone exceed a page, their hashes divide them. Arrival numbers would not do, because a retry has another.

use std::{fmt, str::FromStr};

use skald_logql::{LogExpr, MatchOp, Matcher};
use skald_logql_engine::LogEntries;
use skald_model::{Direction, Pick, TimeSet, Timestamp, time_range_ns};
use skald_wire::task::{LogTask, PickTask};

use super::splits::{run_log_query, task_for};
use crate::{
    dispatch::Dispatcher,
    error::QueryError,
    merge::{Stats, log_entries},
    request::{RangeRequest, RequestContext, TENANT},
};

/// The position of the first line that has not been returned.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cursor {
    time_ns: i64,
    /// `None` for the first line of that time.
    within: Option<Within>,
}

/// A position among lines with equal timestamps.
#[derive(Clone, Copy, Debug)]
struct Within {
    /// Index of the tenant in the request. Tenants are read one after another.
    tenant: usize,
    hash: u64,
}

/// Lines of a log query, in order.
#[derive(Default)]
pub(crate) struct Page {
    pub(crate) parts: Vec<LogEntries>,
    pub(crate) stats: Stats,
    /// `None` after the last line.
    pub(crate) next: Option<Cursor>,
}

impl Page {
    pub(crate) fn count(&self) -> u64 {
        self.parts.iter().map(|part| part.len() as u64).sum()
    }
}

impl Cursor {
    /// Returns the position before all lines.
    pub(crate) fn first(direction: Direction) -> Self {
        Self::at(if direction == Direction::Forward { i64::MIN } else { i64::MAX })
    }

    /// Returns the position after all lines of `range`.
    pub(crate) fn after(range: &RangeRequest) -> Self {
        Self::at(match range.direction {
            Direction::Forward => range.times().1.0,
            Direction::Backward => range.start_ns.saturating_sub(1),
        })
    }

    /// Returns whether it lies among the lines of one timestamp.
    pub(crate) fn splits_instant(self) -> bool {
        self.within.is_some()
    }

    /// Returns the position before the lines of a timestamp.
    pub(crate) fn at(time_ns: i64) -> Self {
        Self { time_ns, within: None }
    }

    /// Returns the part of `range` that lies ahead, if any.
    pub(crate) fn rest(self, range: &RangeRequest) -> Option<RangeRequest> {
        let (Timestamp(mut start_ns), Timestamp(mut end_ns)) = range.times();
        match range.direction {
            Direction::Forward => start_ns = start_ns.max(self.time_ns),
            Direction::Backward if self.time_ns == i64::MIN => return None,
            Direction::Backward => end_ns = end_ns.min(self.time_ns.saturating_add(1)),
        }
        (start_ns < end_ns).then(|| RangeRequest { start_ns, end_ns, ..range.clone() })
    }

    fn parse(text: &str) -> Option<Self> {
        let Some((time, within)) = text.split_once('_') else { return text.parse().ok().map(Self::at) };
        let (tenant, hash) = within.split_once('_')?;
        let within = Within { tenant: tenant.parse().ok()?, hash: hash.parse().ok()? };
        Some(Self { time_ns: time.parse().ok()?, within: Some(within) })
    }

    /// Returns the text for the client. `values` is the hash of the values of the query's inner queries, if it has any.
    pub(crate) fn to_text(self, values: Option<u64>) -> String {
        values.map_or_else(|| self.to_string(), |hash| format!("{self}.{hash:x}"))
    }

    /// Inverse of [`Cursor::to_text`].
    ///
    /// # Errors
    /// If the text is no cursor, or the earlier pages were filtered by other values.
    pub(crate) fn from_text(text: &str, values: Option<u64>) -> Result<Self, QueryError> {
        if values.is_none() {
            return text.parse();
        }
        let cursor: Self = text.split_once('.').map_or(text, |(position, _)| position).parse()?;
        if cursor.to_text(values) == text {
            return Ok(cursor);
        }
        let text = "the inner query finds other values than for the previous page; begin again with cursor=new";
        Err(QueryError::bad_request(text))
    }
}

impl FromStr for Cursor {
    type Err = QueryError;

    fn from_str(text: &str) -> Result<Self, QueryError> {
        Self::parse(text).ok_or_else(|| QueryError::bad_request("cursor must be `new` or that of the previous page"))
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.time_ns)?;
        self.within.iter().try_for_each(|within| write!(f, "_{}_{}", within.tenant, within.hash))
    }
}

/// Returns the lines from `cursor` on. Only the last page can be empty.
pub(crate) async fn read_page(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    range: &RangeRequest,
    expr: &LogExpr,
    cursor: Cursor,
) -> Result<Page, QueryError> {
    let mut page = Page { next: Some(cursor), ..Page::default() };
    while page.count() == 0
        && let Some(cursor) = page.next.take()
        && let Some(rest) = cursor.rest(range)
    {
        match cursor.within {
            Some(within) if TimeSet::from(rest.times()).has(Timestamp(cursor.time_ns)) => {
                let instant = RangeRequest { start_ns: cursor.time_ns, end_ns: cursor.time_ns, ..rest };
                add_instant(dispatcher, request, &instant, expr, within, &mut page).await?;
            }
            _ => add_whole_instants(dispatcher, request, rest, expr, &mut page).await?,
        }
    }
    Ok(page)
}

/// Adds the lines of as many timestamps as fit into the limit completely.
async fn add_whole_instants(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    mut range: RangeRequest,
    expr: &LogExpr,
    page: &mut Page,
) -> Result<(), QueryError> {
    range.limit = range.limit.saturating_add(1);
    let (mut parts, stats) = run_log_query(dispatcher, request, &range, expr).await?;
    page.stats.merge(&stats);
    parts.retain(|part| !part.is_empty());
    // Parts do not overlap in time.
    if let Some(last) = parts.last_mut()
        && stats.entries == range.limit
    {
        let time = last.get(last.len() - 1).timestamp();
        let whole = last.iter().take_while(|entry| entry.timestamp() != time).count();
        let is_alone = whole == 0 && last.len() as u64 == range.limit;
        let within = is_alone.then_some(Within { tenant: 0, hash: 0 });
        last.truncate(whole);
        page.next = Some(Cursor { time_ns: time.0, within });
    }
    page.parts.extend(parts);
    Ok(())
}

/// Adds lines of one timestamp.
async fn add_instant(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    instant: &RangeRequest,
    expr: &LogExpr,
    from: Within,
    page: &mut Page,
) -> Result<(), QueryError> {
    let time_ns = instant.start_ns;
    let Some(source) = request.scope.sources().get(from.tenant) else {
        page.next = Some(Cursor::after(instant));
        return Ok(());
    };
    let mut expr = expr.clone();
    if request.scope.is_multi_tenant() {
        expr.matchers.push(Matcher::new(TENANT, MatchOp::Eq, source.tenant.as_str()).map_err(QueryError::internal)?);
    }
    let log = LogTask { query: expr.to_string(), ..task_for(instant, time_range_ns(time_ns, time_ns)) };
    let task = PickTask { log, pick: Pick::HashedFrom(from.hash), context_filters: String::new() };
    let (outcome, cost) = dispatcher.run(request, task).await?;
    page.stats.add(&cost);
    let outcome = outcome.complete()?;
    let next = match outcome.next_hash {
        Some(hash) => Within { hash, ..from },
        None => Within { tenant: from.tenant + 1, hash: 0 },
    };
    page.next = Some(Cursor { time_ns, within: Some(next) });
    page.parts.push(dispatcher.work(move || log_entries(&outcome)).await?);
    Ok(())
}
