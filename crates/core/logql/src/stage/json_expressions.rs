//! `| json a="p.q[0]", …`: extracts the values at the given paths as labels.

use super::{
    RowContext,
    arrays::{array_ids, write_value},
    json::ERROR_VALUE,
    json_text::{BAD_ARRAY, BAD_OBJECT, Scanner, unescape},
    path::{self, Step},
};
use crate::{
    row::{NameId, Names, Nesting},
    syntax::ast::Extraction,
};

/// The labels to extract, each with its path and the [arrays](array_ids) along it.
#[derive(Clone, Debug)]
pub(crate) struct Expressions {
    extractions: Vec<(NameId, Vec<Step>, Vec<u64>)>,
}

impl Expressions {
    pub(super) fn compile(extractions: &[Extraction], names: &mut Names) -> Result<Self, String> {
        let mut compiled = Vec::with_capacity(extractions.len());
        for extraction in extractions {
            let steps = path::parse(&extraction.source)
                .map_err(|error| format!("cannot parse expression [{}]: {error}", extraction.source))?;
            let ids = array_ids(&steps);
            compiled.push((names.id(&extraction.label), steps, ids));
        }
        Ok(Self { extractions: compiled })
    }

    pub(super) fn run(&mut self, row: &mut RowContext<'_>) {
        let line = row.line.get(row.original);
        match line.first() {
            None => return,
            Some(b'{' | b'[' | b'"') => {}
            // Only the first byte is validated, and the error has no details.
            Some(_) => {
                row.labels.replace_error(ERROR_VALUE, String::new());
                return;
            }
        }
        for (name, steps, ids) in &self.extractions {
            skald_job::spend(line.len());
            row.scratch.clear();
            let mut nesting = (!ids.is_empty()).then(|| Nesting { ids: ids[..].into(), ..Nesting::default() });
            let found = match &mut nesting {
                Some(nesting) => write_array(line, steps, row.scratch, nesting),
                None => lookup(line, steps).map(|value| value.map(|value| write_value(value, row.scratch))),
            };
            if let Some(Err(details)) = found {
                row.labels.replace_error(ERROR_VALUE, details.to_owned());
            }
            if found != Some(Ok(())) {
                // Without a value, the label is still created, empty unless it already has a value.
                let value = row.labels.get(row.base, *name);
                let is_empty_array = nesting.is_some() && found.is_none();
                if is_empty_array && value.is_none_or(<[u8]>::is_empty) {
                    row.labels.set_empty_array(*name);
                } else if value.is_none() {
                    row.labels.set_parsed(*name, b"");
                }
                continue;
            }
            let name = row.labels.parsed_name(row.base, row.names, *name);
            row.labels.set_parsed(name, row.scratch);
            if let Some(nesting) = nesting {
                row.labels.mark_array(name, nesting);
            }
        }
    }
}

/// The raw text of a value, or the reason why it is broken.
type Value<'a> = Result<&'a [u8], &'static str>;

/// Returns the value at the path `steps`. As in Loki, a line that ends before that value merely lacks it.
fn lookup<'a>(line: &'a [u8], steps: &[Step]) -> Option<Value<'a>> {
    find(&mut Scanner { bytes: line, at: 0 }, steps)
}

/// Appends the values at a path with `[*]` to `out`, each followed by a comma. An element that lacks the rest of the
/// path gives `null`, so that the paths into one array stay aligned. Adds the lengths of the arrays to `nesting`.
fn collect(json: &[u8], steps: &[Step], out: &mut Vec<u8>, nesting: &mut Nesting) -> Result<(), &'static str> {
    let Some(star) = steps.iter().position(|step| *step == Step::Each) else {
        out.extend_from_slice(lookup(json, steps).unwrap_or(Ok(b"null"))?);
        out.push(b',');
        return Ok(());
    };
    skald_job::spend(json.len());
    let len_at = nesting.lens.len();
    nesting.lens.push(0);
    let Some(array) = lookup(json, &steps[..star]) else { return Ok(()) };
    let array = array?;
    let mut scanner = Scanner { bytes: array, at: 0 };
    let mut has_more = scanner.accept(b'[') && !scanner.accept(b']');
    while has_more {
        scanner.skip_blank();
        let start = scanner.at;
        scanner.skip_value()?;
        let element = &array[start..scanner.at];
        nesting.lens[len_at] += 1;
        match &steps[star + 1..] {
            [] => {
                out.extend_from_slice(element);
                out.push(b',');
            }
            deeper => collect(element, deeper, out, nesting)?,
        }
        has_more = scanner.accept(b',');
    }
    Ok(())
}

/// Writes the values at a path with `[*]` to `out` as a JSON array. Returns `None` if there are none.
fn write_array(
    line: &[u8],
    steps: &[Step],
    out: &mut Vec<u8>,
    nesting: &mut Nesting,
) -> Option<Result<(), &'static str>> {
    out.push(b'[');
    if let Err(details) = collect(line, steps, out, nesting) {
        return Some(Err(details));
    }
    out.pop_if(|last| *last == b',')?;
    out.push(b']');
    Some(Ok(()))
}

/// Like [`lookup`], starting at the scanner's position. If a key is repeated, each of its values is tried in turn.
fn find<'a>(scanner: &mut Scanner<'a>, steps: &[Step]) -> Option<Value<'a>> {
    let Some((step, deeper)) = steps.split_first() else { return Some(value(scanner)) };
    match step {
        Step::Field(name) => {
            if !scanner.accept(b'{') || scanner.accept(b'}') {
                return None;
            }
            loop {
                let (key, escaped) = scanner.string_with_escapes().ok()?;
                if !scanner.accept(b':') {
                    return None;
                }
                let same = if escaped {
                    let mut unescaped = Vec::new();
                    unescape(key, &mut unescaped).is_ok() && unescaped == name.as_bytes()
                } else {
                    key == name.as_bytes()
                };
                if same {
                    let value = scanner.at;
                    if let Some(found) = find(scanner, deeper) {
                        return Some(found);
                    }
                    scanner.at = value;
                }
                scanner.skip_value().ok()?;
                if !scanner.accept(b',') {
                    return None;
                }
            }
        }
        Step::Index(index) => {
            if !scanner.accept(b'[') || scanner.accept(b']') {
                return None;
            }
            for _ in 0..*index {
                scanner.skip_value().ok()?;
                if !scanner.accept(b',') {
                    return None;
                }
            }
            find(scanner, deeper)
        }
        // `collect` divides a path at each of these.
        Step::Each => None,
    }
}

/// Reads the value at the scanner's position.
fn value<'a>(scanner: &mut Scanner<'a>) -> Value<'a> {
    let first = scanner.peek();
    let start = scanner.at;
    match first {
        Some(b'"') => scanner.skip_value()?,
        Some(b'{') => scanner.skip_value().map_err(|_| BAD_OBJECT)?,
        Some(b'[') => scanner.skip_value().map_err(|_| BAD_ARRAY)?,
        // A word such as `NaN` is a value, unless the line ends within it.
        _ => match scanner.bare() {
            Err(details) if scanner.at == start || scanner.at == scanner.bytes.len() => return Err(details),
            _ => {}
        },
    }
    Ok(&scanner.bytes[start..scanner.at])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths() {
        let line = br#"{"a":{"b":[10,{"c":"x\ny"}],"d e":null},"f":1.50}"#;
        let cases = [
            ("f", Some("1.50")),
            ("a.b[0]", Some("10")),
            ("a.b[1].c", Some("x\ny")),
            ("a.b[1]", Some(r#"{"c":"x\ny"}"#)),
            (r#"a["d e"]"#, Some("")),
            ("a.x", None),
            ("a.b[7]", None),
            ("f.g", None),
        ];
        for (path, expect) in cases {
            let mut out = Vec::new();
            let found = lookup(line, &path::parse(path).unwrap()).map(|value| write_value(value.unwrap(), &mut out));
            assert_eq!(found.map(|()| String::from_utf8(out).unwrap()).as_deref(), expect, "{path}");
        }
    }
}
