//! Query groups. Grafana splits a long range into days, and names the whole range in the request for each day. Pure.

use axum::http::HeaderMap;
use skald_limits::Limits;
use skald_logql::Expr;
use skald_model::Direction;

use super::{check, params::RangeRequest};

const FROM: &str = "X-Loki-Query-Group-From";
const TO: &str = "X-Loki-Query-Group-To";

/// The unit of the headers.
const MILLISECOND_NS: i64 = 1_000_000;

/// The values of the headers in nanoseconds, each `None` if it is absent or no number.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GroupHeaders {
    from_ns: Option<i64>,
    to_ns: Option<i64>,
}

/// The requests into which Grafana has split one query, as one of these requests sees them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct QueryGroup {
    /// The range in the headers. Unlike `start_ns`, it does not move with the lookback, so it identifies the group.
    pub(crate) named_ns: (i64, i64),
    /// The whole range, within `max_query_lookback`.
    pub(crate) start_ns: i64,
    pub(crate) end_ns: i64,
    /// True for the request that Grafana sends before the others.
    pub(crate) is_first: bool,
}

impl GroupHeaders {
    /// Returns `None` for a request with neither header.
    pub(crate) fn of(headers: &HeaderMap) -> Option<Self> {
        if !headers.contains_key(FROM) && !headers.contains_key(TO) {
            return None;
        }
        let time_ns = |name: &str| headers.get(name)?.to_str().ok()?.parse::<i64>().ok()?.checked_mul(MILLISECOND_NS);
        Some(Self { from_ns: time_ns(FROM), to_ns: time_ns(TO) })
    }

    /// Returns the group of the request for `day`.
    ///
    /// # Errors
    /// The warning for a request that is answered for its own range.
    pub(crate) fn group(
        self,
        expr: &Expr,
        day: &RangeRequest,
        now_ns: i64,
        limits: &Limits,
    ) -> Result<QueryGroup, String> {
        const EFFECT: &str = "inner queries and rankings see each day of the range separately";
        // Grafana may give the ends of a log query in nanoseconds, and round those of a metric query to steps.
        let (slack_ns, direction) = match expr {
            Expr::Log(_) => (MILLISECOND_NS, day.direction),
            Expr::Metric(_) => (day.step_ns, Direction::Backward),
        };
        let contains_day = |&(from_ns, to_ns): &(i64, i64)| {
            from_ns.saturating_sub(slack_ns) <= day.start_ns && day.end_ns <= to_ns.saturating_add(slack_ns)
        };
        let Some(named_ns) = self.from_ns.zip(self.to_ns).filter(contains_day) else {
            return Err(format!("{EFFECT}, because {FROM} and {TO} are not milliseconds around start and end"));
        };
        let whole = check::time_range(named_ns.0.min(day.start_ns), named_ns.1.max(day.end_ns), now_ns, limits);
        let Ok(Some((start_ns, end_ns))) = whole else {
            let max = limits.max_query_length;
            return Err(format!(
                "{EFFECT}, because the range is longer than {max} (limits_config.max_query_length); shorten the range"
            ));
        };
        let distance_ns = match direction {
            Direction::Forward => day.start_ns.saturating_sub(start_ns),
            Direction::Backward => end_ns.saturating_sub(day.end_ns),
        };
        Ok(QueryGroup { named_ns, start_ns, end_ns, is_first: distance_ns < MILLISECOND_NS })
    }
}

impl QueryGroup {
    /// Returns the request for `day` with the whole range.
    pub(crate) fn whole(&self, day: &RangeRequest) -> RangeRequest {
        RangeRequest { start_ns: self.start_ns, end_ns: self.end_ns, ..day.clone() }
    }
}
