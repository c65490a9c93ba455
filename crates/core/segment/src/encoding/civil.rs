//! Prints and parses instants in RFC 3339, in UTC.

use skald_model::calendar::{checked_days_from_civil, civil_from_days};

const SECONDS_PER_DAY: i64 = 86_400;
const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// Prints `nanos` since the epoch, truncated to `digits` fractional digits (at most 9).
pub(crate) fn print(out: &mut Vec<u8>, nanos: i64, digits: u8) {
    let seconds = nanos.div_euclid(NANOS_PER_SECOND);
    let fraction = nanos.rem_euclid(NANOS_PER_SECOND);
    let days = seconds.div_euclid(SECONDS_PER_DAY);
    let second = seconds.rem_euclid(SECONDS_PER_DAY);
    let (year, month, day) = civil_from_days(days);
    print_number(out, year, 4);
    for (before, value) in
        [(b'-', month), (b'-', day), (b'T', second / 3600), (b':', second / 60 % 60), (b':', second % 60)]
    {
        out.push(before);
        print_number(out, value, 2);
    }
    if digits > 0 {
        out.push(b'.');
        print_number(out, fraction / 10i64.pow(9 - u32::from(digits.min(9))), digits.min(9).into());
    }
    out.push(b'Z');
}

fn print_number(out: &mut Vec<u8>, value: i64, width: u32) {
    (0..width).rev().for_each(|at| out.push(b'0' + (value / 10i64.pow(at) % 10) as u8));
}

/// Parses the output of [`print()`] into nanoseconds since the epoch and the number of fractional digits.
pub(crate) fn parse(text: &[u8]) -> Option<(i64, u8)> {
    let text = text.strip_suffix(b"Z")?;
    let (date, fraction) = text.split_at_checked(19)?;
    if [(4, b'-'), (7, b'-'), (10, b'T'), (13, b':'), (16, b':')].iter().any(|&(at, c)| date[at] != c) {
        return None;
    }
    let year = parse_number(&date[0..4])?;
    let month = parse_number(&date[5..7])?;
    let day = parse_number(&date[8..10])?;
    let days = checked_days_from_civil(year, month, day)?;
    let hour = parse_number(&date[11..13]).filter(|&hour| hour < 24)?;
    let minute = parse_number(&date[14..16]).filter(|&minute| minute < 60)?;
    let second = parse_number(&date[17..19]).filter(|&second| second < 60)?;
    let digits = match fraction {
        [] => fraction,
        [b'.', digits @ ..] if (1..=9).contains(&digits.len()) => digits,
        _ => return None,
    };
    let nanos = parse_number(digits)? * 10i64.pow(9 - digits.len() as u32);
    let seconds = days * SECONDS_PER_DAY + hour * 3600 + minute * 60 + second;
    Some((seconds.checked_mul(NANOS_PER_SECOND)?.checked_add(nanos)?, digits.len() as u8))
}

/// Parses at most 18 digits. Empty text is 0.
fn parse_number(digits: &[u8]) -> Option<i64> {
    digits.iter().try_fold(0, |number, digit| digit.is_ascii_digit().then(|| number * 10 + i64::from(digit - b'0')))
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
