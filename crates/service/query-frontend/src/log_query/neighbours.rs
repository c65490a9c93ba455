//! `| context`: the lines before and after each match in its stream.
//!
//! They are searched in a window around the matches, which widens for those that still lack some. `search` has the
//! pure part. Neighbours skip the filters of the query, except for the user's selector and the pod.

mod search;

use skald_logql::LogExpr;
use skald_logql_engine::LogEntries;

use super::{cursor::Page, pick::run_picks};
use crate::{
    dispatch::Dispatcher,
    error::QueryError,
    request::{RangeRequest, RequestContext},
};
use search::Search;

/// Adds the context within `range` to the matches of `page`. `lines` has the numbers before and after a match.
pub(crate) async fn add_context(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    range: &RangeRequest,
    expr: &LogExpr,
    lines: [u32; 2],
    page: &mut Page,
) -> Result<(), QueryError> {
    let (range, expr, scope) = (range.clone(), expr.clone(), request.scope.clone());
    let matches = std::mem::take(&mut page.parts);
    let mut search = dispatcher.work(move || Ok(Search::new(range, expr, &scope, lines, matches))).await?;
    loop {
        let tasks;
        (tasks, search) = dispatcher.work(move || Ok((search.widen(), search))).await?;
        if tasks.is_empty() {
            break;
        }
        search.found.push(run_picks(dispatcher, request, tasks, &mut page.stats).await?);
    }
    // The lines are copied into rows, and from there into the result.
    request.memory.charge(2 * search.found.iter().map(LogEntries::bytes).sum::<usize>())?;
    let (memory, optimizations) = (request.memory.clone(), request.optimizations);
    page.parts.push(dispatcher.work(move || search.finish(&memory, optimizations)).await?);
    Ok(())
}
