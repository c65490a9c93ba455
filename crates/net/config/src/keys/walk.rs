//! Traverses a parsed file and classifies every key.

use yaml_serde::Value;

use crate::{
    Problem,
    keys::{aliases, foreign, ineffective::Ineffective, leaf::Leaf, locate::Lines, nearest, s3_url, schema},
    store::NamedStore,
};

/// The end of every message about an unknown key.
pub(crate) const MAY_BE_NEWER: &str =
    "If the key is correct, it may be newer than this Skald, which knows Loki's keys up to 4.0: remove it";

/// The state and results of traversing one file.
pub(crate) struct Walk<'a> {
    schema: &'a Value,
    file: &'a str,
    lines: Lines<'a>,
    named_store: Option<NamedStore>,
    pub(crate) leaves: Vec<Leaf>,
    pub(crate) ineffective: Vec<Ineffective>,
    pub(crate) problems: Vec<Problem>,
}

impl<'a> Walk<'a> {
    /// Prepares to check `file`, whose content is `text`, against `schema`.
    pub(crate) fn new(schema: &'a Value, file: &'a str, text: &'a str) -> Self {
        let lines = Lines::new(text);
        let (leaves, ineffective, problems) = (Vec::new(), Vec::new(), Vec::new());
        Self { schema, file, lines, named_store: None, leaves, ineffective, problems }
    }

    /// Reads the keys of `store` instead of its backend's regular block.
    pub(crate) fn with_named_store(self, store: Option<NamedStore>) -> Self {
        Self { named_store: store, ..self }
    }

    /// Classifies all keys in `value`, which is at `written` in the file and has the canonical path `path`.
    pub(crate) fn block(&mut self, written: &[String], path: &[String], value: Value) {
        let mapping = match value {
            Value::Mapping(mapping) => mapping,
            // `ingester:` with nothing below it is an empty block.
            Value::Null => return,
            _ => {
                let text = format!("{} is a block of settings, not a value", name(written));
                self.problems.push(Problem::new(self.location(written), text));
                return;
            }
        };
        for (key, value) in mapping {
            let key = match key {
                Value::String(key) => key,
                other => format!("{other:?}"),
            };
            let child_written = child(written, &key);
            let child_path = child(path, &key);
            self.key(&child_written, &child_path, value);
        }
    }

    fn key(&mut self, written: &[String], path: &[String], value: Value) {
        let (ours, renamed) = aliases::resolve(path);
        if let Some(store) = &self.named_store {
            if store.written == written {
                let canonical = store.canonical();
                return self.block(written, &canonical, value);
            }
            if store.written.starts_with(written) {
                return self.block(written, &ours, value);
            }
            if store.canonical() == ours {
                let (entry, location) = (&foreign::UNNAMED_STORE, self.location(written));
                self.ineffective.push(Ineffective { entry, location, written: written.join("."), value });
                return;
            }
        }
        match schema::node(self.schema, &ours) {
            Some(node) if schema::is_block(&ours, node) => self.block(written, &ours, value),
            Some(default) => {
                if !value.is_null() {
                    self.ignored_inside(written, &ours, &value);
                    let value = schema::coerce(value, default);
                    let location = self.location(written);
                    self.leaves.push(Leaf { path: ours, value, location, written: written.join("."), renamed });
                }
            }
            None if schema::is_entry(&ours) => {
                if !value.is_null() {
                    let value = schema::coerce(value, &Value::Null);
                    let location = self.location(written);
                    self.leaves.push(Leaf { path: ours, value, location, written: written.join("."), renamed });
                }
            }
            None => self.not_ours(written, &ours, value),
        }
    }

    /// Classifies the keys that a setting of the ruler accepts in its value, but ignores.
    fn ignored_inside(&mut self, written: &[String], ours: &[String], value: &Value) {
        for (key, value) in value.as_mapping().into_iter().flatten() {
            let key = key.as_str().unwrap_or_default();
            let entry = match ours.join(".").as_str() {
                "ruler.alertmanager_client" => foreign::find(&child(ours, key)),
                "limits_config.ruler_alertmanager_config" => foreign::of_tenants_receivers(key),
                _ => return,
            };
            if let Some(entry) = entry {
                let written = child(written, key);
                let location = self.location(&written);
                self.ineffective.push(Ineffective {
                    entry,
                    location,
                    written: written.join("."),
                    value: value.clone(),
                });
            }
        }
    }

    fn not_ours(&mut self, written: &[String], ours: &[String], value: Value) {
        match from_url(self.schema, written, ours, &value, &self.location(written)) {
            Ok(None) => {}
            // Prepend them, so that explicit keys override the URL.
            Ok(Some(leaves)) => {
                self.leaves.splice(0..0, leaves);
                return;
            }
            Err(problem) => return self.problems.push(problem),
        }
        let has_known_children = aliases::has_children(ours) || foreign::has_children(ours);
        if value.is_mapping() && has_known_children {
            return self.block(written, ours, value);
        }
        if let Some(entry) = foreign::find(ours) {
            let location = self.location(written);
            self.ineffective.push(Ineffective { entry, location, written: written.join("."), value });
            return;
        }
        if value.is_null() && has_known_children {
            return;
        }
        let text = unknown(self.schema, written, ours);
        self.problems.push(Problem::new(self.location(written), text));
    }

    /// The location of the key at `written`, for messages.
    pub(crate) fn location(&self, written: &[String]) -> String {
        match self.lines.line_of(written) {
            0 => self.file.to_owned(),
            line => format!("{} line {line}", self.file),
        }
    }
}

/// Expands `value` to settings if `ours` is the key of a bucket URL.
///
/// # Errors
/// If `value` is not a valid bucket URL.
pub(crate) fn from_url(
    schema: &Value,
    written: &[String],
    ours: &[String],
    value: &Value,
    location: &str,
) -> Result<Option<Vec<Leaf>>, Problem> {
    let Some(url) = value.as_str() else { return Ok(None) };
    if ours != ["storage_config", "s3", "s3"] {
        return Ok(None);
    }
    let settings =
        s3_url::settings(url).map_err(|text| Problem::new(location, format!("{} {text}", written.join("."))))?;
    let leaf = |(key, value): (&str, String)| {
        let path = child(&ours[..2], key);
        let value = schema::coerce(Value::from(value), schema::node(schema, &path).unwrap_or(&Value::Null));
        Leaf { path, value, location: location.to_owned(), written: written.join("."), renamed: true }
    };
    Ok(settings.map(|settings| settings.into_iter().map(leaf).collect()))
}

/// The message for an unknown key, with a suggestion if there is one.
pub(crate) fn unknown(schema: &Value, written: &[String], ours: &[String]) -> String {
    let (last, block) = ours.split_last().expect("a key has a name");
    let own = schema::node(schema, block).and_then(Value::as_mapping);
    let mut known: Vec<&str> = own.into_iter().flat_map(|mapping| mapping.keys().filter_map(Value::as_str)).collect();
    for name in foreign::children(block) {
        known.push(name);
    }
    let suggestion = match nearest::nearest(last, known.into_iter()) {
        Some(candidate) => format!(", did you mean '{candidate}'?"),
        None => only_block_of(schema, last).map_or(".".to_owned(), |block| format!(", it belongs in '{block}'.")),
    };
    format!("unknown key '{}'{suggestion} {MAY_BE_NEWER}", written.join("."))
}

/// Returns the block that has a setting `name`, if just one does.
fn only_block_of(schema: &Value, name: &str) -> Option<String> {
    let paths = schema::leaves(schema);
    let mut blocks = paths.iter().filter_map(|path| path.strip_suffix(name)?.strip_suffix('.'));
    blocks.next().filter(|_| blocks.next().is_none()).map(str::to_owned)
}

fn child(path: &[String], key: &str) -> Vec<String> {
    path.iter().cloned().chain([key.to_owned()]).collect()
}

fn name(written: &[String]) -> String {
    if written.is_empty() { "the file".to_owned() } else { written.join(".") }
}
