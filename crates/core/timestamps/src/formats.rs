//! The formats of dates and clocks. Those in which day and month can be confused are left out.
//!
//! | date | written by |
//! |---|---|
//! | `2026-03-01`, also with `/`, `.` or `:` | ISO 8601, Go, nginx, Gin, ClickHouse, Sophos |
//! | `20260301` | ISO 8601, glog |
//! | `1 Mar 2026`, also with `-` or `/` | mail and HTTP, Redis, Tomcat, PHP, access logs, Django |
//! | `Mar 1`, with a year in any of three places | syslog, Apache's errors, Java's `logging` |
//! | `01.03.2026` | programs in much of Europe |
//!
//! A weekday may come first. The clock has seconds, and may have a fraction, `AM` or `PM`, and an offset.

use jiff::civil;
use skald_model::calendar::MONTHS;

use crate::{
    scan::{blanks, number, optional, word},
    time::Time,
    zone,
};

const WEEKDAYS: [&str; 7] = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

/// Parses a date and a clock in any format. A zone or a year after a space is left to the caller.
pub fn date_time(input: &[u8]) -> Option<(Time<'_>, &[u8])> {
    let (_, input) = optional(input, weekday);
    year_first(input).or_else(|| month_first(input)).or_else(|| day_first(input))
}

/// Like [`date_time`], with the zone and the year that may follow in free text.
pub fn with_zone(input: &[u8]) -> Option<(Time<'_>, &[u8])> {
    let (time, rest) = date_time(input)?;
    Some(suffixes(time, rest, weekday(input).is_some()))
}

/// Adds the zone and the year in `input`, in either order. Within a message, a year needs a date with a weekday.
pub fn suffixes<'a>(mut time: Time<'a>, mut input: &'a [u8], has_weekday: bool) -> (Time<'a>, &'a [u8]) {
    loop {
        let next = input.strip_prefix(b" ").unwrap_or(input);
        let ends_date =
            |rest: &[u8]| matches!(rest, [] | [b']', ..]) || has_weekday && !rest[0].is_ascii_alphanumeric();
        if let Some((year, rest)) = year(next).filter(|(_, rest)| time.year.is_none() && ends_date(rest)) {
            (time.year, input) = (Some(year), rest);
        } else if let Some((zone, rest)) = zone::in_text(next) {
            time.set_zone(zone);
            input = rest;
        } else {
            return (time, input);
        }
    }
}

/// Parses RFC 3339, and the other formats that begin with the year.
pub fn year_first(input: &[u8]) -> Option<(Time<'_>, &[u8])> {
    let (date, rest) = date(input).or_else(|| compact_date(input))?;
    let rest = match rest {
        [b' ', b'-', b' ', rest @ ..] | [b',', b' ', rest @ ..] | [b'T' | b't' | b'-' | b'_', rest @ ..] => rest,
        _ => blanks(rest)?,
    };
    with_clock(date, rest)
}

/// Parses `2026-03-01` as midnight in an unknown time zone.
pub fn date(input: &[u8]) -> Option<(Time<'_>, &[u8])> {
    let (year, rest) = number(input, 4..=4)?;
    let [separator @ (b'-' | b'/' | b':' | b'.'), rest @ ..] = rest else { return None };
    let (month, rest) = number(rest, 1..=2)?;
    let (day, rest) = number(rest.strip_prefix(&[*separator])?, 1..=2)?;
    Some((Time { year: Some(year), month, day, ..Time::default() }, rest))
}

fn compact_date(input: &[u8]) -> Option<(Time<'_>, &[u8])> {
    let (year, rest) = year(input)?;
    let (date, rest) = month_and_day(rest)?;
    Some((Time { year: Some(year), ..date }, rest))
}

/// Parses `0301`.
pub(crate) fn month_and_day(input: &[u8]) -> Option<(Time<'_>, &[u8])> {
    let (month, rest) = number(input, 2..=2)?;
    let (day, rest) = number(rest, 2..=2)?;
    ((1..=12).contains(&month) && (1..=31).contains(&day)).then_some((Time { month, day, ..Time::default() }, rest))
}

fn month_first(input: &[u8]) -> Option<(Time<'_>, &[u8])> {
    let (first_year, rest) = optional(input, year);
    let (month, rest) = name(rest.trim_ascii_start(), &MONTHS)?;
    let (day, rest) = number(blanks(rest)?, 1..=2)?;
    let (second_year, rest) = optional(blanks(without_comma(rest))?, year);
    let date = Time { year: first_year.or(second_year), month, day, ..Time::default() };
    with_clock(date, without_comma(rest).trim_ascii_start())
}

fn day_first(input: &[u8]) -> Option<(Time<'_>, &[u8])> {
    let (day, [separator @ (b' ' | b'-' | b'/' | b'.'), rest @ ..]) = number(input, 1..=2)? else { return None };
    let (month, rest) = if *separator == b'.' { number(rest, 1..=2)? } else { name(rest, &MONTHS)? };
    let (year, rest) = year(rest.strip_prefix(&[*separator])?)?;
    let rest = rest.strip_prefix(b":").or_else(|| blanks(without_comma(rest)))?;
    with_clock(Time { year: Some(year), month, day, ..Time::default() }, rest)
}

/// Adds the clock and the offset in `input` to `date`.
pub fn with_clock<'a>(date: Time<'a>, input: &'a [u8]) -> Option<(Time<'a>, &'a [u8])> {
    let (clock, rest) = clock(input)?;
    // After syslog's date without a year, `PM` is a host.
    let (clock, rest) = match half_day(clock, rest) {
        Some(read) if date.year.is_some() => read,
        _ => (clock, rest),
    };
    let (offset, rest) = optional(rest, zone::offset);
    Some((Time { clock, offset, ..date }, rest))
}

/// Applies the ` AM` or ` PM` after a clock.
fn half_day(clock: civil::Time, input: &[u8]) -> Option<(civil::Time, &[u8])> {
    // Java puts a narrow space there.
    let input = input.strip_prefix(b" ").or_else(|| input.strip_prefix("\u{202f}".as_bytes()))?;
    let (first_hour, rest) = match word(input, |byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))? {
        ("AM", rest) => (0, rest),
        ("PM", rest) => (12, rest),
        _ => return None,
    };
    let hour = (1..=12).contains(&clock.hour()).then_some(first_hour + clock.hour() % 12)?;
    Some((clock.with().hour(hour).build().ok()?, rest))
}

/// Parses seconds since 1970 with a fraction.
pub fn unix(input: &[u8]) -> Option<(Time<'_>, &[u8])> {
    let (seconds, rest) = number::<i64>(input, 10..=10)?;
    let (nanos, rest) = fraction(rest)?;
    Some((Time::from_unix_nanos(seconds.checked_mul(1_000_000_000)?.checked_add(nanos.into())?)?, rest))
}

/// Parses `12:00:00` with an optional fraction. A leap second becomes the second before it.
pub fn clock(input: &[u8]) -> Option<(civil::Time, &[u8])> {
    let (hour, rest) = number(input, 1..=2)?;
    let (minute, rest) = number(rest.strip_prefix(b":")?, 2..=2)?;
    let (second, rest) = number(rest.strip_prefix(b":")?, 2..=2)?;
    let (nanos, rest) = optional(rest, fraction);
    Some((civil::Time::new(hour, minute, if second == 60 { 59 } else { second }, nanos.unwrap_or(0)).ok()?, rest))
}

/// Parses the fraction of a second as nanoseconds.
pub fn fraction(input: &[u8]) -> Option<(i32, &[u8])> {
    let [b'.' | b',', rest @ ..] = input else { return None };
    let (digits, rest) = word(rest, |byte| byte.is_ascii_digit())?;
    let padded = digits.bytes().chain(std::iter::repeat(b'0')).take(9);
    Some((padded.fold(0, |nanos, digit| nanos * 10 + i32::from(digit - b'0')), rest))
}

/// Parses a plausible year.
pub fn year(input: &[u8]) -> Option<(i16, &[u8])> {
    number(input, 4..=4).filter(|(year, _)| (1900..2200).contains(year))
}

fn weekday(input: &[u8]) -> Option<(i8, &[u8])> {
    let (day, rest) = name(input, &WEEKDAYS)?;
    Some((day, blanks(without_comma(rest))?))
}

/// Parses one of `names` or its first three letters, in any case. Returns its position, from 1.
fn name<'a>(input: &'a [u8], names: &[&str]) -> Option<(i8, &'a [u8])> {
    let (word, rest) = word(input, |byte| byte.is_ascii_alphabetic())?;
    let is_meant = |name: &&str| word.eq_ignore_ascii_case(name) || word.eq_ignore_ascii_case(&name[..3]);
    Some((i8::try_from(names.iter().position(is_meant)?).ok()? + 1, rest))
}

fn without_comma(input: &[u8]) -> &[u8] {
    input.strip_prefix(b",").unwrap_or(input)
}
