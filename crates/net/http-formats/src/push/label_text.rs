//! Label sets in Prometheus notation: `{app="x", ns="y"}`.

use std::borrow::Cow;

use skald_go_compat::literal::unescape;

use super::{Allowance, BLOCK_BYTES, Pair, PushBodyError};

/// Labels for which room is reserved. Few streams have more, and growing the list costs more than parsing them.
const USUAL_LABELS: usize = 12;

/// A syntax error in a label set. It is formatted like the errors of Prometheus's parser.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("1:{column}: parse error: {message}")]
pub struct LabelTextError {
    /// The 1-based byte offset at which parsing stopped.
    pub column: usize,
    /// Description of the error.
    pub message: String,
}

/// Parses `text` into pairs, in order. Values are borrowed unless they contain escapes. A trailing comma is allowed,
/// but comments are not.
///
/// # Errors
/// At the first unexpected byte.
pub fn parse_label_text(text: &str) -> Result<Vec<Pair<'_>>, LabelTextError> {
    let mut parser = Parser { text, at: 0 };
    let mut pairs = Vec::with_capacity(USUAL_LABELS);
    parser.skip_whitespace();
    parser.expect(b'{')?;
    loop {
        parser.skip_whitespace();
        if parser.peek() == Some(b'}') {
            parser.at += 1;
            break;
        }
        let name = parser.name()?;
        parser.skip_whitespace();
        parser.expect(b'=')?;
        parser.skip_whitespace();
        let value = parser.quoted()?;
        pairs.push((name, value));
        parser.skip_whitespace();
        match parser.peek() {
            Some(b',') => parser.at += 1,
            Some(b'}') => {}
            _ => return Err(parser.unexpected("\",\" or \"}\"")),
        }
    }
    parser.skip_whitespace();
    if parser.at < text.len() {
        return Err(parser.unexpected("end of input"));
    }
    Ok(pairs)
}

/// Parses the labels of a pushed stream. If `text` is owned, the pairs are copied so that they outlive it.
pub(super) fn stream_labels<'a>(text: Cow<'a, str>, allowance: &Allowance) -> Result<Vec<Pair<'a>>, PushBodyError> {
    let pairs_max = text.bytes().filter(|&byte| byte == b'=').count();
    allowance.reserve(pairs_max.max(USUAL_LABELS) * size_of::<Pair<'_>>() + pairs_max * BLOCK_BYTES + text.len())?;
    let bad = |e| PushBodyError::invalid(format!("couldn't parse labels: {e}"));
    let own = |(n, v): Pair<'_>| (Cow::Owned(n.into_owned()), Cow::Owned(v.into_owned()));
    match text {
        Cow::Borrowed(text) => parse_label_text(text).map_err(bad),
        Cow::Owned(text) => Ok(parse_label_text(&text).map_err(bad)?.into_iter().map(own).collect()),
    }
}

struct Parser<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Parser<'a> {
    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    fn skip_whitespace(&mut self) {
        while self.peek().is_some_and(|b| b.is_ascii_whitespace()) {
            self.at += 1;
        }
    }

    fn unexpected(&self, expected: &str) -> LabelTextError {
        let found = match self.text[self.at..].chars().next() {
            Some(c) => format!("unexpected {c:?}, expected {expected}"),
            None => format!("unexpected end of input, expected {expected}"),
        };
        LabelTextError { column: self.at + 1, message: found }
    }

    fn expect(&mut self, byte: u8) -> Result<(), LabelTextError> {
        if self.peek() != Some(byte) {
            return Err(self.unexpected(&format!("{:?}", (byte as char).to_string())));
        }
        self.at += 1;
        Ok(())
    }

    fn name(&mut self) -> Result<Cow<'a, str>, LabelTextError> {
        if matches!(self.peek(), Some(b'"' | b'`')) {
            return self.quoted();
        }
        let start = self.at;
        let name_byte = |b: u8, first: bool| b.is_ascii_alphabetic() || b == b'_' || (!first && b.is_ascii_digit());
        while self.peek().is_some_and(|b| name_byte(b, self.at == start)) {
            self.at += 1;
        }
        if self.at == start {
            return Err(self.unexpected("label name or \"}\""));
        }
        Ok(Cow::Borrowed(&self.text[start..self.at]))
    }

    /// Parses a quoted string with Go's escapes, or a raw string in backquotes.
    fn quoted(&mut self) -> Result<Cow<'a, str>, LabelTextError> {
        let quote = match self.peek() {
            Some(quote @ (b'"' | b'`' | b'\'')) => quote,
            _ => return Err(self.unexpected("string")),
        };
        let open = self.at;
        let rest = &self.text.as_bytes()[open + 1..];
        let unterminated = || LabelTextError { column: open + 1, message: "unterminated quoted string".into() };
        if quote == b'`' {
            let len = find_byte(rest, b'`').ok_or_else(unterminated)?;
            self.at = open + len + 2;
            return Ok(Cow::Borrowed(&self.text[open + 1..open + 1 + len]));
        }
        let mut len = 0;
        let mut escaped = false;
        loop {
            match rest.get(len) {
                None | Some(b'\n') => return Err(unterminated()),
                Some(b'\\') => {
                    escaped = true;
                    len += 2;
                }
                Some(&b) if b == quote => break,
                Some(_) => len += 1,
            }
        }
        self.at = open + len + 2;
        let raw = &self.text[open + 1..open + 1 + len];
        if !escaped {
            return Ok(Cow::Borrowed(raw));
        }
        unescape(raw, &['"', '\''])
            .and_then(|bytes| String::from_utf8(bytes).ok())
            .map(Cow::Owned)
            .ok_or_else(|| LabelTextError { column: open + 1, message: "invalid syntax in quoted string".into() })
    }
}

fn find_byte(bytes: &[u8], byte: u8) -> Option<usize> {
    bytes.iter().position(|&b| b == byte)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts() {
        let cases: &[(&str, &[(&str, &str)])] = &[
            ("{}", &[]),
            (r#"{a="b"}"#, &[("a", "b")]),
            (r#" { a = "b" , c = `d\n` , } "#, &[("a", "b"), ("c", "d\\n")]),
            (r#"{a="q\"\\\n\u00e9\x41\101"}"#, &[("a", "q\"\\\né\x41A")]),
            (r#"{_a1="ü"}"#, &[("_a1", "ü")]),
            (r#"{a='\'ü\"', b="\'\U0001F600"}"#, &[("a", "'ü\""), ("b", "'😀")]),
        ];
        for (text, expect) in cases {
            let got = parse_label_text(text).expect(text);
            let got: Vec<_> = got.iter().map(|(n, v)| (&**n, &**v)).collect();
            assert_eq!(got, *expect, "{text}");
        }
    }

    #[test]
    fn rejects() {
        for (text, column) in [
            ("", 1),
            ("{", 2),
            ("a", 1),
            (r#"{a="b""#, 7),
            (r#"{a="b"#, 4),
            (r#"{a="b"} x"#, 9),
            (r#"{1a="b"}"#, 2),
            (r#"{a b="c"}"#, 4),
            (r#"{a="\q"}"#, 4),
            (r#"{a="\u12"}"#, 4),
            (r#"{a="\xff"}"#, 4),
            (r#"{a="\400"}"#, 4),
            (r#"{a="b" c="d"}"#, 8),
            ("{a=\"b\nc\"}", 4),
        ] {
            let error = parse_label_text(text).expect_err(text);
            assert_eq!(error.column, column, "{text}: {error}");
        }
    }
}
