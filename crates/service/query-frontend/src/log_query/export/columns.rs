//! The columns that a user has chosen for a CSV export.

use std::collections::BTreeSet;

use skald_logql::{Field, field_names, label_names::origins, line_fields};
use skald_logql_engine::LogEntry;

use crate::error::QueryError;

/// Limit on the number of columns.
const COLUMNS_MAX: usize = 200;

/// The column of each line's time. It comes first, unless it is listed.
pub(super) const TIMESTAMP: &str = "timestamp";
/// The column of the line itself.
const LINE: &str = "line";

/// Names of labels, metadata or fields, as they were requested and as field names.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Columns(Vec<(String, String)>);

impl Columns {
    /// Parses names that are separated by commas.
    pub(super) fn parse(list: &str) -> Result<Self, QueryError> {
        let mut names: Vec<&str> = list.split(',').map(str::trim).take(COLUMNS_MAX + 1).collect();
        if names.len() > COLUMNS_MAX || names.contains(&"") {
            let text =
                format!("columns must be 1 to {COLUMNS_MAX} names with commas between them, such as user,status");
            return Err(QueryError::bad_request(text));
        }
        // Repeated columns would multiply the size of a page.
        let mut seen = BTreeSet::new();
        names.retain(|name| seen.insert(field_names::of_key(name)));
        if !names.contains(&TIMESTAMP) {
            names.insert(0, TIMESTAMP);
        }
        Ok(Self(names.into_iter().map(|name| (name.to_owned(), field_names::of_key(name))).collect()))
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(name, _)| name.as_str())
    }

    /// Returns the value of each column but the timestamp. A name that is no label of `entry` is looked for in its line,
    /// so that the query needs no parser. The elements of an array are joined by commas.
    pub(super) fn values(&self, entry: LogEntry<'_>) -> Vec<String> {
        let label = |name: &str| entry.labels().find(|(other, _)| *other == name).map(|(_, value)| value.to_owned());
        let known = |(_, name): &(String, String)| match name.as_str() {
            TIMESTAMP => Some(String::new()),
            LINE => Some(String::from_utf8_lossy(entry.line()).into_owned()),
            name if name.is_ascii() => label(name),
            name => field_names::as_labels(name).iter().find_map(|name| label(name)),
        };
        let known: Vec<Option<String>> = self.0.iter().map(known).collect();
        let mut in_line: Vec<Vec<String>> = vec![Vec::new(); known.len()];
        // The labels that parsers make of the line's fields beyond ASCII.
        let mut shared = BTreeSet::new();
        if known.contains(&None) {
            line_fields(entry.line(), &mut |Field { name, value, .. }| {
                // A parser would have renamed a field that is named like a label.
                let is_named = |column: &str| origins(column).any(|origin| field_names::selects(origin, name));
                for (_, values) in self.0.iter().zip(&mut in_line).filter(|((_, column), _)| is_named(column)) {
                    values.push(String::from_utf8_lossy(value).into_owned());
                }
                if !name.is_ascii() {
                    shared.extend(entry.parsed().map(|(label, _)| label).find(|it| field_names::selects(it, name)));
                }
            });
        }
        // After `line_format`, only the label is left of a field. One of underscores alone could be that of any other.
        let parsed = |name: &str| {
            let is_own = |label: &str| !shared.contains(label) && label.bytes().any(|byte| byte.is_ascii_alphabetic());
            entry.parsed().find(|(label, _)| field_names::selects(label, name) && is_own(label))
        };
        // The time and the line take the names of their columns from labels, too.
        let displaced = |name: &str| origins(name).find(|origin| [TIMESTAMP, LINE].contains(origin)).and_then(label);
        let value = |((known, values), (_, name)): ((Option<String>, Vec<String>), &(String, String))| match known {
            Some(value) => value,
            None if values.is_empty() => {
                parsed(name).map(|(_, value)| value.to_owned()).or_else(|| displaced(name)).unwrap_or_default()
            }
            None => values.join(", "),
        };
        known.into_iter().zip(in_line).zip(&self.0).map(value).collect()
    }
}
