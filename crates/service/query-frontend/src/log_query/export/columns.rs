//! The columns that a user has chosen for a table.

use std::{borrow::Cow, collections::BTreeSet};

use skald_logql::field_names;
use skald_logql_engine::LogEntry;

use crate::{error::QueryError, request::TENANT};

/// Limit on the number of columns.
const COLUMNS_MAX: usize = 200;

/// The column of each line's time. It comes first, unless it is listed.
pub(super) const TIMESTAMP: &str = LogEntry::TIMESTAMP_COLUMN;

/// Names of labels, metadata or fields.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Columns {
    /// As they were requested.
    names: Vec<String>,
    /// The same as field names.
    fields: Vec<String>,
}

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
        let fields = names.iter().map(|name| field_names::of_key(name)).collect();
        Ok(Self { names: names.into_iter().map(str::to_owned).collect(), fields })
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.names.iter().map(String::as_str)
    }

    /// Returns the names to which queriers may reduce their entries, or none if these must stay whole.
    pub(super) fn for_queriers(&self) -> Vec<String> {
        // The frontend itself adds the label of the tenant, and renames any other of that name.
        if self.fields.iter().any(|name| name.contains(TENANT)) { Vec::new() } else { self.fields.clone() }
    }

    /// Returns the value of each column, which is empty for the timestamp.
    pub(super) fn values<'a>(&self, entry: LogEntry<'a>) -> impl Iterator<Item = Cow<'a, str>> {
        entry.cells(&self.fields)
    }
}

#[cfg(test)]
mod tests {
    use skald_model::Direction;

    use super::*;

    #[test]
    fn a_field_is_extracted_only_while_its_name_is_taken() {
        let rows = [("x", 1, "app=own zone=b line=7 timestamp=noon free=1", &[("zone", "a")][..])];
        let list = "app,app_extracted,zone,zone_extracted,line_extracted,timestamp_extracted,free_extracted";
        let columns = Columns::parse(list).unwrap();
        for parser in ["", "| logfmt"] {
            for (stages, expect) in [
                ("", ",x,own,a,b,7,noon,"),
                ("| drop zone", ",x,own,b,,7,noon,"),
                ("| drop app", ",own,,a,b,7,noon,"),
                ("| keep free", ",own,,b,,7,noon,"),
            ] {
                let query = format!("{{app=`x`}} {stages} {parser}");
                let entries = crate::tests::answer(&query, Direction::Forward, &rows);
                assert_eq!(Vec::from_iter(columns.values(entries.get(0))).join(","), expect, "{query}");
            }
        }
    }
}
