//! The tokens of JSON: whitespace, strings with their escapes, and numbers.
//!
//! The parsers of pushes, segments, queries and templates differ in the documents that they accept and in their error
//! messages, so each has its own grammar above these functions. Quoted values of `logfmt` and syslog end as JSON's
//! strings do.
//!
//! Input need not be UTF-8, and an offset may lie past its end.

use memchr::{memchr, memchr2};

use crate::swar::{self, equal};

/// The end of a string.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StringEnd {
    /// Offset of the closing quote.
    pub quote: usize,
    /// Whether the string contains a backslash.
    pub has_escapes: bool,
}

/// The points in which parsers read escapes differently.
#[derive(Clone, Copy, Debug)]
pub struct Dialect {
    /// Whether `\'` is an escape.
    pub escapes_apostrophe: bool,
    /// Replacement for a UTF-16 surrogate without its other half.
    pub lone_surrogate: char,
}

impl Dialect {
    /// The escapes of RFC 8259. A lone surrogate becomes U+FFFD, as in Go.
    pub const STANDARD: Self = Self { escapes_apostrophe: false, lone_surrogate: char::REPLACEMENT_CHARACTER };
}

/// A backslash that begins no escape.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid escape at byte {at}")]
pub struct InvalidEscape {
    /// Offset of the backslash.
    pub at: usize,
}

/// Length of `\uXXXX`.
const UNICODE_ESCAPE_BYTES: usize = 6;
/// Text between escapes is copied at this length if it is no longer.
const SHORT_PIECE_BYTES: usize = 16;

/// Returns the offset after any whitespace at `start`.
#[inline]
pub fn whitespace_end(bytes: &[u8], start: usize) -> usize {
    let mut at = start;
    while let Some(b' ' | b'\t' | b'\n' | b'\r') = bytes.get(at) {
        at += 1;
    }
    at
}

/// Finds the end of the string whose content begins at `start`, after the opening quote. Returns `None` if the string
/// is not closed. The content is not validated.
#[inline(always)]
pub fn string_end(bytes: &[u8], start: usize) -> Option<StringEnd> {
    let mut at = start;
    let mut has_escapes = false;
    loop {
        at = find_quote_or_backslash(bytes, at);
        if *bytes.get(at)? == b'"' {
            return Some(StringEnd { quote: at, has_escapes });
        }
        has_escapes = true;
        at += 2;
    }
}

/// Returns the offset after the number that begins at `start`. Returns `None` if it has a leading zero, or if its
/// integer, fraction or exponent has no digit.
#[inline]
pub fn number_end(bytes: &[u8], start: usize) -> Option<usize> {
    let integer = start + usize::from(bytes.get(start) == Some(&b'-'));
    let mut at = digits_end(bytes, integer)?;
    if at > integer + 1 && bytes[integer] == b'0' {
        return None;
    }
    if bytes.get(at) == Some(&b'.') {
        at = digits_end(bytes, at + 1)?;
    }
    if let Some(b'e' | b'E') = bytes.get(at) {
        let has_sign = matches!(bytes.get(at + 1), Some(b'+' | b'-'));
        at = digits_end(bytes, at + 1 + usize::from(has_sign))?;
    }
    Some(at)
}

/// Appends the content of a string with its escapes resolved.
///
/// # Errors
/// At the first invalid escape. Everything before it has been appended, so a lenient caller can resume there.
#[inline]
pub fn unescape(content: &[u8], dialect: Dialect, out: &mut Vec<u8>) -> Result<(), InvalidEscape> {
    let mut start = 0;
    loop {
        let at = find_backslash(content, start);
        match content[start..].first_chunk::<SHORT_PIECE_BYTES>() {
            // Nested JSON has an escape every few bytes, and a copy of fixed length needs no call.
            Some(piece) if at - start <= piece.len() => {
                let len = out.len() + at - start;
                out.extend_from_slice(piece);
                out.truncate(len);
            }
            _ => out.extend_from_slice(&content[start..at]),
        }
        if at == content.len() {
            return Ok(());
        }
        let escape = &content[at..];
        if let Some(byte) = short_escape(escape, dialect) {
            out.push(byte);
            start = at + 2;
        } else {
            let (character, len) = unicode_escape(escape, dialect).ok_or(InvalidEscape { at })?;
            out.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
            start = at + len;
        }
    }
}

/// Returns whether [`unescape`] accepts `content`.
#[inline]
pub fn escapes_are_valid(content: &[u8], dialect: Dialect) -> bool {
    let mut at = find_backslash(content, 0);
    while at < content.len() {
        let escape = &content[at..];
        if short_escape(escape, dialect).is_none() && code_unit(escape).is_none() {
            return false;
        }
        // Only the second byte of an escape can be another backslash.
        at = find_backslash(content, at + 2);
    }
    true
}

#[inline(always)]
fn find_quote_or_backslash(bytes: &[u8], start: usize) -> usize {
    swar::find_far(bytes, start, |word| equal(word, b'"') | equal(word, b'\\'), |rest| memchr2(b'"', b'\\', rest))
}

#[inline(always)]
fn find_backslash(bytes: &[u8], start: usize) -> usize {
    swar::find_far(bytes, start, |word| equal(word, b'\\'), |rest| memchr(b'\\', rest))
}

/// Returns the offset after the digits at `start`, or `None` if there is no digit.
#[inline(always)]
fn digits_end(bytes: &[u8], start: usize) -> Option<usize> {
    let mut at = start;
    while bytes.get(at).is_some_and(u8::is_ascii_digit) {
        at += 1;
    }
    (at > start).then_some(at)
}

/// Decodes an escape of two bytes, such as `\n`. `escape` begins with its backslash.
#[inline(always)]
fn short_escape(escape: &[u8], dialect: Dialect) -> Option<u8> {
    match *escape.get(1)? {
        byte @ (b'"' | b'\\' | b'/') => Some(byte),
        b'\'' if dialect.escapes_apostrophe => Some(b'\''),
        b'b' => Some(0x08),
        b'f' => Some(0x0c),
        b'n' => Some(b'\n'),
        b'r' => Some(b'\r'),
        b't' => Some(b'\t'),
        _ => None,
    }
}

/// Decodes `\uXXXX`, or two of them that form a surrogate pair. Returns the character and the number of bytes read.
#[inline]
fn unicode_escape(escape: &[u8], dialect: Dialect) -> Option<(char, usize)> {
    let first = code_unit(escape)?;
    if let Some(character) = char::from_u32(first.into()) {
        return Some((character, UNICODE_ESCAPE_BYTES));
    }
    if let Some(second) = code_unit(&escape[UNICODE_ESCAPE_BYTES..])
        && let Some(Ok(character)) = char::decode_utf16([first, second]).next()
    {
        return Some((character, 2 * UNICODE_ESCAPE_BYTES));
    }
    Some((dialect.lone_surrogate, UNICODE_ESCAPE_BYTES))
}

/// Parses `\uXXXX` at the start of `text` as a UTF-16 code unit.
#[inline]
pub(crate) fn code_unit(text: &[u8]) -> Option<u16> {
    let [b'\\', b'u', digits @ ..] = text.first_chunk::<UNICODE_ESCAPE_BYTES>()? else { return None };
    digits.iter().try_fold(0, |unit, &digit| Some(unit << 4 | char::from(digit).to_digit(16)? as u16))
}

/// Returns the offset of the comma or brace after the JSON value at `start`.
pub fn value_end(text: &[u8], start: usize) -> Option<usize> {
    let mut depth = 0usize;
    let mut at = start;
    loop {
        match *text.get(at)? {
            b'"' => at = string_end(text, at + 1)?.quote,
            b',' | b'}' | b']' if depth == 0 => return Some(at),
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth -= 1,
            _ => {}
        }
        at += 1;
    }
}

/// Returns false if a parser of JSON rejects `line` at its first byte, regardless of the rest.
pub fn resembles_json(line: &[u8]) -> bool {
    line.first().is_none_or(|first| matches!(first, 0..=b' ' | b'{' | b'[' | b'"'))
}

/// The start of lines that stand for all but JSON. A parser of JSON rejects it, and one of `logfmt` ignores it.
pub const NOT_JSON: &[u8] = b"_";

#[cfg(test)]
mod tests;
