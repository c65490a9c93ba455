//! The one reader of the fields of a line whose format is not known.
//!
//! A line is JSON, an access log, or other text, which may have `key=value` pairs and JSON. A prefix such as CRI's is
//! text like any other. The string `log`, in which Docker wraps a line, is read as a line again.
//!
//! `fields::locate` finds the same fields in the shapes of stored lines, with the parts that are visible here.

pub mod access;
pub mod json;
#[cfg(test)]
mod tests;

use std::borrow::Cow;

use memchr::{memchr, memchr_iter, memmem};
use skald_go_compat::text::text;
use skald_model::escapes::is_plain;

use super::{decolorize, logfmt};
use crate::{field_names, label_names::is_sanitized};

/// One value of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Field<'a> {
    /// Its [name](field_names). In ASCII, that is the label which `json` and `logfmt` would give it.
    pub name: &'a str,
    /// The value with its escapes resolved. Only a string of JSON may be empty.
    pub value: &'a [u8],
    /// The parser of LogQL that also finds it, under its [label](field_names::label).
    pub parser: Option<FieldParser>,
    /// True if it lies within an array.
    pub is_element: bool,
    /// True if colour codes were removed from its line.
    is_uncolored: bool,
}

/// A parser of LogQL that needs no arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FieldParser {
    /// `| json`
    Json,
    /// `| logfmt`
    Logfmt,
}

impl FieldParser {
    /// The stages that find fields, those of Loki first.
    pub const STAGES: [&str; 3] = ["json", "logfmt", "fields"];

    /// Returns the position in [`FieldParser::STAGES`] of the first stage that finds the fields of `parser`.
    pub fn stage_of(parser: Option<Self>) -> usize {
        parser.map_or(Self::STAGES.len() - 1, |parser| parser as usize)
    }
}

impl Field<'_> {
    /// Returns the parser that gives this very value. Those of `logfmt` keep their colours.
    pub fn exact_parser(&self) -> Option<FieldParser> {
        self.parser.filter(|_| !self.is_uncolored)
    }
}

type Visit<'a> = dyn FnMut(Field<'_>) + 'a;

/// Calls `visit` with each field of `line`. A name comes once for each element of an array, and for each repeated key.
pub fn line_fields(line: &[u8], visit: &mut Visit<'_>) {
    let mut wrapped = None;
    unwrapped_fields(line, visit, &mut wrapped);
    if let Some(wrapped) = wrapped {
        let mut visit = |field: Field<'_>| visit(Field { parser: None, ..field });
        unwrapped_fields(without_line_break(&wrapped), &mut visit, &mut None);
    }
}

/// Visits the fields of `line`, and leaves the line that it may wrap in `wrapped`.
fn unwrapped_fields(line: &[u8], visit: &mut Visit<'_>, wrapped: &mut Option<Vec<u8>>) {
    skald_job::spend(line.len());
    if line.trim_ascii_start().starts_with(b"{") {
        *wrapped = json::fields(line, Some(FieldParser::Json), visit);
        return;
    }
    let mut rest = line;
    if let Ok(Some(request)) = access::read(line) {
        request.fields().for_each(|(name, place)| {
            visit(Field { name, value: &line[place], parser: None, is_element: false, is_uncolored: false })
        });
        rest = &line[request.free_text..];
    }
    if memchr(b'=', rest).is_some() {
        pairs(rest, visit);
    }
    // Many loggers put a time and a level before their JSON.
    if let Some(start) = memchr_iter(b'{', rest).find(|&start| begins_object(&rest[start..])) {
        *wrapped = json::fields(&rest[start..], None, visit);
    }
}

/// Returns the content of a wrapper without the line break that Docker leaves at its end.
pub fn without_line_break(line: &[u8]) -> &[u8] {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    line.strip_suffix(b"\r").unwrap_or(line)
}

/// A quote before a blank ends a quoted value of text, and begins no key.
fn begins_object(text: &[u8]) -> bool {
    matches!(text, [b'{', b'"', first, ..] | [b'{', b' ', b'"', first, ..] if *first > b' ')
}

fn pairs(line: &[u8], visit: &mut Visit<'_>) {
    let plain = without_colors(line);
    // Colour codes become part of the keys and values that `logfmt` finds.
    let mut uncolored_keys = Vec::new();
    let is_uncolored = plain.len() < line.len();
    if is_uncolored {
        logfmt::for_each_pair(line, &mut |key, _| uncolored_keys.push(key.to_vec()));
        uncolored_keys.sort_unstable();
    }
    logfmt::for_each_pair(&plain, &mut |key, value| {
        let is_parsed = !is_uncolored || uncolored_keys.binary_search_by(|it| it[..].cmp(key)).is_ok();
        if let Some(name) = name_of_key(key) {
            visit(Field {
                name: &name,
                value,
                parser: is_parsed.then_some(FieldParser::Logfmt),
                is_element: false,
                is_uncolored,
            });
        }
    });
}

/// Returns the name of the field that a `key=` begins, or `None` if the key is the start of a URL.
pub fn name_of_key(key: &[u8]) -> Option<Cow<'_, str>> {
    if is_sanitized(key) {
        return Some(text(key));
    }
    let (_, before_last) = key.split_last()?;
    let is_url = before_last.contains(&b'?') || key.starts_with(b"/") || memmem::find(key, b"://").is_some();
    let name = field_names::of_key(&text(key));
    (!is_url && !name.is_empty()).then_some(Cow::Owned(name))
}

/// Removes the colour codes of `line`. A space replaces those within a word or an escape, because text filters know only
/// the words of the stored line. It also keeps a backslash from escaping the quote that ends a pair, so that storage can read
/// each pair alone.
fn without_colors(line: &[u8]) -> Cow<'_, [u8]> {
    if memchr(decolorize::ESCAPE, line).is_none() {
        return Cow::Borrowed(line);
    }
    let joins = |byte: Option<&u8>| byte.is_some_and(|&byte| is_never_colored(byte) || byte == b'\\');
    let mut out: Vec<u8> = Vec::with_capacity(line.len());
    let mut pieces = decolorize::pieces(line).peekable();
    while let Some(piece) = pieces.next() {
        let ends_pair = piece.starts_with(b"\" ") || piece == b"\"" && pieces.peek().is_none();
        let is_in_escape = || out.iter().rev().take_while(|&&byte| byte == b'\\').count() % 2 == 1;
        if ends_pair && is_in_escape() || joins(out.last()) && joins(piece.first()) {
            out.push(b' ');
        }
        out.extend_from_slice(piece);
    }
    Cow::Owned(out)
}

/// Returns true for the bytes that are neighbours in a line whenever they are neighbours in a field.
pub(crate) fn is_never_colored(byte: u8) -> bool {
    !byte.is_ascii() || is_plain(char::from(byte))
}
