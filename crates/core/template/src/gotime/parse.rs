//! Parsing of times with a layout.

use skald_model::calendar::{MONTHS, checked_days_from_civil, civil_from_days, days_from_civil};

use super::{
    DAY_SECONDS, Time, WEEKDAYS, Zone,
    layout::{self, Chunk, OffsetForm},
};

/// The fields parsed so far.
#[derive(Default)]
struct Parts {
    year: i64,
    month: Option<i64>,
    day: Option<i64>,
    year_day: Option<i64>,
    hour: i64,
    minute: i64,
    second: i64,
    nanos: u32,
    pm: bool,
    am: bool,
    utc: bool,
    offset: Option<i32>,
    zone_name: String,
}

/// Parses `text` with `layout`, using `zone` if the text specifies none. Returns `None` if the text does not match the
/// layout.
pub(crate) fn parse(mut layout: &str, mut text: &str, zone: &Zone) -> Option<Time> {
    let mut parts = Parts::default();
    while let Some((before, chunk, after)) = layout::next(layout) {
        text = skip(text, before)?;
        layout = after;
        text = read(chunk, text, layout, &mut parts)?;
    }
    let left = skip(text, layout)?;
    if !left.is_empty() {
        return None;
    }
    parts.time(zone)
}

/// Strips `prefix` from `text`. A space in the prefix matches one or more spaces, or the end of the text.
fn skip<'a>(mut text: &'a str, prefix: &str) -> Option<&'a str> {
    let mut prefix = prefix;
    while let Some(c) = prefix.chars().next() {
        if c == ' ' {
            if !text.is_empty() && !text.starts_with(' ') {
                return None;
            }
            prefix = prefix.trim_start_matches(' ');
            text = text.trim_start_matches(' ');
        } else {
            text = text.strip_prefix(c)?;
            prefix = &prefix[c.len_utf8()..];
        }
    }
    Some(text)
}

/// Parses one or two digits, or exactly two if `fixed`.
fn number(text: &str, fixed: bool) -> Option<(i64, &str)> {
    let digits = text.bytes().take(2).take_while(u8::is_ascii_digit).count();
    if digits == 0 || (fixed && digits < 2) {
        return None;
    }
    Some((text[..digits].parse().ok()?, &text[digits..]))
}

fn digits(text: &str, count: usize) -> Option<(i64, &str)> {
    let leading = text.get(..count)?;
    leading.bytes().all(|b| b.is_ascii_digit()).then_some(())?;
    Some((leading.parse().ok()?, &text[count..]))
}

/// Finds the name that `text` starts with, ignoring case. Returns its index and the remaining text.
fn name<'a>(names: &[&str], len: Option<usize>, text: &'a str) -> Option<(usize, &'a str)> {
    names.iter().enumerate().find_map(|(index, name)| {
        let name = &name[..len.unwrap_or(name.len())];
        let (leading, rest) = text.split_at_checked(name.len())?;
        leading.eq_ignore_ascii_case(name).then_some((index, rest))
    })
}

fn within(n: i64, min: i64, max: i64) -> Option<i64> {
    (min..=max).contains(&n).then_some(n)
}

/// Parses one chunk into `parts` and returns the remaining text. `layout` is the layout after the chunk.
fn read<'a>(chunk: Chunk, text: &'a str, layout: &str, parts: &mut Parts) -> Option<&'a str> {
    Some(match chunk {
        Chunk::Year => {
            let (n, rest) = digits(text, 2)?;
            parts.year = if n >= 69 { 1900 + n } else { 2000 + n };
            rest
        }
        Chunk::LongYear => {
            let (n, rest) = digits(text, 4)?;
            parts.year = n;
            rest
        }
        Chunk::LongMonth | Chunk::Month => {
            let (n, rest) = name(&MONTHS, (chunk == Chunk::Month).then_some(3), text)?;
            parts.month = Some(n as i64 + 1);
            rest
        }
        Chunk::NumMonth | Chunk::ZeroMonth => {
            let (n, rest) = number(text, chunk == Chunk::ZeroMonth)?;
            parts.month = Some(within(n, 1, 12)?);
            rest
        }
        Chunk::LongWeekday | Chunk::Weekday => name(&WEEKDAYS, (chunk == Chunk::Weekday).then_some(3), text)?.1,
        Chunk::Day | Chunk::UnderDay | Chunk::ZeroDay => {
            let text = if chunk == Chunk::UnderDay { text.strip_prefix(' ').unwrap_or(text) } else { text };
            let (n, rest) = number(text, chunk == Chunk::ZeroDay)?;
            parts.day = Some(n);
            rest
        }
        Chunk::UnderYearDay | Chunk::ZeroYearDay => {
            let padded = if chunk == Chunk::UnderYearDay { text.trim_start_matches(' ') } else { text };
            let blanks = text.len() - padded.len();
            if blanks > 2 {
                return None;
            }
            let (n, rest) = digits(padded, 3 - blanks)?;
            parts.year_day = Some(n);
            rest
        }
        Chunk::Hour => {
            let (n, rest) = number(text, false)?;
            parts.hour = within(n, 0, 23)?;
            rest
        }
        Chunk::Hour12 | Chunk::ZeroHour12 => {
            let (n, rest) = number(text, chunk == Chunk::ZeroHour12)?;
            parts.hour = within(n, 0, 12)?;
            rest
        }
        Chunk::Minute | Chunk::ZeroMinute => {
            let (n, rest) = number(text, chunk == Chunk::ZeroMinute)?;
            parts.minute = within(n, 0, 59)?;
            rest
        }
        Chunk::Second | Chunk::ZeroSecond => {
            let (n, rest) = number(text, chunk == Chunk::ZeroSecond)?;
            parts.second = within(n, 0, 59)?;
            // A fraction may follow even where the layout has none.
            let expected =
                matches!(layout::next(layout), Some(("", Chunk::Fraction { .. } | Chunk::TrimmedFraction { .. }, _)));
            if expected { rest } else { optional_fraction(rest, parts) }
        }
        Chunk::UpperPm | Chunk::LowerPm => {
            let (leading, rest) = text.split_at_checked(2)?;
            let names = if chunk == Chunk::UpperPm { ["AM", "PM"] } else { ["am", "pm"] };
            parts.am |= leading == names[0];
            parts.pm |= leading == names[1];
            names.contains(&leading).then_some(rest)?
        }
        Chunk::Offset(form) => offset(text, form, parts)?,
        Chunk::ZoneName => {
            if let Some(rest) = text.strip_prefix("UTC") {
                parts.utc = true;
                return Some(rest);
            }
            let len = zone_name_len(text)?;
            text[..len].clone_into(&mut parts.zone_name);
            &text[len..]
        }
        Chunk::Fraction { digits: count, .. } => {
            let body = text.strip_prefix(['.', ','])?;
            digits(body, count)?;
            parts.nanos = nanos(&body[..count]);
            &body[count..]
        }
        Chunk::TrimmedFraction { .. } => optional_fraction(text, parts),
    })
}

fn optional_fraction<'a>(text: &'a str, parts: &mut Parts) -> &'a str {
    let Some(body) = text.strip_prefix(['.', ',']) else { return text };
    let count = body.bytes().take_while(u8::is_ascii_digit).count();
    if count == 0 {
        return text;
    }
    parts.nanos = nanos(&body[..count]);
    &body[count..]
}

/// Converts fractional digits to nanoseconds, truncating after the ninth.
fn nanos(digits: &str) -> u32 {
    let kept = &digits[..digits.len().min(9)];
    kept.parse::<u32>().unwrap_or_default() * 10u32.pow(9 - kept.len() as u32)
}

fn offset<'a>(text: &'a str, form: OffsetForm, parts: &mut Parts) -> Option<&'a str> {
    if form.zulu
        && let Some(rest) = text.strip_prefix('Z')
    {
        parts.utc = true;
        return Some(rest);
    }
    let sign = match text.as_bytes().first()? {
        b'+' => 1,
        b'-' => -1,
        _ => return None,
    };
    let mut rest = &text[1..];
    let mut total = 0;
    for (unit, present, max) in [(3600, true, 24), (60, form.minutes, 60), (1, form.seconds, 60)] {
        if !present {
            continue;
        }
        if form.colon && unit < 3600 {
            rest = rest.strip_prefix(':')?;
        }
        let (n, after) = digits(rest, 2)?;
        if n > max {
            return None;
        }
        total += n as i32 * unit;
        rest = after;
    }
    parts.offset = Some(sign * total);
    Some(rest)
}

/// Returns the length of a leading zone name, such as `CEST`, `GMT+3` or `+03`.
fn zone_name_len(text: &str) -> Option<usize> {
    // The only names that are not all in capitals.
    if text.starts_with("ChST") || text.starts_with("MeST") {
        return Some(4);
    }
    if let Some(rest) = text.strip_prefix("GMT") {
        return Some(3 + signed_hours_len(rest).unwrap_or(0));
    }
    if text.starts_with(['+', '-']) {
        return signed_hours_len(text);
    }
    let capitals = text.bytes().take(6).take_while(u8::is_ascii_uppercase).count();
    match capitals {
        3 => Some(3),
        4 if text.as_bytes()[3] == b'T' || text.starts_with("WITA") => Some(4),
        5 if text.as_bytes()[4] == b'T' => Some(5),
        _ => None,
    }
}

/// Returns the length of a leading offset of at most 24 hours, such as `+3`.
fn signed_hours_len(text: &str) -> Option<usize> {
    let digits = text.strip_prefix(['+', '-'])?.bytes().take_while(u8::is_ascii_digit).count();
    let hours: u32 = text[1..=digits].parse().ok()?;
    (hours <= 24).then_some(digits + 1)
}

impl Parts {
    fn time(mut self, zone: &Zone) -> Option<Time> {
        if self.pm && self.hour < 12 {
            self.hour += 12;
        } else if self.am && self.hour == 12 {
            self.hour = 0;
        }
        if let Some(year_day) = self.year_day {
            let (year, month, day) = civil_from_days(days_from_civil(self.year, 1, year_day));
            if year != self.year {
                return None;
            }
            // The day of the year must agree with the month and day.
            if self.month.is_some_and(|m| m != month) || self.day.is_some_and(|d| d != day) {
                return None;
            }
            self.month = Some(month);
            self.day = Some(day);
        }
        let days = checked_days_from_civil(self.year, self.month.unwrap_or(1), self.day.unwrap_or(1))?;
        let clock = self.hour * 3600 + self.minute * 60 + self.second;
        let local = days * DAY_SECONDS + clock;
        let (seconds, zone) = self.resolve_zone(local, zone);
        Some(Time { seconds, nanos: self.nanos, zone })
    }

    /// Returns the seconds since the epoch and the zone of the wall-clock time `local`. `zone` is the default.
    fn resolve_zone(&self, local: i64, zone: &Zone) -> (i64, Zone) {
        if self.utc {
            return (local, Zone::Utc);
        }
        if let Some(offset) = self.offset {
            let seconds = local - i64::from(offset);
            let here = zone.at(seconds);
            let same = here.offset == offset && (self.zone_name.is_empty() || *here.name == *self.zone_name);
            return (seconds, if same { zone.clone() } else { Zone::fixed(&self.zone_name, offset) });
        }
        if !self.zone_name.is_empty() {
            if let Some(offset) = zone.named_offset(&self.zone_name, local) {
                return (local - i64::from(offset), zone.clone());
            }
            // An abbreviation unknown in this zone has offset 0, unless it includes an offset (`GMT+2`).
            let hours: i32 = self.zone_name.strip_prefix("GMT").and_then(|h| h.parse().ok()).unwrap_or(0);
            return (local - i64::from(hours) * 3600, Zone::fixed(&self.zone_name, hours * 3600));
        }
        (zone.unix(local), zone.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::format::{format, string},
        *,
    };

    #[test]
    fn layouts() {
        let cases = [
            ("2006-01-02", "2021-11-02", "2021-11-02 00:00:00 +0000 UTC"),
            ("2006-01-02T15:04:05Z07:00", "2022-08-26T03:53:35Z", "2022-08-26 03:53:35 +0000 UTC"),
            ("2006-01-02T15:04:05Z07:00", "2022-08-26T03:53:35.25Z", "2022-08-26 03:53:35.25 +0000 UTC"),
            ("2006-01-02T15:04:05Z07:00", "2022-08-26T03:53:35+02:00", "2022-08-26 03:53:35 +0200 +0200"),
            ("Mon, 02 Jan 2006 15:04:05 MST", "Fri, 26 Aug 2022 03:53:35 CEST", "2022-08-26 03:53:35 +0000 CEST"),
            ("02 Jan 06 15:04 MST", "26 Aug 22 03:53 GMT+2", "2022-08-26 03:53:00 +0200 GMT+2"),
            ("Jan _2 15:04:05", "Feb  3 01:02:03", "0000-02-03 01:02:03 +0000 UTC"),
            ("Jan _2 15:04:05", "feb 13 01:02:03", "0000-02-13 01:02:03 +0000 UTC"),
            ("3:04PM", "3:53PM", "0000-01-01 15:53:00 +0000 UTC"),
            ("3:04PM", "12:00AM", "0000-01-01 00:00:00 +0000 UTC"),
            ("06-1-2", "69-1-2", "1969-01-02 00:00:00 +0000 UTC"),
            ("06-1-2", "68-12-31", "2068-12-31 00:00:00 +0000 UTC"),
            ("2006 002", "2024 366", "2024-12-31 00:00:00 +0000 UTC"),
            ("15:04:05.000", "01:02:03.456", "0000-01-01 01:02:03.456 +0000 UTC"),
            ("15:04:05.999", "01:02:03", "0000-01-01 01:02:03 +0000 UTC"),
            ("15:04:05", "01:02:03,5", "0000-01-01 01:02:03.5 +0000 UTC"),
            ("Monday 2006", "friday 2022", "2022-01-01 00:00:00 +0000 UTC"),
        ];
        for (layout, text, expect) in cases {
            let got = parse(layout, text, &Zone::Utc);
            assert_eq!(got.as_ref().map(string).as_deref(), Some(expect), "{layout} {text}");
        }
        let rejected = [
            ("2006-01-02", "2021-13-02"),
            ("2006-01-02", "2021-02-30"),
            ("2006-01-02", "2021-1-02"),
            ("2006-01-02", "2021-01-02 "),
            ("2006-01-02", "21-01-02"),
            ("15:04", "24:00"),
            ("3:04PM", "3:04"),
            ("15:04:05.000", "01:02:03.45"),
            ("2006-01-02T15:04:05Z07:00", "2022-08-26T03:53:35"),
            ("2006 002", "2023 366"),
            ("Mon", "xyz"),
            ("MST", "abc"),
        ];
        for (layout, text) in rejected {
            assert!(parse(layout, text, &Zone::Utc).is_none(), "{layout} {text}");
        }
    }

    #[test]
    fn zones() {
        let berlin = Zone::load("Europe/Berlin").unwrap();
        let time = parse("2006-01-02 15:04", "2022-08-26 12:00", &berlin).unwrap();
        assert_eq!(string(&time), "2022-08-26 12:00:00 +0200 CEST");
        assert_eq!(format(&time.in_zone(Zone::Utc), "15:04"), "10:00");
        let winter = parse("2006-01-02 MST", "2022-08-26 CET", &berlin).unwrap();
        assert_eq!(winter.seconds, 1_661_472_000 - 3600);
        // An hour that is skipped, and an hour that occurs twice.
        assert!(parse("2006-01-02 15:04", "2022-03-27 02:30", &berlin).is_some());
        assert!(parse("2006-01-02 15:04", "2022-10-30 02:30", &berlin).is_some());
    }
}
