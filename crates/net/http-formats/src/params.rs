//! Parameters of read requests, in the formats that Loki's clients use.
//!
//! Parameters come from the query string and from the form body of a POST, whose values take precedence. This module is
//! independent of the endpoint.

use skald_limits::Period;
use skald_model::percent::decode_form_value;

const SECOND_NS: i64 = 1_000_000_000;

/// Default `limit` of log queries and tails.
pub const LIMIT_DEFAULT: i64 = 100;

/// Default length of the range, for a request without `start` and `since`.
pub const SINCE_DEFAULT_NS: i64 = 3_600 * SECOND_NS;

/// Integers of at most this many characters are seconds, longer ones nanoseconds.
const SECONDS_DIGITS_MAX: usize = 10;

/// The parameters of one request, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Params(Vec<(String, String)>);

impl Params {
    /// Parses `name=value&…` from a form body, which may be empty, and then from a query string.
    ///
    /// # Errors
    /// If a percent escape is malformed or a value is not UTF-8.
    pub fn parse(body: &str, query_string: &str) -> Result<Self, String> {
        let mut pairs = Vec::new();
        for pair in body.split('&').chain(query_string.split('&')).filter(|p| !p.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            pairs.push((unescape(name)?, unescape(value)?));
        }
        Ok(Self(pairs))
    }

    /// The first value of `name`, or an empty string.
    pub fn get(&self, name: &str) -> &str {
        self.0.iter().find(|(n, _)| n == name).map_or("", |(_, value)| value)
    }

    /// All names and values.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// All values of `name`.
    pub fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.0.iter().filter(move |(n, _)| n == name).map(|(_, value)| value.as_str())
    }
}

fn unescape(text: &str) -> Result<String, String> {
    let bytes = decode_form_value(text).map_err(|error| error.to_string())?;
    String::from_utf8(bytes).map_err(|_| "parameters must be UTF-8".to_owned())
}

/// Parses a time into nanoseconds. Accepts float seconds (rounded to milliseconds), integer seconds, integer
/// nanoseconds and RFC 3339. Empty text gives `default`.
///
/// # Errors
/// If `text` has none of these formats.
pub fn time(text: &str, default: i64) -> Result<i64, String> {
    if text.is_empty() {
        return Ok(default);
    }
    if text.contains('.')
        && let Ok(seconds) = text.parse::<f64>()
        && seconds.is_finite()
    {
        let millis = (seconds.fract() * 1000.0).round() as i64;
        return Ok((seconds.trunc() as i64).saturating_mul(SECOND_NS).saturating_add(millis * 1_000_000));
    }
    if let Ok(number) = text.parse::<i64>() {
        let seconds = text.len() <= SECONDS_DIGITS_MAX;
        return Ok(if seconds { number.saturating_mul(SECOND_NS) } else { number });
    }
    let rfc3339 = text.parse::<jiff::Timestamp>().ok().and_then(|t| i64::try_from(t.as_nanosecond()).ok());
    rfc3339.ok_or_else(|| format!("strconv.ParseInt: parsing {text:?}: invalid syntax"))
}

/// Guesses the intended unit of a time that is in 1970 as `nanos`: the unit in which it would be close to `now_ns`.
pub fn other_unit(nanos: i64, now_ns: i64) -> Option<&'static str> {
    let units = [("seconds", SECOND_NS), ("milliseconds", 1_000_000), ("microseconds", 1_000)];
    let fits = |nanos: i64| (now_ns / 2..now_ns.saturating_mul(2)).contains(&nanos);
    units.into_iter().find(|&(_, factor)| nanos.checked_mul(factor).is_some_and(fits)).map(|(unit, _)| unit)
}

/// Describes the first time in `params` that looks like milliseconds or microseconds, which [`time`] takes for 1970.
pub fn misread_time(params: &Params, now_ns: i64) -> Option<String> {
    ["start", "end", "time", "baseline_start", "baseline_end"].into_iter().find_map(|name| {
        let number: i64 = params.get(name).parse().ok()?;
        if time(params.get(name), 0) != Ok(number) {
            return None;
        }
        let unit = other_unit(number, now_ns)?;
        Some(format!(
            "{name}={number} looks like {unit}, but was read as nanoseconds in 1970 (send seconds, nanoseconds or RFC 3339)"
        ))
    })
}

/// Parses a Prometheus duration (`5m`, `1h30m`, `7d`) into nanoseconds.
///
/// # Errors
/// If `text` is not a duration.
pub fn duration(text: &str) -> Result<i64, String> {
    let period: Period = text.parse().map_err(|_| format!("not a valid duration string: {text:?}"))?;
    Ok(period.as_nanos())
}

/// Parses a step or interval, given as float seconds or a duration, into nanoseconds.
///
/// # Errors
/// If `text` has neither format, or the value overflows.
pub fn seconds_or_duration(text: &str) -> Result<i64, String> {
    if let Ok(seconds) = text.parse::<f64>() {
        let nanos = seconds * SECOND_NS as f64;
        if !nanos.is_finite() || nanos.abs() >= i64::MAX as f64 {
            let message = format!("cannot parse {text:?} to a valid duration. It overflows int64");
            return Err(message);
        }
        return Ok(nanos as i64);
    }
    duration(text).map_err(|_| format!("cannot parse {text:?} to a valid duration"))
}

/// Parses an integer. Empty text gives `default`.
///
/// # Errors
/// If `text` is not an integer.
pub fn integer(text: &str, default: i64) -> Result<i64, String> {
    if text.is_empty() {
        return Ok(default);
    }
    text.parse().map_err(|_| format!("strconv.Atoi: parsing {text:?}: invalid syntax"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bodies_go_before_query_strings() {
        let params =
            Params::parse("query=%7Ba%3D%22b%22%7D&x=1", "x=2+3&y&match[]=a&match%5B%5D=b").expect("both parse");
        assert_eq!(params.get("query"), "{a=\"b\"}");
        assert_eq!(params.get("x"), "1");
        assert_eq!(params.get("y"), "");
        assert_eq!(params.all("x").collect::<Vec<_>>(), ["1", "2 3"]);
        assert_eq!(params.all("match[]").collect::<Vec<_>>(), ["a", "b"]);
        for escape in ["%zz", "%4", "%+5"] {
            assert_eq!(Params::parse("", &format!("a={escape}")).err(), Some(format!("invalid URL escape {escape:?}")));
        }
    }

    #[test]
    fn times() {
        let table = [
            ("", Ok(7)),
            ("1700000000", Ok(1_700_000_000 * SECOND_NS)),
            ("1700000000.5", Ok(1_700_000_000 * SECOND_NS + 500_000_000)),
            ("1700000000.1234", Ok(1_700_000_000 * SECOND_NS + 123_000_000)),
            ("1700000000000", Ok(1_700_000_000_000)),
            ("1700000000000000001", Ok(1_700_000_000_000_000_001)),
            ("-1", Ok(-SECOND_NS)),
            ("2023-11-14T22:13:20Z", Ok(1_700_000_000 * SECOND_NS)),
            ("2023-11-14T23:13:20.000000001+01:00", Ok(1_700_000_000 * SECOND_NS + 1)),
            ("x", Err("strconv.ParseInt: parsing \"x\": invalid syntax".to_owned())),
        ];
        for (text, expect) in table {
            assert_eq!(time(text, 7), expect, "{text}");
        }
    }

    #[test]
    fn steps() {
        let table = [
            ("15", Some(15 * SECOND_NS)),
            ("0.5", Some(SECOND_NS / 2)),
            ("1500ms", Some(1_500_000_000)),
            ("1h30m", Some(5_400 * SECOND_NS)),
            ("-1", Some(-SECOND_NS)),
            ("x", None),
            ("", None),
            ("1e30", None),
        ];
        for (text, expect) in table {
            assert_eq!(seconds_or_duration(text).ok(), expect, "{text}");
        }
    }
}
