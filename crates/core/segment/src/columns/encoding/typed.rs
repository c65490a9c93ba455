//! Parsers for typed values: numbers, addresses and identifiers. Each accepts only texts that print back byte for byte.

use crate::encoding::extract::ids::{self, UUID, UUID_LEN};

/// Longer numbers would not fit into 64 bits.
const DIGITS_MAX: usize = 18;

/// Parses a decimal. Returns its digits as an integer, and the number of digits after the point.
#[inline]
pub(crate) fn number(text: &[u8]) -> Option<(u64, u8)> {
    if text.is_empty() || text.len() > DIGITS_MAX || text[0] == b'0' && text.len() > 1 && text[1] != b'.' {
        return None;
    }
    let mut number = 0u64;
    let mut point = None;
    for (at, &byte) in text.iter().enumerate() {
        let digit = byte.wrapping_sub(b'0');
        if digit < 10 {
            number = number * 10 + u64::from(digit);
        } else if byte == b'.' && point.is_none() && at > 0 && at + 1 < text.len() {
            point = Some(at + 1);
        } else {
            return None;
        }
    }
    Some((number, point.map_or(0, |point| text.len() - point) as u8))
}

/// Parses an IPv4 address.
#[inline]
pub(crate) fn ipv4(text: &[u8]) -> Option<u64> {
    let mut address = 0;
    let mut rest = text;
    for part in 0..4 {
        let (value, after) = octet(if part == 0 { rest } else { rest.strip_prefix(b".")? })?;
        rest = after;
        address = address << 8 | u64::from(value);
    }
    rest.is_empty().then_some(address)
}

/// Parses the number from 0 to 255 at the start of `text`. Returns it and the rest.
#[inline(always)]
fn octet(text: &[u8]) -> Option<(u8, &[u8])> {
    let (value, rest) = match text {
        [a @ b'1'..=b'9', b @ b'0'..=b'9', c @ b'0'..=b'9', rest @ ..] => {
            (digit(a) * 100 + digit(b) * 10 + digit(c), rest)
        }
        [a @ b'1'..=b'9', b @ b'0'..=b'9', rest @ ..] => (digit(a) * 10 + digit(b), rest),
        [a @ b'0'..=b'9', rest @ ..] => (digit(a), rest),
        _ => return None,
    };
    Some((value.try_into().ok()?, rest))
}

#[inline(always)]
fn digit(byte: &u8) -> u16 {
    u16::from(byte - b'0')
}

/// Minimum packed size of an identifier. Shorter ones are stored as dictionaries or text.
const HEX_BYTES_MIN: usize = 2;

/// Returns the kind of identifier that `text` is. See [`ids::packed_len`].
pub(crate) fn identifier_kind(text: &[u8]) -> Option<u8> {
    if text.len() == UUID_LEN && ids::is_uuid(text) {
        return Some(UUID);
    }
    let bytes = text.len() / 2;
    // No early exit, so that the loop is vectorised.
    let is_hex =
        text.len().is_multiple_of(2) && text.iter().fold(true, |all, &byte| all & ids::is_digit_branchless(byte));
    if is_hex && bytes >= HEX_BYTES_MIN { u8::try_from(bytes).ok() } else { None }
}

/// Returns the lengths of the common prefix and suffix of `values`, excluding adjacent bytes that `belongs` assigns to
/// the varying part. In short values, prefix and suffix may overlap.
pub(crate) fn affix_lens(values: &[&[u8]], belongs: fn(u8) -> bool) -> (usize, usize) {
    let first = values.first().copied().unwrap_or_default();
    let mut before = first.len();
    let mut after = first.len();
    for value in values {
        before = value.iter().zip(&first[..before]).take_while(|(a, b)| a == b).count();
        after = value.iter().rev().zip(first.iter().rev().take(after)).take_while(|(a, b)| a == b).count();
        // Trimming at once lets the search end as soon as only the varying part is left in common.
        while before > 0 && belongs(first[before - 1]) {
            before -= 1;
        }
        while after > 0 && belongs(first[first.len() - after]) {
            after -= 1;
        }
        if before + after == 0 {
            break;
        }
    }
    (before, after)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_canonical_texts_are_parsed() {
        for (text, expect) in [
            ("0", Some((0, 0))),
            ("17", Some((17, 0))),
            ("0.050", Some((50, 3))),
            ("1.5", Some((15, 1))),
            ("123456789012345678", Some((123_456_789_012_345_678, 0))),
            ("1234567890123456789", None),
            ("007", None),
            (".5", None),
            ("5.", None),
            ("1.2.3", None),
            ("", None),
            ("-1", None),
        ] {
            assert_eq!(number(text.as_bytes()), expect, "{text}");
        }
        for (text, expect) in [
            ("10.0.0.7", Some(0x0a00_0007)),
            ("255.255.255.255", Some(0xffff_ffff)),
            ("256.0.0.1", None),
            ("10.0.0", None),
            ("10.0.0.07", None),
            ("10.0.0.", None),
            ("10.0.0.7.1", None),
            ("10.0.0.1000", None),
            ("10.00.0.1", None),
            ("10..0.1", None),
        ] {
            assert_eq!(ipv4(text.as_bytes()), expect, "{text}");
        }
        for (text, expect) in [
            ("7f3a9c21-77de-4b1e-a0c9-1f2e3d4c5b6a", Some(UUID)),
            ("0123abcd", Some(4)),
            ("0123abc", None),
            ("ab", None),
            ("0123ABCD", None),
        ] {
            assert_eq!(identifier_kind(text.as_bytes()), expect, "{text}");
        }
    }

    #[test]
    fn text_around_values_is_found() {
        let digit = |byte: u8| byte.is_ascii_digit() || byte == b'.';
        let cases: [(&[&str], (usize, usize)); 4] = [
            (&["12ms", "115ms"], (0, 2)),
            (&["web-10", "web-11"], (4, 0)),
            (&["a", "b"], (0, 0)),
            (&["x", "xx"], (1, 1)),
        ];
        for (values, expect) in cases {
            let values: Vec<_> = values.iter().map(|value| value.as_bytes()).collect();
            assert_eq!(affix_lens(&values, digit), expect, "{values:?}");
        }
    }
}
