//! An allocation-free JSON scanner that finds the ends of strings, numbers and whole values.
//!
//! Error messages match those of the parser that Loki uses.

use super::words;

pub(super) const MALFORMED: &str = "Malformed JSON error";
const BAD_STRING: &str = "Value is string, but can't find closing '\"' symbol";
pub(super) const BAD_ARRAY: &str = "Value is array, but can't find closing ']' symbol";
pub(super) const BAD_OBJECT: &str = "Value looks like object, but can't find closing '}' symbol";
const UNKNOWN_VALUE: &str = "Unknown value type";
const BAD_ESCAPE: &str = "Encountered an invalid escape sequence in a string";

/// A position in a JSON text.
pub(super) struct Scanner<'a> {
    pub(super) bytes: &'a [u8],
    pub(super) at: usize,
}

impl<'a> Scanner<'a> {
    #[inline]
    pub(super) fn skip_blank(&mut self) {
        while let Some(b' ' | b'\t' | b'\n' | b'\r') = self.bytes.get(self.at) {
            self.at += 1;
        }
    }

    /// Skips whitespace and returns the next byte.
    pub(super) fn peek(&mut self) -> Option<u8> {
        self.skip_blank();
        self.bytes.get(self.at).copied()
    }

    #[inline]
    pub(super) fn accept(&mut self, byte: u8) -> bool {
        let found = self.peek() == Some(byte);
        self.at += usize::from(found);
        found
    }

    /// Reads a string and returns the text between its quotes, still escaped.
    pub(super) fn string(&mut self) -> Result<&'a [u8], &'static str> {
        self.string_with_escapes().map(|(text, _)| text)
    }

    /// Like [`Self::string`], and also returns whether the string has escapes.
    #[inline]
    pub(super) fn string_with_escapes(&mut self) -> Result<(&'a [u8], bool), &'static str> {
        if self.accept(b'"') { self.rest_of_string() } else { Err(MALFORMED) }
    }

    /// Like [`Self::string_with_escapes`], after the opening quote was consumed.
    #[inline]
    pub(super) fn rest_of_string(&mut self) -> Result<(&'a [u8], bool), &'static str> {
        let start = self.at;
        let mut escaped = false;
        loop {
            self.at = words::quote_or_backslash(self.bytes, self.at).ok_or(BAD_STRING)?;
            if self.bytes[self.at] == b'"' {
                self.at += 1;
                return Ok((&self.bytes[start..self.at - 1], escaped));
            }
            escaped = true;
            self.at += 2;
            if self.at > self.bytes.len() {
                return Err(BAD_STRING);
            }
        }
    }

    /// Reads a number, `true`, `false` or `null` at the current position.
    #[inline]
    pub(super) fn bare(&mut self) -> Result<&'a [u8], &'static str> {
        let start = self.at;
        self.at = words::end_of_json_word(self.bytes, start);
        let text = &self.bytes[start..self.at];
        match text {
            b"true" | b"false" | b"null" | [b'-' | b'0'..=b'9', ..] => Ok(text),
            [] if start == self.bytes.len() => Err(MALFORMED),
            _ => Err(UNKNOWN_VALUE),
        }
    }

    /// Skips a value of any kind without validating its contents.
    pub(super) fn skip_value(&mut self) -> Result<(), &'static str> {
        match self.peek() {
            Some(b'"') => self.string().map(|_| ()),
            Some(open @ (b'{' | b'[')) => {
                let cut = if open == b'{' { BAD_OBJECT } else { BAD_ARRAY };
                let mut depth = 0usize;
                loop {
                    match self.bytes.get(self.at) {
                        None => return Err(cut),
                        Some(b'"') => {
                            self.string()?;
                            continue;
                        }
                        Some(b'{' | b'[') => depth += 1,
                        Some(b'}' | b']') => depth -= 1,
                        Some(_) => {}
                    }
                    self.at += 1;
                    if depth == 0 {
                        return Ok(());
                    }
                }
            }
            _ => {
                // A value selected by an expression may end the input.
                let start = self.at;
                self.at = words::end_of_json_word(self.bytes, start);
                if self.at == start { Err(MALFORMED) } else { Ok(()) }
            }
        }
    }
}

/// Appends a string with its escapes resolved. Accepts JSON's escapes and logfmt's `\'`.
pub(super) fn unescape(text: &[u8], out: &mut Vec<u8>) -> Result<(), &'static str> {
    let mut rest = text;
    while let Some(at) = memchr::memchr(b'\\', rest) {
        out.extend_from_slice(&rest[..at]);
        let escape = *rest.get(at + 1).ok_or(BAD_ESCAPE)?;
        rest = &rest[at + 2..];
        let byte = match escape {
            b'"' | b'\\' | b'/' | b'\'' => escape,
            b'b' => 8,
            b'f' => 12,
            b'n' => b'\n',
            b'r' => b'\r',
            b't' => b'\t',
            b'u' => {
                let (c, used) = unicode_escape(rest).ok_or(BAD_ESCAPE)?;
                out.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
                rest = &rest[used..];
                continue;
            }
            _ => return Err(BAD_ESCAPE),
        };
        out.push(byte);
    }
    out.extend_from_slice(rest);
    Ok(())
}

/// Decodes the digits after `\u`. Returns the character and the number of bytes consumed.
fn unicode_escape(text: &[u8]) -> Option<(char, usize)> {
    let high = code_unit(text)?;
    if let Some(c) = char::from_u32(high) {
        return Some((c, 4));
    }
    let low = text[4..].strip_prefix(b"\\u").and_then(code_unit).filter(|low| (0xdc00..0xe000).contains(low));
    match low {
        Some(low) if high < 0xdc00 => Some((char::from_u32(0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00))?, 10)),
        // Go turns a lone surrogate into U+FFFD, which becomes a space like all invalid text.
        _ => Some((' ', 4)),
    }
}

/// Parses the four hexadecimal digits at the start of `text`.
fn code_unit(text: &[u8]) -> Option<u32> {
    text.get(..4)?.iter().try_fold(0, |code, digit| Some(code * 16 + char::from(*digit).to_digit(16)?))
}

#[cfg(test)]
mod tests {
    use super::*;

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
        }
    }
}
