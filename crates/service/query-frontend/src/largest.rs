//! The largest series of an answer that has more than the tenant's queries may have.
//!
//! Whoever writes a query is told to write another one; Grafana's Logs Drilldown writes them itself, for fields whose
//! number of values it does not know, and shows what it gets.

use axum::http::HeaderMap;
use skald_limits::Limits;
use skald_wire::keep_largest;

use crate::{context::RequestContext, error::QueryError, merge::Series};

/// The header in which Grafana says what a query is for: `name=value,name=value`.
const QUERY_TAGS: &str = "x-query-tags";

const DRILLDOWN: (&str, &str) = ("Source", "grafana-lokiexplore-app");

/// Each part of the time returns so many times the series that are left in the end: what is large in one part need not
/// be so in another.
const PART_FACTOR: u32 = 20;

/// True when a request comes from Logs Drilldown.
pub(crate) fn is_drilldown(headers: &HeaderMap) -> bool {
    let tags = headers.get_all(QUERY_TAGS).iter().filter_map(|value| value.to_str().ok());
    let mut tags = tags.flat_map(|tags| tags.split(',')).filter_map(|tag| tag.split_once('='));
    let (name, value) = DRILLDOWN;
    tags.any(|(n, v)| n.trim().eq_ignore_ascii_case(name) && v.trim().eq_ignore_ascii_case(value))
}

/// The request to repeat for the largest series, where a query failed for having too many.
pub(crate) fn instead(request: &RequestContext, error: &QueryError) -> Option<RequestContext> {
    // A result that is cut must not be cached for requests that want all series.
    (error.is_series_limit()).then(|| RequestContext { wants_largest: true, no_cache: true, ..request.clone() })
}

/// Series that a task returns.
pub(crate) fn of_each_part(limits: &Limits) -> u32 {
    limits.max_query_series.saturating_mul(PART_FACTOR)
}

/// Keeps the largest series, if the request wants them, and says so.
pub(crate) fn keep(request: &RequestContext, series: &mut Vec<Series>) -> Option<String> {
    let max = request.limits.max_query_series as usize;
    if !request.wants_largest || series.len() <= max {
        return None;
    }
    keep_largest(series, max, |series| series.samples.iter().map(|(_, value)| *value).filter(|v| !v.is_nan()).sum());
    Some(format!("maximum number of series ({max}) reached for a single query; returning the largest ones"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drilldown_is_recognised_by_its_tag() {
        let table = [
            ("Source=grafana-lokiexplore-app", true),
            ("a=b, source=Grafana-LokiExplore-App ,c", true),
            ("Source=logvolhist", false),
            ("grafana-lokiexplore-app", false),
            ("", false),
        ];
        for (tags, expect) in table {
            let headers = HeaderMap::from_iter([(QUERY_TAGS.parse().unwrap(), tags.parse().unwrap())]);
            assert_eq!(is_drilldown(&headers), expect, "{tags}");
        }
    }
}
