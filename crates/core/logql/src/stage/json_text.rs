//! An allocation-free JSON scanner that finds the ends of strings, numbers and whole values.
//!
//! Error messages match those of the parser that Loki uses.

pub(super) use skald_model::escapes::unescape;
use skald_model::json;

use super::words;

pub(super) const MALFORMED: &str = "Malformed JSON error";
const BAD_STRING: &str = "Value is string, but can't find closing '\"' symbol";
pub(super) const BAD_ARRAY: &str = "Value is array, but can't find closing ']' symbol";
pub(super) const BAD_OBJECT: &str = "Value looks like object, but can't find closing '}' symbol";
const UNKNOWN_VALUE: &str = "Unknown value type";

/// A position in a JSON text.
pub(super) struct Scanner<'a> {
    pub(super) bytes: &'a [u8],
    pub(super) at: usize,
}

impl<'a> Scanner<'a> {
    #[inline]
    pub(super) fn skip_blank(&mut self) {
        self.at = json::whitespace_end(self.bytes, self.at);
    }

    /// Skips whitespace and returns the next byte.
    #[inline(always)]
    pub(super) fn peek(&mut self) -> Option<u8> {
        let byte = *self.bytes.get(self.at)?;
        if byte > b' ' {
            return Some(byte);
        }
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
    #[inline(always)]
    pub(super) fn string(&mut self) -> Result<&'a [u8], &'static str> {
        self.string_with_escapes().map(|(text, _)| text)
    }

    /// Like [`Self::string`], and also returns whether the string has escapes.
    #[inline(always)]
    pub(super) fn string_with_escapes(&mut self) -> Result<(&'a [u8], bool), &'static str> {
        if self.accept(b'"') { self.rest_of_string() } else { Err(MALFORMED) }
    }

    /// Like [`Self::string_with_escapes`], after the opening quote was consumed.
    #[inline(always)]
    pub(super) fn rest_of_string(&mut self) -> Result<(&'a [u8], bool), &'static str> {
        let end = json::string_end(self.bytes, self.at).ok_or(BAD_STRING)?;
        let text = &self.bytes[self.at..end.quote];
        self.at = end.quote + 1;
        Ok((text, end.has_escapes))
    }

    /// Reads a number, `true`, `false` or `null` at the current position.
    #[inline(always)]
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
                            self.at += 1;
                            self.rest_of_string()?;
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
