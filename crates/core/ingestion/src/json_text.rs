//! JSON inside lines and values, read in place so that a rule changes nothing but the secret.

use std::{borrow::Cow, ops::Range};

use serde::de::IgnoredAny;
use skald_model::json::{self, Dialect, InvalidEscape};

/// Bytes of its parents' names that the path of a member keeps. Every member repeats them.
const PARENTS_BYTES_MAX: usize = 256;

/// Depth up to which objects add their names to the path.
const DEPTH_MAX: usize = 64;

/// A string, a number, a boolean or null.
#[derive(Clone, Debug)]
pub(crate) struct Token {
    /// Its place, with the quotes.
    pub(crate) whole: Range<usize>,
    /// Its place, without the quotes.
    pub(crate) content: Range<usize>,
}

impl Token {
    /// Reads the string whose opening quote is at `start`. An unclosed one extends to the end of `text`.
    pub(crate) fn string(text: &str, start: usize) -> Self {
        let end = json::string_end(text.as_bytes(), start + 1).map_or(text.len(), |end| end.quote);
        Self { whole: start..text.len().min(end + 1), content: start + 1..end }
    }

    /// Finds the first token of valid JSON at or after `from`, which must lie between tokens.
    pub(crate) fn next(text: &str, from: usize) -> Option<Self> {
        let start = from + text[from..].bytes().position(|byte| !is_punctuation(byte))?;
        if text[start..].starts_with('"') {
            return Some(Self::string(text, start));
        }
        let end = text[start..].bytes().position(is_punctuation).map_or(text.len(), |len| start + len);
        Some(Self { whole: start..end, content: start..end })
    }

    /// Reads the string at `start` of free text, unless its quotes look like a stray one or the ends of two strings.
    pub(crate) fn quoted(text: &str, start: usize) -> Option<Self> {
        if text[..start].ends_with(|c: char| c == '\\' || c.is_alphanumeric()) {
            return None;
        }
        let token = Self::string(text, start);
        let after = text[token.whole.end..].bytes().next();
        after.is_none_or(|byte| byte.is_ascii_whitespace() || b",.:;)]}".contains(&byte)).then_some(token)
    }

    pub(crate) fn is_string(&self) -> bool {
        self.whole != self.content
    }

    pub(crate) fn is_key(&self, text: &str) -> bool {
        text[self.whole.end..].trim_ascii_start().starts_with(':')
    }

    pub(crate) fn has_escapes(&self, text: &str) -> bool {
        text[self.content.clone()].contains('\\')
    }

    /// The content without escapes. Unknown escapes are kept.
    pub(crate) fn decoded<'t>(&self, text: &'t str) -> Cow<'t, str> {
        let raw = &text[self.content.clone()];
        if !self.has_escapes(text) {
            return Cow::Borrowed(raw);
        }
        let mut out = Vec::with_capacity(raw.len());
        let mut rest = raw.as_bytes();
        while let Err(InvalidEscape { at }) = json::unescape(rest, Dialect::STANDARD, &mut out) {
            out.push(b'\\');
            rest = &rest[at + 1..];
        }
        Cow::Owned(String::from_utf8_lossy_owned(out))
    }

    /// Spells `new` so that it can take the token's place. A number becomes a string unless `new` is a number.
    pub(crate) fn encode(&self, new: String) -> String {
        let is_number = !self.is_string() && !new.is_empty() && json::number_end(new.as_bytes(), 0) == Some(new.len());
        if is_number { new } else { quote(new) }
    }
}

fn is_punctuation(byte: u8) -> bool {
    matches!(byte, b'{' | b'}' | b'[' | b']' | b',' | b':') || byte.is_ascii_whitespace()
}

/// Spells `text` as a JSON string.
pub(crate) fn quote(text: String) -> String {
    serde_json::Value::String(text).to_string()
}

/// Returns the end of the valid object or array at `start`.
pub(crate) fn container_end(text: &str, start: usize) -> Option<usize> {
    let rest = text.get(start..).filter(|rest| rest.starts_with(['{', '[']))?;
    let mut values = serde_json::Deserializer::from_str(rest).into_iter::<IgnoredAny>();
    values.next()?.ok()?;
    Some(start + values.byte_offset())
}

/// Returns the start of the JSON with which `text` ends: all of it, or an object behind a prefix such as a syslog header.
pub(crate) fn trailing_json(text: &str) -> Option<usize> {
    let text = Some(text.trim_ascii_end()).filter(|text| text.ends_with(['}', ']']))?;
    let starts = [Some(json::whitespace_end(text.as_bytes(), 0)), text.find('{'), text.find("{\"")];
    starts.into_iter().flatten().find(|&start| container_end(text, start) == Some(text.len()))
}

/// Joins the end of the path `parent` and `name` with a dot.
pub(crate) fn child_path(parent: &str, name: &str) -> String {
    match end_of(parent) {
        "" => name.to_owned(),
        parent => [parent, name].join("."),
    }
}

fn end_of(path: &str) -> &str {
    &path[path.ceil_char_boundary(path.len().saturating_sub(PARENTS_BYTES_MAX))..]
}

/// A cursor over the values of a valid object or array, at every depth.
pub(crate) struct Values<'t> {
    text: &'t str,
    /// The place at which the search goes on. Set it to the end of a container to skip its content.
    pub(crate) at: usize,
    /// The names that lead to the current value, joined by dots. Items have the path of their array.
    pub(crate) path: String,
    parents: Vec<String>,
    depth: usize,
}

/// A step of [`Values`].
pub(crate) enum Step {
    /// The value of a member begins at this place.
    Member(usize),
    /// A value that is no container.
    Scalar(Token),
}

impl<'t> Values<'t> {
    /// Starts at the container that fills `text` from `start`, and has the name `path`.
    pub(crate) fn new(text: &'t str, start: usize, path: &str) -> Self {
        Self { text, at: start, path: end_of(path).to_owned(), parents: Vec::new(), depth: 0 }
    }

    pub(crate) fn step(&mut self) -> Option<Step> {
        let text = self.text;
        let token = Token::next(text, self.at)?;
        text[self.at..token.whole.start].bytes().for_each(|byte| self.pass(byte));
        self.at = token.whole.end;
        if !token.is_key(text) {
            return Some(Step::Scalar(token));
        }
        self.path = child_path(self.parents.last()?, &token.decoded(text));
        let colon = json::whitespace_end(text.as_bytes(), self.at);
        Some(Step::Member(json::whitespace_end(text.as_bytes(), colon + 1)))
    }

    fn pass(&mut self, punctuation: u8) {
        match punctuation {
            b'{' => {
                self.depth += 1;
                if self.depth <= DEPTH_MAX {
                    self.parents.push(std::mem::take(&mut self.path));
                }
            }
            b'}' => {
                if self.depth <= DEPTH_MAX {
                    self.path = self.parents.pop().unwrap_or_default();
                }
                self.depth -= 1;
            }
            _ => {}
        }
    }
}

/// Returns the first value in the JSON object `line` whose path, spelled as queries show it, is `name`.
pub fn json_field<'t>(line: &'t str, name: &str) -> Option<Cow<'t, str>> {
    let mut values = Values::new(&line[..container_end(line, 0)?], 0, "");
    loop {
        if let Step::Scalar(token) = values.step()?
            && values.path.chars().map(|c| if c.is_alphanumeric() { c } else { '_' }).eq(name.chars())
        {
            return (&line[token.whole.clone()] != "null").then(|| token.decoded(line));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_found_by_the_names_that_queries_show() {
        let line = r#"{"a": {"b": {}, "c-d": "x\ny"}, "list": [{"e": 1}, {"f": true}], "g": null, "h": 2}"#;
        for (name, expect) in
            [("a_c_d", Some("x\ny")), ("list_f", Some("true")), ("h", Some("2")), ("g", None), ("e", None)]
        {
            assert_eq!(json_field(line, name).as_deref(), expect, "{name}");
        }
        assert_eq!(json_field(r#"{"h": 2"#, "h"), None);
    }
}
