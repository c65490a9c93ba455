//! Counts the labels, the metadata and the fields of lines.

use std::collections::BTreeSet;

use serde_json::Value;
use skald_logql::{FieldParser, LogExpr, Resolver, field_names::Naming, label_names::stem, line_fields};
use skald_logql_engine::LogEntries;
use skald_model::{
    DEMOTED_VALUE, FIRST_CONTAINER, GroupedRows, Labels, LineShape, Rows, ShapeFields, StreamRun, ValueSink,
    is_label_name,
};

use super::{ValueCounts, counts::is_time};
use crate::naming::{Numbered, Record, ShapeNames, add_to, labels_beyond_ascii, shown_metadata, text};

/// A collector of [`ValueCounts`].
#[derive(Debug)]
pub struct ValueCounter {
    /// The counts so far.
    pub counts: ValueCounts,
    /// The number of lines that each of the next ones stands for.
    pub weight: u64,
    /// A name is counted as its filter tests it: either as a label of the stages, or as a stored field.
    resolver: Resolver,
    array_labels: Vec<String>,
    shapes: ShapeNames,
    /// The fields of the current page with their parsers. Shapes that share a column must agree in its number.
    numbered: Numbered<u32>,
    /// The number of the last whole line.
    line: u64,
    /// The only fields that are counted, if there are such.
    wanted: BTreeSet<String>,
    /// Those of them that were seen within an object that storage keeps whole.
    nested: BTreeSet<String>,
    /// Those that stored rows contribute to only through [`ValueCounter::add_groups`].
    grouped: BTreeSet<String>,
}

impl ValueCounter {
    /// Creates a counter for the lines of `log`: of all values, or `only` of these fields and values.
    pub fn new(log: &LogExpr, only: &[(String, String)]) -> Self {
        let pairs = only.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let names: BTreeSet<&str> = pairs.clone().map(|(name, _)| name).collect();
        let resolver = Resolver::of(log);
        let mut counts = if only.is_empty() { ValueCounts::default() } else { ValueCounts::only(pairs) };
        counts.takes_first = resolver.changes_lines();
        Self {
            counts,
            weight: 1,
            wanted: names.iter().map(|&name| name.to_owned()).collect(),
            nested: BTreeSet::new(),
            grouped: BTreeSet::new(),
            resolver,
            array_labels: log.array_labels().into_iter().map(str::to_owned).collect(),
            shapes: ShapeNames::new((!only.is_empty()).then(|| names.into_iter()), Naming::Own),
            numbered: Numbered::default(),
            line: 0,
        }
    }

    /// Counts lines that have passed the stages of the query.
    pub fn add_entries(&mut self, entries: &LogEntries) {
        let (weight, is_changed) = (self.weight, self.resolver.changes_lines());
        self.counts.lines += entries.len() as u64 * weight;
        for entry in entries.iter() {
            self.line += 1;
            // Those fields count under their own names. Only one side of a contrast may have the parser that labels them.
            let repeated = if is_changed { labels_beyond_ascii(entry.line()) } else { BTreeSet::new() };
            let is_counted = |name: &str| self.resolver.creates(name) || is_changed && !repeated.contains(stem(name));
            // A parsed label hides any other of its name.
            for (name, value) in entry.parsed().filter(|(name, _)| is_counted(name)) {
                match self.array_labels.iter().any(|label| label == name).then(|| elements(value)).flatten() {
                    Some(all) => all.iter().for_each(|it| self.counts.add_element(name, it, weight, self.line)),
                    None => self.counts.add(name, value, weight, 0, self.line),
                }
            }
            for (name, value) in entry.structured_metadata().chain(entry.stream().iter()) {
                self.counts.add(name, value, weight, 0, self.line);
            }
            self.add_line(Record::Entry(entry), &BTreeSet::new());
        }
    }

    /// Counts stored rows with their labels.
    pub fn add_streams(&mut self, runs: &[StreamRun]) {
        let mut start = 0;
        for StreamRun { labels, end } in runs {
            let own = labels.iter().filter(|(_, value)| *value != DEMOTED_VALUE);
            own.for_each(|(name, value)| self.counts.add(name, value, u64::from(end - start) * self.weight, 0, 0));
            start = *end;
        }
        self.counts.lines += u64::from(start) * self.weight;
    }

    /// Counts the fields in the lines of stored rows. Their labels and metadata are counted apart.
    pub fn add_lines(&mut self, rows: &Rows) {
        let grouped = std::mem::take(&mut self.grouped);
        for record in Record::all_of(rows) {
            self.line += 1;
            self.add_line(record, &grouped);
        }
        self.grouped = grouped;
    }

    fn add_line(&mut self, record: Record<'_>, left_out: &BTreeSet<String>) {
        line_fields(record.line(), &mut |field| {
            let own = self.shapes.naming.of(field.name);
            let name = record.shown(&own);
            // A label or metadata with this name is counted already, perhaps for many lines at once.
            let is_counted = name != own && record.is_taken(&name) || self.resolver.creates(&name);
            if !is_counted && !left_out.contains(&*name) {
                self.counts.add(&name, &text(field.value), self.weight, bit_of(field.exact_parser()), self.line);
            }
        });
    }

    /// Returns the fields that are cheaper to count by [groups](ValueCounter::add_groups), if there are new ones. A query
    /// reads a single member of an object, whereas a [`ValueSink`] gets all of it.
    pub fn nested_fields(&self) -> Option<&BTreeSet<String>> {
        (self.nested.len() > self.grouped.len()).then_some(&self.nested)
    }

    /// Leaves the [nested fields](ValueCounter::nested_fields) to groups, from the next page on.
    pub fn group_nested_fields(&mut self) {
        self.grouped.clone_from(&self.nested);
        let others = self.wanted.difference(&self.grouped).map(String::as_str);
        self.shapes = ShapeNames::new(Some(others), self.shapes.naming);
    }

    /// Counts the nested fields in the lines of stored rows, which are grouped by their values.
    pub fn add_groups(&mut self, groups: &GroupedRows) {
        for (example, &rows) in Record::all_of(&groups.examples).zip(&groups.sizes) {
            self.line += 1;
            line_fields(example.line(), &mut |field| {
                let name = self.shapes.naming.of(field.name);
                let name = example.shown(&name);
                // An example may have another syntax than its lines, and so tells no parser.
                if self.grouped.contains(&*name) {
                    self.counts.add(&name, &text(field.value), u64::from(rows) * self.weight, 0, self.line);
                }
            });
        }
    }
}

impl ValueSink for ValueCounter {
    fn begin_page(&mut self, metadata_keys: &[&str]) {
        self.shapes.begin_page(metadata_keys);
        self.numbered.clear();
    }

    /// Counts the fields whose value is the same in all rows. Returns no fields if it needs the lines.
    fn shape(&mut self, labels: &Labels, shape: &dyn LineShape, rows: u64) -> ShapeFields {
        let Self { counts, shapes, numbered, wanted, nested, grouped, .. } = self;
        let rows = rows * self.weight;
        shapes.with(labels, shape, |named| {
            // Only a line tells whether the values of a repeated key differ.
            let mut names: Vec<&str> = named.fields.iter().map(|(name, _)| &**name).collect();
            names.sort_unstable();
            if named.is_partial || names.array_windows().any(|[a, b]| a == b) {
                return ShapeFields { is_partial: true, ..ShapeFields::default() };
            }
            let mut fields = ShapeFields::default();
            fields.slots.extend(named.containers.iter().map(|(number, field)| (field.value.slots[0], *number)));
            for (_, container) in &named.containers {
                let inner = wanted
                    .iter()
                    .filter(|name| is_member(name, &Naming::Own.of(&container.name)) && !nested.contains(*name));
                nested.extend(inner.cloned().collect::<Vec<_>>());
            }
            for (name, field) in named.fields.iter().filter(|(name, _)| !grouped.contains(&**name)) {
                let parser = bit_of(field.parser);
                // Numbers and identifiers are never empty, so their column is not needed to count who has one.
                if counts.ignores_values(name) && field.slot().is_some_and(|slot| shape.is_typed(slot)) {
                    counts.add(name, "0", rows, parser, 0);
                } else if let Some(value) = add_to(&mut fields, number(numbered, name, parser), field) {
                    counts.add(name, &text(&value), rows, parser, 0);
                }
            }
            fields
        })
    }

    fn metadata(&mut self, labels: &Labels, key: &str) -> Option<u32> {
        Some(number(&mut self.numbered, &shown_metadata(labels, key), 0))
    }

    fn ignores_instants(&self, example: &[u8]) -> bool {
        is_time(&text(example))
    }

    fn value(&mut self, field: u32, value: &[u8], rows: u64) {
        let rows = rows * self.weight;
        if field >= FIRST_CONTAINER {
            self.line += 1;
            let line = self.shapes.line_of(field, value);
            return self.shapes.fields_in(field, &line, |name, value, parser| {
                if !self.grouped.contains(name) {
                    self.counts.add(name, &text(value), rows, bit_of(parser), self.line);
                }
            });
        }
        let Some((name, &parsers)) = self.numbered.get_index(field as usize) else { return };
        self.counts.add(name, &text(value), rows, parsers, 0);
    }
}

/// Returns whether `name` may be a key within `container`, and is the same as a label of `| fields`.
fn is_member(name: &str, container: &str) -> bool {
    name.strip_prefix(container).is_some_and(|key| key.starts_with('_')) && is_label_name(name) && stem(name) == name
}

/// Returns the number of a field that `parser` finds.
fn number(numbered: &mut Numbered<u32>, name: &str, parser: u32) -> u32 {
    let number = numbered.get_index_of(name).unwrap_or_else(|| numbered.insert_full(name.to_owned(), 0).0);
    numbered[number] |= parser;
    number as u32
}

fn bit_of(parser: Option<FieldParser>) -> u32 {
    1 << FieldParser::stage_of(parser)
}

/// Returns the distinct elements in the text of a label that has an array.
fn elements(text: &str) -> Option<BTreeSet<String>> {
    let elements: Vec<Value> = serde_json::from_str(text).ok()?;
    Some(elements.iter().map(|element| element.as_str().map_or_else(|| element.to_string(), str::to_owned)).collect())
}
