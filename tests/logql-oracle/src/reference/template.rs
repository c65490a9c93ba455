//! The template subset in generated queries: fields, optionally piped into one function.

use super::record::Record;
use crate::raw_bytes;

/// Renders a template. Returns `Err` if a function fails.
pub(super) fn render(template: &str, record: &Record) -> Result<String, ()> {
    let mut out = String::new();
    let mut rest = template;
    while let Some((before, behind)) = rest.split_once("{{") {
        out.push_str(before);
        let (action, behind) = behind.split_once("}}").unwrap();
        out.push_str(&evaluate(action.trim(), record)?);
        rest = behind;
    }
    out.push_str(rest);
    Ok(out)
}

fn evaluate(action: &str, record: &Record) -> Result<String, ()> {
    let (operand, function) = action.split_once(" | ").unwrap_or((action, ""));
    if operand == "div 1 0" {
        return Err(());
    }
    if let Some(text) = operand.strip_circumfix("contains \"", "\" __line__") {
        return Ok(raw_bytes::as_read(&record.line).contains(text).to_string());
    }
    let value = match operand.strip_prefix('.') {
        Some(name) => record.get(name).unwrap_or_default(),
        None if operand == "__line__" => raw_bytes::as_read(&record.line),
        None => {
            assert_eq!(operand, "unixEpochNanos __timestamp__");
            record.time.to_string()
        }
    };
    Ok(match function {
        "" => value,
        "trunc 1" => value[..value.floor_char_boundary(1)].to_owned(),
        "lower" | "ToLower" => value.to_lowercase(),
        // Convert each character separately, so that none expands to several.
        "upper" => value
            .chars()
            .map(|c| if c.to_uppercase().count() == 1 { c.to_uppercase().next().unwrap() } else { c })
            .collect(),
        "trimSuffix \"o\"" => value.strip_suffix('o').unwrap_or(&value).to_owned(),
        "replace \"a\" \"o\"" => value.replace('a', "o"),
        "default \"none\"" => {
            if value.is_empty() {
                "none".to_owned()
            } else {
                value
            }
        }
        other => panic!("a function the reference does not know: {other}"),
    })
}
