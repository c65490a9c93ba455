//! Number parsing compatible with Go's `strconv`.

/// Parses an integer, or returns 0. Accepts the prefixes `0x`, `0o` and `0b`, and a leading zero for octal. A decimal
/// fraction is ignored.
pub fn int(text: &str) -> i64 {
    parse_int(whole_part(text)).unwrap_or(0)
}

/// Parses a float, or returns 0.
pub fn float(text: &str) -> f64 {
    parse_float(text).unwrap_or(0.0)
}

/// Strips the fraction from a decimal number. Other text is unchanged.
fn whole_part(text: &str) -> &str {
    let Some((whole, fraction)) = text.split_once('.') else { return text };
    let digits = |text: &str| text.bytes().all(|b| b.is_ascii_digit());
    if digits(whole.strip_prefix(['-', '+']).unwrap_or(whole)) && digits(fraction) { whole } else { text }
}

/// Parses an integer in the base given by its prefix. Returns `None` if it is invalid or overflows.
pub fn parse_int(text: &str) -> Option<i64> {
    let (negative, digits) = match text.as_bytes().first()? {
        b'-' => (true, &text[1..]),
        b'+' => (false, &text[1..]),
        _ => (false, text),
    };
    let (radix, body) = match digits.as_bytes() {
        [b'0', b'x' | b'X', ..] => (16, &digits[2..]),
        [b'0', b'o' | b'O', ..] => (8, &digits[2..]),
        [b'0', b'b' | b'B', ..] => (2, &digits[2..]),
        [b'0', _, ..] => (8, &digits[1..]),
        _ => (10, digits),
    };
    let body = underscores(body, digits)?;
    let value = i128::from_str_radix(&body, radix).ok()?;
    if body.starts_with(['+', '-']) {
        return None;
    }
    i64::try_from(if negative { -value } else { value }).ok()
}

/// Strips underscores, which are allowed between digits only in a number with a base prefix.
fn underscores(body: &str, digits: &str) -> Option<String> {
    if !body.contains('_') {
        return Some(body.to_owned());
    }
    let prefixed = digits.starts_with('0');
    let placed = prefixed && !body.ends_with('_') && !body.contains("__");
    placed.then(|| body.replace('_', ""))
}

/// Parses a float like `strconv.ParseFloat`, or returns `None`. Overflow yields infinity, whereas Go reports it as out
/// of range.
pub fn parse_float(text: &str) -> Option<f64> {
    if let Some(number) = short_decimal(text.as_bytes()) {
        return Some(number);
    }
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    if unsigned.len() > 2 && unsigned.as_bytes()[..2].eq_ignore_ascii_case(b"0x") {
        return hex_float(&unsigned[2..]).map(|n| if text.starts_with('-') { -n } else { n });
    }
    let is_named = || ["inf", "infinity", "nan"].iter().any(|name| unsigned.eq_ignore_ascii_case(name));
    if unsigned.starts_with(|c: char| c.is_ascii_digit() || c == '.') || is_named() { text.parse().ok() } else { None }
}

/// Fast path for numbers like `1234.5`, the most common in logs.
///
/// Up to 15 digits and the power of ten that scales them are both exact as floats, so their quotient is correctly
/// rounded (Clinger, "How to read floating point numbers accurately", 1990).
fn short_decimal(text: &[u8]) -> Option<f64> {
    const DIGITS_MAX: usize = 15;
    const POWERS: [f64; DIGITS_MAX + 1] =
        [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15];
    if text.len() > DIGITS_MAX + 1 {
        return None;
    }
    let (mut digits, mut count, mut point) = (0u64, 0, None);
    for byte in text {
        match byte {
            b'0'..=b'9' if count < DIGITS_MAX => {
                digits = digits * 10 + u64::from(byte - b'0');
                count += 1;
            }
            b'.' if point.is_none() => point = Some(count),
            _ => return None,
        }
    }
    let fraction = point.map_or(0, |point| count - point);
    (count > 0).then(|| digits as f64 / POWERS[fraction])
}

/// Parses a hexadecimal float without its prefix, such as `1.8p3`.
fn hex_float(text: &str) -> Option<f64> {
    let (mantissa, exponent) = text.split_once(['p', 'P'])?;
    let exponent: i32 = exponent.parse().ok()?;
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    if whole.is_empty() && fraction.is_empty() {
        return None;
    }
    let mut value = 0f64;
    for c in whole.chars().chain(fraction.chars()) {
        value = value * 16.0 + f64::from(c.to_digit(16)?);
    }
    Some(value * 2f64.powi(exponent.saturating_sub(4 * fraction.len() as i32)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers() {
        let cases = [
            ("5", 5),
            ("-5", -5),
            ("5.0", 5),
            ("5.00", 5),
            ("5.5", 5),
            ("-5.9", -5),
            ("5.x", 0),
            ("100", 100),
            ("0x1f", 31),
            ("010", 8),
            ("08", 0),
            ("0b101", 5),
            ("0o17", 15),
            ("0x_ff", 255),
            ("1_000", 0),
            ("", 0),
            ("x", 0),
            (" 5", 0),
            ("9223372036854775807", i64::MAX),
            ("-9223372036854775808", i64::MIN),
            ("9223372036854775808", 0),
            ("--5", 0),
            ("0", 0),
            (".0", 0),
        ];
        for (text, expect) in cases {
            assert_eq!(int(text), expect, "{text:?}");
        }
    }

    #[test]
    fn floats() {
        let cases = [
            ("5", Some(5.0)),
            ("1e3", Some(1000.0)),
            (".5", Some(0.5)),
            ("5.", Some(5.0)),
            ("+Inf", Some(f64::INFINITY)),
            ("infinity", Some(f64::INFINITY)),
            ("-iNf", Some(f64::NEG_INFINITY)),
            ("0x1p-2", Some(0.25)),
            ("0x1.8p1", Some(3.0)),
            ("", None),
            ("x", None),
            ("1x", None),
            (" 1", None),
            ("0x", None),
        ];
        for (text, expect) in cases {
            assert_eq!(parse_float(text), expect, "{text:?}");
        }
        assert!(parse_float("nan").unwrap().is_nan());
        for digits in (0..=17).map(|count| &"98765432109876543"[..count]) {
            for at in 0..=digits.len() {
                let text = format!("{}.{}", &digits[..at], &digits[at..]);
                assert_eq!(parse_float(&text), text.parse().ok(), "{text}");
            }
        }
    }
}
