//! A log query as a client sends it: with a ranking or `context`, and from a cursor.

use std::time::Instant;

use skald_limits::Limits;
use skald_logql::{LogExpr, syntax::ast::ResultStage};
use skald_logql_engine::LogEntries;
use skald_model::Ranking;

use super::{
    cursor::{Cursor, Page, read_page},
    neighbours::add_context,
    pick::run_ranking,
    splits::run_log_query,
};
use crate::{
    dispatch::{Dispatcher, check_size},
    error::QueryError,
    merge::Stats,
    request::{RangeRequest, RequestContext, check, inspect},
};

/// Limit on the lines of all groups of a ranking, if the tenant has no limit on entries.
const GROUPED_LINES_MAX: u64 = 1_000_000;

/// A log query, with its result stage taken out of `range` and `expr`.
pub(crate) struct LinesQuery {
    pub(crate) range: RangeRequest,
    pub(crate) expr: LogExpr,
    pub(crate) stage: Option<ResultStage>,
}

impl LinesQuery {
    pub(crate) fn new(mut range: RangeRequest, mut expr: LogExpr) -> Self {
        let stage = expr.take_result_stage();
        if stage.is_some() {
            range.query = expr.to_string();
        }
        Self { range, expr, stage }
    }

    pub(crate) fn is_ranked(&self) -> bool {
        matches!(self.stage, Some(ResultStage::Ranked(_)))
    }

    /// Returns whether the lines are ordered by a value, and not by time.
    pub(crate) fn is_ordered_by_value(&self) -> bool {
        matches!(&self.stage, Some(ResultStage::Ranked(ranking)) if ranking.order.label().is_some())
    }

    /// Returns the number of matches to read for a limit of `wanted`. With their context they must fit into `limits`.
    fn matches_max(&self, wanted: u64, limits: &Limits) -> Result<u64, QueryError> {
        match &self.stage {
            Some(ResultStage::Ranked(ranking)) if ranking.per.is_empty() => {
                let count = wanted.min(ranking.count.into());
                check::entries(count, limits).map(|()| count)
            }
            Some(ResultStage::Ranked(_)) => Ok(wanted.min(ranked_lines_max(limits))),
            Some(ResultStage::Context { before, after }) if limits.max_entries_limit_per_query > 0 => {
                let lines = u64::from(before + 1 + after);
                check::entries(lines, limits)?;
                Ok(wanted.min(u64::from(limits.max_entries_limit_per_query) / lines))
            }
            _ => Ok(wanted),
        }
    }
}

/// Returns the limit on the lines of all groups of a ranking.
pub(super) fn ranked_lines_max(limits: &Limits) -> u64 {
    match limits.max_entries_limit_per_query {
        0 => GROUPED_LINES_MAX,
        max => max.into(),
    }
}

/// Runs `query` with the times and the limit of `part`. Context comes from the whole range of the query. Returns
/// the lines, and the number of matches among them.
pub(crate) async fn read_lines(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    query: &LinesQuery,
    part: &RangeRequest,
    cursor: Option<Cursor>,
) -> Result<(Page, u64), QueryError> {
    let started = Instant::now();
    let expr = &query.expr;
    if part.interval_ns > 0 && (cursor.is_some() || query.stage.is_some()) {
        return Err(QueryError::bad_request(
            "interval does not go with top, bottom, first, last, context, cursors and exports",
        ));
    }
    let range = RangeRequest { limit: query.matches_max(part.limit, &request.limits)?, ..part.clone() };
    let mut page = Page::default();
    if let Some(ResultStage::Ranked(ranking)) = &query.stage {
        check_size(dispatcher, request, vec![inspect::log_selection(expr, range.start_ns, range.end_ns)]).await?;
        page.parts.push(ranked_lines(dispatcher, request, &range, expr, ranking, part.limit, &mut page.stats).await?);
        dispatcher.close(&mut page.stats, started);
    } else if let Some(cursor) = cursor {
        page = read_page(dispatcher, request, &range, expr, cursor).await?;
    } else {
        (page.parts, page.stats) = run_log_query(dispatcher, request, &range, expr).await?;
    }
    let matches = page.count();
    if let Some(ResultStage::Context { before, after }) = query.stage {
        if cursor.is_none() && matches == range.limit && matches < part.limit {
            let text = format!("only {matches} matches fit into max_entries_limit_per_query with their context");
            page.stats.warnings.push(text);
        }
        add_context(dispatcher, request, &query.range, expr, [before, after], &mut page).await?;
    }
    page.stats.entries = page.count();
    page.stats.elapsed = started.elapsed();
    Ok((page, matches))
}

/// Returns the lines of `ranking` in the order of the response. The client asked for up to `wanted` lines, and may
/// get the limit of `range`.
async fn ranked_lines(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    range: &RangeRequest,
    expr: &LogExpr,
    ranking: &Ranking,
    wanted: u64,
    stats: &mut Stats,
) -> Result<LogEntries, QueryError> {
    let limit = range.limit;
    // One more line tells whether groups are left out.
    let range = RangeRequest { limit: limit + u64::from(!ranking.per.is_empty()), ..range.clone() };
    let mut lines = run_ranking(dispatcher, request, &range, expr, ranking, stats).await?;
    if lines.len() as u64 > limit {
        let excess = format!("the groups of per have more than {limit} lines");
        if wanted > limit {
            let advice = "add filters, or give a limit to get the best of them";
            return Err(QueryError::bad_request(format!("{excess} (max_entries_limit_per_query); {advice}")));
        }
        stats.warnings.push(format!("{excess}; only the best are returned, and a higher limit gives more"));
        lines.truncate(limit as usize);
    }
    if ranking.order.direction(range.direction) != range.direction {
        lines.reverse();
    }
    Ok(lines)
}
