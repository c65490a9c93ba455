//! The cells of an entry in a table.

use std::{borrow::Cow, collections::BTreeSet};

use skald_logql::{Field, field_names, label_names, line_fields};

use super::LogEntry;

impl<'a> LogEntry<'a> {
    /// The column of the entry's time. Its cell is empty, because each format writes times in its own way.
    pub const TIMESTAMP_COLUMN: &'static str = "timestamp";
    /// The column of the line itself.
    pub const LINE_COLUMN: &'static str = "line";

    /// Returns a value for each of the [field names](field_names) `columns`. A name that is no label is looked for in the
    /// line, so that the query needs no parser. The elements of an array are joined by commas.
    pub fn cells(self, columns: &[String]) -> impl Iterator<Item = Cow<'a, str>> {
        let mut in_line = None;
        columns.iter().enumerate().map(move |(at, name)| {
            let label = match name.as_str() {
                Self::TIMESTAMP_COLUMN => return Cow::default(),
                Self::LINE_COLUMN => return String::from_utf8_lossy(self.line()),
                name if name.is_ascii() => self.label(name),
                name => field_names::as_labels(name).iter().find_map(|name| self.label(name)),
            };
            let field = || in_line.get_or_insert_with(|| self.cells_in_line(columns))[at].take();
            // The time and the line take the names of their columns from labels, too.
            let displaced = || match label_names::original(name) {
                Some(own @ (Self::TIMESTAMP_COLUMN | Self::LINE_COLUMN)) => self.label(own).map(Cow::Borrowed),
                _ => None,
            };
            label.map(Cow::Borrowed).or_else(field).or_else(displaced).unwrap_or_default()
        })
    }

    #[inline]
    fn label(self, name: &str) -> Option<&'a str> {
        let is_named = |(other, _): &(&str, &str)| *other == name;
        let own = self.parsed().find(is_named).or_else(|| self.structured_metadata().find(is_named));
        own.map(|(_, value)| value).or_else(|| self.stream().get(name))
    }

    /// Returns whether a field needs another name as a column. A parser renames it likewise if a label has its name.
    fn is_taken(self, name: &str) -> bool {
        [Self::TIMESTAMP_COLUMN, Self::LINE_COLUMN].contains(&name) || self.shown_name(name) != name
    }

    fn cells_in_line(self, columns: &[String]) -> Vec<Option<Cow<'a, str>>> {
        let mut cells: Vec<Option<Cow<'a, str>>> = vec![None; columns.len()];
        // The labels that parsers make of the line's fields beyond ASCII.
        let mut shared = BTreeSet::new();
        line_fields(self.line(), &mut |Field { name, value, .. }| {
            let is_renamed = |column: &str| {
                label_names::original(column).is_some_and(|it| field_names::selects(it, name) && self.is_taken(it))
            };
            for (column, cell) in columns.iter().zip(&mut cells) {
                if field_names::selects(column, name) || is_renamed(column) {
                    let value = String::from_utf8_lossy(value);
                    match cell {
                        Some(cell) => cell.to_mut().extend([", ", &value]),
                        None => *cell = Some(value.into_owned().into()),
                    }
                }
            }
            if !name.is_ascii() {
                shared.extend(self.parsed().map(|(label, _)| label).find(|label| field_names::selects(label, name)));
            }
        });
        // After `line_format`, only the label is left of a field. One of underscores alone could be that of any other.
        let is_own = |label: &str| !shared.contains(label) && label.bytes().any(|byte| byte.is_ascii_alphabetic());
        for (column, cell) in columns.iter().zip(&mut cells).filter(|(name, cell)| cell.is_none() && !name.is_ascii()) {
            let parsed = self.parsed().find(|(label, _)| field_names::selects(label, column) && is_own(label));
            *cell = parsed.map(|(_, value)| value.into());
        }
        cells
    }
}
