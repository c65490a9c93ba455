//! A lenient JSON reader for push bodies.
//!
//! Clients send JSON with Latin-1 bytes, lone surrogates, raw line breaks in strings, and `NaN`. This reader accepts
//! any string content and preserves the spelling of numbers. A value of the wrong shape can be skipped, so that only
//! that value is lost. The input is read in place, and each value is scanned a bounded number of times.

use std::{borrow::Cow, fmt, ops::Range};

use skald_model::json::{self, Dialect, InvalidEscape};

use super::{Allowance, BLOCK_BYTES, PushBodyError, unreadable::Unreadable};

/// A cursor in a JSON text.
#[derive(Clone)]
pub(super) struct Reader<'a> {
    bytes: &'a [u8],
    /// The same bytes if all are valid UTF-8, and otherwise empty. One check is faster than one for each string.
    valid: &'a str,
    at: usize,
    pub(super) allowance: &'a Allowance,
}

/// The kind of a value, judged by its first byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Null,
    Bool,
    Number,
    Text,
    List,
    Object,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Null => "null",
            Self::Bool => "a boolean",
            Self::Number => "a number",
            Self::Text => "a string",
            Self::List => "an array",
            Self::Object => "an object",
        })
    }
}

impl<'a> Reader<'a> {
    /// Creates a reader at the first value of `bytes`.
    pub(super) fn new(bytes: &'a [u8], allowance: &'a Allowance) -> Self {
        // Some editors and PowerShell prepend a byte order mark.
        let at = if bytes.starts_with(b"\xef\xbb\xbf") { 3 } else { 0 };
        Self { bytes, valid: str::from_utf8(bytes).unwrap_or_default(), at, allowance }
    }

    /// The kind of the next value.
    #[inline(always)]
    pub(super) fn kind(&mut self) -> Result<Kind, PushBodyError> {
        match self.peek() {
            Some(b'n') => Ok(Kind::Null),
            Some(b't' | b'f') => Ok(Kind::Bool),
            Some(b'"') => Ok(Kind::Text),
            Some(b'[') => Ok(Kind::List),
            Some(b'{') => Ok(Kind::Object),
            Some(b'-' | b'0'..=b'9' | b'N' | b'I') => Ok(Kind::Number),
            _ => Err(self.unexpected("a JSON value")),
        }
    }

    /// Calls `each` for every item of an array. It must consume exactly that item.
    pub(super) fn items(
        &mut self,
        mut each: impl FnMut(&mut Self) -> Result<(), PushBodyError>,
    ) -> Result<(), PushBodyError> {
        self.open(b'[', Kind::List)?;
        while !self.take(b']') {
            self.allowance.check()?;
            each(self)?;
            self.take(b',');
        }
        Ok(())
    }

    /// Calls `each` with the name of every member of an object. It must consume exactly the member's value.
    pub(super) fn members(
        &mut self,
        mut each: impl FnMut(&mut Self, Cow<'a, str>) -> Result<(), PushBodyError>,
    ) -> Result<(), PushBodyError> {
        self.open(b'{', Kind::Object)?;
        while !self.take(b'}') {
            self.allowance.check()?;
            let name = self.text()?;
            if !self.take(b':') {
                return Err(self.unexpected("\":\""));
            }
            each(self, name)?;
            self.take(b',');
        }
        Ok(())
    }

    /// Reads a string.
    #[inline(always)]
    pub(super) fn text(&mut self) -> Result<Cow<'a, str>, PushBodyError> {
        let (raw, escaped) = self.quoted()?;
        if escaped { unescape(&self.bytes[raw], self.allowance).map(Cow::Owned) } else { self.text_in(raw) }
    }

    /// Reads any value as text. Strings are unescaped, and other values keep their spelling.
    #[inline(always)]
    pub(super) fn any_text(&mut self) -> Result<Cow<'a, str>, PushBodyError> {
        if self.peek() == Some(b'"') {
            return self.text();
        }
        let start = self.at;
        self.skip()?;
        self.text_in(start..self.at)
    }

    /// Skips a value and returns its bytes. Inside arrays and objects, only brackets and strings are checked.
    pub(super) fn skip(&mut self) -> Result<&'a [u8], PushBodyError> {
        let kind = self.kind()?;
        let start = self.at;
        match kind {
            Kind::Text => _ = self.quoted()?,
            Kind::List | Kind::Object => self.brackets()?,
            Kind::Null | Kind::Bool | Kind::Number => self.word()?,
        }
        Ok(&self.bytes[start..self.at])
    }

    /// Reads a value with `read`, and skips the value if that fails.
    ///
    /// # Errors
    /// If the end of the value cannot be found.
    pub(super) fn read_or_skip<T>(
        &mut self,
        read: impl FnOnce(&mut Self) -> Result<T, PushBodyError>,
    ) -> Result<Result<T, Unreadable>, PushBodyError> {
        let mut ahead = self.clone();
        let error = match read(&mut ahead) {
            Ok(value) => {
                *self = ahead;
                return Ok(Ok(value));
            }
            Err(error) => error,
        };
        self.allowance.check()?;
        Ok(Err(Unreadable { error, bytes: self.skip()?.len() }))
    }

    /// The text between the earlier cursor `start` and this one.
    pub(super) fn since(&self, start: &Self) -> Result<Cow<'a, str>, PushBodyError> {
        self.text_in(start.at..self.at)
    }

    #[inline(always)]
    fn text_in(&self, range: Range<usize>) -> Result<Cow<'a, str>, PushBodyError> {
        match self.valid.get(range.clone()) {
            Some(text) => Ok(Cow::Borrowed(text)),
            None => lossy(&self.bytes[range], self.allowance),
        }
    }

    /// Checks that only whitespace remains.
    pub(super) fn end(&mut self) -> Result<(), PushBodyError> {
        match self.peek() {
            None => Ok(()),
            Some(_) => Err(self.unexpected("nothing behind the first JSON value")),
        }
    }

    #[inline(always)]
    fn peek(&mut self) -> Option<u8> {
        self.at = json::whitespace_end(self.bytes, self.at);
        self.bytes.get(self.at).copied()
    }

    #[inline(always)]
    fn take(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == Some(byte);
        self.at += usize::from(is_next);
        is_next
    }

    /// Consumes the `first` byte of a value of the expected kind.
    #[inline(always)]
    fn open(&mut self, first: u8, expected: Kind) -> Result<(), PushBodyError> {
        if self.take(first) { Ok(()) } else { Err(self.wrong_kind(expected)) }
    }

    #[cold]
    fn wrong_kind(&mut self, expected: Kind) -> PushBodyError {
        match self.kind() {
            Ok(kind) => PushBodyError::invalid(format!("expected {expected}, found {kind}")),
            Err(error) => error,
        }
    }

    #[cold]
    fn unexpected(&self, expected: &str) -> PushBodyError {
        let at = self.at;
        match self.bytes.get(at) {
            None => PushBodyError::invalid(format!("EOF while parsing JSON: expected {expected} at byte {at}")),
            Some(_) => PushBodyError::invalid(format!("malformed JSON: expected {expected} at byte {at}")),
        }
    }

    /// Skips a string. Returns the range of its content, and whether that contains escapes.
    #[inline(always)]
    fn quoted(&mut self) -> Result<(Range<usize>, bool), PushBodyError> {
        self.open(b'"', Kind::Text)?;
        let Some(end) = json::string_end(self.bytes, self.at) else {
            self.at = self.bytes.len();
            return Err(self.unexpected("the end of a string"));
        };
        let raw = self.at..end.quote;
        self.at = end.quote + 1;
        Ok((raw, end.has_escapes))
    }

    /// Skips an array or object up to its closing bracket.
    fn brackets(&mut self) -> Result<(), PushBodyError> {
        let mut open = Vec::new();
        loop {
            match self.peek() {
                Some(b'"') => {
                    self.quoted()?;
                    continue;
                }
                Some(b'[') => open.push(b']'),
                Some(b'{') => open.push(b'}'),
                Some(close @ (b']' | b'}')) => {
                    if open.pop() != Some(close) {
                        return Err(self.unexpected("another bracket"));
                    }
                }
                Some(_) => {}
                None => return Err(self.unexpected("a closing bracket")),
            }
            self.at += 1;
            if open.is_empty() {
                return Ok(());
            }
            if open.len() == open.capacity() {
                self.allowance.reserve(open.len())?;
                open.reserve(open.len());
            }
        }
    }

    /// Skips `null`, `true`, `false` or a number, including `NaN` and infinities.
    fn word(&mut self) -> Result<(), PushBodyError> {
        let rest = &self.bytes[self.at..];
        let len = rest.iter().take_while(|b| b.is_ascii_alphanumeric() || b"+-.".contains(b)).count();
        let known = match &rest[..len] {
            b"null" | b"true" | b"false" => true,
            word => std::str::from_utf8(word).is_ok_and(|word| word.parse::<f64>().is_ok()),
        };
        if !known {
            return Err(self.unexpected("a JSON value"));
        }
        self.at += len;
        Ok(())
    }
}

/// Converts `bytes` to text, replacing each invalid UTF-8 byte with U+FFFD as query responses do.
#[inline]
pub(super) fn lossy<'a>(bytes: &'a [u8], allowance: &Allowance) -> Result<Cow<'a, str>, PushBodyError> {
    match std::str::from_utf8(bytes) {
        Ok(text) => Ok(Cow::Borrowed(text)),
        Err(_) => replace_invalid(bytes, allowance).map(Cow::Owned),
    }
}

fn replace_invalid(bytes: &[u8], allowance: &Allowance) -> Result<String, PushBodyError> {
    let invalid: usize = bytes.utf8_chunks().map(|chunk| chunk.invalid().len()).sum();
    let len = bytes.len() + invalid * (char::REPLACEMENT_CHARACTER.len_utf8() - 1);
    allowance.reserve(len + BLOCK_BYTES)?;
    let mut out = String::with_capacity(len);
    for chunk in bytes.utf8_chunks() {
        out.push_str(chunk.valid());
        out.extend(chunk.invalid().iter().map(|_| char::REPLACEMENT_CHARACTER));
    }
    Ok(out)
}

/// Unescapes the raw content of a string. Unknown escapes are kept.
fn unescape(raw: &[u8], allowance: &Allowance) -> Result<String, PushBodyError> {
    allowance.reserve(raw.len() + BLOCK_BYTES)?;
    let mut out = Vec::with_capacity(raw.len());
    let mut rest = raw;
    while let Err(InvalidEscape { at }) = json::unescape(rest, Dialect::STANDARD, &mut out) {
        out.push(b'\\');
        rest = &rest[at + 1..];
    }
    String::from_utf8(out).or_else(|error| replace_invalid(error.as_bytes(), allowance))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings() {
        let cases: [(&[u8], &str); 15] = [
            (br#""""#, ""),
            (br#""plain \"q\" \\ \/ \b\f\n\r\t""#, "plain \"q\" \\ / \u{8}\u{c}\n\r\t"),
            (b"\"M\xfcller\"", "M\u{fffd}ller"),
            (b"\"\xe4\xf6\\n\xfc\"", "\u{fffd}\u{fffd}\n\u{fffd}"),
            (b"\"cut \xe2\x82\"", "cut \u{fffd}\u{fffd}"),
            (b"\"two\nlines\x00\x1b[0m\"", "two\nlines\0\u{1b}[0m"),
            (br#""\u00e9\u20ac""#, "é€"),
            (br#""\ud83d\ude00""#, "😀"),
            (br#""\ud83d!""#, "\u{fffd}!"),
            (br#""\ude00\ud83d\ud83d\ude00""#, "\u{fffd}\u{fffd}😀"),
            (br#""C:\dir\x1b \u12 \u+123""#, r"C:\dir\x1b \u12 \u+123"),
            (br#""it\'s\n""#, "it\\'s\n"),
            (br#"1.50"#, "1.50"),
            (br#"-Infinity"#, "-Infinity"),
            (br#"{"a": [1, "]"]}"#, r#"{"a": [1, "]"]}"#),
        ];
        for (text, expect) in cases {
            let mut reader = Reader::new(text, Allowance::unlimited());
            assert_eq!(reader.any_text().as_deref(), Ok(expect), "{}", String::from_utf8_lossy(text));
            assert_eq!(reader.end(), Ok(()));
        }
    }

    #[test]
    fn syntax_errors_are_described() {
        for (text, expect) in [
            ("", "EOF while parsing JSON: expected a JSON value at byte 0"),
            ("{", "EOF while parsing JSON: expected a closing bracket at byte 1"),
            (r#"["x"#, "EOF while parsing JSON: expected the end of a string at byte 3"),
            (r#"["x\"#, "EOF while parsing JSON: expected the end of a string at byte 4"),
            ("[}", "malformed JSON: expected another bracket at byte 1"),
            ("nul", "malformed JSON: expected a JSON value at byte 0"),
            ("1-2", "malformed JSON: expected a JSON value at byte 0"),
            ("app=x", "malformed JSON: expected a JSON value at byte 0"),
            ("1 2", "malformed JSON: expected nothing behind the first JSON value at byte 2"),
        ] {
            let mut reader = Reader::new(text.as_bytes(), Allowance::unlimited());
            let error = reader.skip().and_then(|_| reader.end()).expect_err(text);
            assert_eq!(error.to_string(), expect, "{text}");
        }
    }

    #[test]
    fn a_value_of_the_wrong_shape_is_skipped() {
        let text = "\u{feff}[\"a\", {\"x\" 1}, [[[\"b\"]]] \"c\", ]";
        let mut read = Vec::new();
        let mut unreadable = Vec::new();
        let mut reader = Reader::new(text.as_bytes(), Allowance::unlimited());
        let outcome = reader.items(|reader| {
            match reader.read_or_skip(Reader::text)? {
                Ok(text) => read.push(text),
                Err(value) => unreadable.push(value.bytes),
            }
            Ok(())
        });
        assert_eq!((outcome, reader.end()), (Ok(()), Ok(())));
        assert_eq!((read, unreadable), (vec!["a".into(), "c".into()], vec![7, 9]));
    }

    #[test]
    fn skipping_does_not_recurse() {
        let deep = "[".repeat(1 << 20) + &"]".repeat(1 << 20);
        assert_eq!(Reader::new(deep.as_bytes(), Allowance::unlimited()).skip().map(<[u8]>::len), Ok(deep.len()));
    }
}
