//! Formatting of times with a layout.

use std::fmt::Write as _;

use skald_model::calendar::MONTHS;

use super::{
    Time, WEEKDAYS,
    layout::{self, Chunk, OffsetForm},
};

/// Go's default layout.
const DEFAULT: &str = "2006-01-02 15:04:05.999999999 -0700 MST";

/// Formats a time with the default layout.
pub(crate) fn string(time: &Time) -> String {
    format(time, DEFAULT)
}

/// Formats a time with `layout`.
pub(crate) fn format(time: &Time, layout: &str) -> String {
    let civil = time.civil();
    let zone = time.zone.at(time.seconds);
    let hour12 = (civil.hour + 11) % 12 + 1;
    let month = MONTHS[usize::from(civil.month) - 1];
    let weekday = WEEKDAYS[usize::from(civil.weekday)];
    let mut out = String::with_capacity(layout.len() + 16);
    let mut rest = layout;
    while let Some((before, chunk, after)) = layout::next(rest) {
        out.push_str(before);
        rest = after;
        // Writing to a `String` cannot fail.
        let _ = match chunk {
            Chunk::LongMonth => write!(out, "{month}"),
            Chunk::Month => write!(out, "{}", &month[..3]),
            Chunk::NumMonth => write!(out, "{}", civil.month),
            Chunk::ZeroMonth => write!(out, "{:02}", civil.month),
            Chunk::LongWeekday => write!(out, "{weekday}"),
            Chunk::Weekday => write!(out, "{}", &weekday[..3]),
            Chunk::Day => write!(out, "{}", civil.day),
            Chunk::UnderDay => write!(out, "{:2}", civil.day),
            Chunk::ZeroDay => write!(out, "{:02}", civil.day),
            Chunk::UnderYearDay => write!(out, "{:3}", civil.year_day),
            Chunk::ZeroYearDay => write!(out, "{:03}", civil.year_day),
            Chunk::Hour => write!(out, "{:02}", civil.hour),
            Chunk::Hour12 => write!(out, "{hour12}"),
            Chunk::ZeroHour12 => write!(out, "{hour12:02}"),
            Chunk::Minute => write!(out, "{}", civil.minute),
            Chunk::ZeroMinute => write!(out, "{:02}", civil.minute),
            Chunk::Second => write!(out, "{}", civil.second),
            Chunk::ZeroSecond => write!(out, "{:02}", civil.second),
            Chunk::LongYear if civil.year < 0 => write!(out, "-{:04}", -civil.year),
            Chunk::LongYear => write!(out, "{:04}", civil.year),
            Chunk::Year => write!(out, "{:02}", civil.year.rem_euclid(100)),
            Chunk::UpperPm => write!(out, "{}", if civil.hour >= 12 { "PM" } else { "AM" }),
            Chunk::LowerPm => write!(out, "{}", if civil.hour >= 12 { "pm" } else { "am" }),
            Chunk::ZoneName if zone.name.is_empty() => {
                let plain = OffsetForm { zulu: false, colon: false, minutes: true, seconds: false };
                write_offset(&mut out, zone.offset, plain)
            }
            Chunk::ZoneName => write!(out, "{}", zone.name),
            Chunk::Offset(form) => write_offset(&mut out, zone.offset, form),
            Chunk::Fraction { digits, separator } => {
                let nanos = format!("{:09}", time.nanos);
                write!(out, "{separator}{}", nanos.get(..digits).unwrap_or(&nanos))
            }
            Chunk::TrimmedFraction { digits, separator } => {
                let nanos = format!("{:09}", time.nanos);
                let shown = nanos.get(..digits).unwrap_or(&nanos).trim_end_matches('0');
                if shown.is_empty() { Ok(()) } else { write!(out, "{separator}{shown}") }
            }
        };
    }
    out.push_str(rest);
    out
}

fn write_offset(out: &mut String, offset: i32, form: OffsetForm) -> std::fmt::Result {
    if form.zulu && offset == 0 {
        return out.write_char('Z');
    }
    let colon = if form.colon { ":" } else { "" };
    // An offset below one minute affects the sign only if seconds are printed.
    let sign = if offset / 60 < 0 || (form.seconds && offset < 0) { '-' } else { '+' };
    let abs = offset.unsigned_abs();
    write!(out, "{sign}{:02}", abs / 3600)?;
    if form.minutes {
        write!(out, "{colon}{:02}", abs / 60 % 60)?;
    }
    if form.seconds {
        write!(out, "{colon}{:02}", abs % 60)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{super::Zone, *};

    #[test]
    fn layouts() {
        // Fri Aug 26 2022 03:53:35.3 UTC
        let time = Time::utc(1_661_486_015_300_000_000);
        let cases = [
            ("2006-01-02T15:04:05Z07:00", "2022-08-26T03:53:35Z"),
            ("2006-01-02T15:04:05.999999999Z07:00", "2022-08-26T03:53:35.3Z"),
            ("2006-01-02 15:04:05.000", "2022-08-26 03:53:35.300"),
            ("2006-01-02 15:04:05,000000", "2022-08-26 03:53:35,300000"),
            ("Mon Jan _2 15:04:05 2006", "Fri Aug 26 03:53:35 2022"),
            ("Monday, 02-Jan-06 15:04:05 MST", "Friday, 26-Aug-22 03:53:35 UTC"),
            ("Mon, 02 Jan 2006 15:04:05 -0700", "Fri, 26 Aug 2022 03:53:35 +0000"),
            ("3:04PM", "3:53AM"),
            ("03:4:5 pm", "03:53:35 am"),
            ("1/2/06", "8/26/22"),
            ("002 __2", "238 238"),
            ("January", "August"),
            ("Z0700 -07 -07:00:00", "Z +00 +00:00:00"),
            ("year 2006!", "year 2022!"),
            ("", ""),
            ("no chunks", "no chunks"),
            ("20060102150405", "20220826035335"),
            ("15h04m", "03h53m"),
            (".00", ".30"),
            (".99", ".3"),
        ];
        for (layout, expect) in cases {
            assert_eq!(format(&time, layout), expect, "{layout}");
        }
        assert_eq!(string(&time), "2022-08-26 03:53:35.3 +0000 UTC");
        assert_eq!(string(&Time::zero()), "0001-01-01 00:00:00 +0000 UTC");
    }

    #[test]
    fn zones() {
        let time = Time::utc(1_661_486_015_000_000_000);
        let in_zone = |zone| string(&time.in_zone(zone));
        assert_eq!(in_zone(Zone::load("America/New_York").unwrap()), "2022-08-25 23:53:35 -0400 EDT");
        assert_eq!(in_zone(Zone::load("Asia/Kolkata").unwrap()), "2022-08-26 09:23:35 +0530 IST");
        assert_eq!(in_zone(Zone::fixed("", -5400)), "2022-08-26 02:23:35 -0130 -0130");
    }
}
