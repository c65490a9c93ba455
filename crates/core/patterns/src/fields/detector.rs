//! Finds fields in entries, in stored lines, and in the shapes of those.

use std::{
    cell::LazyCell,
    collections::{BTreeSet, HashMap},
};

use skald_logql::{
    FieldParser,
    field_names::{self, Naming},
    label_names, line_fields,
};
use skald_logql_engine::LogEntries;
use skald_model::{DEMOTED_VALUE, Distinct, FIRST_CONTAINER, Labels, LineShape, Rows, ShapeFields, ValueSink};

use super::{Fields, json_paths::JsonPaths, thinning::Thinning};
use crate::naming::{Record, ShapeNames, add_to, labels_beyond_ascii, shown_metadata};

/// The part of the budget after which lines are thinned. A list of values needs more, since any line may add one.
const UNTHINNED_DIVISOR: u64 = 64;
const LISTED_UNTHINNED_DIVISOR: u64 = 16;
/// The budget, divided by this, gives the number of rows after which a field with many values is no longer read.
const BYTES_PER_ROW: u64 = 8192;

/// A source of [`Fields`].
#[derive(Debug)]
pub struct FieldDetector {
    /// The fields so far.
    pub fields: Fields,
    /// The choice of the lines that are parsed.
    pub thinning: Thinning,
    shapes: ShapeNames,
    /// The keys that lead to each container.
    container_paths: HashMap<u32, Vec<String>>,
    /// For each field, the rows in which its columns were read, and the number that is enough if it has many values.
    rows_read: HashMap<u32, u64>,
    rows_max: u64,
}

impl FieldDetector {
    /// Creates a detector that adds to `fields`. It skips more and more lines as it nears a `budget` of bytes.
    pub fn new(fields: Fields, budget: u64) -> Self {
        let mut shapes = ShapeNames::new(fields.only.as_deref().map(std::iter::once), fields.naming);
        if !fields.takes_all {
            shapes.locator.ignore_wrapped_text();
        }
        let (unthinned, rows_max) = match fields.only {
            Some(_) => (budget / LISTED_UNTHINNED_DIVISOR, u64::MAX),
            None => (budget / UNTHINNED_DIVISOR, budget / BYTES_PER_ROW),
        };
        let (container_paths, rows_read) = Default::default();
        Self { fields, thinning: Thinning::new(unthinned), shapes, container_paths, rows_read, rows_max }
    }

    /// Adds the fields of entries.
    pub fn add_entries(&mut self, entries: &LogEntries) {
        for entry in entries.iter() {
            for (name, value) in entry.structured_metadata() {
                let field = self.fields.number(name);
                self.fields.add(field, value.as_bytes());
            }
            // Clients need a parser for each label that a stage has made, although any will do.
            let is_json = entry.line().trim_ascii_start().starts_with(b"{");
            let parser = if is_json { FieldParser::Json } else { FieldParser::Logfmt };
            let mut paths = JsonPaths::of(entry.line());
            // Those fields are found under their own names, as they are in columns.
            let may_repeat = self.fields.naming == Naming::Own && entry.parsed().next().is_some();
            let repeated = if may_repeat { labels_beyond_ascii(entry.line()) } else { BTreeSet::new() };
            for (name, value) in entry.parsed() {
                if label_names::is_reserved(name) || repeated.contains(label_names::stem(name)) {
                    continue;
                }
                let field = self.fields.found(name, Some(parser), || paths.get(name));
                self.fields.add(field, value.as_bytes());
            }
            self.add_line(Record::Entry(entry), entry.structured_metadata().count());
        }
    }

    /// Adds the fields in the lines of stored rows.
    pub fn add_lines(&mut self, rows: &Rows) {
        for (row, record) in Record::all_of(rows).enumerate() {
            self.add_line(record, rows.metadata.row(row).count());
        }
    }

    /// Metadata renames fields, so a key is new again beside another number of `metadata_keys`.
    fn add_line(&mut self, record: Record<'_>, metadata_keys: usize) {
        if !self.thinning.takes(record.line(), metadata_keys as u64, self.fields.has_room().then_some(1)) {
            return;
        }
        let mut paths = JsonPaths::of(record.line());
        line_fields(record.line(), &mut |found| {
            let name = self.fields.naming.of(found.name);
            let name = record.shown(&name);
            let field = self.fields.found(&name, found.parser, || paths.get(&name));
            self.fields.add(field, found.value);
        });
    }

    fn add_container(&mut self, container: u32, value: &[u8]) {
        let searched = self.fields.has_room().then(|| self.thinning.stride_of_rows());
        if !self.thinning.takes(value, container.into(), searched) {
            return;
        }
        let line = self.shapes.line_of(container, value);
        let (outer, mut paths) = (&self.container_paths[&container], JsonPaths::of(&line));
        self.shapes.fields_in(container, &line, |name, value, parser| {
            let path = || outer.iter().cloned().chain(paths.get(name).into_iter().skip(1)).collect();
            let field = self.fields.found(name, parser, path);
            self.fields.add(field, value);
        });
    }
}

impl ValueSink for FieldDetector {
    fn begin_page(&mut self, metadata_keys: &[&str]) {
        self.shapes.begin_page(metadata_keys);
    }

    fn shape(&mut self, labels: &Labels, shape: &dyn LineShape, rows: u64) -> ShapeFields {
        self.shapes.with(labels, shape, |named| {
            let line = LazyCell::new(|| shape.line(&mut |_, line| line.push(b'0')));
            let mut paths = None;
            let mut path = |name: &str| paths.get_or_insert_with(|| JsonPaths::of(&line)).get(name);
            let mut wanted = ShapeFields { is_partial: named.is_partial, ..ShapeFields::default() };
            for (name, located) in named.fields {
                let Some(field) = self.fields.found(&name, located.parser, || path(&name)) else { continue };
                let rows_read = self.rows_read.entry(field).or_default();
                // Heads and sketches have no rows, and cost next to nothing.
                if rows > 0 && *rows_read >= self.rows_max && self.fields.has_many_values(field) {
                    self.thinning.has_skipped = true;
                    continue;
                }
                *rows_read += rows;
                if let Some(constant) = add_to(&mut wanted, field, located) {
                    self.fields.add(Some(field), &constant);
                }
            }
            for (number, container) in named.containers {
                self.container_paths.entry(number).or_insert_with(|| path(&field_names::label(&container.name)));
                wanted.slots.push((container.value.slots[0], number));
            }
            wanted
        })
    }

    /// Queries show a demoted label as a label, and not as a field.
    fn metadata(&mut self, labels: &Labels, key: &str) -> Option<u32> {
        (labels.get(key) != Some(DEMOTED_VALUE)).then(|| self.fields.number(&shown_metadata(labels, key)))?
    }

    fn value(&mut self, field: u32, value: &[u8], _: u64) {
        match field {
            FIRST_CONTAINER.. => self.add_container(field, value),
            _ => self.fields.add(Some(field), value),
        }
    }

    fn sketch(&mut self, field: u32, examples: &[&str], hashes: &Distinct) -> bool {
        field < FIRST_CONTAINER && self.fields.add_sketch(field, examples, hashes)
    }
}
