//! Generates `docs/configuration.md` from the source code of the settings and flags. Run `cargo run -p
//! skald-deploy-tests` to update it.

mod source;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use skald_config::Config;
use skald_limits::Period;

use self::source::{Block, Field};

/// Path of the generated page.
pub const PAGE: &str = "docs/configuration.md";

const HEAD: &str = "\
# Configuration

<!-- Written by `cargo run -p skald-deploy-tests` from the comments in crates/net/config/src/blocks. -->

One YAML file with Loki's names (`-config.file`), or no file at all: then everything runs in one process, below `./data`.
`skald -verify-config` says what is wrong in a file, `/config` shows what a running process uses. Sizes are `64MB` or
`1GB` (powers of 1024), times `30s`, `5m`, `24h` or `7d`. Keys of Loki's that are not here are in
[Keys of Loki's](loki-keys.md).

";

/// One row of a table.
struct Row {
    path: String,
    default: String,
    description: String,
}

/// Generates the page.
///
/// # Errors
/// If a setting has no comment, or its comment states a different default than the code.
pub fn page() -> Result<String> {
    let blocks = source::blocks()?;
    let defaults = serde_json::to_value(Config::default()).context("a configuration as a tree")?;
    let config = blocks.get("Config").context("no struct Config")?;
    let mut out = format!("{HEAD}## Flags\n\n```text\n{}```\n", skald_config::HELP);
    out.push_str("\n## Settings of the whole process\n");
    let (inner, own): (Vec<_>, Vec<_>) = config.fields.iter().partition(|field| blocks.contains_key(&field.kind));
    let own = Block { fields: own.into_iter().cloned().collect(), ..Block::default() };
    let mut element_types = BTreeMap::new();
    write_table(&mut out, &rows(&blocks, &own, "", &defaults, &mut element_types)?)?;
    for field in inner {
        let block = blocks.get(&field.kind).context("a block")?;
        write!(out, "\n## `{}`\n\n{}\n", field.name, field.doc)?;
        write_table(&mut out, &rows(&blocks, block, &field.name, &defaults[&field.name], &mut element_types)?)?;
    }
    // Document the element types of lists and maps, which may contain further such types.
    let mut shown = BTreeSet::new();
    while let Some((kind, path)) = element_types.pop_first() {
        if !shown.insert(kind.clone()) {
            continue;
        }
        let block = blocks.get(&kind).context("a block")?;
        write!(out, "\n## In `{path}`\n\n{}\n", block.doc)?;
        write_table(&mut out, &rows(&blocks, block, "", &Value::Null, &mut element_types)?)?;
    }
    Ok(out)
}

fn write_table(out: &mut String, rows: &[Row]) -> Result<()> {
    out.push_str("\n| key | default | |\n|---|---|---|\n");
    for Row { path, default, description } in rows {
        writeln!(out, "| `{path}` | {default} | {} |", description.replace('|', "\\|"))?;
    }
    Ok(())
}

/// Returns the rows of a block and its nested blocks. Element structs of lists and maps are added to `larger`, each
/// with the path of a setting that uses it.
fn rows(
    blocks: &BTreeMap<String, Block>,
    block: &Block,
    prefix: &str,
    defaults: &Value,
    element_types: &mut BTreeMap<String, String>,
) -> Result<Vec<Row>> {
    let mut out = Vec::new();
    for field in &block.fields {
        let path = if prefix.is_empty() { field.name.clone() } else { format!("{prefix}.{}", field.name) };
        let value = &defaults[&field.name];
        if let Some(inner) = blocks.get(&field.kind) {
            let (prefix, defaults) = if field.flattened { (prefix, defaults) } else { (path.as_str(), value) };
            out.extend(rows(blocks, inner, prefix, defaults, element_types)?);
            continue;
        }
        // The inner type of an `Option` or a list, or the value type of a map.
        let inner_type = field.kind.trim_end_matches('>').rsplit(['<', ' ']).next().unwrap_or_default();
        if blocks.get(inner_type).is_some_and(|block| !block.fields.is_empty()) {
            element_types.entry(inner_type.to_owned()).or_insert_with(|| path.clone());
        }
        let default = if defaults.is_null() { String::new() } else { default_text(value) };
        let description = meaning(field, &default).with_context(|| path.clone())?;
        out.push(Row { path, default, description });
    }
    Ok(out)
}

/// Returns a field's comment without the default, which has its own column.
///
/// # Errors
/// If the comment is missing or states a different default.
fn meaning(field: &Field, default: &str) -> Result<String> {
    ensure!(!field.doc.is_empty(), "a setting without a comment");
    let Some(rest) = field.doc.strip_prefix("Default ") else { return Ok(field.doc.clone()) };
    let Some((documented, rest)) = rest.strip_prefix('`').and_then(|rest| rest.split_once('`')) else {
        let plain = rest.strip_prefix("empty").or_else(|| rest.strip_prefix("none"));
        return Ok(plain.and_then(sentence).unwrap_or_else(|| field.doc.clone()));
    };
    // A default derived from other settings is empty in the code.
    let actual = default.trim_matches('`');
    let unset = ["", "empty", "none"].contains(&actual);
    let times = (actual.parse::<Period>(), documented.parse::<Period>());
    let same = actual == documented
        || actual == format!("{documented}.0")
        || documented == "0" && actual == "0B"
        || matches!(times, (Ok(actual), Ok(documented)) if actual == documented);
    ensure!(unset || same, "the comment says `{documented}`, the code {default}");
    Ok(sentence(rest).filter(|_| !unset).unwrap_or_else(|| field.doc.clone()))
}

/// Turns the text after a default into a sentence. Returns `None` if the text continues to describe the default.
fn sentence(rest: &str) -> Option<String> {
    if rest.is_empty() || rest == "." {
        return Some(String::new());
    }
    let rest = rest.strip_prefix(". ").or_else(|| rest.strip_prefix(": "))?;
    let mut letters = rest.chars();
    let first = letters.next()?;
    Some(first.to_uppercase().chain(letters).collect())
}

/// Formats a default as it would appear in the configuration file.
fn default_text(value: &Value) -> String {
    match value {
        Value::Null => "none".to_owned(),
        Value::Object(map) if map.is_empty() => "none".to_owned(),
        Value::Array(list) if list.is_empty() => "none".to_owned(),
        Value::Array(list) => {
            let texts: Vec<_> = list.iter().map(|item| item.as_str().unwrap_or_default()).collect();
            format!("`{}`", texts.join(", "))
        }
        Value::String(text) if text.is_empty() => "empty".to_owned(),
        Value::String(text) => format!("`{text}`"),
        other => format!("`{other}`"),
    }
}

#[cfg(test)]
mod tests {
    use super::{Field, meaning};

    #[test]
    fn defaults_are_stated_once_and_correctly() {
        let field = |doc: &str| Field { doc: doc.to_owned(), ..Field::default() };
        for (doc, default, expect) in [
            ("Default `5m`. Longer: fewer.", "`5m`", "Longer: fewer."),
            ("Default `true`: a push waits.", "`true`", "A push waits."),
            ("Default `4` MiB a second.", "`4.0`", "Default `4` MiB a second."),
            ("Default `wal` below it.", "empty", "Default `wal` below it."),
            ("Default empty: found.", "empty", "Found."),
            ("Default none.", "none", ""),
            ("Labels, best first.", "`a, b`", "Labels, best first."),
        ] {
            assert_eq!(meaning(&field(doc), default).unwrap(), expect, "{doc}");
        }
        assert!(meaning(&field("Default `5m`."), "`1m`").is_err());
        assert!(meaning(&field(""), "`1m`").is_err());
    }
}
