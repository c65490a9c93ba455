//! A query with all that is needed to send it.

use std::ops::Range;

use skald_logql::Expr;

use crate::response::Response;

const SECOND_NS: i64 = 1_000_000_000;

/// Points of a graph, and lines of a log query, unless the source gives a number.
pub(crate) const POINTS_DEFAULT: i64 = 1000;
pub(crate) const LIMIT_DEFAULT: usize = 1000;

/// Servers refuse more points than this.
pub(crate) const POINTS_MAX: i64 = 10_000;

/// Steps that people would choose, in seconds.
const ROUND_STEPS: [i64; 19] =
    [1, 2, 5, 10, 15, 20, 30, 60, 120, 300, 600, 900, 1200, 1800, 3600, 7200, 10_800, 21_600, 43_200];
const DAY_SECS: i64 = 86_400;

/// A log query or a metric query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    /// LogQL.
    pub text: String,
    /// The place in its file: a line, a panel or a rule.
    pub origin: String,
    /// The tenant that sent it, if that is known.
    pub tenant: Option<String>,
    /// Whether a metric query is evaluated only at the end of the range.
    pub is_instant: bool,
    /// Nanoseconds since the epoch.
    pub range: Range<i64>,
    /// Time between the points of a metric query. It is positive.
    pub step_ns: i64,
    /// Maximum number of lines.
    pub limit: usize,
    /// Whether a log query returns the oldest lines.
    pub is_forward: bool,
}

impl Query {
    /// The path and the parameters of its request.
    pub fn request(&self) -> (&'static str, Vec<(&'static str, String)>) {
        let Range { start, end } = self.range;
        let mut params = vec![("query", self.text.clone())];
        if is_log_query(&self.text) {
            let direction = if self.is_forward { "forward" } else { "backward" };
            params.extend([("start", start.to_string()), ("end", end.to_string())]);
            params.extend([("limit", self.limit.to_string()), ("direction", direction.to_owned())]);
            return ("loki/api/v1/query_range", params);
        }
        if self.is_instant {
            // Responses have times in milliseconds, and servers round others in different ways.
            params.push(("time", round_down(end, 1_000_000).to_string()));
            return ("loki/api/v1/query", params);
        }
        // At multiples of the step, it does not matter whether a server aligns queries.
        let [start, end] = [start, end].map(|time_ns| round_down(time_ns, self.step_ns).to_string());
        params.extend([("start", start), ("end", end)]);
        params.push(("step", skald_go_compat::duration::seconds(self.step_ns).to_string()));
        ("loki/api/v1/query_range", params)
    }

    /// Reads a server's response, without the parts in which two correct servers may differ.
    pub fn read_response(&self, status: u16, body: &str) -> Response {
        Response::read(status, body).canonical(self.limit, self.is_forward)
    }
}

fn round_down(time_ns: i64, step_ns: i64) -> i64 {
    time_ns.saturating_sub(time_ns.rem_euclid(step_ns))
}

/// A query that does not parse is still sent, since the other server may take it.
pub(crate) fn is_log_query(text: &str) -> bool {
    skald_logql::parse(text).map_or_else(|_| text.trim_start().starts_with('{'), |expr| matches!(expr, Expr::Log(_)))
}

/// The shortest round step that divides `range` into at most `points` intervals.
pub(crate) fn round_step_ns(range: &Range<i64>, points: i64) -> i64 {
    let exact_ns = range.end.saturating_sub(range.start) / points.max(1);
    let round = ROUND_STEPS.iter().map(|seconds| seconds * SECOND_NS).find(|step_ns| *step_ns >= exact_ns);
    round.unwrap_or_else(|| (exact_ns / (DAY_SECS * SECOND_NS) + 1).saturating_mul(DAY_SECS * SECOND_NS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_has_its_request() {
        for (text, is_instant, expect) in [
            ("{a=`b`}", true, "query_range start=61000000001 end=185000000001 limit=5 direction=backward"),
            (
                "{a=`b`} | unknown syntax",
                false,
                "query_range start=61000000001 end=185000000001 limit=5 direction=backward",
            ),
            ("rate({a=`b`}[1m])", true, "query time=185000000000"),
            ("rate({a=`b`}[1m])", false, "query_range start=60000000000 end=180000000000 step=60"),
        ] {
            let query = Query {
                text: text.to_owned(),
                origin: String::new(),
                tenant: None,
                is_instant,
                range: 61 * SECOND_NS + 1..185 * SECOND_NS + 1,
                step_ns: 60 * SECOND_NS,
                limit: 5,
                is_forward: false,
            };
            let (path, params) = query.request();
            let rest: Vec<String> = params[1..].iter().map(|(name, value)| format!("{name}={value}")).collect();
            assert_eq!(format!("{path} {}", rest.join(" ")), format!("loki/api/v1/{expect}"));
        }
    }

    #[test]
    fn steps_are_round() {
        for (seconds, points, expect) in
            [(60, 1000, 1), (3600, 1000, 5), (3600, 60, 60), (30 * DAY_SECS, 20, 2 * DAY_SECS)]
        {
            assert_eq!(round_step_ns(&(0..seconds * SECOND_NS), points), expect * SECOND_NS);
        }
    }
}
