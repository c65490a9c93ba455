//! Static properties of a query: the streams and times it reads. Pure.

use std::collections::HashSet;

use skald_logql::{Expr, LogExpr, MetricExpr, inner::times_of};
use skald_wire::task::{Listing, StreamsTask, requested_range};

/// Returns a task for the streams that a log query reads.
pub(crate) fn log_selection(expr: &LogExpr, from_ns: i64, to_ns: i64) -> StreamsTask {
    let matchers: Vec<String> = expr.matchers.iter().map(ToString::to_string).collect();

    StreamsTask {
        selector: format!("{{{}}}", matchers.join(",")),
        range: requested_range(from_ns, to_ns),
        listing: Listing::Streams,
        divisible: false,
    }
}

/// Returns the distinct [`log_selection`]s of a metric query's range selectors, for the steps from start to end.
pub(crate) fn metric_selections(expr: &MetricExpr, start_ns: i64, end_ns: i64) -> Vec<StreamsTask> {
    let (mut selections, mut seen) = (Vec::new(), HashSet::new());
    expr.for_each_range(&mut |aggregation| {
        let shift = |t: i64| t.saturating_sub(aggregation.range.offset_ns);
        let from_ns = shift(start_ns).saturating_sub(aggregation.range.range_ns);
        let selection = log_selection(&aggregation.range.selector, from_ns, shift(end_ns).saturating_add(1));
        if seen.insert((selection.selector.clone(), selection.range)) {
            selections.push(selection);
        }
    });
    selections
}

/// Returns the selections of a query and of its inner queries. The times are the range of a log query, or the first and
/// last step of a metric query.
pub(crate) fn all_selections(expr: &Expr, start_ns: i64, end_ns: i64) -> Vec<StreamsTask> {
    let mut selections = match expr {
        Expr::Log(log) => vec![log_selection(log, start_ns, end_ns)],
        Expr::Metric(metric) => metric_selections(metric, start_ns, end_ns),
    };
    for (inner, range) in expr.inner_queries() {
        let (from, to) = times_of(range, start_ns, end_ns);
        let inner = Expr::Log(inner.log.clone());
        selections.extend(inner.all_selectors().into_iter().map(|log| log_selection(log, from.0, to.0)));
    }
    selections
}

/// The longest range of a metric query, in nanoseconds.
pub(crate) fn longest_range(expr: &MetricExpr) -> i64 {
    let mut longest = 0;
    expr.for_each_range(&mut |aggregation| longest = longest.max(aggregation.range.range_ns));
    longest
}
