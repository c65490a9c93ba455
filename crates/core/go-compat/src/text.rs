//! Lossy UTF-8 decoding as in Go, where each invalid byte becomes one U+FFFD.
//!
//! `String::from_utf8_lossy` may replace several bytes with one U+FFFD. The difference is visible to a regular
//! expression that counts characters.

use std::borrow::Cow;

/// Replacement character for an invalid UTF-8 byte.
pub const REPLACEMENT: char = '\u{fffd}';

/// Decodes `bytes`, replacing each invalid byte.
#[inline]
pub fn text(bytes: &[u8]) -> Cow<'_, str> {
    match std::str::from_utf8(bytes) {
        Ok(text) => Cow::Borrowed(text),
        Err(_) => {
            let mut out = String::with_capacity(2 * bytes.len());
            push(&mut out, bytes, REPLACEMENT);
            Cow::Owned(out)
        }
    }
}

/// Appends `bytes`, with `replacement` for each invalid byte.
#[inline]
pub fn push(out: &mut String, bytes: &[u8], replacement: char) {
    for chunk in bytes.utf8_chunks() {
        out.push_str(chunk.valid());
        out.extend(std::iter::repeat_n(replacement, chunk.invalid().len()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_invalid_byte_is_one_character() {
        let cases: &[(&[u8], &str)] = &[
            (b"plain", "plain"),
            ("\u{fffd}é☃".as_bytes(), "\u{fffd}é☃"),
            (b"stra\xdfe", "stra?e"),
            (b"\xe2\x82", "??"),
            (b"\xe2\x82\xc3\xa9\xf0\x9f\x98", "??é???"),
            (b"\xed\xa0\x80", "???"),
        ];
        for (bytes, expect) in cases {
            assert_eq!(text(bytes), expect.replace('?', "\u{fffd}"), "{bytes:x?}");
        }
    }
}
