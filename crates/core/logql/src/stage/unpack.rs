//! `| unpack`: reverses Promtail's pack stage. Restores the packed labels and makes `_entry` the line.

use super::{
    RowContext,
    json::ERROR_VALUE,
    json_text::{MALFORMED, Scanner, unescape},
};

/// The key of the packed line.
pub const ENTRY: &str = "_entry";

pub(super) fn run(row: &mut RowContext<'_>) {
    let line = row.line.get(row.original);
    if line.is_empty() {
        return;
    }
    if !line.starts_with(b"{") {
        row.labels.replace_error(ERROR_VALUE, "expecting json object(6), but it is not".to_owned());
        return;
    }
    // Labels are extracted only if `_entry` exists, so look for it first.
    row.scratch.clear();
    let mut has_entry = false;
    let scratch = &mut *row.scratch;
    let scanned = strings(line, |key, value| {
        if key == ENTRY.as_bytes() && !has_entry {
            has_entry = true;
            return unescape(value, scratch);
        }
        Ok(())
    });
    if let Err(details) = scanned {
        row.labels.replace_error(ERROR_VALUE, details.to_owned());
        return;
    }
    if !has_entry {
        return;
    }
    let labels = &mut *row.labels;
    let names = &mut *row.names;
    let base = row.base;
    let mut text = Vec::new();
    let _ = strings(line, |key, value| {
        if key != ENTRY.as_bytes()
            && let Some(name) = names.key(key)
        {
            let name = labels.parsed_name(base, names, name);
            if !labels.has_parsed(name) {
                text.clear();
                let result = unescape(value, &mut text);
                labels.add_parsed(name, &text);
                return result;
            }
        }
        Ok(())
    });
    row.line.replace(row.scratch);
}

/// Calls `visit` with the string fields of an object. Returns the number of the others, which are skipped.
pub fn strings(
    line: &[u8],
    mut visit: impl FnMut(&[u8], &[u8]) -> Result<(), &'static str>,
) -> Result<usize, &'static str> {
    let mut skipped = 0;
    let mut scanner = Scanner { bytes: line, at: 0 };
    if !scanner.accept(b'{') || scanner.accept(b'}') {
        return Ok(skipped);
    }
    loop {
        let key = scanner.string()?;
        if !scanner.accept(b':') {
            return Err(MALFORMED);
        }
        if scanner.peek() == Some(b'"') {
            let value = scanner.string()?;
            visit(key, value)?;
        } else {
            scanner.skip_value()?;
            skipped += 1;
        }
        if scanner.accept(b'}') {
            return Ok(skipped);
        }
        if !scanner.accept(b',') {
            return Err(MALFORMED);
        }
    }
}
