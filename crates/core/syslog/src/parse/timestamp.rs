//! The timestamps of headers.
//!
//! - RFC 3339, also with a space for the `T`, and without an offset.
//! - `Mar  1 12:00:00`, optionally with a weekday, a fraction, a time zone, and a year in any of three places.
//! - Seconds since 1970 with a fraction, as from Meraki.

use std::ops::RangeInclusive;

use jiff::{civil, tz::Offset};

use super::tokens::take;
use crate::time::Time;

const MONTHS: [&str; 12] = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

const WEEKDAYS: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];

/// Parses a timestamp in any format. It must be followed by a space, a colon, or the end of the input.
pub(super) fn any(input: &[u8]) -> Option<(Time, &[u8])> {
    let (mut time, mut rest) = rfc3339(input).or_else(|| bsd(input)).or_else(|| unix(input))?;
    // The zone and the year may follow in either order.
    while let Some(after) = rest.strip_prefix(b" ") {
        if let Some((year, after)) = year(after).filter(|(_, after)| time.year.is_none() && is_end(after)) {
            (time.year, rest) = (Some(year), after);
        } else if let Some((offset, after)) = zone(after).filter(|(_, after)| time.offset.is_none() && is_end(after)) {
            (time.offset, rest) = (offset, after);
        } else {
            break;
        }
    }
    is_end(rest).then_some((time, rest))
}

fn is_end(input: &[u8]) -> bool {
    matches!(input, [] | [b' ' | b':', ..])
}

pub(super) fn rfc3339(input: &[u8]) -> Option<(Time, &[u8])> {
    let (date, [b'T' | b't' | b' ', rest @ ..]) = date(input)? else { return None };
    let (clock, rest) = clock(rest)?;
    let (offset, rest) = optional(rest, offset);
    Some((Time { clock, offset, ..date }, rest))
}

/// Parses `2026-03-01` as midnight in an unknown time zone.
pub(super) fn date(input: &[u8]) -> Option<(Time, &[u8])> {
    let (year, rest) = number(input, 4..=4)?;
    let (month, rest) = number(rest.strip_prefix(b"-")?, 2..=2)?;
    let (day, rest) = number(rest.strip_prefix(b"-")?, 2..=2)?;
    Some((Time { year: Some(year), month, day, clock: civil::Time::midnight(), offset: None }, rest))
}

fn bsd(input: &[u8]) -> Option<(Time, &[u8])> {
    let (_, rest) = optional(input, |input| name(input, &WEEKDAYS));
    let (first_year, rest) = optional(rest, year);
    let (month, rest) = name(rest.trim_ascii_start(), &MONTHS)?;
    let (day, rest) = number(rest.trim_ascii_start(), 1..=2)?;
    let (second_year, rest) = optional(rest.strip_prefix(b" ")?.trim_ascii_start(), year);
    let (clock, rest) = clock(rest.trim_ascii_start())?;
    let (offset, rest) = optional(rest, offset);
    Some((Time { year: first_year.or(second_year), month: month + 1, day, clock, offset }, rest))
}

fn unix(input: &[u8]) -> Option<(Time, &[u8])> {
    let (seconds, rest) = number::<i64>(input, 10..=10)?;
    let (nanos, rest) = fraction(rest)?;
    Some((Time::from_unix_nanos(seconds.checked_mul(1_000_000_000)?.checked_add(nanos.into())?)?, rest))
}

/// Parses `12:00:00` with an optional fraction. A leap second becomes the second before it.
pub(super) fn clock(input: &[u8]) -> Option<(civil::Time, &[u8])> {
    let (hour, rest) = number(input, 1..=2)?;
    let (minute, rest) = number(rest.strip_prefix(b":")?, 2..=2)?;
    let (second, rest) = number(rest.strip_prefix(b":")?, 2..=2)?;
    let (nanos, rest) = optional(rest, fraction);
    Some((civil::Time::new(hour, minute, if second == 60 { 59 } else { second }, nanos.unwrap_or(0)).ok()?, rest))
}

/// Parses the fraction of a second as nanoseconds.
fn fraction(input: &[u8]) -> Option<(i32, &[u8])> {
    let [b'.' | b',', rest @ ..] = input else { return None };
    let (digits, rest) = take(rest, |byte| byte.is_ascii_digit())?;
    let padded = digits.bytes().chain(std::iter::repeat(b'0')).take(9);
    Some((padded.fold(0, |nanos, digit| nanos * 10 + i32::from(digit - b'0')), rest))
}

/// Parses `Z`, `+01`, `+0100` or `+01:00`.
pub(super) fn offset(input: &[u8]) -> Option<(Offset, &[u8])> {
    let (sign, rest) = match input {
        [b'Z' | b'z', rest @ ..] => return Some((Offset::UTC, rest)),
        [b'+', rest @ ..] => (1, rest),
        [b'-', rest @ ..] => (-1, rest),
        _ => return None,
    };
    let (hours, rest) = number::<i32>(rest, 2..=2)?;
    let (minutes, rest) = optional(rest, |rest| number::<i32>(rest.strip_prefix(b":").unwrap_or(rest), 2..=2));
    Some((Offset::from_seconds(sign * (hours * 3600 + minutes.unwrap_or(0) * 60)).ok()?, rest))
}

/// Parses a numeric offset or the abbreviation of a time zone. An ambiguous or unknown abbreviation has no offset.
fn zone(input: &[u8]) -> Option<(Option<Offset>, &[u8])> {
    let Some((abbreviation, rest)) = take(input, |byte| byte.is_ascii_uppercase()) else {
        return offset(input).map(|(offset, rest)| (Some(offset), rest));
    };
    let hours = match abbreviation {
        "UTC" | "GMT" => {
            let (offset, rest) = optional(rest, offset);
            return Some((offset.or(Some(Offset::UTC)), rest));
        }
        "PST" => -8,
        "PDT" | "MST" => -7,
        "MDT" => -6,
        "CDT" | "EST" => -5,
        "EDT" => -4,
        "WET" => 0,
        "CET" | "MET" => 1,
        "CEST" | "MEST" | "EET" => 2,
        "EEST" | "MSK" => 3,
        "AWST" | "HKT" | "SGT" => 8,
        "JST" | "KST" => 9,
        "AEST" => 10,
        "AEDT" => 11,
        "NZST" => 12,
        "NZDT" => 13,
        "AST" | "BST" | "CST" | "IST" => return Some((None, rest)),
        // Cisco allows any name. In other formats, this word could be a host name or a tag.
        other if other.len() <= 5 && other.ends_with('T') && rest.starts_with(b": %") => return Some((None, rest)),
        _ => return None,
    };
    Some((Offset::from_hours(hours).ok(), rest))
}

fn year(input: &[u8]) -> Option<(i16, &[u8])> {
    number(input, 4..=4).filter(|(year, _)| (1900..2200).contains(year))
}

/// Parses one of the three-letter `names` and a space, and returns its position.
fn name<'a>(input: &'a [u8], names: &[&str]) -> Option<(i8, &'a [u8])> {
    let (word, [b' ', rest @ ..]) = input.split_at_checked(3)? else { return None };
    let position = names.iter().position(|name| name.as_bytes().eq_ignore_ascii_case(word))?;
    Some((position.try_into().ok()?, rest))
}

/// Parses a number with as many digits as `lengths` allows.
fn number<T: TryFrom<u64>>(input: &[u8], lengths: RangeInclusive<usize>) -> Option<(T, &[u8])> {
    let len = input.iter().take(*lengths.end()).take_while(|byte| byte.is_ascii_digit()).count();
    let (digits, rest) = input.split_at(len);
    let value = digits.iter().fold(0, |value, digit| value * 10 + u64::from(digit - b'0'));
    lengths.contains(&len).then_some((T::try_from(value).ok()?, rest))
}

/// Applies `parse` if it matches, and otherwise consumes nothing.
fn optional<'a, T>(input: &'a [u8], parse: impl Fn(&'a [u8]) -> Option<(T, &'a [u8])>) -> (Option<T>, &'a [u8]) {
    parse(input).map_or((None, input), |(value, rest)| (Some(value), rest))
}
