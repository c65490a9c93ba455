//! Names and values in free text: `logfmt`, syslog's parameters, query strings, printed dictionaries and broken JSON.

use std::{borrow::Cow, ops::Range};

use crate::json_text::Token;

/// The start of a terminal's colour code, which goes on with parameters and ends with `m`.
const COLOUR_START: &str = "\x1b[";

/// A name, and the start of its value.
pub(super) struct Pair<'t> {
    pub(super) name: Cow<'t, str>,
    pub(super) value_start: usize,
    /// The bytes that end a value without quotes, besides whitespace.
    terminators: &'static [u8],
}

impl<'t> Pair<'t> {
    /// Reads the pair around the `=` or `:` at `separator`. A colon counts only beside a quote, as it is common in prose.
    pub(super) fn at(text: &'t str, separator: usize) -> Option<Self> {
        let is_colon = text[separator..].starts_with(':');
        let before = before_colours(text[..separator].trim_end_matches(' '));
        let unquoted = before.strip_suffix(['"', '\'']).unwrap_or(before);
        let is_quoted = unquoted.len() < before.len();
        let (prefix, name) = split_name(unquoted);
        let mut value = after_colours(&text[separator + 1..]);
        // Ruby prints `"a"=>"b"` and `:a => "b"`.
        if is_quoted || prefix.ends_with(':') {
            value = value.strip_prefix('>').unwrap_or(value);
        }
        // In `a= b=1`, the value of `a` is empty.
        if is_colon || text[..separator].ends_with(' ') {
            value = value.trim_start_matches(' ');
        }
        let terminators: &[u8] = match (is_quoted, prefix.ends_with(['?', '&'])) {
            (true, _) => b",}]",
            (false, true) => b"&",
            (false, false) => b"",
        };
        let is_pair = !name.is_empty() && (!is_colon || is_quoted || value.starts_with(['"', '\'']));
        is_pair.then_some(Self { name, value_start: text.len() - value.len(), terminators })
    }

    /// Finds the value. Only double quotes are part of the token.
    pub(super) fn value(&self, text: &str) -> Token {
        let range = match text.as_bytes().get(self.value_start) {
            Some(b'"') => return Token::string(text, self.value_start),
            Some(b'\'') => single_quoted(text, self.value_start + 1),
            _ => self.value_start..self.value_start + self.bare_len(&text[self.value_start..]),
        };
        Token { whole: range.clone(), content: range }
    }

    /// A value that begins with a bracket reaches at least to its counterpart.
    fn bare_len(&self, value: &str) -> usize {
        let has_brackets = value.starts_with(['{', '[']);
        let mut depth = 0usize;
        for (at, byte) in value.bytes().enumerate() {
            match byte {
                b'{' | b'[' if has_brackets => depth += 1,
                b'}' | b']' if depth > 0 => depth -= 1,
                _ if depth == 0 && (byte.is_ascii_whitespace() || self.terminators.contains(&byte)) => return at,
                _ => {}
            }
        }
        value.len()
    }
}

/// Splits off the name with which `text` ends. The `user[password]` of a form becomes `user.password`.
fn split_name(text: &str) -> (&str, Cow<'_, str>) {
    let has_brackets = text.ends_with(']') || text.ends_with("%5D");
    let signs = if has_brackets { "_-.@/[]%" } else { "_-.@/" };
    let prefix = text.trim_end_matches(|c: char| c.is_alphanumeric() || signs.contains(c));
    let name = &text[prefix.len()..];
    if has_brackets {
        return (prefix, name.replace("%5B", ".").replace("%5D", "").replace('[', ".").replace(']', "").into());
    }
    let is_coloured = prefix.trim_end_matches(is_colour_parameter).ends_with(COLOUR_START);
    let name = if is_coloured { name.split_once('m').map_or(name, |(_, name)| name) } else { name };
    (prefix, name.into())
}

fn before_colours(mut text: &str) -> &str {
    while let Some(code) = text.strip_suffix('m')
        && let Some(rest) = code.trim_end_matches(is_colour_parameter).strip_suffix(COLOUR_START)
    {
        text = rest;
    }
    text
}

fn after_colours(mut text: &str) -> &str {
    while let Some(code) = text.strip_prefix(COLOUR_START)
        && let Some(rest) = code.trim_start_matches(is_colour_parameter).strip_prefix('m')
    {
        text = rest;
    }
    text
}

fn is_colour_parameter(c: char) -> bool {
    c.is_ascii_digit() || c == ';'
}

fn single_quoted(text: &str, start: usize) -> Range<usize> {
    let mut is_escaped = false;
    for (at, byte) in text[start..].bytes().enumerate() {
        if byte == b'\'' && !is_escaped {
            return start..start + at;
        }
        is_escaped = byte == b'\\' && !is_escaped;
    }
    start..text.len()
}

/// Returns the prefix under which the parameters of the syslog element `[id name="value"]` at `start` are stored.
pub(super) fn element_name(text: &str, start: usize) -> Option<String> {
    let rest = &text[start + 1..];
    let (id, after) = rest.split_at(rest.find([' ', '[', ']', '=', '"'])?);
    let after = after.strip_prefix(' ')?;
    after[after.find([' ', '[', ']', '='])?..].starts_with("=\"").then(|| format!("sd_{id}"))
}
