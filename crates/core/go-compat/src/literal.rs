//! String and number literals: Go's quoting rules and Go's shortest floats.

use std::fmt::Write as _;

/// Quotes like Go's `%q`. [`unquote`] is the inverse.
pub fn quote(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\u{7}' => out.push_str("\\a"),
            '\u{8}' => out.push_str("\\b"),
            '\u{c}' => out.push_str("\\f"),
            '\u{b}' => out.push_str("\\v"),
            c if (c as u32) < 0x20 || c as u32 == 0x7f => {
                let _ = write!(out, "\\x{:02x}", c as u32);
            }
            c if c.is_control() || c == '\u{feff}' => {
                let _ = write!(out, "\\u{:04x}", c as u32);
            }
            c => out.push(c),
        }
    }
    out.push('"');
    out
}

/// Resolves the escapes in the body of a double-quoted string. Returns `None` for an unknown or truncated escape.
/// Invalid UTF-8 (`\xff`) becomes the replacement character.
pub fn unquote(body: &str) -> Option<String> {
    if !body.contains('\\') {
        return Some(body.to_owned());
    }
    let out = unescape(body, &['"'])?;
    Some(String::from_utf8_lossy_owned(out))
}

/// Resolves Go's escapes in `body`, which may also escape the ASCII `quotes`. Returns `None` for an unknown or truncated
/// escape.
pub fn unescape(body: &str, quotes: &[char]) -> Option<Vec<u8>> {
    let mut out = Vec::with_capacity(body.len());
    let mut chars = body.chars();
    while let Some((plain, escape)) = chars.as_str().split_once('\\') {
        out.extend_from_slice(plain.as_bytes());
        chars = escape.chars();
        let byte = match chars.next()? {
            'a' => 7,
            'b' => 8,
            'f' => 12,
            'n' => b'\n',
            'r' => b'\r',
            't' => b'\t',
            'v' => 11,
            '\\' => b'\\',
            'x' => u8::try_from(digits(&mut chars, 2, 16)?).ok()?,
            kind @ ('u' | 'U') => {
                let c = char::from_u32(digits(&mut chars, if kind == 'u' { 4 } else { 8 }, 16)?)?;
                out.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
                continue;
            }
            first @ '0'..='7' => {
                let rest = digits(&mut chars, 2, 8)?;
                u8::try_from(first.to_digit(8)? * 64 + rest).ok()?
            }
            quote if quotes.contains(&quote) => quote as u8,
            _ => return None,
        };
        out.push(byte);
    }
    out.extend_from_slice(chars.as_str().as_bytes());
    Some(out)
}

/// Returns whether every escape in the body of a double-quoted string has valid Go syntax. Does not check that its
/// value is a valid character.
pub fn escapes_are_valid(body: &str) -> bool {
    let mut rest = body;
    while let Some(at) = rest.find('\\') {
        let escape = &rest[at + 1..];
        let digits = |skip: usize, count: usize, radix: u32| {
            escape.get(skip..skip + count).is_some_and(|d| d.chars().all(|c| c.is_digit(radix)))
        };
        let (known, len) = match escape.bytes().next() {
            Some(b'a' | b'b' | b'f' | b'n' | b'r' | b't' | b'v' | b'\\' | b'"') => (true, 1),
            Some(b'x') => (digits(1, 2, 16), 3),
            Some(b'u') => (digits(1, 4, 16), 5),
            Some(b'U') => (digits(1, 8, 16), 9),
            Some(b'0'..=b'7') => (digits(0, 3, 8), 3),
            _ => (false, 0),
        };
        if !known {
            return false;
        }
        rest = &escape[len..];
    }
    true
}

fn digits(chars: &mut std::str::Chars<'_>, count: usize, radix: u32) -> Option<u32> {
    (0..count).try_fold(0u32, |n, _| n.checked_mul(radix)?.checked_add(chars.next()?.to_digit(radix)?))
}

/// Formats a sample value for responses: the shortest decimal that round-trips, without an exponent, or `NaN`, `+Inf`
/// or `-Inf`.
pub fn format_value(value: f64) -> String {
    format_float(value, false)
}

/// Formats a number in Go's default format, with an exponent below 1e-4 and from 1e21 up.
pub fn format_number(value: f64) -> String {
    let abs = value.abs();
    format_float(value, abs != 0.0 && !(1e-4..1e21).contains(&abs))
}

/// Formats a number in Go's general format, with an exponent below 1e-4 and from 1e6 up.
pub fn format_general(value: f64) -> String {
    let abs = value.abs();
    format_float(value, abs != 0.0 && !(1e-4..1e6).contains(&abs))
}

fn format_float(value: f64, exponent: bool) -> String {
    if value.is_nan() {
        return "NaN".to_owned();
    }
    if value.is_infinite() {
        return if value > 0.0 { "+Inf" } else { "-Inf" }.to_owned();
    }
    if !exponent {
        return format!("{value}");
    }
    let text = format!("{value:e}");
    let (mantissa, power) = text.split_once('e').expect("`{:e}` always writes an exponent");
    let (sign, digits) = power.strip_prefix('-').map_or(('+', power), |digits| ('-', digits));
    format!("{mantissa}e{sign}{digits:0>2}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoting_round_trips() {
        for text in ["", "plain", "a\"b\\c", "tab\tnl\nbell\u{7}", "é\u{85}\u{feff}", "\u{1}\u{7f}"] {
            let quoted = quote(text);
            assert_eq!(unquote(&quoted[1..quoted.len() - 1]).as_deref(), Some(text), "{quoted}");
        }
    }

    #[test]
    fn escapes() {
        let cases = [
            (r"\x41\101\u0041\U00000041", Some("AAAA")),
            (r"\xff", Some("\u{fffd}")),
            (r"\w", None),
            (r"\", None),
            (r"\x4", None),
            (r"\'", None),
            (r"\777", None),
        ];
        for (body, expect) in cases {
            assert_eq!(unquote(body).as_deref(), expect, "{body}");
        }
    }

    #[test]
    fn values() {
        let cases = [
            (0.0, "0"),
            (-0.0, "-0"),
            (1.0, "1"),
            (0.1, "0.1"),
            (1e20, "100000000000000000000"),
            (2.5e21, "2500000000000000000000"),
            (1.5e-7, "0.00000015"),
            (1e-6, "0.000001"),
            (f64::NAN, "NaN"),
            (f64::INFINITY, "+Inf"),
            (f64::NEG_INFINITY, "-Inf"),
            (-1e30, "-1000000000000000000000000000000"),
        ];
        for (value, text) in cases {
            assert_eq!(format_value(value), text);
        }
    }
}
