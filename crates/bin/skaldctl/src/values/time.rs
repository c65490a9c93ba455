//! Durations, times and timestamp formats as typed on the command line.

use std::time::Duration;

use anyhow::anyhow;
use clap::ValueEnum;
use jiff::{Timestamp, civil, tz::TimeZone};

use crate::{
    error::Usage,
    time::{rfc3339_nanos, with_offset, zoned},
};

/// Units of a duration, in nanoseconds.
const UNITS: [(&str, f64); 10] = [
    ("ns", 1.0),
    ("us", 1e3),
    ("µs", 1e3),
    ("ms", 1e6),
    ("s", 1e9),
    ("m", 60e9),
    ("h", 3_600e9),
    ("d", 86_400e9),
    ("w", 604_800e9),
    ("y", 31_536_000e9),
];

/// A time as typed by the user. Resolving it needs the current time and a time zone.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Moment {
    /// Nanoseconds since the epoch.
    At(i64),
    /// This long before now.
    BeforeNow(Duration),
    /// A date and time in the session's time zone.
    Civil(civil::DateTime),
    /// A time of the day that lies this many days back in the session's time zone.
    DaysAgo(i8, civil::Time),
}

impl Moment {
    /// Nanoseconds since the epoch.
    ///
    /// # Errors
    /// If the time does not exist or overflows nanoseconds (a usage error).
    pub(crate) fn resolve(&self, now: i64, zone: &TimeZone) -> anyhow::Result<i64> {
        match self {
            Self::At(nanos) => Ok(*nanos),
            Self::BeforeNow(before) => {
                Ok(now.saturating_sub_unsigned(before.as_nanos().try_into().unwrap_or(u64::MAX)))
            }
            Self::DaysAgo(days, time) => {
                let day = zoned(now, zone).date().checked_sub(jiff::Span::new().days(*days))?;
                Self::Civil(day.to_datetime(*time)).resolve(now, zone)
            }
            Self::Civil(time) => {
                let zoned = time.to_zoned_datetime(zone.clone()).map_err(|e| anyhow!(Usage(format!("{time}: {e}"))))?;
                nanos(zoned.timestamp()).map_err(|text| anyhow!(Usage(text)))
            }
        }
    }
}

/// Parses `5m`, `1h30m`, `1.5h`, `7d` or `250ms`. A bare number is seconds.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, String> {
    let invalid = || format!("{text:?} is not a duration, expected for example 30s, 5m, 1h30m or 7d");
    if let Ok(seconds) = text.parse::<u32>() {
        return Ok(Duration::from_secs(seconds.into()));
    }
    let mut total = 0.0;
    let mut rest = text;
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(rest.len());
        let number: f64 = rest[..digits].parse().map_err(|_| invalid())?;
        let after = &rest[digits..];
        let len = after.find(|c: char| c.is_ascii_digit() || c == '.').unwrap_or(after.len());
        let unit = UNITS.iter().find(|(unit, _)| *unit == &after[..len]).map(|(_, nanos)| nanos);
        total += number * unit.ok_or_else(invalid)?;
        rest = &after[len..];
    }
    // Above 2^53 ns (104 days) a float loses nanosecond precision, which is fine for typed input.
    if text.is_empty() || total > i64::MAX as f64 {
        return Err(invalid());
    }
    Ok(Duration::from_nanos(total as u64))
}

/// Parses RFC 3339, a date, a date and time, `now`, `now-1h`, `yesterday 14:00` or a Unix time. The number of digits gives the unit of a
/// Unix time: seconds (up to 11), milliseconds (up to 14), microseconds (up to 17) or nanoseconds.
pub(crate) fn parse_moment(text: &str) -> Result<Moment, String> {
    let invalid = || {
        format!("{text:?} is not a time, expected for example 2024-01-31T10:00:00Z, 2024-01-31, now-15m or a Unix time")
    };
    if let Some(rest) = text.strip_prefix("now") {
        return match rest.strip_prefix('-') {
            None if rest.is_empty() => Ok(Moment::BeforeNow(Duration::ZERO)),
            Some(before) => Ok(Moment::BeforeNow(parse_duration(before)?)),
            None => Err(invalid()),
        };
    }
    for (days, name) in [(0, "today"), (1, "yesterday")] {
        match text.strip_prefix(name).map(str::trim) {
            Some("") => return Ok(Moment::DaysAgo(days, civil::Time::midnight())),
            Some(clock) => return clock.parse().map(|time| Moment::DaysAgo(days, time)).map_err(|_| invalid()),
            None => {}
        }
    }
    if let Some(nanos) = unix(text) {
        return nanos.map(Moment::At).ok_or_else(invalid);
    }
    if let Ok(timestamp) = text.parse::<Timestamp>() {
        return nanos(timestamp).map(Moment::At);
    }
    // The parser would ignore a zone in brackets, and the session's zone would apply instead.
    if text.contains('[') {
        return Err(invalid());
    }
    text.parse::<civil::DateTime>().map(Moment::Civil).map_err(|_| invalid())
}

/// Parses a Unix time. Returns `None` if `text` is not a number, and `Some(None)` if it is out of range.
fn unix(text: &str) -> Option<Option<i64>> {
    let digits = text.strip_prefix('-').unwrap_or(text);
    if let Some((whole, fraction)) = digits.split_once('.') {
        let number = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
        if !number(whole) || !number(fraction) {
            return None;
        }
        let seconds: f64 = text.parse().ok()?;
        return Some((seconds.abs() < 9.2e9).then(|| (seconds * 1e6).round() as i64 * 1000));
    }
    if digits.is_empty() || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    let scale = match digits.len() {
        ..=11 => 1_000_000_000,
        12..=14 => 1_000_000,
        15..=17 => 1000,
        _ => 1,
    };
    Some(text.parse::<i64>().ok().and_then(|number| number.checked_mul(scale)))
}

fn nanos(timestamp: Timestamp) -> Result<i64, String> {
    i64::try_from(timestamp.as_nanosecond()).map_err(|_| format!("{timestamp} lies outside the years 1677 to 2262"))
}

/// Timestamp format of log lines. The names come from `logcli` and Go's `time` package.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum TimestampFormat {
    Rfc3339,
    Rfc3339nano,
    Rfc822z,
    Rfc1123z,
    Stampmilli,
    Stampmicro,
    Stampnano,
    Unixdate,
}

impl TimestampFormat {
    /// Formats a timestamp.
    pub(crate) fn show(self, nanos: i64, zone: &TimeZone) -> String {
        let pattern = match self {
            Self::Rfc3339 => return with_offset(nanos, zone, "%Y-%m-%dT%H:%M:%S"),
            Self::Rfc3339nano => return rfc3339_nanos(nanos, zone),
            Self::Rfc822z => "%d %b %y %H:%M %z",
            Self::Rfc1123z => "%a, %d %b %Y %H:%M:%S %z",
            Self::Stampmilli => "%b %e %H:%M:%S%.3f",
            Self::Stampmicro => "%b %e %H:%M:%S%.6f",
            Self::Stampnano => "%b %e %H:%M:%S%.9f",
            Self::Unixdate => "%a %b %e %H:%M:%S %Z %Y",
        };
        zoned(nanos, zone).strftime(pattern).to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_700_000_000_000_000_000;

    #[test]
    fn durations() {
        let cases = [
            ("5m", Some(300_000_000_000)),
            ("1h30m", Some(5_400_000_000_000)),
            ("1.5h", Some(5_400_000_000_000)),
            ("7d", Some(604_800_000_000_000)),
            ("1w", Some(604_800_000_000_000)),
            ("250ms", Some(250_000_000)),
            ("1us", Some(1000)),
            ("1µs", Some(1000)),
            ("5ns", Some(5)),
            ("0s", Some(0)),
            ("90", Some(90_000_000_000)),
            ("0", Some(0)),
            ("", None),
            ("m", None),
            ("5", Some(5_000_000_000)),
            ("5m3", None),
            ("5 m", None),
            ("-5m", None),
            ("1..5h", None),
            ("5x", None),
            ("1000y", None),
        ];
        for (text, expect) in cases {
            assert_eq!(parse_duration(text).ok(), expect.map(Duration::from_nanos), "{text}");
        }
    }

    #[test]
    fn moments() {
        let oslo = TimeZone::get("Europe/Oslo").unwrap();
        let cases = [
            ("now", Some(NOW)),
            ("now-1h", Some(NOW - 3_600_000_000_000)),
            ("now-", None),
            ("nowish", None),
            ("1700000000", Some(NOW)),
            ("1700000000000", Some(NOW)),
            ("1700000000000000", Some(NOW)),
            ("1700000000000000001", Some(NOW + 1)),
            ("1700000000.5", Some(NOW + 500_000_000)),
            ("-1", Some(-1_000_000_000)),
            ("0", Some(0)),
            ("99999999999999999999", None),
            ("2023-11-14T22:13:20Z", Some(NOW)),
            ("2023-11-14T23:13:20.000000001+01:00", Some(NOW + 1)),
            ("2023-11-14T23:13:20", Some(NOW)),
            ("2023-11-14 23:13:20", Some(NOW)),
            ("2023-11-14", Some(1_699_916_400_000_000_000)),
            ("2023-02-29T00:00:00Z", None),
            ("9999-01-01T00:00:00Z", None),
            ("yesterday", Some(1_699_830_000_000_000_000)),
            ("tomorrow", None),
            ("", None),
            ("1.", None),
        ];
        for (text, expect) in cases {
            let got = parse_moment(text).ok().and_then(|moment| moment.resolve(NOW, &oslo).ok());
            assert_eq!(got, expect, "{text}");
        }
    }

    #[test]
    fn formats_of_lines() {
        let oslo = TimeZone::get("Europe/Oslo").unwrap();
        for (format, text) in [
            (TimestampFormat::Rfc3339, "2023-11-05T23:13:20+01:00"),
            (TimestampFormat::Rfc3339nano, "2023-11-05T23:13:20.00125+01:00"),
            (TimestampFormat::Rfc822z, "05 Nov 23 23:13 +0100"),
            (TimestampFormat::Rfc1123z, "Sun, 05 Nov 2023 23:13:20 +0100"),
            (TimestampFormat::Stampmilli, "Nov  5 23:13:20.001"),
            (TimestampFormat::Stampmicro, "Nov  5 23:13:20.001250"),
            (TimestampFormat::Stampnano, "Nov  5 23:13:20.001250000"),
            (TimestampFormat::Unixdate, "Sun Nov  5 23:13:20 CET 2023"),
        ] {
            assert_eq!(format.show(NOW - 9 * 86_400_000_000_000 + 1_250_000, &oslo), text);
        }
    }
}
