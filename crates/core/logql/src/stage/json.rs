//! `| json`: extracts the fields of a JSON object as labels. Nested keys are joined by `_`, and arrays are skipped.
//!
//! The custom scanner never builds a tree. It skips unneeded values without validating them, and stops once all needed
//! labels are found. Error details match those of the parser that Loki uses.

use super::{
    Needed, RowContext,
    json_text::{BAD_ARRAY, BAD_OBJECT, MALFORMED, Scanner, unescape},
    keys::{Key, KeyId, Keys},
    sink::Sink,
};
use crate::row::NameId;

/// Maximum nesting depth of objects. Deeper lines are treated as malformed.
const DEPTH_MAX: usize = 128;

pub(super) const ERROR_VALUE: &str = crate::label_names::error_kinds::JSON;

/// `| json` for all fields.
#[derive(Clone, Debug)]
pub(crate) struct Json {
    needed: Needed,
    keys: Keys,
    path: Vec<u8>,
}

impl Json {
    pub(super) fn new(needed: Needed) -> Self {
        Self { needed, keys: Keys::default(), path: Vec::new() }
    }

    pub(super) fn run(&mut self, row: &mut RowContext<'_>) {
        let line = row.line.get(row.original);
        let mut sink = Sink::new(line, row.labels, row.names, row.base, &self.needed, &mut self.keys, row.scratch);
        if sink.done() {
            return;
        }
        self.path.clear();
        let mut scanner = Scanner { bytes: line, at: 0 };
        if let Err(details) = object_fields(&mut scanner, &mut self.path, &mut sink, KeyId::LINE, 0) {
            row.labels.replace_error(ERROR_VALUE, details.to_owned());
        }
    }
}

/// Reads an object's fields as labels whose names begin with `path`. `parent` is the key of the object.
fn object_fields(
    scanner: &mut Scanner<'_>,
    path: &mut Vec<u8>,
    sink: &mut Sink<'_>,
    parent: KeyId,
    depth: usize,
) -> Result<(), &'static str> {
    if depth > DEPTH_MAX || !scanner.accept(b'{') {
        return Err(BAD_OBJECT);
    }
    match scanner.peek() {
        Some(b'}') => {
            scanner.at += 1;
            return Ok(());
        }
        Some(_) => {}
        None => return Err(MALFORMED),
    }
    loop {
        // Whitespace was already skipped by the preceding `peek`.
        let rest = &scanner.bytes[scanner.at..];
        let (text, key) = match sink.expected(rest, parent) {
            Some((len, key)) => {
                scanner.at += len;
                (&rest[1..len - 2], key)
            }
            None => unexpected_key(scanner, path, sink, parent)?,
        };
        match scanner.peek() {
            Some(b'{') => {
                let outer = path.len();
                push_key(path, text)?;
                nested_fields(scanner, path, sink, key.id, depth)?;
                path.truncate(outer);
            }
            first => field(scanner, first, sink, key.label)?,
        }
        // A nested object is read to its end, because its labels count only if it has one.
        if depth == 0 && sink.done() {
            return Ok(());
        }
        match scanner.peek() {
            Some(b'}') => {
                scanner.at += 1;
                return Ok(());
            }
            Some(b',') => scanner.at += 1,
            Some(_) => return Err(BAD_OBJECT),
            None => return Err(BAD_ARRAY),
        }
        // A trailing comma is allowed.
        match scanner.peek() {
            Some(b'}') => {
                scanner.at += 1;
                return Ok(());
            }
            Some(_) => {}
            None => return Err(BAD_ARRAY),
        }
    }
}

/// Reads a key and its colon. Returns the key's text, still escaped, and the key.
#[inline(never)]
fn unexpected_key<'a>(
    scanner: &mut Scanner<'a>,
    path: &mut Vec<u8>,
    sink: &mut Sink<'_>,
    parent: KeyId,
) -> Result<(&'a [u8], Key), &'static str> {
    let start = scanner.at;
    if scanner.bytes.get(start) != Some(&b'"') {
        return Err(BAD_OBJECT);
    }
    let text = scanner.string().map_err(|_| MALFORMED)?;
    if !scanner.accept(b':') {
        return Err(MALFORMED);
    }
    // The text of a predicted key is cut from its token, which must therefore have no space before the colon.
    let token = &scanner.bytes[start..scanner.at];
    let token = if token.len() == text.len() + 3 { token } else { b"" };
    let outer = path.len();
    push_key(path, text)?;
    let key = sink.key(path, token, parent);
    path.truncate(outer);
    Ok((text, key))
}

/// Reads an object that is the value of `key` in an object at `depth`.
fn nested_fields(
    scanner: &mut Scanner<'_>,
    path: &mut Vec<u8>,
    sink: &mut Sink<'_>,
    key: KeyId,
    depth: usize,
) -> Result<(), &'static str> {
    let start = scanner.at;
    let found = sink.found();
    let Err(details) = object_fields(scanner, path, sink, key, depth + 1) else { return Ok(()) };
    // A truncated object yields no labels. A terminated one keeps those found before the error.
    scanner.at = start;
    if depth == 0 && scanner.skip_value().is_err() {
        sink.roll_back(found);
        return Err(BAD_OBJECT);
    }
    // Errors after the last needed label are not reported.
    if depth == 0 && sink.done() { Ok(()) } else { Err(details) }
}

/// Appends a key to the path. A blank key adds nothing.
fn push_key(path: &mut Vec<u8>, key: &[u8]) -> Result<(), &'static str> {
    let outer = path.len();
    if !path.is_empty() {
        path.push(b'_');
    }
    let start = path.len();
    if key.contains(&b'\\') {
        let mut unescaped = Vec::with_capacity(key.len());
        unescape(key, &mut unescaped)?;
        path.extend_from_slice(unescaped.trim_ascii());
    } else {
        path.extend_from_slice(key.trim_ascii());
    }
    if path.len() == start {
        path.truncate(outer);
    }
    Ok(())
}

/// Reads a non-object value whose first byte is `first`.
#[inline(always)]
fn field(
    scanner: &mut Scanner<'_>,
    first: Option<u8>,
    sink: &mut Sink<'_>,
    label: Option<NameId>,
) -> Result<(), &'static str> {
    match first {
        Some(b'"') => {
            scanner.at += 1;
            let (text, escaped) = scanner.rest_of_string()?;
            if let Some(name) = sink.accept(label) {
                sink.add(name, text, escaped);
            }
            Ok(())
        }
        Some(b'[') => scanner.skip_value(),
        _ => {
            let text = scanner.bare()?;
            if text != b"null"
                && let Some(name) = sink.accept(label)
            {
                sink.add(name, text, false);
            }
            Ok(())
        }
    }
}
