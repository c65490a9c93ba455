//! `| json a="p.q[0]", …`: extracts the values at the given paths as labels.

use super::{
    RowContext,
    json::ERROR_VALUE,
    json_text::{BAD_ARRAY, BAD_OBJECT, Scanner, unescape},
    path::{self, Step},
};
use crate::{
    row::{NameId, Names},
    syntax::ast::Extraction,
};

/// The labels to extract, each with its path.
#[derive(Clone, Debug)]
pub(crate) struct Expressions {
    extractions: Vec<(NameId, Vec<Step>)>,
}

impl Expressions {
    pub(super) fn compile(extractions: &[Extraction], names: &mut Names) -> Result<Self, String> {
        let mut compiled = Vec::with_capacity(extractions.len());
        for extraction in extractions {
            let steps = path::parse(&extraction.source)
                .map_err(|error| format!("cannot parse expression [{}]: {error}", extraction.source))?;
            compiled.push((names.id(&extraction.label), steps));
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
        for (name, steps) in &self.extractions {
            skald_job::spend(line.len());
            let found = lookup(line, steps);
            if let Some(Err(details)) = found {
                row.labels.replace_error(ERROR_VALUE, details.to_owned());
            }
            let Some(Ok(value)) = found else {
                // Without a value, the label is still created, empty unless it already has a value.
                if row.labels.get(row.view, *name).is_none() {
                    row.labels.set_parsed(*name, b"");
                }
                continue;
            };
            row.scratch.clear();
            let _ = write_value(value, row.scratch);
            let name = row.labels.parsed_name(row.view, row.names, *name);
            row.labels.set_parsed(name, row.scratch);
        }
    }
}

/// Appends a value as text: strings unescaped, `null` as nothing, and anything else verbatim.
fn write_value(value: &[u8], out: &mut Vec<u8>) -> Result<(), &'static str> {
    match value {
        b"null" => Ok(()),
        [b'"', body @ .., b'"'] => unescape(body, out),
        raw => {
            out.extend_from_slice(raw);
            Ok(())
        }
    }
}

/// The raw text of a value, or the reason why it is broken.
type Value<'a> = Result<&'a [u8], &'static str>;

/// Returns the value at the path `steps`. As in Loki, a line that ends before that value merely lacks it.
fn lookup<'a>(line: &'a [u8], steps: &[Step]) -> Option<Value<'a>> {
    find(&mut Scanner { bytes: line, at: 0 }, steps)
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
            let found =
                lookup(line, &path::parse(path).unwrap()).map(|value| write_value(value.unwrap(), &mut out).unwrap());
            assert_eq!(found.map(|()| String::from_utf8(out).unwrap()).as_deref(), expect, "{path}");
        }
    }
}
