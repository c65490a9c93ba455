//! Warnings that the streams of a query lack lines, which were rejected for good or throttled by a rule.
//!
//! They are no [omissions](crate::request::Omissions): the result has all stored lines, so exports and rules go on.

use std::collections::BTreeMap;

use skald_logql::{Expr, Matcher};
use skald_model::TenantId;
use skald_server::query_text;
use skald_usage::{Amount, HOUR_NS, MissingTotal, SelectedHours};
use skald_wire::task::StreamsTask;

use super::{
    refusals::start_of_record,
    usage::{selections, whole_hours},
};
use crate::{
    engine::Engine,
    error::QueryError,
    request::{RequestContext, Scope, describe_times, inspect},
};

/// Maximum number of warnings. Each is for one reason.
const WARNINGS_MAX: usize = 3;

/// Returns the warnings for `expr` and its inner queries. The times are the range of a log query, or the first and last
/// step of a metric query.
pub(crate) async fn warn_of_missing_lines(
    engine: &Engine,
    request: &RequestContext,
    expr: &Expr,
    (start_ns, end_ns): (i64, i64),
    now_ns: i64,
) -> Vec<String> {
    if request.caller.needs_all_lines() {
        return Vec::new();
    }
    let missing = engine.refusals.missing_lines();
    if !request.scope.sources().iter().any(|source| missing.concerns(&source.tenant)) {
        return Vec::new();
    }
    let earliest_ns = match request.limits.max_query_lookback.as_nanos() {
        0 => start_of_record(now_ns),
        lookback_ns => start_of_record(now_ns).max(now_ns.saturating_sub(lookback_ns)),
    };
    let (scope, reads) = (request.scope.clone(), inspect::all_selections(expr, start_ns, end_ns));
    let add_up = move || {
        let mut selected = Vec::new();
        for StreamsTask { selector, range: (from, to), .. } in reads {
            if to.0 > earliest_ns {
                let hours = whole_hours(from.0.max(earliest_ns), to.0);
                selected.push(SelectedHours { matchers: label_matchers(&scope, &selector)?, hours });
            }
        }
        // The user's selector is strict: a stream that may have hidden lines is left out.
        let visible = selections(&scope, "{}")?;
        Ok(missing.totals(&visible, &selected).iter().take(WARNINGS_MAX).map(warning).collect())
    };
    engine.dispatcher.work(add_up).await.unwrap_or_else(|error| {
        tracing::debug!(request_id = %request.id, error = query_text(&error), "query runs without the record of refusals");
        Vec::new()
    })
}

/// Returns the matchers by which each tenant's streams are read for `selector`. A matcher on metadata becomes a filter, and
/// so passes the streams without such a label: the missing lines may have had any metadata.
fn label_matchers(scope: &Scope, selector: &str) -> Result<BTreeMap<TenantId, Vec<Matcher>>, QueryError> {
    let mut matchers = BTreeMap::new();
    for (index, source) in scope.sources().iter().enumerate() {
        if let Some(rewritten) = scope.rewrite(index, selector)? {
            matchers.insert(source.tenant.clone(), skald_logql::parse_log_task(&rewritten.text)?.matchers);
        }
    }
    Ok(matchers)
}

/// The text has no labels, which a delete request may have erased since.
fn warning(MissingTotal { reason, lines, hours }: &MissingTotal) -> String {
    let (amount, times) = (Amount::of_lines(*lines, 0), describe_times(hours.start * HOUR_NS, hours.end * HOUR_NS));
    format!("Skald did not store {amount} of the selected streams {times} ({}). {}", reason.name(), reason.text())
}
