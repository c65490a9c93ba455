//! `| regexp "(?P<name>…)"`: extracts named groups as labels. A line that does not match passes unchanged.

use super::{Needed, RowContext};
use crate::{
    line_regex::LineRegex,
    row::{NameId, Names},
};

#[derive(Clone, Debug)]
pub(crate) struct Regexp {
    regex: LineRegex,
    /// Index and label of each needed group.
    groups: Vec<(usize, NameId)>,
    needed: Needed,
}

impl Regexp {
    pub(super) fn compile(pattern: &str, names: &mut Names, needed: &Needed) -> Result<Self, String> {
        let regex = LineRegex::with_groups(pattern)?;
        let mut groups: Vec<(usize, NameId)> =
            regex.capture_names().enumerate().filter_map(|(i, name)| name.map(|name| (i, names.id(name)))).collect();
        if groups.is_empty() {
            return Err("at least one named capture must be supplied".to_owned());
        }
        groups.retain(|(_, name)| needed.may_come_from(*name, names));
        Ok(Self { regex, groups, needed: needed.clone() })
    }

    pub(super) fn run(&mut self, row: &mut RowContext<'_>) {
        if self.groups.is_empty() {
            return;
        }
        let line = self.regex.haystack(row.line.get(row.original));
        let Some(captures) = self.regex.captures(&line) else { return };
        for &(group, name) in &self.groups {
            let name = row.labels.parsed_name(row.base, row.names, name);
            if self.needed.contains(name) && !row.labels.has_parsed(name) {
                row.labels.add_parsed(name, &line[captures.range(group)]);
            }
        }
    }
}
