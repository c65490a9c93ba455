//! Detection of fields with their types and cardinalities. Fields come from structured metadata, from the query's own
//! parsers, and from [the reader](skald_logql::line_fields) of lines.
//!
//! - `lines`: the fields of whole lines, and those of the shapes of stored ones. `json_paths` finds their keys.
//! - `kind`, `distinct`: the type and the number of values.

mod distinct;
mod json_paths;
mod kind;
mod lines;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use xxhash_rust::xxh3::xxh3_64;

pub use distinct::Distinct;
pub use kind::Kind;

use crate::naming::{ShapeNames, text};

/// Maximum number of fields in a response, regardless of the requested limit. Each takes up to 9 KiB.
const FIELDS_MAX: usize = 10_000;
/// Bytes of the names of all fields. The name of a nested field repeats the keys above it.
const NAMES_BYTES_MAX: usize = 2 << 20;
/// Bytes of the values that are listed.
const LISTED_BYTES_MAX: usize = 16 << 20;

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
    numbers: HashMap<String, u32, rapidhash::fast::RandomState>,
    fields: Vec<Field>,
    names_bytes: usize,
    listed_bytes: usize,
    /// False if only the fields of `json` and `logfmt` are collected from lines.
    takes_all: bool,
    /// It is taken out while it names the fields of a shape.
    shapes: Option<ShapeNames>,
    /// The keys that lead to each container.
    container_paths: HashMap<u32, Vec<String>>,
    /// The number of whole lines so far, and hashes of their keys.
    lines: u64,
    keys: HashSet<u64, rapidhash::fast::RandomState>,
    /// Lines of JSON that were searched in vain for the path of a field.
    paths_missed: usize,
}

impl Fields {
    /// Creates a collector of the first `limit` fields, or of `limit` values of the field `only`. Unless it
    /// `takes_all`, it leaves out the fields that only `| fields` finds.
    pub fn new(only: Option<String>, limit: usize, takes_all: bool) -> Self {
        let mut shapes = ShapeNames::new(only.as_deref().map(std::iter::once));
        if !takes_all {
            shapes.locator.ignore_wrapped_text();
        }
        Self { only, limit, takes_all, shapes: Some(shapes), ..Self::default() }
    }

    /// Adds a field that another collector found.
    pub fn merge(&mut self, name: &str, other: Field) {
        let Some(number) = self.number(name) else { return };
        other.values.iter().for_each(|value| self.add(number, value.as_bytes()));
        let field = &mut self.fields[number as usize];
        field.kind = field.kind.with(other.kind);
        field.parsers.extend(other.parsers);
        if field.json_path.is_empty() {
            field.json_path = other.json_path;
        }
        field.distinct.merge(&other.distinct);
    }

    /// Adds values that are known only by their hashes, and by `examples` of all their types. No examples means that
    /// they are strings. Returns false without adding them if the values must be listed.
    pub fn add_sketch(&mut self, number: u32, examples: &[&str], add_hashes: impl FnOnce(&mut Distinct)) -> bool {
        if self.lists_more(number) {
            return false;
        }
        let field = &mut self.fields[number as usize];
        let kind = examples.iter().map(|example| Kind::of(example)).reduce(Kind::with).unwrap_or(Kind::String);
        field.kind = field.kind.with(kind);
        add_hashes(&mut field.distinct);
        true
    }

    /// The fields by name.
    pub fn finish(mut self) -> BTreeMap<String, Field> {
        let fields = self.numbers.into_iter().map(|(name, at)| (name, std::mem::take(&mut self.fields[at as usize])));
        fields.filter(|(_, field)| field.distinct.count() > 0).collect()
    }

    /// Returns the index of a field, adding it if it is new. `None` if it is filtered out or the limit is reached.
    fn number(&mut self, name: &str) -> Option<u32> {
        if self.only.as_ref().is_some_and(|only| only != name) {
            return None;
        }
        if let Some(&number) = self.numbers.get(name) {
            return Some(number);
        }
        let number = self.fields.len();
        (self.has_room() && self.names_bytes + name.len() <= NAMES_BYTES_MAX).then(|| {
            self.names_bytes += name.len();
            self.fields.push(Field::default());
            self.numbers.insert(name.to_owned(), number as u32);
            number as u32
        })
    }

    fn has_room(&self) -> bool {
        self.fields.len() < self.limit.min(FIELDS_MAX)
    }

    /// Returns whether a field has too many values to count them exactly.
    pub fn has_many_values(&self, number: u32) -> bool {
        self.fields[number as usize].distinct.large().is_some()
    }

    /// The greatest xxh3-64 of a value that can still change the number or the list of a field's values.
    pub fn hash_max(&self, number: u32) -> u64 {
        if self.lists_more(number) { u64::MAX } else { self.fields[number as usize].distinct.hash_max() }
    }

    fn lists_more(&self, number: u32) -> bool {
        let listed = self.fields[number as usize].values.len();
        self.only.is_some() && listed < self.limit && self.listed_bytes < LISTED_BYTES_MAX
    }

    /// Adds a value as a parser extracts it.
    pub fn add(&mut self, number: u32, value: &[u8]) {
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
