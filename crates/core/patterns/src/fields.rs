//! Detection of fields with their types and cardinalities. Fields come from structured metadata, from the query's own
//! parsers, and from [the reader](skald_logql::line_fields()) of lines.
//!
//! - `detector`: finds them in lines and shapes. `thinning` chooses the lines, and `json_paths` finds the keys.
//! - `kind`: their types.

mod detector;
mod json_paths;
mod kind;
#[cfg(test)]
mod tests;
mod thinning;

use std::collections::{BTreeMap, BTreeSet};

use skald_logql::{FieldParser, field_names::Naming};
use skald_model::Distinct;
use xxhash_rust::xxh3::xxh3_64;

pub use detector::FieldDetector;
pub use kind::Kind;
pub use thinning::Thinning;

use crate::naming::{Numbered, text};

/// Maximum number of fields in a response, regardless of the requested limit. Each takes up to 9 KiB.
const FIELDS_MAX: usize = 10_000;
/// Bytes of the names of all fields. The name of a nested field repeats the keys above it.
const NAMES_BYTES_MAX: usize = 2 << 20;
/// Bytes of the values that are listed.
const LISTED_BYTES_MAX: usize = 16 << 20;
/// Limit on failed searches for the path of a field.
const PATHS_MISSED_MAX: usize = 1 << 13;

/// One field.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Field {
    /// The type of its values.
    pub kind: Kind,
    /// Parsers that find it; none for structured metadata.
    pub parsers: BTreeSet<&'static str>,
    /// Its path in JSON lines, outermost key first.
    pub json_path: Vec<String>,
    /// The number of its values.
    pub distinct: Distinct,
    /// Its values, if they were requested.
    pub values: BTreeSet<String>,
}

/// A collector of fields.
#[derive(Debug, Default)]
pub struct Fields {
    /// If set, only this field is collected, with its values.
    only: Option<String>,
    limit: usize,
    fields: Numbered<Field>,
    names_bytes: usize,
    listed_bytes: usize,
    /// False if only the fields of `json` and `logfmt` are collected from lines.
    takes_all: bool,
    naming: Naming,
    /// Lines of JSON that were searched in vain for the path of a field.
    paths_missed: usize,
}

impl Fields {
    /// Creates a collector of the first `limit` fields, or of `limit` values of the field `only`. Unless it
    /// `takes_all`, it leaves out the fields that only `| fields` finds.
    pub fn new(only: Option<String>, limit: u64, takes_all: bool) -> Self {
        let limit = usize::try_from(limit).unwrap_or(usize::MAX);
        Self { only, limit, takes_all, ..Self::default() }
    }

    /// Sets the names of the fields in lines. They are those of labels by default.
    #[must_use]
    pub fn named(self, naming: Naming) -> Self {
        Self { naming, ..self }
    }

    /// Adds a field that another collector found.
    pub fn merge(&mut self, name: &str, other: Field) {
        let Some(number) = self.number(name) else { return };
        other.values.iter().for_each(|value| self.add(Some(number), value.as_bytes()));
        let field = &mut self.fields[number as usize];
        field.kind = field.kind.with(other.kind);
        field.parsers.extend(other.parsers);
        if field.json_path.is_empty() {
            field.json_path = other.json_path;
        }
        field.distinct.merge(&other.distinct);
    }

    /// See [`ValueSink::sketch`](skald_model::ValueSink::sketch).
    fn add_sketch(&mut self, number: u32, examples: &[&str], hashes: &Distinct) -> bool {
        if self.lists_more(number) {
            return false;
        }
        let field = &mut self.fields[number as usize];
        let kind = examples.iter().map(|example| Kind::of(example)).reduce(Kind::with).unwrap_or(Kind::String);
        field.kind = field.kind.with(kind);
        field.distinct.merge(hashes);
        true
    }

    /// The fields by name.
    pub fn finish(self) -> BTreeMap<String, Field> {
        self.fields.into_iter().filter(|(_, field)| field.distinct.count() > 0).collect()
    }

    /// Returns the index of a field, adding it if it is new. `None` if it is filtered out or the limit is reached.
    fn number(&mut self, name: &str) -> Option<u32> {
        if self.only.as_ref().is_some_and(|only| only != name) {
            return None;
        }
        if let Some(number) = self.fields.get_index_of(name) {
            return Some(number as u32);
        }
        (self.has_room() && self.names_bytes + name.len() <= NAMES_BYTES_MAX).then(|| {
            self.names_bytes += name.len();
            self.fields.insert_full(name.to_owned(), Field::default()).0 as u32
        })
    }

    /// Like [`Fields::number`], for a field in a line that `parser` finds too. `path` returns its keys in JSON.
    fn found(&mut self, name: &str, parser: Option<FieldParser>, path: impl FnOnce() -> Vec<String>) -> Option<u32> {
        // Only `| fields label="name"` tells such a field from others.
        let parser = if self.naming == Naming::Labels || name.is_ascii() { parser } else { None };
        let number = (self.takes_all || parser.is_some()).then(|| self.number(name))??;
        let field = &mut self.fields[number as usize];
        let is_new = field.parsers.insert(FieldParser::STAGES[FieldParser::stage_of(parser)]);
        // A field that a stage made has no path in any line.
        let lacks_path = parser == Some(FieldParser::Json) && field.json_path.is_empty();
        if lacks_path && (is_new || self.paths_missed < PATHS_MISSED_MAX) {
            field.json_path = path();
            self.paths_missed += usize::from(field.json_path.is_empty());
        }
        Some(number)
    }

    fn has_room(&self) -> bool {
        self.fields.len() < self.limit.min(FIELDS_MAX)
    }

    /// Returns whether a field has too many values to count them exactly.
    fn has_many_values(&self, number: u32) -> bool {
        matches!(self.fields[number as usize].distinct, Distinct::Estimated(_))
    }

    fn lists_more(&self, number: u32) -> bool {
        let listed = self.fields[number as usize].values.len();
        self.only.is_some() && listed < self.limit && self.listed_bytes < LISTED_BYTES_MAX
    }

    /// Adds a value as a parser extracts it, if its field has a number.
    fn add(&mut self, number: Option<u32>, value: &[u8]) {
        let Some(number) = number else { return };
        let value = &*text(value);
        let lists = self.lists_more(number);
        let field = &mut self.fields[number as usize];
        if field.distinct.insert(xxh3_64(value.as_bytes())) && field.kind != Kind::String {
            field.kind = field.kind.with(Kind::of(value));
        }
        if lists && !field.values.contains(value) {
            self.listed_bytes += size_of::<String>() + value.len();
            field.values.insert(value.to_owned());
        }
    }
}
