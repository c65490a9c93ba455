//! Parsing and formatting of durations in Prometheus notation (`1w2d`, `5m30s`) and Go notation (`1.5h`, `100us`). All
//! values are nanoseconds.

use std::fmt::Write as _;

const MICROSECOND: i64 = 1_000;
const MILLISECOND: i64 = 1_000_000;
const SECOND: i64 = 1_000_000_000;
const MINUTE: i64 = 60 * SECOND;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

/// Units of Prometheus durations, largest first; a year has 365 days.
const PROMETHEUS_UNITS: &[(&str, i64)] =
    &[("y", 365 * DAY), ("w", 7 * DAY), ("d", DAY), ("h", HOUR), ("m", MINUTE), ("s", SECOND), ("ms", MILLISECOND)];

/// Parses a Prometheus duration: integers with units in descending order.
///
/// # Errors
/// Prometheus' error message.
pub fn parse_prometheus(text: &str) -> Result<i64, String> {
    if text == "0" {
        return Ok(0);
    }
    if text.is_empty() {
        return Err("empty duration string".to_owned());
    }
    let quoted = super::literal::quote(text);
    let invalid = || format!("not a valid duration string: {quoted}");
    let mut rest = text;
    let mut total: i64 = 0;
    let mut units = PROMETHEUS_UNITS;
    while !rest.is_empty() {
        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        let amount = rest[..digits].parse::<i64>().map_err(|_| invalid())?;
        let behind = &rest[digits..];
        let (unit, after) = behind.split_at(behind.find(|c: char| c.is_ascii_digit()).unwrap_or(behind.len()));
        if !unit.is_empty() && PROMETHEUS_UNITS.iter().all(|(name, _)| *name != unit) {
            return Err(format!("unknown unit {} in duration {quoted}", super::literal::quote(unit)));
        }
        let at = units.iter().position(|(name, _)| *name == unit).ok_or_else(invalid)?;
        let nanos = amount.checked_mul(units[at].1).and_then(|n| total.checked_add(n));
        total = nanos.ok_or("duration out of range")?;
        units = &units[at + 1..];
        rest = after;
    }
    Ok(total)
}

/// Parses a Go duration: signed decimal numbers with units `ns us µs ms s m h`. Returns `None` if it is invalid.
pub fn parse_go(text: &str) -> Option<i64> {
    read_go(text).ok()
}

/// Like [`parse_go`], with an error message.
///
/// # Errors
/// Go's error message.
pub fn read_go(text: &str) -> Result<i64, String> {
    let quoted = || super::literal::quote(text);
    let invalid = || format!("time: invalid duration {}", quoted());
    let (negative, mut rest) = match text.as_bytes().first().ok_or_else(invalid)? {
        b'-' => (true, &text[1..]),
        b'+' => (false, &text[1..]),
        _ => (false, text),
    };
    if rest == "0" {
        return Ok(0);
    }
    if rest.is_empty() {
        return Err(invalid());
    }
    // `i128`, because the magnitude of a negative duration can be `i64::MAX + 1`.
    let mut total: i128 = 0;
    while !rest.is_empty() {
        let whole_len = rest.bytes().take_while(u8::is_ascii_digit).count();
        let whole = &rest[..whole_len];
        rest = &rest[whole_len..];
        let mut fraction = "";
        if let Some(behind) = rest.strip_prefix('.') {
            let len = behind.bytes().take_while(u8::is_ascii_digit).count();
            fraction = &behind[..len];
            rest = &behind[len..];
        }
        if whole.is_empty() && fraction.is_empty() {
            return Err(invalid());
        }
        let unit_len = rest.bytes().take_while(|byte| !byte.is_ascii_digit() && *byte != b'.').count();
        let unit = match &rest[..unit_len] {
            "" => return Err(format!("time: missing unit in duration {}", quoted())),
            "ns" => 1,
            "us" | "µs" | "μs" => MICROSECOND,
            "ms" => MILLISECOND,
            "s" => SECOND,
            "m" => MINUTE,
            "h" => HOUR,
            unknown => {
                let unit = super::literal::quote(unknown);
                return Err(format!("time: unknown unit {unit} in duration {}", quoted()));
            }
        };
        rest = &rest[unit_len..];
        let whole: i64 = if whole.is_empty() { 0 } else { whole.parse().map_err(|_| invalid())? };
        total += i128::from(whole) * i128::from(unit);
        if !fraction.is_empty() {
            // Eighteen digits exceed nanosecond precision even for hours.
            let digits = &fraction[..fraction.len().min(18)];
            let (number, scale) = digits
                .bytes()
                .fold((0i64, 1i64), |(number, scale), digit| (number * 10 + i64::from(digit - b'0'), scale * 10));
            // Less than one unit, so it fits `i64`, to which floats convert much faster.
            let part = number as f64 * (unit as f64 / scale as f64);
            total += i128::from(part as i64);
        }
        if total > i128::from(i64::MAX) + 1 {
            return Err(invalid());
        }
    }
    i64::try_from(if negative { -total } else { total }).map_err(|_| invalid())
}

/// Converts nanoseconds to seconds with the same rounding as Go.
#[inline]
pub fn seconds(nanos: i64) -> f64 {
    (nanos / SECOND) as f64 + (nanos % SECOND) as f64 / 1e9
}

/// Parses a LogQL duration literal, trying Prometheus notation first and then Go's.
pub fn parse_literal(text: &str) -> Option<i64> {
    parse_prometheus(text).ok().or_else(|| parse_go(text))
}

/// Formats in Prometheus notation, or in Go's if there is a fraction of a millisecond. A negative duration gets a
/// leading minus.
pub fn format_prometheus(nanos: i64) -> String {
    if nanos % MILLISECOND != 0 {
        return format_go(nanos);
    }
    if nanos < 0 {
        return format!("-{}", format_prometheus(-nanos));
    }
    if nanos == 0 {
        return "0s".to_owned();
    }
    let mut out = String::new();
    let mut rest = nanos;
    for &(unit, size) in PROMETHEUS_UNITS {
        // Use years and weeks only if they divide evenly, so that 8d does not become 1w1d.
        if size > DAY && rest % size != 0 {
            continue;
        }
        if rest >= size {
            let _ = write!(out, "{}{unit}", rest / size);
            rest %= size;
        }
    }
    out
}

/// Formats like Go: `5m0s`, `1.5s`, `250ms`, `100µs`.
pub fn format_go(nanos: i64) -> String {
    if nanos == 0 {
        return "0s".to_owned();
    }
    let sign = if nanos < 0 { "-" } else { "" };
    let abs = nanos.unsigned_abs();
    let scaled = |unit: i64, name: &str| {
        let unit = unit as u64;
        let mut out = format!("{sign}{}", abs / unit);
        push_fraction(&mut out, abs % unit, unit);
        out + name
    };
    match abs as i64 {
        a if a < MICROSECOND => format!("{sign}{a}ns"),
        a if a < MILLISECOND => scaled(MICROSECOND, "µs"),
        a if a < SECOND => scaled(MILLISECOND, "ms"),
        _ => {
            let (hours, minutes) = (abs / HOUR as u64, abs / MINUTE as u64 % 60);
            let mut out = sign.to_owned();
            if hours > 0 {
                let _ = write!(out, "{hours}h");
            }
            if hours > 0 || minutes > 0 {
                let _ = write!(out, "{minutes}m");
            }
            let _ = write!(out, "{}", abs / SECOND as u64 % 60);
            push_fraction(&mut out, abs % SECOND as u64, SECOND as u64);
            out + "s"
        }
    }
}

/// Appends `.fraction` without trailing zeros; `unit` is a power of ten.
fn push_fraction(out: &mut String, part: u64, unit: u64) {
    if part > 0 {
        let digits = unit.ilog10() as usize;
        let text = format!("{part:0digits$}");
        out.push('.');
        out.push_str(text.trim_end_matches('0'));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prometheus_notation() {
        let cases: &[(&str, Result<i64, &str>)] = &[
            ("0", Ok(0)),
            ("5m", Ok(5 * MINUTE)),
            ("1h30m", Ok(90 * MINUTE)),
            ("1w2d", Ok(9 * DAY)),
            ("1y", Ok(365 * DAY)),
            ("15ms", Ok(15 * MILLISECOND)),
            ("1.5h", Err("unknown unit \".\" in duration \"1.5h\"")),
            ("30m1h", Err("not a valid duration string: \"30m1h\"")),
            ("5minutes", Err("unknown unit \"minutes\" in duration \"5minutes\"")),
            ("1h30", Err("not a valid duration string: \"1h30\"")),
            ("", Err("empty duration string")),
            ("99999999999y", Err("duration out of range")),
        ];
        for (text, expect) in cases {
            assert_eq!(parse_prometheus(text), expect.map_err(str::to_owned), "{text}");
        }
    }

    #[test]
    fn go_notation() {
        let cases = [
            ("1.5h", Some(90 * MINUTE)),
            ("-5m", Some(-5 * MINUTE)),
            ("100us", Some(100_000)),
            ("100µs", Some(100_000)),
            ("1h0m0.5s", Some(HOUR + SECOND / 2)),
            (".5s", Some(SECOND / 2)),
            ("5ns", Some(5)),
            ("2d", None),
            ("5", None),
            ("", None),
            (".s", None),
        ];
        for (text, expect) in cases {
            assert_eq!(parse_go(text), expect, "{text}");
        }
    }

    #[test]
    fn go_error_messages() {
        let cases = [
            ("", "time: invalid duration \"\""),
            ("x", "time: invalid duration \"x\""),
            ("5", "time: missing unit in duration \"5\""),
            ("2d", "time: unknown unit \"d\" in duration \"2d\""),
            ("1h2", "time: missing unit in duration \"1h2\""),
            ("-", "time: invalid duration \"-\""),
            ("9999999h", "time: invalid duration \"9999999h\""),
        ];
        for (text, expect) in cases {
            assert_eq!(read_go(text), Err(expect.to_owned()), "{text}");
        }
    }

    #[test]
    fn formats() {
        let cases = [
            (0, "0s", "0s"),
            (5 * MINUTE, "5m", "5m0s"),
            (90 * MINUTE, "1h30m", "1h30m0s"),
            (7 * DAY, "1w", "168h0m0s"),
            (8 * DAY, "8d", "192h0m0s"),
            (250 * MILLISECOND, "250ms", "250ms"),
            (1_500_000, "1.5ms", "1.5ms"),
            (100_000, "100µs", "100µs"),
            (-90 * SECOND, "-1m30s", "-1m30s"),
            (SECOND + SECOND / 2, "1s500ms", "1.5s"),
        ];
        for (nanos, prometheus, go) in cases {
            assert_eq!((format_prometheus(nanos).as_str(), format_go(nanos).as_str()), (prometheus, go), "{nanos}");
            assert_eq!(parse_literal(prometheus).or_else(|| parse_go(prometheus)), Some(nanos));
            assert_eq!(parse_go(go), Some(nanos));
        }
    }
}
