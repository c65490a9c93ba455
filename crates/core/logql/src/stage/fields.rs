//! `| fields`: makes labels of the fields that plain search finds in a line. It never fails.

use super::{Needed, RowContext, line_fields};
use crate::{label_names, row::Names};

#[derive(Clone, Debug)]
pub(crate) struct Fields {
    needed: Needed,
}

impl Fields {
    pub(super) fn new(needed: Needed, names: &mut Names) -> Self {
        for label in needed.texts(names).unwrap_or_default() {
            label_names::origins(&label).for_each(|name| _ = names.id(name));
        }
        Self { needed }
    }

    /// Sets each label to the first value of its field that is not empty.
    pub(super) fn run(&self, row: &mut RowContext<'_>) {
        let RowContext { labels, names, view, .. } = row;
        line_fields(row.line.get(row.original), &mut |field| {
            if field.value.is_empty() {
                return;
            }
            // The fields that can give a needed label have their numbers, and all others would only fill the table.
            let name = match self.needed {
                Needed::All => names.key(field.name.as_bytes()),
                Needed::Some { .. } => names.find(field.name),
            };
            let name = name.map(|name| labels.parsed_name(view, names, name));
            if let Some(name) = name.filter(|&name| self.needed.contains(name) && !labels.has_parsed(name)) {
                labels.add_parsed(name, field.value);
            }
        });
    }
}
