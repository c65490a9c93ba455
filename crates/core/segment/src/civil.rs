//! Prints and parses instants in RFC 3339, in UTC.
//!
//! The calendar arithmetic is Howard Hinnant's (`days_from_civil` and `civil_from_days`). It counts days from
//! 0000-03-01, so that the leap day ends a year.

const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// Prints `nanos` since the epoch, truncated to `digits` fractional digits (at most 9).
pub(crate) fn print(out: &mut Vec<u8>, nanos: i64, digits: u8) {
    let (seconds, fraction) = (nanos.div_euclid(NANOS_PER_SECOND), nanos.rem_euclid(NANOS_PER_SECOND));
    let (days, second) = (seconds.div_euclid(86_400), seconds.rem_euclid(86_400));
    let (year, month, day) = civil_from_days(days);
    number(out, year, 4);
    for (before, value) in
        [(b'-', month), (b'-', day), (b'T', second / 3600), (b':', second / 60 % 60), (b':', second % 60)]
    {
        out.push(before);
        number(out, value, 2);
    }
    if digits > 0 {
        out.push(b'.');
        number(out, fraction / 10i64.pow(9 - u32::from(digits.min(9))), digits.min(9).into());
    }
    out.push(b'Z');
}

fn number(out: &mut Vec<u8>, value: i64, width: u32) {
    (0..width).rev().for_each(|at| out.push(b'0' + (value / 10i64.pow(at) % 10) as u8));
}

/// Parses the output of [`print()`] into nanoseconds since the epoch and the number of fractional digits.
pub(crate) fn parse(text: &[u8]) -> Option<(i64, u8)> {
    let (&[b'Z'], text) = text.split_last_chunk::<1>().map(|(rest, z)| (z, rest))? else { return None };
    let (date, fraction) = text.split_at_checked(19)?;
    if [(4, b'-'), (7, b'-'), (10, b'T'), (13, b':'), (16, b':')].iter().any(|&(at, c)| date[at] != c) {
        return None;
    }
    let number =
        |text: &[u8]| text.iter().try_fold(0i64, |n, b| b.is_ascii_digit().then(|| n * 10 + i64::from(b - b'0')));
    let part = |range: std::ops::Range<usize>, most: i64| number(&date[range]).filter(|&n| n <= most);
    let (year, month, day) = (part(0..4, 9999)?, part(5..7, 12)?, part(8..10, 31)?);
    let (hour, minute, second) = (part(11..13, 23)?, part(14..16, 59)?, part(17..19, 59)?);
    let days = days_from_civil(year, month, day);
    if civil_from_days(days) != (year, month, day) {
        return None;
    }
    let (fraction, digits) = match fraction {
        [] => (0, 0),
        [b'.', digits @ ..] if (1..=9).contains(&digits.len()) => {
            (number(digits)? * 10i64.pow(9 - digits.len() as u32), digits.len() as u8)
        }
        _ => return None,
    };
    let seconds = days * 86_400 + hour * 3600 + minute * 60 + second;
    Some((seconds.checked_mul(NANOS_PER_SECOND)?.checked_add(fraction)?, digits))
}

/// Converts days since the epoch to year, month and day.
pub(crate) fn civil_from_days(days: i64) -> (i64, i64, i64) {
    let shifted = days + 719_468;
    let (era, of_era) = (shifted.div_euclid(146_097), shifted.rem_euclid(146_097));
    let year_of_era = (of_era - of_era / 1460 + of_era / 36_524 - of_era / 146_096) / 365;
    let of_year = of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let month_from_march = (5 * of_year + 2) / 153;
    let day = of_year - (153 * month_from_march + 2) / 5 + 1;
    let month = if month_from_march < 10 { month_from_march + 3 } else { month_from_march - 9 };
    (year_of_era + era * 400 + i64::from(month <= 2), month, day)
}

/// Converts a date to days since the epoch.
pub(crate) fn days_from_civil(year: i64, month: i64, day: i64) -> i64 {
    let year = year - i64::from(month <= 2);
    let (era, year_of_era) = (year.div_euclid(400), year.rem_euclid(400));
    let of_year = (153 * (month + if month > 2 { -3 } else { 9 }) + 2) / 5 + day - 1;
    era * 146_097 + year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + of_year - 719_468
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instants_read_as_dates() {
        let cases = [
            (0, 3, "1970-01-01T00:00:00.000Z"),
            (951_782_400_000_000_000, 3, "2000-02-29T00:00:00.000Z"),
            (1_700_000_000_123_456_789, 3, "2023-11-14T22:13:20.123Z"),
            (1_700_000_000_123_456_789, 9, "2023-11-14T22:13:20.123456789Z"),
            (-1_000_000, 3, "1969-12-31T23:59:59.999Z"),
            (1_700_000_000_000_000_000, 0, "2023-11-14T22:13:20Z"),
        ];
        for (nanos, digits, text) in cases {
            let mut out = Vec::new();
            print(&mut out, nanos, digits);
            assert_eq!(String::from_utf8_lossy(&out), text);
            let unit = 10i64.pow(9 - u32::from(digits));
            assert_eq!(parse(text.as_bytes()), Some((nanos.div_euclid(unit) * unit, digits)), "{text}");
        }
    }

    #[test]
    fn other_texts_are_not_instants() {
        for text in [
            "",
            "Z",
            "2024-02-30T00:00:00Z",
            "2023-02-29T00:00:00Z",
            "2024-13-01T00:00:00Z",
            "2024-01-01T00:00:60Z",
            "2024-01-01 00:00:00Z",
            "2024-01-01T00:00:00",
            "2024-01-01T00:00:00.Z",
            "2024-01-01T00:00:00.1234567890Z",
            "2024-00-10T00:00:00Z",
            "2024-01-00T00:00:00Z",
            "9999-01-01T00:00:00Z",
            "2024-01-01T00:00:00.12aZ",
        ] {
            assert_eq!(parse(text.as_bytes()), None, "{text}");
        }
    }
}
