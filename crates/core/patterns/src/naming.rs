//! The names under which queries show the fields of a line. A label or metadata takes a name first, and the field then
//! gets [another](label_names::renamed).

use std::{borrow::Cow, collections::BTreeSet};

use indexmap::{IndexMap, IndexSet};
use skald_logql::{
    FieldParser,
    field_names::{self, Naming},
    label_names::{self, renamed_if, stem},
    line_fields,
};
use skald_logql_engine::{FieldLocator, LocatedField, LogEntry};
use skald_model::{DEMOTED_VALUE, FIRST_CONTAINER, Labels, LineShape, Rows, ShapeFields, escapes};

/// Limit on the containers of one survey, and on the length of their names. Further ones need whole lines.
const CONTAINERS_MAX: usize = 4096;
const NAME_BYTES_MAX: usize = 256;

/// Something about each field, by its name or by its number.
pub(crate) type Numbered<T> = IndexMap<String, T, rapidhash::fast::RandomState>;

/// Like [`String::from_utf8_lossy`], which is slower for valid text.
pub(crate) fn text(bytes: &[u8]) -> Cow<'_, str> {
    str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes), Cow::Borrowed)
}

/// A line with the labels and the metadata of its row.
#[derive(Clone, Copy)]
pub(crate) enum Record<'a> {
    Entry(LogEntry<'a>),
    Stored(&'a Labels, &'a Rows, usize),
}

impl<'a> Record<'a> {
    pub(crate) fn all_of(rows: &'a Rows) -> impl Iterator<Item = Self> {
        rows.streams().flat_map(move |(labels, range)| range.map(move |row| Self::Stored(labels, rows, row)))
    }

    pub(crate) fn line(self) -> &'a [u8] {
        match self {
            Self::Entry(entry) => entry.line(),
            Self::Stored(_, rows, row) => rows.lines.get(row),
        }
    }

    /// Returns the name under which its field `name` is shown.
    pub(crate) fn shown(self, name: &str) -> Cow<'_, str> {
        match self {
            Self::Entry(entry) => entry.shown_name(name),
            Self::Stored(..) => renamed_if(self.is_taken(name), name),
        }
    }

    /// Returns whether a stored row shows a label or metadata as `name`.
    pub(crate) fn is_taken(self, name: &str) -> bool {
        let Self::Stored(labels, rows, row) = self else { return false };
        let has_key = |key| !rows.metadata.value(key, row).is_empty() && shown_metadata(labels, key) == name;
        // A row of a stream with a placeholder may lack the value, and then the label.
        labels.get(name).is_some_and(|value| value != DEMOTED_VALUE) || label_names::origins(name).any(has_key)
    }
}

/// Returns the name under which streams with these `labels` show a metadata key. A demoted label keeps its own.
pub(crate) fn shown_metadata<'k>(labels: &Labels, key: &'k str) -> Cow<'k, str> {
    renamed_if(labels.get(key).is_some_and(|value| value != DEMOTED_VALUE), key)
}

/// Returns the stems of the labels that parsers make of the fields of `line` whose names go beyond ASCII.
pub(crate) fn labels_beyond_ascii(line: &[u8]) -> BTreeSet<String> {
    let mut labels = BTreeSet::new();
    if !line.is_ascii() || line.windows(2).any(|pair| pair == br"\u") {
        line_fields(line, &mut |field| {
            if !field.name.is_ascii() {
                labels.insert(stem(&field_names::label(field.name)).to_owned());
            }
        });
    }
    labels
}

/// Names the fields of the shapes of one page after another.
#[derive(Debug)]
pub(crate) struct ShapeNames {
    pub(crate) locator: FieldLocator,
    pub(crate) naming: Naming,
    metadata_keys: Vec<String>,
    /// The name of each container, and the parser that sees it.
    containers: IndexSet<(String, Option<FieldParser>)>,
}

/// The fields of a shape whose names are the same in all rows.
pub(crate) struct Named<'a> {
    pub(crate) fields: Vec<(Cow<'a, str>, &'a LocatedField)>,
    /// The containers with their numbers. No other field has the name of one within them.
    pub(crate) containers: Vec<(u32, &'a LocatedField)>,
    /// True if its lines may have others.
    pub(crate) is_partial: bool,
}

impl ShapeNames {
    /// Names the fields that may be shown under the `wanted` names, or all.
    pub(crate) fn new<'n>(wanted: Option<impl Iterator<Item = &'n str>>, naming: Naming) -> Self {
        let names = wanted.map(|names| names.flat_map(label_names::origins).map(str::to_owned).collect());
        Self { locator: FieldLocator::new(names), naming, metadata_keys: Vec::new(), containers: IndexSet::new() }
    }

    pub(crate) fn begin_page(&mut self, metadata_keys: &[&str]) {
        self.metadata_keys = metadata_keys.iter().map(|&key| key.to_owned()).collect();
    }

    /// Calls `visit` with the fields of `shape` in streams with the label names of `labels`.
    pub(crate) fn with<T>(&mut self, labels: &Labels, shape: &dyn LineShape, visit: impl FnOnce(Named<'_>) -> T) -> T {
        let located = self.locator.locate(Some(shape));
        let mut named = Named { fields: Vec::new(), containers: Vec::new(), is_partial: located.hidden.is_some() };
        for container in located.fields.iter().filter(|field| field.is_container) {
            let outer = self.naming.of(&container.name);
            let is_within = |name: &Cow<'_, str>| {
                name.strip_prefix(&*outer).is_some_and(|it| !it.starts_with(char::is_alphanumeric))
            };
            let taken = labels.iter().map(|(name, _)| name).chain(self.metadata_keys.iter().map(String::as_str));
            let names = located.fields.iter().map(|field| self.naming.of(&field.name)).chain(taken.map(Cow::Borrowed));
            let has_room =
                self.containers.len() < CONTAINERS_MAX && (1..=NAME_BYTES_MAX).contains(&container.name.len());
            if !has_room || names.filter(is_within).count() > 1 {
                named.is_partial = true;
                continue;
            }
            let (index, _) = self.containers.insert_full((outer.into_owned(), container.parser));
            named.containers.push((FIRST_CONTAINER + index as u32, container));
        }
        for field in located.fields.iter().filter(|field| !field.is_container) {
            let name = self.naming.of(&field.name);
            // Only its rows tell whether a placeholder takes the name.
            if labels.get(&name) == Some(DEMOTED_VALUE) {
                named.is_partial = true;
                continue;
            }
            let is_renamed = labels.get(&name).is_some() || label_names::is_reserved(&name);
            let name = if is_renamed { label_names::renamed(&name).into() } else { name };
            // Only some rows may have the metadata.
            let is_metadata = self.metadata_keys.iter().any(|key| shown_metadata(labels, key) == name);
            if is_metadata || is_renamed && labels.get(&name).is_some() {
                named.is_partial = true;
            } else {
                named.fields.push((name, field));
            }
        }
        visit(named)
    }

    /// Returns a line that has only this `value` of a container.
    pub(crate) fn line_of(&self, container: u32, value: &[u8]) -> Vec<u8> {
        let (name, _) = &self.containers[(container - FIRST_CONTAINER) as usize];
        [b"{\"", name.as_bytes(), b"\":", value, b"}"].concat()
    }

    /// Calls `visit` with the names and values in such a `line`, and the parsers that find them in the stored one.
    pub(crate) fn fields_in(
        &self,
        container: u32,
        line: &[u8],
        mut visit: impl FnMut(&str, &[u8], Option<FieldParser>),
    ) {
        let (_, parser) = self.containers[(container - FIRST_CONTAINER) as usize];
        line_fields(line, &mut |field| visit(&self.naming.of(field.name), field.value, parser.and(field.parser)));
    }
}

/// Adds `field` to the `fields` of its shape under a `number`. Returns its value instead if that is the same in all rows.
pub(crate) fn add_to(fields: &mut ShapeFields, number: u32, field: &LocatedField) -> Option<Vec<u8>> {
    match field.slot() {
        Some(slot) => fields.slots.push((slot, number)),
        None if !field.value.slots.is_empty() => fields.strings.push((number, field.value.clone())),
        None => {
            let mut value = Vec::new();
            escapes::resolve(&field.value.after, &mut value);
            return Some(value);
        }
    }
    None
}
