//! Escapes in the quoted values of JSON and `logfmt` lines.

use memchr::{memchr_iter, memmem};

use crate::json::{self, Dialect};

/// Go turns a lone surrogate into U+FFFD, which becomes a space like all invalid text.
const DIALECT: Dialect = Dialect { escapes_apostrophe: true, lone_surrogate: ' ' };

const BAD_ESCAPE: &str = "Encountered an invalid escape sequence in a string";

/// Appends a string with its escapes resolved. Accepts JSON's escapes and logfmt's `\'`.
///
/// # Errors
/// With the message of the parser that Loki uses, if an escape is invalid.
pub fn unescape(text: &[u8], out: &mut Vec<u8>) -> Result<(), &'static str> {
    json::unescape(text, DIALECT, out).map_err(|_| BAD_ESCAPE)
}

/// The number of times that text may be escaped: once in a string, and again if its line is wrapped in one.
pub const LEVELS_MAX: usize = 2;

/// Replaces `out` with any `text` in which the escapes are resolved. A backslash that begins none stays.
pub fn resolve(mut text: &[u8], out: &mut Vec<u8>) {
    out.clear();
    while let Err(invalid) = json::unescape(text, DIALECT, out) {
        out.push(b'\\');
        text = &text[invalid.at + 1..];
    }
}

/// Returns whether `byte` is escaped by every encoder. Escapes of other characters are [optional](has_optional).
pub fn is_always_escaped(byte: u8) -> bool {
    matches!(byte, 0..0x20 | b'"' | b'\\')
}

/// Returns false if `text` has no escapes other than those of characters that are [always escaped](is_always_escaped).
pub fn has_optional(text: &[u8]) -> bool {
    memchr_iter(b'\\', text).any(|at| matches!(text.get(at + 1), Some(b'u' | b'/' | b'\'')))
}

/// Returns the byte after the backslash in the short escape of `byte`, if it has one.
pub fn short_form(byte: u8) -> Option<u8> {
    match byte {
        b'"' | b'\\' | b'/' | b'\'' => Some(byte),
        0x08 => Some(b'b'),
        0x0c => Some(b'f'),
        b'\n' => Some(b'n'),
        b'\r' => Some(b'r'),
        b'\t' => Some(b't'),
        _ => None,
    }
}

/// Returns whether [`unescape`] accepts `text`.
pub fn are_valid(text: &[u8]) -> bool {
    json::escapes_are_valid(text, DIALECT)
}

/// Returns whether `character` is one of those in identifiers, which encoders have no reason to escape.
pub fn is_plain(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '-' | '.' | ':' | '_')
}

/// Returns whether `text` has a `\u` escape of a [plain](is_plain) character, or of a backslash, which could begin such
/// an escape in nested JSON.
pub fn may_hide_plain(text: &[u8]) -> bool {
    memmem::find_iter(text, br"\u00")
        .filter_map(|at| char::from_u32(json::code_unit(&text[at..])?.into()))
        .any(|character| is_plain(character) || character == '\\')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_text_is_resolved() {
        let mut out = Vec::new();
        resolve(br"C:\dir\u00e9 \u12\\n\", &mut out);
        assert_eq!(out, r"C:\diré \u12\n\".as_bytes());
    }

    #[test]
    fn short_forms_are_all_escapes_of_two_bytes() {
        let resolved = |letter: u8| {
            let mut out = Vec::new();
            unescape(&[b'\\', letter], &mut out).ok().map(|()| out[0])
        };
        for byte in 0..=u8::MAX {
            assert_eq!(short_form(byte), (0..=u8::MAX).find(|&letter| resolved(letter) == Some(byte)));
            let is_optional = short_form(byte).is_some_and(|letter| has_optional(&[b'\\', letter]));
            assert_eq!(is_optional, short_form(byte).is_some() && !is_always_escaped(byte));
        }
    }

    #[test]
    fn escapes() {
        let cases: [(&str, Result<&str, &str>); 6] = [
            (r#"a\"\\\/\'\n"#, Ok("a\"\\/'\n")),
            (r"\u00e9\ud83d\ude00", Ok("é😀")),
            (r"\ud83d!", Ok(" !")),
            (r"\x", Err(BAD_ESCAPE)),
            (r"\u12", Err(BAD_ESCAPE)),
            (r"\u+123", Err(BAD_ESCAPE)),
        ];
        for (text, expect) in cases {
            let mut out = Vec::new();
            let result = unescape(text.as_bytes(), &mut out).map(|()| String::from_utf8(out).unwrap());
            assert_eq!(result.as_deref().map_err(|e| *e), expect, "{text}");
            assert_eq!(are_valid(text.as_bytes()), expect.is_ok(), "{text}");
        }
    }
}
