//! Merging of results that cover the same time range, such as those of several tenants.

use std::cmp::Reverse;

use skald_model::{Direction, Labels};

use super::{LogEntries, Row};

impl LogEntries {
    /// Replaces the labels of every stream.
    pub fn relabel(&mut self, change: impl Fn(&Labels) -> Labels) {
        self.streams.iter_mut().for_each(|labels| *labels = change(labels));
    }

    /// Renames a structured metadata key or a parsed label. `to` must sort in the same position as `from`.
    pub fn rename(&mut self, from: &str, to: &str) {
        let names = self.names.iter_mut().flat_map(|names| names.texts.iter_mut());
        names.filter(|name| ***name == *from).for_each(|name| *name = to.into());
    }

    /// Merges `parts` by timestamp in `direction`. Entries with equal timestamps keep the order of their parts.
    pub fn interleave(parts: Vec<Self>, direction: Direction) -> Self {
        let (mut all, mut lines) =
            (Self::default(), Vec::with_capacity(parts.iter().map(|part| part.lines.len()).sum()));
        for part in parts {
            let moved = |row: &Row| Row {
                line: row.line + lines.len(),
                values: row.values + all.values.len(),
                ends: row.ends + all.ends.len(),
                stream: row.stream + all.streams.len() as u32,
                names: row.names + all.names.len() as u32,
                ..*row
            };
            all.rows.extend(part.rows.iter().map(moved));
            lines.extend_from_slice(&part.lines);
            all.values.push_str(&part.values);
            all.ends.extend(part.ends);
            all.streams.extend(part.streams);
            all.names.extend(part.names);
        }
        all.lines = lines.into();
        match direction {
            Direction::Forward => all.rows.sort_by_key(|row| row.timestamp),
            Direction::Backward => all.rows.sort_by_key(|row| Reverse(row.timestamp)),
        }
        all
    }
}
