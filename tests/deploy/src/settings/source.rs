//! Reads the configuration structs and their field comments from the source code.
//!
//! The parser supports only the style of those files: one field per line, with comments above it.

use std::{collections::BTreeMap, fs, path::Path};

use anyhow::{Context, Result};

/// Directories that contain the structs.
const FOLDERS: [&str; 2] = ["crates/net/config/src/blocks", "crates/core/limits/src"];

/// A struct whose fields are settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Block {
    pub(super) doc: String,
    pub(super) fields: Vec<Field>,
}

/// One setting, or a block of them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Field {
    pub(super) name: String,
    /// The field's type, as written.
    pub(super) kind: String,
    pub(super) doc: String,
    /// Whether the field is `#[serde(flatten)]`.
    pub(super) flattened: bool,
}

/// Returns all structs by name.
pub(super) fn blocks() -> Result<BTreeMap<String, Block>> {
    let mut blocks = BTreeMap::new();
    for folder in FOLDERS {
        visit(&crate::root().join(folder), &mut blocks)?;
    }
    // A struct without public fields, such as a regular expression, is one value.
    blocks.retain(|_, block| !block.fields.is_empty());
    Ok(blocks)
}

fn visit(folder: &Path, blocks: &mut BTreeMap<String, Block>) -> Result<()> {
    for entry in fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let path = entry?.path();
        if path.is_dir() {
            visit(&path, blocks)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            read(&fs::read_to_string(&path).with_context(|| path.display().to_string())?, blocks);
        }
    }
    Ok(())
}

fn read(source: &str, blocks: &mut BTreeMap<String, Block>) {
    let mut doc = String::new();
    let mut attributes = String::new();
    let mut open: Option<(String, Block)> = None;
    for line in source.lines().map(str::trim) {
        if let Some(text) = line.strip_prefix("///") {
            doc = format!("{doc} {}", text.trim()).trim().to_owned();
        } else if line.starts_with("#[") {
            attributes.push_str(line);
        } else {
            let doc = std::mem::take(&mut doc);
            let attributes = std::mem::take(&mut attributes);
            if let Some(name) = line.strip_prefix("pub struct ").and_then(|rest| rest.strip_suffix(" {")) {
                // A struct that is parsed from a string is one value in the file, not a block of keys.
                if !attributes.contains("try_from = \"String\"") {
                    open = Some((name.to_owned(), Block { doc, fields: Vec::new() }));
                }
            } else if line == "}" {
                blocks.extend(open.take());
            } else if let (Some((_, block)), Some(field)) = (&mut open, line.strip_prefix("pub "))
                && let Some((name, kind)) = field.trim_end_matches(',').split_once(": ")
            {
                let renamed = attributes.split_once("serde(rename = \"").and_then(|(_, rest)| rest.split('"').next());
                block.fields.push(Field {
                    name: renamed.unwrap_or(name).to_owned(),
                    kind: kind.to_owned(),
                    doc,
                    flattened: attributes.contains("serde(flatten)"),
                });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{BTreeMap, Block, Field, read};

    #[test]
    fn structs_parsed_from_strings_are_not_blocks() {
        let mut blocks = BTreeMap::new();
        read("#[serde(try_from = \"String\")]\npub struct A {\n    pub name: String,\n}\n", &mut blocks);
        assert_eq!(blocks, BTreeMap::new());
    }

    #[test]
    fn structs_are_read_with_their_comments() {
        let source = "/// Some.\n#[derive(X)]\npub struct A {\n    /// Default `1`.\n    /// More.\n    \
                      #[serde(rename = \"a\")]\n    pub kind: u8,\n\n    \
                      // --- part\n    /// Inner.\n    #[serde(flatten)]\n    pub b: B,\n}\n\nimpl A {\n    pub fn x() {}\n}\n";
        let mut blocks = BTreeMap::new();
        read(source, &mut blocks);
        let field = |name: &str, kind: &str, doc: &str, flattened| Field {
            name: name.to_owned(),
            kind: kind.to_owned(),
            doc: doc.to_owned(),
            flattened,
        };
        let fields = vec![field("a", "u8", "Default `1`. More.", false), field("b", "B", "Inner.", true)];
        assert_eq!(blocks, BTreeMap::from([("A".to_owned(), Block { doc: "Some.".to_owned(), fields })]));
    }
}
