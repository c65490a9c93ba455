//! State of a row in a pipeline: three categories of labels, the line and the error.

use std::collections::BTreeMap;

use super::{Map, Row};
use crate::raw_bytes;

/// Placeholder for `__error_details__`, whose text is unspecified.
pub(crate) const SOME_DETAILS: &str = "*";

/// The elements of a label.
#[derive(Clone, Default)]
pub(super) struct Elements {
    /// The path of each element, such as `items[#1].in[#0]`, with `#` before each index that is not chosen yet.
    pub(super) paths: Vec<String>,
    pub(super) values: Vec<String>,
}

#[derive(Clone)]
pub(crate) struct Record {
    /// The row as it is stored.
    pub(crate) row: Row,
    pub(crate) time: i64,
    pub(crate) line: String,
    /// The labels of the stored stream that no stage has removed, even if they have other values by now.
    stored: Map,
    pub(crate) stream: Map,
    pub(crate) metadata: Map,
    pub(crate) parsed: Map,
    /// The parsed labels that have the elements of an array.
    pub(super) arrays: BTreeMap<String, Elements>,
    pub(crate) error: Option<&'static str>,
    pub(crate) details: bool,
}

impl Record {
    pub(crate) fn new(row: &Row) -> Self {
        let clash = |name: &String| {
            if row.stream.contains_key(name) { format!("{name}_extracted") } else { name.clone() }
        };
        Self {
            row: row.clone(),
            time: row.time,
            line: row.line.clone(),
            stored: row.stream.clone(),
            stream: row.stream.clone(),
            metadata: row.metadata.iter().map(|(name, value)| (clash(name), raw_bytes::as_read(value))).collect(),
            parsed: Map::new(),
            arrays: BTreeMap::new(),
            error: None,
            details: false,
        }
    }

    /// Looks up a label. Parsed labels take precedence over metadata, and metadata over stream labels.
    pub(crate) fn get(&self, name: &str) -> Option<String> {
        match name {
            "__error__" => self.error.map(str::to_owned),
            "__error_details__" => self.details.then(|| SOME_DETAILS.to_owned()),
            _ => self.parsed.get(name).or(self.metadata.get(name)).or(self.stream.get(name)).cloned(),
        }
    }

    /// Sets the error unless there already is one.
    pub(crate) fn fail(&mut self, error: &'static str) {
        if self.error.is_none() {
            self.error = Some(error);
            self.details = true;
        }
    }

    /// Sets the error, replacing any earlier one.
    pub(crate) fn replace_error(&mut self, error: &'static str, details: bool) {
        self.error = Some(error);
        self.details = details;
    }

    /// Returns the name under which a parser stores a label.
    pub(crate) fn parser_name(&self, name: &str) -> String {
        let is_reserved = matches!(name, "__error__" | "__error_details__");
        if is_reserved || self.stored.contains_key(name) || self.metadata.contains_key(name) {
            format!("{name}_extracted")
        } else {
            name.to_owned()
        }
    }

    /// Stores a parsed field. The first value for a name wins.
    pub(crate) fn parse(&mut self, key: &str, value: &str) {
        let name = self.parser_name(&sanitize(key));
        self.parsed.entry(name).or_insert_with(|| value.to_owned());
    }

    /// Stores the value of a parser expression, replacing any earlier one.
    pub(crate) fn parse_overwriting(&mut self, name: &str, value: &str) {
        let name = self.parser_name(name);
        self.arrays.remove(&name);
        self.parsed.insert(name, value.to_owned());
    }

    /// Sets a label as `label_format` does, removing the name from all other categories.
    pub(crate) fn set(&mut self, name: &str, value: &str) {
        self.hide(name);
        self.parsed.insert(name.to_owned(), value.to_owned());
    }

    /// Removes a label, and frees its name.
    pub(crate) fn remove(&mut self, name: &str) {
        self.hide(name);
        self.stored.remove(name);
    }

    fn hide(&mut self, name: &str) {
        self.parsed.remove(name);
        self.arrays.remove(name);
        self.metadata.remove(name);
        self.stream.remove(name);
    }

    pub(crate) fn names(&self) -> Vec<String> {
        let maps = [&self.stream, &self.metadata, &self.parsed];
        maps.into_iter().flat_map(|map| map.keys().cloned()).collect()
    }

    /// Returns the visible labels of each category. Error labels count as parsed.
    pub(crate) fn categories(&self) -> [Map; 3] {
        let visible = |map: &Map, above: &[&Map]| -> Map {
            let hidden = |name: &String| above.iter().any(|map| map.contains_key(name));
            map.iter().filter(|(name, _)| !hidden(name)).map(|(name, value)| (name.clone(), value.clone())).collect()
        };
        let mut parsed = self.parsed.clone();
        for name in ["__error__", "__error_details__"] {
            if let Some(value) = self.get(name) {
                parsed.insert(name.to_owned(), value);
            }
        }
        [visible(&self.stream, &[&self.metadata, &self.parsed]), visible(&self.metadata, &[&self.parsed]), parsed]
    }

    /// Returns all visible labels.
    pub(crate) fn labels(&self) -> Map {
        self.categories().into_iter().flatten().collect()
    }

    /// Returns the non-empty labels, which identify a series.
    pub(crate) fn series(&self) -> Map {
        self.labels().into_iter().filter(|(_, value)| !value.is_empty()).collect()
    }
}

/// Converts a key to a label name.
pub(crate) fn sanitize(key: &str) -> String {
    let key = key.trim();
    let clean: String = key.chars().map(|c| if c == '_' || c.is_ascii_alphanumeric() { c } else { '_' }).collect();
    if key.starts_with(|c: char| c.is_ascii_digit()) { format!("_{clean}") } else { clean }
}
