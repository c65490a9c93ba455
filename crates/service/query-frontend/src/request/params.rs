//! Parameters of the read endpoints, with Loki's defaults and checks.
//!
//! Checks that need the parsed query or the tenant's limits are in [`super::check`].

use skald_http_formats::params::{self, LIMIT_DEFAULT, Params, SINCE_DEFAULT_NS};
use skald_logql::syntax::quote;
use skald_model::{Direction, TimeRange};
use skald_wire::task::requested_range;

use crate::error::QueryError;

const SECOND_NS: i64 = 1_000_000_000;

/// Default number of fields, or of values of one field.
const FIELDS_DEFAULT: i64 = 1_000;

/// Maximum number of steps of any query.
const POINTS_MAX: i64 = 11_000;

/// Parameters of `query_range` and the legacy `query`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RangeRequest {
    pub(crate) query: String,
    pub(crate) start_ns: i64,
    pub(crate) end_ns: i64,
    pub(crate) step_ns: i64,
    pub(crate) interval_ns: i64,
    pub(crate) limit: u64,
    pub(crate) direction: Direction,
    /// See [`LogTask::columns`](skald_wire::task::LogTask::columns). Only an export sets them.
    pub(crate) columns: Vec<String>,
}

/// Parameters of `query`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct InstantRequest {
    pub(crate) query: String,
    pub(crate) time_ns: i64,
}

/// Parameters of `detected_fields` and `detected_field/…/values`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FieldsRequest {
    /// Query for the newest `line_limit` lines of the range.
    pub(crate) lines: RangeRequest,
    /// Maximum number of fields or values.
    pub(crate) limit: u64,
    /// See [`takes_all_fields`].
    pub(crate) all: bool,
}

/// Parameters of `labels`, `label/…/values`, `series` and `index/stats`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StreamsRequest {
    /// Selectors, one of which must match; empty: every stream.
    pub(crate) selectors: Vec<String>,
    pub(crate) start_ns: i64,
    pub(crate) end_ns: i64,
}

impl RangeRequest {
    pub(crate) fn parse(params: &Params, now_ns: i64) -> Result<Self, QueryError> {
        let (start_ns, end_ns) = time_range(params, now_ns)?;
        let limit = limit(params)?;
        let direction = direction(params)?;
        let step_ns = step(params, start_ns, end_ns)?;
        let interval_ns = match params.get("interval") {
            "" => 0,
            text => params::seconds_or_duration(text).map_err(QueryError::bad_request)?,
        };
        if interval_ns < 0 {
            return Err(QueryError::bad_request("interval must be >= 0"));
        }
        let query = params.get("query").to_owned();
        Ok(Self { query, start_ns, end_ns, step_ns, interval_ns, limit, direction, columns: Vec::new() })
    }

    /// Creates a log query of the frontend's own.
    pub(crate) fn of_lines(query: String, (from, to): TimeRange, limit: u64, direction: Direction) -> Self {
        let (start_ns, end_ns) = (from.0, to.0);
        Self { query, start_ns, end_ns, step_ns: SECOND_NS, interval_ns: 0, limit, direction, columns: Vec::new() }
    }

    /// Returns the times of a log query. Equal ends stand for one instant.
    pub(crate) fn times(&self) -> TimeRange {
        requested_range(self.start_ns, self.end_ns)
    }

    /// Like [`RangeRequest::parse`], but appends the legacy `regexp` parameter as a line filter.
    pub(crate) fn parse_legacy(params: &Params, now_ns: i64) -> Result<Self, QueryError> {
        let mut request = Self::parse(params, now_ns)?;
        let regexp = params.get("regexp");
        if !regexp.is_empty() {
            request.query = format!("{} |~ {}", request.query, quote(regexp));
        }
        Ok(request)
    }
}

impl FieldsRequest {
    pub(crate) fn parse(params: &Params, now_ns: i64) -> Result<Self, QueryError> {
        let limit = match params.get("limit") {
            "" => positive(params, "field_limit", FIELDS_DEFAULT)?,
            _ => positive(params, "limit", FIELDS_DEFAULT)?,
        };
        let lines = RangeRequest::parse(params, now_ns)?;
        let line_limit = positive(params, "line_limit", LIMIT_DEFAULT)?;
        let lines = RangeRequest { limit: line_limit, interval_ns: 0, direction: Direction::Backward, ..lines };
        Ok(Self { lines, limit, all: takes_all_fields(params)? })
    }
}

/// Returns whether a client asks for all fields of lines, and not only for those that Loki's parsers find.
pub(crate) fn takes_all_fields(params: &Params) -> Result<bool, QueryError> {
    match params.get("fields") {
        "" => Ok(false),
        "all" => Ok(true),
        _ => Err(bad_parameter("fields", "its only value is all")),
    }
}

impl InstantRequest {
    pub(crate) fn parse(params: &Params, now_ns: i64) -> Result<Self, QueryError> {
        let time_ns = params::time(params.get("time"), now_ns).map_err(QueryError::bad_request)?;
        // These have no effect on an instant query, but invalid values are still rejected, as in Loki.
        limit(params)?;
        direction(params)?;
        Ok(Self { query: params.get("query").to_owned(), time_ns })
    }
}

impl StreamsRequest {
    /// Parses a request with an optional selector in `query`.
    pub(crate) fn parse(params: &Params, now_ns: i64) -> Result<Self, QueryError> {
        let query = params.get("query");
        let selectors = if query.is_empty() { Vec::new() } else { vec![query.to_owned()] };
        Self::with_selectors(params, now_ns, selectors)
    }

    /// Parses a request with selectors in `match` and `match[]`.
    pub(crate) fn parse_series(params: &Params, now_ns: i64) -> Result<Self, QueryError> {
        let mut selectors: Vec<String> = params.all("match").chain(params.all("match[]")).map(str::to_owned).collect();
        selectors.sort();
        selectors.dedup();
        Self::with_selectors(params, now_ns, selectors)
    }

    fn with_selectors(params: &Params, now_ns: i64, selectors: Vec<String>) -> Result<Self, QueryError> {
        let (start_ns, end_ns) = time_range(params, now_ns)?;
        Ok(Self { selectors, start_ns, end_ns })
    }
}

/// Parses the time range as `(start, end)`.
pub(crate) fn time_range(params: &Params, now_ns: i64) -> Result<(i64, i64), QueryError> {
    let since_ns = match params.get("since") {
        "" => SINCE_DEFAULT_NS,
        text => params::duration(text).map_err(|error| bad_parameter("since", &error))?,
    };
    let end_ns = params::time(params.get("end"), now_ns).map_err(|error| bad_parameter("end", &error))?;
    let start_default = end_ns.min(now_ns).saturating_sub(since_ns);
    let start_ns = params::time(params.get("start"), start_default).map_err(|error| bad_parameter("start", &error))?;
    if end_ns < start_ns {
        return Err(QueryError::bad_request("end timestamp must not be before or equal to start time"));
    }
    Ok((start_ns, end_ns))
}

pub(crate) fn bad_parameter(name: &str, error: &str) -> QueryError {
    QueryError::bad_request(format!("could not parse '{name}' parameter: {error}"))
}

/// Parses the step, in nanoseconds.
pub(crate) fn step(params: &Params, start_ns: i64, end_ns: i64) -> Result<i64, QueryError> {
    let step_ns = match params.get("step") {
        "" => (end_ns.saturating_sub(start_ns) / (250 * SECOND_NS)).max(1) * SECOND_NS,
        // Steps are whole milliseconds.
        text => params::seconds_or_duration(text).map_err(QueryError::bad_request)? / 1_000_000 * 1_000_000,
    };
    if step_ns <= 0 {
        let text = "zero or negative query resolution step widths are not accepted. Try a positive integer";
        return Err(QueryError::bad_request(text));
    }
    if end_ns.saturating_sub(start_ns) / step_ns > POINTS_MAX {
        let text = "exceeded maximum resolution of 11,000 points per time series. Try increasing the value of the step \
                    parameter";
        return Err(QueryError::bad_request(text));
    }
    Ok(step_ns)
}

fn limit(params: &Params) -> Result<u64, QueryError> {
    positive(params, "limit", LIMIT_DEFAULT)
}

pub(crate) fn positive(params: &Params, name: &str, default: i64) -> Result<u64, QueryError> {
    let limit = params::integer(params.get(name), default).map_err(QueryError::bad_request)?;
    match u64::try_from(limit) {
        Ok(limit) if limit > 0 => Ok(limit),
        _ => Err(QueryError::bad_request(format!("{name} must be a positive value"))),
    }
}

fn direction(params: &Params) -> Result<Direction, QueryError> {
    match params.get("direction") {
        "" => Ok(Direction::Backward),
        text if text.eq_ignore_ascii_case("forward") => Ok(Direction::Forward),
        text if text.eq_ignore_ascii_case("backward") => Ok(Direction::Backward),
        text => Err(QueryError::bad_request(format!("invalid direction '{text}'"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_700_000_000 * SECOND_NS;

    fn range(query_string: &str) -> Result<RangeRequest, String> {
        RangeRequest::parse(&Params::parse("", query_string).unwrap(), NOW).map_err(|e| e.message)
    }

    #[test]
    fn range_defaults() {
        let request = range("query=x").unwrap();
        let expect = RangeRequest {
            query: "x".into(),
            start_ns: NOW - 3_600 * SECOND_NS,
            end_ns: NOW,
            step_ns: 14 * SECOND_NS,
            interval_ns: 0,
            limit: 100,
            direction: Direction::Backward,
            columns: Vec::new(),
        };
        assert_eq!(request, expect);
        // An end in the future does not move the start there.
        let request = range("end=1700003600&since=30m").unwrap();
        assert_eq!(request.start_ns, NOW - 1_800 * SECOND_NS);
        assert_eq!(range("start=1&end=2").unwrap().step_ns, SECOND_NS);
        assert_eq!(range("step=1500500us").unwrap().step_ns, 1_500_000_000);
        assert_eq!(range("direction=FORWARD").unwrap().direction, Direction::Forward);
        assert!(range("start=5&end=5").is_ok());
    }

    #[test]
    fn range_errors() {
        let table = [
            ("start=x", "could not parse 'start' parameter: strconv.ParseInt: parsing \"x\": invalid syntax"),
            ("end=x", "could not parse 'end' parameter: strconv.ParseInt: parsing \"x\": invalid syntax"),
            ("since=x", "could not parse 'since' parameter: not a valid duration string: \"x\""),
            ("start=2&end=1", "end timestamp must not be before or equal to start time"),
            ("step=0", "zero or negative query resolution step widths are not accepted. Try a positive integer"),
            ("step=-1", "zero or negative query resolution step widths are not accepted. Try a positive integer"),
            ("step=x", "cannot parse \"x\" to a valid duration"),
            (
                "start=0&end=11001&step=1",
                "exceeded maximum resolution of 11,000 points per time series. Try increasing the value of the step \
                 parameter",
            ),
            ("limit=0", "limit must be a positive value"),
            ("limit=-1", "limit must be a positive value"),
            ("limit=x", "strconv.Atoi: parsing \"x\": invalid syntax"),
            ("direction=x", "invalid direction 'x'"),
            ("interval=-1", "interval must be >= 0"),
        ];
        for (query_string, expect) in table {
            assert_eq!(range(query_string).unwrap_err(), expect, "{query_string}");
        }
        assert!(range("start=0&end=11000&step=1").is_ok());
    }

    #[test]
    fn other_requests() {
        let params = Params::parse("", "time=4&query=vector(1)&match=a&match[]=b&match[]=a&regexp=x%22y").unwrap();
        let instant = InstantRequest::parse(&params, NOW).unwrap();
        assert_eq!((instant.time_ns, instant.query.as_str()), (4 * SECOND_NS, "vector(1)"));
        assert_eq!(StreamsRequest::parse_series(&params, NOW).unwrap().selectors, ["a", "b"]);
        assert_eq!(StreamsRequest::parse(&params, NOW).unwrap().selectors, ["vector(1)"]);
        let fields = |text: &str| FieldsRequest::parse(&Params::parse("", text).unwrap(), NOW);
        let limits = |text: &str| fields(text).map(|f| (f.lines.limit, f.limit)).map_err(|e| e.message);
        assert_eq!(limits("limit=5&line_limit=7"), Ok((7, 5)));
        assert_eq!(limits("field_limit=5"), Ok((100, 5)));
        assert_eq!(limits("line_limit=0"), Err("line_limit must be a positive value".to_owned()));
        assert_eq!(RangeRequest::parse_legacy(&params, NOW).unwrap().query, "vector(1) |~ \"x\\\"y\"");
    }
}
