//! Parameters of a contrast, and the ranges that it compares. Pure.

use skald_http_formats::params::{self, Params};
use skald_limits::Limits;
use skald_logql::{LogExpr, syntax::quote};
use skald_model::TimeRange;

use crate::{
    error::QueryError,
    explore::baseline::{allowed_part, given_baseline, outside, widened},
    request,
};

/// Default and maximum number of values in a response.
const VALUES_DEFAULT: i64 = 20;
const VALUES_MAX: u64 = 1000;

/// The lines with which the selected ones are compared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Baseline {
    /// None: the most frequent values are listed.
    None,
    /// The lines of the range that do not meet this condition.
    Rest(String),
    /// The other lines of the services that have selected lines.
    Services,
    /// The lines of these ranges.
    Ranges(Vec<TimeRange>),
}

impl Baseline {
    /// Returns whether its lines are counted together with the selected ones, which are then subtracted.
    pub(super) fn includes_selection(&self) -> bool {
        matches!(self, Self::Rest(_) | Self::Services)
    }
}

/// The order of the listed values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Order {
    /// The largest difference first.
    #[default]
    Difference,
    /// Likely causes first, without mirrors.
    Causes,
    /// Like `Causes`, with derived values and patterns, and with rows that several values share.
    Deep,
}

/// Parameters of `contrast`, apart from its query. All ranges are whole milliseconds long, as those of LogQL are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ContrastRequest {
    /// `None` if it is beyond the lookback.
    pub(super) range: Option<TimeRange>,
    pub(super) baseline: Baseline,
    pub(super) order: Order,
    pub(super) limit: usize,
}

impl ContrastRequest {
    pub(crate) fn parse(params: &Params, now_ns: i64, limits: &Limits) -> Result<Self, QueryError> {
        let range = widened(request::time_range(params, now_ns)?);
        let has = |name: &str| !params.get(name).trim().is_empty();
        let baseline = match (has("where"), has("against"), has("baseline_start") || has("baseline_end")) {
            (true, false, false) => Baseline::Rest(params.get("where").trim().to_owned()),
            (false, true, false) if params.get("against").trim() == "services" => Baseline::Services,
            (false, true, false) => {
                let shift_ns = params::duration(params.get("against"));
                let shift_ns = shift_ns.map_err(|error| request::bad_parameter("against", &error))?;
                let earlier = (range.0.saturating_sub(shift_ns), range.1.saturating_sub(shift_ns));
                Baseline::Ranges(outside(earlier, range, now_ns, limits)?)
            }
            (false, false, _) => {
                given_baseline(params, range, now_ns, limits)?.map_or(Baseline::None, Baseline::Ranges)
            }
            _ => return Err(QueryError::bad_request("give only one of where, against and baseline_start")),
        };
        let order = match params.get("order") {
            "" | "difference" => Order::Difference,
            "causes" => Order::Causes,
            _ => return Err(request::bad_parameter("order", "it is difference or causes")),
        };
        let order = match params.get("deep") {
            "" | "false" => order,
            "true" if baseline == Baseline::None => order,
            "true" => Order::Deep,
            _ => return Err(request::bad_parameter("deep", "it is true or false")),
        };
        let limit = request::positive(params, "limit", VALUES_DEFAULT)?.min(VALUES_MAX) as usize;
        Ok(Self { range: allowed_part(range, now_ns, limits)?, baseline, order, limit })
    }

    /// Returns the condition as a log query, with the selector of `query`. It may be a plain search. CPU-bound.
    pub(crate) fn condition_query(&self, query: &LogExpr) -> Option<String> {
        let Baseline::Rest(condition) = &self.baseline else { return None };
        let selector = LogExpr { matchers: query.matchers.clone(), stages: Vec::new() };
        let pipe = if condition.starts_with(['|', '!']) { "" } else { "| " };
        let filters = format!("{selector} {pipe}{condition}");
        // A mistake in a comparison must stay an error.
        let may_be_plain =
            !pipe.is_empty() && (condition.contains(':') || !condition.contains(['=', '<', '>', '~', '{']));
        let is_plain = may_be_plain && skald_logql::parse_allow_empty(&filters).is_err();
        Some(if is_plain { format!("{selector} | search {}", quote(condition)) } else { filters })
    }
}

#[cfg(test)]
mod tests {
    use skald_model::Timestamp;

    use super::*;

    #[test]
    fn a_condition_is_filters_or_a_plain_search() {
        let query = skald_logql::parse_log_selector(r#"{a="b"} | json"#).unwrap();
        for (condition, expect) in [
            ("status>=500", "| status>=500"),
            (r#"url="a:b""#, r#"| url="a:b""#),
            ("status>=", "| status>="),
            (r#"!= "x""#, r#"!= "x""#),
            ("status:>=500", r#"| search "status:>=500""#),
            ("timed out", r#"| search "timed out""#),
        ] {
            let request = ContrastRequest {
                range: None,
                baseline: Baseline::Rest(condition.to_owned()),
                order: Order::Difference,
                limit: 1,
            };
            assert_eq!(request.condition_query(&query), Some(format!(r#"{{a="b"}} {expect}"#)));
        }
    }

    #[test]
    fn a_baseline_leaves_out_the_range() {
        const SECOND: i64 = 1_000_000_000;
        let ranges = |ranges: &[(i64, i64)]| {
            Ok(Baseline::Ranges(ranges.iter().map(|(a, b)| (Timestamp(a * SECOND), Timestamp(b * SECOND))).collect()))
        };
        for (more, expect) in [
            ("", Ok(Baseline::None)),
            ("where=a>1", Ok(Baseline::Rest("a>1".to_owned()))),
            ("against=50s", ranges(&[(50, 60)])),
            ("against=services", Ok(Baseline::Services)),
            ("order=size", Err(&*request::bad_parameter("order", "it is difference or causes").message)),
            ("where=a>1&against=services", Err("give only one of where, against and baseline_start")),
            ("against=4s", ranges(&[(96, 100)])),
            ("baseline_start=80", ranges(&[(80, 100)])),
            ("baseline_start=80&baseline_end=130", ranges(&[(80, 100), (110, 130)])),
            (
                "baseline_start=101&baseline_end=109",
                Err("the baseline has no time outside of the range from start to end"),
            ),
            ("baseline_end=50", Err("baseline_end needs baseline_start")),
            ("where=a>1&against=1d", Err("give only one of where, against and baseline_start")),
        ] {
            let params = Params::parse("", &format!("start=100&end=110&{more}")).unwrap();
            let parsed = ContrastRequest::parse(&params, 200 * SECOND, &Limits::default());
            assert_eq!(
                parsed.map(|parsed| parsed.baseline).map_err(|error| error.message),
                expect.map_err(str::to_owned)
            );
        }
    }
}
