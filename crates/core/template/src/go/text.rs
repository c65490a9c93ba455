//! Bytes as text, the way Go reads them: each byte that belongs to no character is one U+FFFD.
//!
//! `String::from_utf8_lossy` makes one U+FFFD of several such bytes, which a regular expression that counts
//! characters can tell.

use std::borrow::Cow;

/// The character that stands for a byte that belongs to none.
pub const FOREIGN: char = '\u{fffd}';

/// `bytes` as text.
#[inline]
pub fn text(bytes: &[u8]) -> Cow<'_, str> {
    match std::str::from_utf8(bytes) {
        Ok(text) => Cow::Borrowed(text),
        Err(_) => {
            let mut out = String::with_capacity(2 * bytes.len());
            push(&mut out, bytes, FOREIGN);
            Cow::Owned(out)
        }
    }
}

/// Appends `bytes` with `foreign` in place of each byte that belongs to no character.
#[inline]
pub fn push(out: &mut String, bytes: &[u8], foreign: char) {
    for chunk in bytes.utf8_chunks() {
        out.push_str(chunk.valid());
        out.extend(std::iter::repeat_n(foreign, chunk.invalid().len()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_foreign_byte_is_one_character() {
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
