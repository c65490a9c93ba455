//! Rules for finding the end of a value in a line.
//!
//! The parsers of queries must find the same end, so each rule accepts only input that all of them agree on. Any other
//! line is kept whole.

use skald_model::{
    json,
    swar::{self, below, equal},
};

/// The rule that ends a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Ending {
    /// Ends at an unescaped quote.
    Quoted = 1,
    /// Like `Quoted`, but the value is not empty. In `logfmt`, an empty value yields no label.
    Filled = 2,
    /// Ends after a JSON number, `true` or `false`.
    Bare = 3,
    /// An unquoted `logfmt` value, which ends at a space or at the end of the line.
    Word = 4,
    /// A word with a digit, which ends at punctuation or a space.
    Digits = 5,
}

/// Class of bytes that separate words of plain text.
const BETWEEN: u8 = 1;
/// Class of bytes that may follow a bare JSON value.
const AFTER_BARE: u8 = 2;
/// Class of spaces and control characters.
const CONTROL: u8 = 4;
const DIGIT: u8 = 8;

const CLASSES: [u8; 256] = {
    const fn mark(mut table: [u8; 256], bytes: &[u8], class: u8) -> [u8; 256] {
        let mut at = 0;
        while at < bytes.len() {
            table[bytes[at] as usize] |= class;
            at += 1;
        }
        table
    }
    let mut table = mark([0; 256], b" \t=,;()[]{}|\"'<>", BETWEEN);
    table = mark(table, b",}] \t\r\n", AFTER_BARE);
    table = mark(table, b"0123456789", DIGIT);
    let mut byte = 0;
    while byte <= 32 {
        table[byte] |= CONTROL;
        byte += 1;
    }
    table
};

fn class(byte: u8) -> u8 {
    CLASSES[usize::from(byte)]
}

/// Returns whether `byte` separates words of plain text.
pub(super) fn is_between(byte: u8) -> bool {
    class(byte) & BETWEEN != 0
}

/// Returns whether `byte` is a space or a control character.
pub(super) fn is_control(byte: u8) -> bool {
    class(byte) & CONTROL != 0
}

impl Ending {
    /// Decodes the byte that a shape stores.
    pub(super) fn from_byte(byte: u8) -> Option<Self> {
        Some(match byte {
            1 => Self::Quoted,
            2 => Self::Filled,
            3 => Self::Bare,
            4 => Self::Word,
            5 => Self::Digits,
            _ => return None,
        })
    }

    /// Returns the end of the value that begins at `start`, or `None` if there is no value of this kind.
    #[inline(always)]
    pub(super) fn find(self, line: &[u8], start: usize) -> Option<usize> {
        match self {
            Self::Quoted => quote(line, start),
            Self::Filled => quote(line, start).filter(|&end| end > start),
            Self::Bare => {
                let end = until(line, start, AFTER_BARE).0;
                is_bare(&line[start..end]).then_some(end)
            }
            Self::Word => {
                let end = swar::find(line, start, |word| below(word, b' ' + 1) | equal(word, b'"') | equal(word, b'='));
                (end > start && matches!(line.get(end), None | Some(b' '))).then_some(end)
            }
            Self::Digits => {
                let (end, seen) = until(line, start, BETWEEN);
                (seen & DIGIT != 0).then_some(end)
            }
        }
    }
}

/// Returns the offset of the first byte from `start` that is in `classes`, and the classes of the bytes skipped.
#[inline(always)]
fn until(line: &[u8], start: usize, classes: u8) -> (usize, u8) {
    let mut seen = 0;
    for (at, &byte) in line[start..].iter().enumerate() {
        if class(byte) & classes != 0 {
            return (start + at, seen);
        }
        seen |= class(byte);
    }
    (line.len(), seen)
}

/// Returns the offset of the quote that ends a string.
#[inline(always)]
fn quote(line: &[u8], start: usize) -> Option<usize> {
    json::string_end(line, start).map(|end| end.quote)
}

/// Returns whether `text` is a JSON number, `true` or `false`.
#[inline(always)]
fn is_bare(text: &[u8]) -> bool {
    let [first, rest @ ..] = text else { return false };
    if matches!(first, b'1'..=b'9') && rest.iter().all(u8::is_ascii_digit) {
        return true;
    }
    json::number_end(text, 0) == Some(text.len()) || matches!(text, b"true" | b"false")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_end_where_their_kind_says() {
        let cases: [(Ending, &str, Option<&str>); 24] = [
            (Ending::Quoted, "GET\",", Some("GET")),
            (Ending::Quoted, "\"", Some("")),
            (Ending::Quoted, "a long value with a \\\" quote\" x", Some("a long value with a \\\" quote")),
            (Ending::Quoted, "cut", None),
            (Ending::Quoted, "cut\\", None),
            (Ending::Quoted, "cut\\\"", None),
            (Ending::Filled, "\"", None),
            (Ending::Filled, "x\"", Some("x")),
            (Ending::Bare, "500,", Some("500")),
            (Ending::Bare, "-0.5e+10}", Some("-0.5e+10")),
            (Ending::Bare, "0 ", Some("0")),
            (Ending::Bare, "true", Some("true")),
            (Ending::Bare, "110{,", None),
            (Ending::Bare, "1-2,", None),
            (Ending::Bare, "007,", None),
            (Ending::Bare, "1.,", None),
            (Ending::Bare, "null,", None),
            (Ending::Bare, ",", None),
            (Ending::Word, "a,b c", Some("a,b")),
            (Ending::Word, "a=b", None),
            (Ending::Word, "a\tb", None),
            (Ending::Word, " ", None),
            (Ending::Digits, "10.0.0.7:80, x", Some("10.0.0.7:80")),
            (Ending::Digits, "word ", None),
        ];
        for (ending, text, expect) in cases {
            assert_eq!(ending.find(text.as_bytes(), 0).map(|end| &text[..end]), expect, "{ending:?} {text}");
        }
    }
}
