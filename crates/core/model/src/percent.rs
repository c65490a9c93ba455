//! Strict percent-decoding of the names and values in query strings and forms.

use percent_encoding::percent_decode_str;

/// A percent sign without two hexadecimal digits after it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid URL escape {escape:?}")]
pub struct InvalidPercentEscape {
    /// The percent sign and up to two bytes after it.
    pub escape: String,
}

/// Decodes `%XX`, and `+` as a space, like Go's `url.QueryUnescape`. The result need not be UTF-8.
///
/// # Errors
/// At the first malformed escape, which `percent-encoding` alone would pass through.
pub fn decode_form_value(text: &str) -> Result<Vec<u8>, InvalidPercentEscape> {
    let bytes = text.as_bytes();
    for at in memchr::memchr_iter(b'%', bytes) {
        let escape = &bytes[at..bytes.len().min(at + 3)];
        if !matches!(escape, [_, high, low] if high.is_ascii_hexdigit() && low.is_ascii_hexdigit()) {
            return Err(InvalidPercentEscape { escape: String::from_utf8_lossy(escape).into_owned() });
        }
    }
    let mut out = Vec::with_capacity(text.len());
    // Splitting comes first, because `%2B` stays a plus sign.
    for (index, word) in text.split('+').enumerate() {
        if index > 0 {
            out.push(b' ');
        }
        out.extend(percent_decode_str(word));
    }
    Ok(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_decoded_once() {
        let cases: [(&str, &[u8]); 6] = [
            ("", b""),
            ("+a++b+", b" a  b "),
            ("1%2B1%20", b"1+1 "),
            ("%2541", b"%41"),
            ("ü%c3%BC", "üü".as_bytes()),
            ("%ff%00", b"\xff\0"),
        ];
        for (text, expect) in cases {
            assert_eq!(decode_form_value(text).as_deref(), Ok(expect), "{text}");
        }
    }

    #[test]
    fn the_first_malformed_escape_is_reported() {
        let cases =
            [("%", "%"), ("a%2", "%2"), ("%20%zz%y", "%zz"), ("%+1", "%+1"), ("%%41", "%%4"), ("%aü", "%a\u{fffd}")];
        for (text, expect) in cases {
            assert_eq!(decode_form_value(text).unwrap_err().escape, expect, "{text}");
        }
    }
}
