//! The time in the value of a field.

use jiff::{civil::DateTime, tz::TimeZone};
use skald_model::Timestamp;

use crate::{formats, time::from_jiff};

/// Parses a value that is a time in any format, and nothing else. A time without a zone is read in `zone`, if given.
pub fn of_value(text: &str, zone: Option<&TimeZone>, now: Timestamp) -> Option<Timestamp> {
    exact(text)
        .or_else(|| scientific(text))
        .or_else(|| written(text, zone, now))
        .or_else(|| without_seconds(text, zone?))
}

/// Parses a field that states an unambiguous time: RFC 3339, or seconds, milliseconds, microseconds or nanoseconds
/// since 1970 with an optional fraction. The number of digits gives the unit, so small numbers, which are more likely
/// durations, are not times.
pub fn exact(text: &str) -> Option<Timestamp> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    if !whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit()) {
        return from_jiff(text.parse().ok()?);
    }
    // From 2001 on, nanoseconds have 19 digits.
    let digits = whole.bytes().chain(fraction.bytes()).chain(std::iter::repeat(b'0')).take(19);
    let nanos = digits.fold(0, |nanos: u64, digit| nanos * 10 + u64::from(digit - b'0'));
    if matches!(whole.len(), 10 | 13 | 16 | 19) { i64::try_from(nanos).ok().map(Timestamp) } else { None }
}

/// Parses `1.7E9`, which is how Java writes large floats.
fn scientific(text: &str) -> Option<Timestamp> {
    let (mantissa, exponent) = text.split_once(['e', 'E'])?;
    let (first, others) = mantissa.split_once('.').filter(|(first, _)| first.len() == 1)?;
    let has_unit = matches!(exponent.parse::<u8>().ok()?, 9 | 12 | 15 | 18);
    // The unit does not matter, because the digits are the same in each.
    has_unit.then(|| exact(&format!("{first}{others:0<18.18}")))?
}

fn written(text: &str, zone: Option<&TimeZone>, now: Timestamp) -> Option<Timestamp> {
    let text = text.strip_circumfix('[', ']').unwrap_or(text);
    let (time, rest) = formats::with_zone(text.trim().as_bytes())?;
    // JavaScript adds the long name of the zone in parentheses.
    let is_whole = rest.is_empty() || time.has_zone() && rest.starts_with(b" (");
    if !is_whole {
        return None;
    }
    match time.has_zone() {
        true => time.resolve_past(&TimeZone::UTC, now),
        // A guess would be wrong by hours.
        false if time.has_ambiguous_zone || time.zone_name.is_some() => None,
        false => time.resolve_past(zone?, now),
    }
}

/// Parses the remaining forms of ISO 8601, such as `2026-03-01T12:00`. A date alone is no time of a record.
fn without_seconds(text: &str, zone: &TimeZone) -> Option<Timestamp> {
    let local = text.contains(':').then(|| text.parse::<DateTime>().ok())??;
    from_jiff(zone.to_timestamp(local).ok()?)
}
