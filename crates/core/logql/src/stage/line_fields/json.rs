//! The fields of JSON. Unlike `| json`, it enters arrays, and keeps all fields before an error.

use std::borrow::Cow;

use skald_go_compat::text::text;

use super::{Field, FieldParser, Visit};
use crate::{
    field_names,
    stage::json_text::{Scanner, unescape},
};

/// Maximum nesting depth. The fields of a deeper line end there.
const DEPTH_MAX: usize = 128;

/// The key under which Docker wraps a line.
pub const WRAPPER_KEY: &str = "log";

/// Visits the fields of the value that begins `json`, which `parser` also reads. Returns the line that it wraps.
pub fn fields(json: &[u8], parser: Option<FieldParser>, visit: &mut Visit<'_>) -> Option<Vec<u8>> {
    let scanner = Scanner { bytes: json, at: 0 };
    let mut reader = Reader { scanner, name: String::new(), parser, is_element: false, visit, wrapped: None };
    _ = reader.value(0, false);
    reader.wrapped
}

struct Reader<'a, 'v> {
    scanner: Scanner<'a>,
    /// The keys above the current value, joined by `_`.
    name: String,
    /// The parser that sees the current value.
    parser: Option<FieldParser>,
    is_element: bool,
    visit: &'a mut Visit<'v>,
    wrapped: Option<Vec<u8>>,
}

impl<'a> Reader<'a, '_> {
    fn value(&mut self, depth: usize, is_wrapper: bool) -> Option<()> {
        match self.scanner.peek()? {
            _ if depth > DEPTH_MAX => return None,
            b'{' => self.items(b'}', |json| json.member(depth))?,
            b'[' => {
                let outer = (self.parser.take(), std::mem::replace(&mut self.is_element, true));
                self.items(b']', |json| json.value(depth + 1, false))?;
                (self.parser, self.is_element) = outer;
            }
            b'"' => {
                let value = self.string()?;
                self.found(&value);
                if is_wrapper && self.wrapped.is_none() {
                    self.wrapped = Some(value.into_owned());
                }
            }
            _ => match self.scanner.bare().ok()? {
                b"null" => {}
                value => self.found(value),
            },
        }
        Some(())
    }

    /// Reads the items of an object or array, from its opening bracket through `close`.
    fn items(&mut self, close: u8, mut item: impl FnMut(&mut Self) -> Option<()>) -> Option<()> {
        self.scanner.at += 1;
        while !self.scanner.accept(close) {
            item(self)?;
            if !self.scanner.accept(b',') {
                return self.scanner.accept(close).then_some(());
            }
        }
        Some(())
    }

    fn member(&mut self, depth: usize) -> Option<()> {
        let key = self.string()?;
        self.scanner.accept(b':').then_some(())?;
        let is_wrapper = depth == 0 && *key == *WRAPPER_KEY.as_bytes();
        let outer = self.name.len();
        self.add_key(&key);
        self.value(depth + 1, is_wrapper)?;
        self.name.truncate(outer);
        Some(())
    }

    /// Appends `key` to the name.
    fn add_key(&mut self, key: &[u8]) {
        let in_name = |character: char| if field_names::is_kept(character) { character } else { '_' };
        // Nearly all keys need no decoding and no trimming.
        if key.iter().fold(true, |is_plain, byte| is_plain & byte.is_ascii_graphic()) {
            self.separate(key);
            self.name.extend(key.iter().map(|&byte| in_name(char::from(byte & 0x7f))));
        } else {
            let key = text(key);
            self.separate(key.trim().as_bytes());
            self.name.extend(key.trim().chars().map(in_name));
        }
    }

    fn separate(&mut self, key: &[u8]) {
        if key.first().is_some_and(|first| !self.name.is_empty() || first.is_ascii_digit()) {
            self.name.push('_');
        }
    }

    fn found(&mut self, value: &[u8]) {
        // A long key above many short values is more work than the length of the line.
        skald_job::spend(self.name.len());
        if !self.name.is_empty() {
            (self.visit)(Field {
                name: &self.name,
                value,
                parser: self.parser,
                is_element: self.is_element,
                is_uncolored: false,
            });
        }
    }

    /// Reads a string. One with an invalid escape is empty, so that it costs no other field.
    fn string(&mut self) -> Option<Cow<'a, [u8]>> {
        let (text, has_escapes) = self.scanner.string_with_escapes().ok()?;
        if !has_escapes {
            return Some(Cow::Borrowed(text));
        }
        let mut unescaped = Vec::with_capacity(text.len());
        if unescape(text, &mut unescaped).is_err() {
            unescaped.clear();
        }
        Some(Cow::Owned(unescaped))
    }
}
