//! Adjustments of the requests that Grafana derives from a query or a line. Pure.

use axum::http::HeaderMap;
use skald_logql::{
    MetricExpr,
    label_names::ERROR_NAME,
    syntax::ast::{LabelFilter, NameOrMatcher, RangeAggregation, RangeOp, Stage},
};
use skald_server::{has_encoding_flag, wants_categorized_labels};

use crate::{dispatch::split::MILLISECOND_NS, request::StreamsRequest};

/// Returns whether the client is Grafana, which shows a graph's warnings only if the graph has a series.
///
/// Skald's own clients send Grafana's encoding flag too, and add a second one. An alert rule of Grafana shows no
/// warning, and a series would keep it from its state *No data*.
pub(crate) fn warns_only_on_series(headers: &HeaderMap) -> bool {
    let is_alert = headers.contains_key("FromAlert");
    wants_categorized_labels(headers) && !has_encoding_flag(headers, "no-empty-series") && !is_alert
}

/// Widens a listing of at most a millisecond to the whole milliseconds that it touches.
///
/// *Show context* asks for the labels at the time of a line, which it has cut to milliseconds.
pub(crate) fn widen_instant(listing: StreamsRequest) -> StreamsRequest {
    if listing.end_ns.saturating_sub(listing.start_ns) > MILLISECOND_NS {
        return listing;
    }
    let floor = |time_ns: i64| time_ns.saturating_sub(time_ns.rem_euclid(MILLISECOND_NS));
    let last_ns = listing.end_ns.saturating_sub(1).max(listing.start_ns);
    let end_ns = floor(last_ns).saturating_add(MILLISECOND_NS);
    StreamsRequest { start_ns: floor(listing.start_ns), end_ns, ..listing }
}

/// Makes Explore's histogram count the lines that its log query matches, also those with errors.
///
/// Grafana adds `drop __error__` only if its grammar accepts the query.
pub(crate) fn count_all_lines(histogram: &mut MetricExpr) {
    let drop_errors = Stage::Drop(vec![NameOrMatcher::Name(ERROR_NAME.to_owned())]);
    histogram.for_each_range_mut(&mut |aggregation| {
        count_lines_instead_of_values(aggregation);
        let stages = &mut aggregation.range.selector.stages;
        if aggregation.op == RangeOp::CountOverTime && stages.last().is_some_and(|last| *last != drop_errors) {
            stages.push(drop_errors.clone());
        }
    });
}

/// Undoes the distinct count that results when Grafana wraps a log query with `__distinct__` in `count_over_time`.
fn count_lines_instead_of_values(aggregation: &mut RangeAggregation) {
    if aggregation.op == RangeOp::ApproxCountDistinct
        && let Some(counted) = &aggregation.range.unwrap
        && let Ok(has_value) = LabelFilter::one_of(&counted.label, true, &[String::new()])
    {
        aggregation.op = RangeOp::CountOverTime;
        aggregation.range.unwrap = None;
        aggregation.grouping = None;
        aggregation.range.selector.stages.push(Stage::LabelFilter(has_value));
    }
}
