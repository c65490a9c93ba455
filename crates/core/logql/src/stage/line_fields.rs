//! The one reader of the fields of a line whose format is not known.
//!
//! A line is JSON, an access log, or other text, which may have `key=value` pairs and JSON. A prefix such as CRI's is
//! text like any other. The string `log`, in which Docker wraps a line, is read as a line again.
//!
//! A [`Field`] has a name and a value without escapes. Level detection runs for every pushed line and needs neither, so it
//! reads the [`Member`]s of which fields are made.
//!
//! `fields::locate` finds the same fields in the shapes of stored lines, with the parts that are visible here.

pub mod access;
pub mod json;
#[cfg(test)]
mod tests;

use std::{
    borrow::Cow,
    ops::{ControlFlow, Range},
};

use memchr::{memchr, memchr_iter, memmem};
use skald_go_compat::text::text;
use skald_model::escapes::{is_plain, unescape};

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
        if self.is_uncolored { None } else { self.parser }
    }
}

/// A key and its value, as the line has them.
#[derive(Clone, Copy, Debug, Default)]
pub struct Member<'a> {
    /// The last key above the value.
    pub key: &'a [u8],
    /// The key above that one, or nothing.
    pub parent: &'a [u8],
    pub value: Written<'a>,
    /// The number of objects and arrays around the value. A pair has the depth 1.
    pub depth: usize,
    /// True if it lies within an array.
    pub is_element: bool,
}

/// A key or a value without its quotes.
#[derive(Clone, Copy, Debug, Default)]
pub struct Written<'a> {
    pub text: &'a [u8],
    pub has_escapes: bool,
}

impl<'a> Written<'a> {
    /// Resolves the escapes. A text with an invalid one is empty, so that it costs no other field.
    #[inline]
    fn resolved(self, buffer: &'a mut Vec<u8>) -> &'a [u8] {
        if !self.has_escapes {
            return self.text;
        }
        buffer.clear();
        buffer.reserve(self.text.len());
        if unescape(self.text, buffer).is_ok() { buffer } else { &[] }
    }
}

/// The parts of a line that is not JSON.
pub struct Layout {
    pub request: Option<access::Request>,
    /// The start of the text that may have pairs.
    pub free_text: usize,
    /// The start of its first object. Many loggers put a time and a level before their JSON.
    pub object: Option<usize>,
}

impl Layout {
    #[inline]
    pub fn of(line: &[u8]) -> Self {
        let request = access::read(line).ok().flatten();
        let free_text = request.as_ref().map_or(0, |request| request.free_text);
        Self { request, free_text, object: first_object(&line[free_text..]).map(|start| free_text + start) }
    }
}

type Visit<'a> = dyn FnMut(Field<'_>) + 'a;

/// A visitor of members, which can stop the walk.
pub type VisitMember<'a, 'v> = dyn FnMut(Member<'a>) -> ControlFlow<()> + 'v;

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
    let layout = Layout::of(line);
    if let Some(request) = &layout.request {
        request.fields().for_each(|(name, place)| {
            visit(Field { name, value: &line[place], parser: None, is_element: false, is_uncolored: false })
        });
    }
    let rest = &line[layout.free_text..];
    if memchr(b'=', rest).is_some() {
        pair_fields(rest, visit);
    }
    if let Some(start) = layout.object {
        *wrapped = json::fields(&line[start..], None, visit);
    }
}

/// Returns the content of a wrapper without the line break that Docker leaves at its end.
pub fn without_line_break(line: &[u8]) -> &[u8] {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    line.strip_suffix(b"\r").unwrap_or(line)
}

/// Returns the start of the first JSON object in `text`.
pub fn first_object(text: &[u8]) -> Option<usize> {
    memchr_iter(b'{', text).find(|&start| begins_object(&text[start..]))
}

/// A quote before a blank ends a quoted value of text, and begins no key.
fn begins_object(text: &[u8]) -> bool {
    matches!(text, [b'{', b'"', first, ..] | [b'{', b' ', b'"', first, ..] if *first > b' ')
}

/// Returns the well-formed pairs of `text` that have a value, each with its place. A key may be [the start of a
/// URL](name_of_key).
#[inline]
pub fn pairs(text: &[u8]) -> impl Iterator<Item = (Range<usize>, Member<'_>)> {
    logfmt::filled_pairs(text).map(|(place, key, text, has_escapes)| {
        (place, Member { key, value: Written { text, has_escapes }, depth: 1, ..Member::default() })
    })
}

fn pair_fields(line: &[u8], visit: &mut Visit<'_>) {
    let plain = without_colors(line);
    // Colour codes become part of the keys and values that `logfmt` finds.
    let mut uncolored_keys = Vec::new();
    let is_uncolored = plain.len() < line.len();
    if is_uncolored {
        uncolored_keys.extend(pairs(line).map(|(_, pair)| pair.key));
        uncolored_keys.sort_unstable();
    }
    let mut buffer = Vec::new();
    for (_, Member { key, value, .. }) in pairs(&plain) {
        let is_parsed = !is_uncolored || uncolored_keys.binary_search(&key).is_ok();
        if let Some(name) = name_of_key(key)
            && let value @ [_, ..] = value.resolved(&mut buffer)
        {
            visit(Field {
                name: &name,
                value,
                parser: is_parsed.then_some(FieldParser::Logfmt),
                is_element: false,
                is_uncolored,
            });
        }
    }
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
pub fn without_colors(line: &[u8]) -> Cow<'_, [u8]> {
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
