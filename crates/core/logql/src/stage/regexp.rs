//! `| regexp "(?P<name>…)"`: extracts named groups as labels. A line that does not match passes unchanged.

mod backtrack;
pub mod program;

use std::ops::Range;

use self::backtrack::{Backtracker, GaveUp};
use super::{Needed, RowContext};
use crate::{
    line_regex::LineRegex,
    row::{NameId, Names, RowLabels, StreamView},
};

#[derive(Clone, Debug)]
pub(crate) struct Regexp {
    regex: LineRegex,
    backtracker: Option<Box<Backtracker>>,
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
        let backtracker = Backtracker::new(pattern, regex.capture_names().count()).map(Box::new);
        Ok(Self { regex, backtracker, groups, needed: needed.clone() })
    }

    pub(super) fn run(&mut self, row: &mut RowContext<'_>) {
        if self.groups.is_empty() {
            return;
        }
        let line = row.line.get(row.original);
        let found = self.backtracker.as_mut().map_or(Err(GaveUp), |backtracker| backtracker.find(line));
        match (found, &self.backtracker) {
            (Ok(false), _) => {}
            (Ok(true), Some(backtracker)) => {
                self.add(line, |group| backtracker.range(group), row.view, row.names, row.labels)
            }
            _ => {
                let line = self.regex.view(line);
                let Some(captures) = self.regex.captures(&line) else { return };
                self.add(&line, |group| captures.range(group), row.view, row.names, row.labels);
            }
        }
    }

    /// Adds the groups of a match in `line` as labels.
    fn add(
        &self,
        line: &[u8],
        range_of: impl Fn(usize) -> Range<usize>,
        view: &StreamView<'_>,
        names: &mut Names,
        labels: &mut RowLabels,
    ) {
        for &(group, name) in &self.groups {
            let name = labels.parsed_name(view, names, name);
            if self.needed.contains(name) && !labels.has_parsed(name) {
                labels.add_parsed(name, &line[range_of(group)]);
            }
        }
    }
}
