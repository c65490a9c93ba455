//! Rules for finding the end of a value in a line.
//!
//! The parsers of queries must find the same end, so each rule accepts only input that all of them agree on. Any other
//! line is kept whole.

mod nested;

pub(crate) use nested::each_member;
use skald_model::{
    ByteSet, LineKind, json,
    swar::{self, below, equal},
};

/// The rule that ends a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    /// Ends at an unescaped quote.
    Quoted,
    /// Like `Quoted`, but the value is not empty. In `logfmt`, an empty value yields no label.
    Filled,
    /// Ends after a JSON number, `true` or `false`.
    Bare,
    /// An unquoted `logfmt` value, which ends at a space or at the end of the line.
    Word,
    /// A word of plain text, which ends at punctuation or a space. It has a digit, unless a format says that it varies.
    Digits,
    /// A quoted part of plain text that is not empty, and has no escape, no line break and no space at either end.
    Phrase,
    /// A quoted part of plain text that is not empty and fits no other ending, or the spaces that pad a word.
    OddPhrase,
    /// A part of a quoted HTTP request line, or a varying word without a digit. It has no spaces, quotes or escapes.
    Token,
    /// A string in JSON that is itself the content of a JSON string. It ends at an escaped quote.
    Nested,
    /// A whole JSON object without further objects in it.
    Object,
    /// A whole JSON object of any depth. Only format 2 has this and the following endings.
    Tree,
    /// A whole JSON array.
    Array,
    /// A word within a JSON string, which ends like `Digits` or at a backslash.
    Part,
    /// The end of a JSON string, after a space. It is not empty, and its escapes are valid.
    QuotedRest,
    /// The end of a line of plain text, after a space. It is not empty.
    Rest,
}

/// Class of bytes that separate words of plain text.
const BETWEEN: u8 = 1;
const BETWEEN_BYTES: &[u8] = b" \t=,;()[]{}|\"'<>";
/// Class of bytes that may follow a bare JSON value.
const AFTER_BARE: u8 = 2;
/// Class of spaces and control characters.
const CONTROL: u8 = 4;
const DIGIT: u8 = 8;
const BACKSLASH: u8 = 16;

const CLASSES: [u8; 256] = {
    const fn mark(mut table: [u8; 256], bytes: &[u8], class: u8) -> [u8; 256] {
        let mut at = 0;
        while at < bytes.len() {
            table[bytes[at] as usize] |= class;
            at += 1;
        }
        table
    }
    let mut table = mark([0; 256], BETWEEN_BYTES, BETWEEN);
    table = mark(table, b",}] \t\r\n", AFTER_BARE);
    table = mark(table, b"0123456789", DIGIT);
    table = mark(table, b"\\", BACKSLASH);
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
pub(crate) fn is_between(byte: u8) -> bool {
    class(byte) & BETWEEN != 0
}

/// Returns whether `byte` separates words within a JSON string.
pub(crate) fn ends_part(byte: u8) -> bool {
    class(byte) & (BETWEEN | BACKSLASH) != 0
}

/// Returns whether `byte` is a space or a control character.
pub(crate) fn is_control(byte: u8) -> bool {
    class(byte) & CONTROL != 0
}

/// The kind of a word of plain text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WordKind {
    Digits,
    /// It has no digit, and is a valid [`Ending::Token`].
    Plain,
    /// It has no digit, but a control character or a backslash.
    Odd,
}

/// Returns the end and the kind of the word of plain text that begins at `start`.
#[inline(always)]
pub(crate) fn word(line: &[u8], start: usize) -> (usize, WordKind) {
    let (end, seen) = until(line, start, BETWEEN);
    let kind = match seen {
        _ if seen & DIGIT != 0 => WordKind::Digits,
        _ if seen & (CONTROL | BACKSLASH) != 0 => WordKind::Odd,
        _ => WordKind::Plain,
    };
    (end, kind)
}

impl Ending {
    /// Returns the byte that a shape stores. Its meaning depends on the kind of the shape.
    pub(crate) fn to_byte(self) -> u8 {
        match self {
            Self::Quoted | Self::Phrase => 1,
            Self::Filled | Self::OddPhrase => 2,
            Self::Bare | Self::Token => 3,
            Self::Word | Self::Object => 4,
            Self::Digits | Self::Nested => 5,
            Self::Tree | Self::Rest => 6,
            Self::Array => 7,
            Self::Part => 8,
            Self::QuotedRest => 9,
        }
    }

    /// Decodes the byte that a shape of `kind` stores.
    pub(crate) fn from_byte(byte: u8, kind: LineKind) -> Option<Self> {
        Some(match (byte, kind) {
            (1, LineKind::Text) => Self::Phrase,
            (1, _) => Self::Quoted,
            (2, LineKind::Text) => Self::OddPhrase,
            (2, _) => Self::Filled,
            (3, LineKind::Text) => Self::Token,
            (3, _) => Self::Bare,
            (4, LineKind::Json) => Self::Object,
            (4, _) => Self::Word,
            (5, LineKind::Json) => Self::Nested,
            (5, _) => Self::Digits,
            (6, LineKind::Json) => Self::Tree,
            (6, LineKind::Text) => Self::Rest,
            (7, LineKind::Json) => Self::Array,
            (8, LineKind::Json) => Self::Part,
            (9, LineKind::Json) => Self::QuotedRest,
            _ => return None,
        })
    }

    pub(super) fn is_in_format_1(self) -> bool {
        !matches!(self, Self::Tree | Self::Array | Self::Part | Self::QuotedRest | Self::Rest)
    }

    /// Returns whether the values are whole JSON objects or arrays.
    pub(crate) fn is_container(self) -> bool {
        matches!(self, Self::Object | Self::Tree | Self::Array)
    }

    /// Returns the bytes that a value may have.
    pub(super) fn bytes(self) -> ByteSet {
        match self {
            Self::Quoted | Self::Filled | Self::OddPhrase | Self::Nested | Self::Object => ByteSet::ALL,
            Self::Tree | Self::Array | Self::QuotedRest | Self::Rest => ByteSet::ALL,
            Self::Bare => const { ByteSet::of(b"0123456789+-.eE true false") },
            Self::Word => const { ByteSet::CONTROLS.or(ByteSet::of(b"\"=")).complement() },
            Self::Digits => const { ByteSet::of(BETWEEN_BYTES).complement() },
            Self::Part => const { ByteSet::of(BETWEEN_BYTES).or(ByteSet::of(b"\\")).complement() },
            Self::Token => const { ByteSet::CONTROLS.or(ByteSet::of(b"\"\\")).complement() },
            Self::Phrase => const { ByteSet::of(b"\n\"\\").complement() },
        }
    }

    /// Returns whether a value may contain `part`, which may have to be at its start or at its end.
    pub(crate) fn allows(self, part: &[u8], at_start: bool, at_end: bool) -> bool {
        match self {
            Self::Quoted | Self::Filled | Self::OddPhrase | Self::Nested | Self::Object => true,
            Self::Tree | Self::Array | Self::QuotedRest | Self::Rest => true,
            _ if part.is_empty() => false,
            Self::Bare => {
                part.iter().all(|byte| matches!(byte, b'0'..=b'9' | b'+' | b'-' | b'.' | b'e' | b'E'))
                    || b"true false".windows(part.len()).any(|word| word == part)
            }
            Self::Word => !part.iter().any(|byte| matches!(byte, 0..=b' ' | b'"' | b'=')),
            Self::Digits => !part.iter().copied().any(is_between),
            Self::Part => !part.iter().any(|&byte| ends_part(byte)),
            Self::Token => !part.iter().any(|byte| matches!(byte, 0..=b' ' | b'"' | b'\\')),
            Self::Phrase => {
                let has_outer_space = at_start && part.starts_with(b" ") || at_end && part.ends_with(b" ");
                !has_outer_space && !part.iter().any(|byte| matches!(byte, b'\n' | b'"' | b'\\'))
            }
        }
    }

    /// Returns the end of the value that begins at `start`, or `None` if there is no value of this kind.
    #[inline(always)]
    pub(crate) fn find(self, line: &[u8], start: usize) -> Option<usize> {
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
                let (end, kind) = word(line, start);
                (kind == WordKind::Digits).then_some(end)
            }
            Self::Phrase | Self::OddPhrase => phrase(line, start).filter(|found| found.0 == self).map(|found| found.1),
            Self::Token => {
                let end =
                    swar::find(line, start, |word| below(word, b' ' + 1) | equal(word, b'"') | equal(word, b'\\'));
                (end > start).then_some(end)
            }
            Self::Nested => nested::string_end(line, start),
            Self::Object => nested::object_end(line, start),
            Self::Tree => nested::tree_end(line, start, b'{'),
            Self::Array => nested::tree_end(line, start, b'['),
            Self::Part => Some(until(line, start, BETWEEN | BACKSLASH).0).filter(|&end| end > start),
            Self::QuotedRest => quote(line, start).filter(|&end| end > start),
            Self::Rest => (line.len() > start).then_some(line.len()),
        }
    }
}

/// Returns the ending and the end of a quoted part of plain text, unless it is empty. [`Ending::Token`] means that it
/// is an HTTP request line of three tokens.
#[inline]
pub(crate) fn phrase(line: &[u8], start: usize) -> Option<(Ending, usize)> {
    let end = json::string_end(line, start)?;
    let ending = match &line[start..end.quote] {
        [] => return None,
        [b' ', ..] | [.., b' '] => Ending::OddPhrase,
        text if end.has_escapes || text.contains(&b'\n') => Ending::OddPhrase,
        [request @ .., b' ', b'H', b'T', b'T', b'P', b'/', b'0'..=b'9', b'.', b'0'..=b'9']
            if is_method_and_target(request) =>
        {
            Ending::Token
        }
        _ => Ending::Phrase,
    };
    Some((ending, end.quote))
}

fn is_method_and_target(text: &[u8]) -> bool {
    text.iter().filter(|&&byte| is_control(byte)).eq(b" ") && !text.ends_with(b" ")
}

/// Returns whether the JSON string whose content begins at `start` appears to hold a JSON object.
#[inline(always)]
pub(crate) fn begins_nested(line: &[u8], start: usize) -> bool {
    matches!(line.get(start..), Some([b'{', b'\\', b'"', ..]))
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
    fn the_bytes_of_an_ending_are_those_that_it_allows() {
        let kinds = [LineKind::Json, LineKind::Logfmt, LineKind::Text];
        for ending in
            kinds.into_iter().flat_map(|kind| (0..=u8::MAX).filter_map(move |byte| Ending::from_byte(byte, kind)))
        {
            let agrees = |byte: u8| ending.bytes().contains(byte) == ending.allows(&[byte], false, false);
            assert!((0..=u8::MAX).all(agrees), "{ending:?}");
        }
    }

    #[test]
    fn values_end_where_their_kind_says() {
        let cases: [(Ending, &str, Option<&str>); 39] = [
            (Ending::Phrase, "a b\" c", Some("a b")),
            (Ending::Phrase, "a \"", None),
            (Ending::Phrase, "a\\\"b\"", None),
            (Ending::Phrase, "GET /a HTTP/1.1\"", None),
            (Ending::Phrase, "GET /a b HTTP/1.1\"", Some("GET /a b HTTP/1.1")),
            (Ending::OddPhrase, " a\"", Some(" a")),
            (Ending::OddPhrase, "a\"", None),
            (Ending::Token, "/a?b=c HTTP", Some("/a?b=c")),
            (Ending::Nested, r#"a\\n\\\"\u003c\\\\\","#, Some(r#"a\\n\\\"\u003c\\\\"#)),
            (Ending::Nested, r#"a"\""#, None),
            (Ending::Nested, r#"\u0022\""#, None),
            (Ending::Object, r#"{"a":["}",1], "b":null},"#, Some(r#"{"a":["}",1], "b":null}"#)),
            (Ending::Object, r#"{"a":{}}"#, None),
            (Ending::Object, r#"{"\x":1}"#, None),
            (Ending::Object, r#"{"a":1,}"#, None),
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
