//! Generates `docs/configuration.md` from the source code of the settings and flags. Run `cargo run -p
//! skald-deploy-tests` to update it.

mod comment;
mod source;

use std::{collections::BTreeMap, fmt::Write};

use anyhow::{Context, Result};
use serde_json::Value;
use skald_config::Config;

use self::source::{Block, Field};

/// Path of the generated page.
pub const PAGE: &str = "docs/configuration.md";

const HEAD: &str = "\
# Configuration

<!-- Written by `cargo run -p skald-deploy-tests` from the comments in crates/net/config/src/blocks and crates/core/limits. -->

Skald reads one YAML file (`-config.file`), whose keys have Loki's names. Without a file, all roles run in one process,
with one tenant and with data in `./data`. `skald -verify-config` reports the errors in a file, and warns of settings
that another one switches off. `/config` shows the settings of a running process.
[Loki's keys](loki-keys.md) covers the keys that are not listed here.

Dots in a key stand for nested blocks. Write sizes as `64MB` or `1GB` (powers of 1024), and durations as `30s`, `5m`,
`24h` or `7d`. The [glossary](decisions/glossary.md) explains the words.

`-config.expand-env` replaces variables before the file is parsed, so a variable can hold a number or a list. Put a password's
variable in single quotes, as in `password: '${PASSWORD}'`. Its value can then have any sign, but `''` stands for one apostrophe.

| Form | If the variable is unset or empty |
|---|---|
| `${NAME}` | The server does not start, and names the variable. |
| `${NAME:-default}` | The default applies. `${NAME:-}` allows an empty value. |
| `${NAME:=default}` | The default applies, also to later uses of the variable. |
| `${NAME:?message}` | The server does not start, and prints the message. |

`skaldctl` only warns of such variables. Variables in comments need no value, and the overrides file is not expanded. `${1}` refers to a
group of a regex, and so does `${name}` if a regex in the file has that group.

";

const TABLE_HEAD: &str = "\n| Key | Default | Description |\n|---|---|---|\n";

/// Generates the page.
///
/// # Errors
/// If a setting has no description, or its comment states a different default than the code.
pub fn page() -> Result<String> {
    let blocks = source::blocks()?;
    let defaults = serde_json::to_value(Config::default()).context("a configuration as a tree")?;
    let config = blocks.get("Config").context("no struct Config")?;
    let mut page = Page { blocks: &blocks, text: HEAD.to_owned(), appendices: Vec::new() };
    write!(page.text, "## Flags\n\n```text\n{}```\n", skald_config::HELP)?;

    write!(page.text, "\n## Settings of the whole process\n{TABLE_HEAD}")?;
    for field in config.fields.iter().filter(|field| !blocks.contains_key(&field.kind)) {
        page.write_rows(field, "", "", Some(&defaults))?;
    }
    for field in config.fields.iter().filter(|field| blocks.contains_key(&field.kind)) {
        write!(page.text, "\n## `{}`\n\n{}\n{TABLE_HEAD}", field.name, field.doc)?;
        page.write_rows(field, "", "", Some(&defaults))?;
    }

    // Writing an appendix may add further ones.
    let mut written = 0;
    while let Some(Appendix { block, path }) = page.appendices.get(written).cloned() {
        write!(page.text, "\n## In `{path}`\n\n{}\n{TABLE_HEAD}", block.doc)?;
        for field in &block.fields {
            page.write_rows(field, &format!("{path}."), "", None)?;
        }
        written += 1;
    }
    Ok(page.text)
}

/// Returns the path of each setting and block, also within the entries of lists and maps.
///
/// # Errors
/// If the sources cannot be read.
pub fn paths() -> Result<Vec<String>> {
    let blocks = source::blocks()?;
    let mut unvisited = vec![(String::new(), blocks.get("Config").context("no struct Config")?)];
    let mut paths = Vec::new();
    while let Some((prefix, block)) = unvisited.pop() {
        for field in &block.fields {
            let path = format!("{prefix}{}", field.name);
            let inner_prefix = if field.flattened { prefix.clone() } else { format!("{path}.") };
            unvisited.extend(blocks.get(inner_type(field)).map(|inner| (inner_prefix, inner)));
            paths.extend((!field.flattened).then_some(path));
        }
    }
    Ok(paths)
}

/// Returns the type within an `Option` or a list, that of a map's values, or else the field's own.
fn inner_type(field: &Field) -> &str {
    field.kind.trim_end_matches('>').rsplit(['<', ' ']).next().unwrap_or_default()
}

/// The page while it is written.
struct Page<'a> {
    blocks: &'a BTreeMap<String, Block>,
    text: String,
    appendices: Vec<Appendix<'a>>,
}

/// A separate table for the keys of an optional block, or of the entries of a list or map.
#[derive(Clone)]
struct Appendix<'a> {
    block: &'a Block,
    /// Path of the first setting that uses the block.
    path: String,
}

impl<'a> Page<'a> {
    /// Writes the row of a setting, or the rows of a nested block.
    ///
    /// `table` is the path of the table, and `prefix` the path from there to the field's block. Each is empty or ends
    /// with a dot. `defaults` are those of the field's block.
    fn write_rows(&mut self, field: &Field, table: &str, prefix: &str, defaults: Option<&Value>) -> Result<()> {
        let key = format!("{prefix}{}", field.name);
        let value = defaults.and_then(|defaults| defaults.get(&field.name));
        if let Some(block) = self.blocks.get(&field.kind) {
            for inner in &block.fields {
                if field.flattened {
                    self.write_rows(inner, table, prefix, defaults)?;
                } else {
                    self.write_rows(inner, table, &format!("{key}."), value)?;
                }
            }
            return Ok(());
        }

        let path = format!("{table}{key}");
        let (default, description) = comment::split(&field.doc, value).with_context(|| path.clone())?;
        write!(self.text, "| `{key}` | {default} | {}", description.replace('|', "\\|"))?;
        if let Some(block) = self.blocks.get(inner_type(field)) {
            let anchor = self.appendix_path(block, path).replace('.', "");
            write!(self.text, " See [the keys](#in-{anchor}).")?;
        }
        self.text.push_str(" |\n");
        Ok(())
    }

    /// Returns the path in the heading of the appendix for `block`, which is added under `path` if it is new.
    fn appendix_path(&mut self, block: &'a Block, path: String) -> String {
        if let Some(appendix) = self.appendices.iter().find(|appendix| appendix.block == block) {
            return appendix.path.clone();
        }
        self.appendices.push(Appendix { block, path: path.clone() });
        path
    }
}
