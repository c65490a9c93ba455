//! Groups that differ only in keyed values, and so share one example.
//!
//! `sum by (path)` needs a group for each path, but the stages treat all paths alike. So they run on one line, and each
//! group carries its path beside it.

use std::ops::Range;

use skald_model::{GroupedRows, KeyedValues, coverage::Mark, escapes};

use super::{
    Selection,
    partition::{Groups, Partition},
};

/// A partition that is being split by keyed values.
pub(crate) struct KeyedPartition {
    partition: Partition,
    /// The partition before the first such split.
    unkeyed: Option<Partition>,
    pub(super) keys: usize,
}

impl KeyedPartition {
    /// `partition` must be complete, apart from the query's `keys` keyed labels.
    pub(crate) fn new(partition: Partition, keys: usize) -> Self {
        Self { partition, unkeyed: None, keys }
    }

    /// Returns the partition, for a split by keyed values.
    pub(crate) fn by_keys(&mut self) -> &mut Partition {
        Mark::KeyedGroups.hit();
        self.unkeyed.get_or_insert_with(|| self.partition.clone());
        &mut self.partition
    }

    pub(crate) fn finish(self, selection: &Selection) -> KeyedGroups {
        let groups = self.partition.finish();
        let unkeyed = self.unkeyed.map(|unkeyed| unkeyed.of_rows(&groups.firsts));
        let keyed_firsts = if unkeyed.is_some() { &groups.firsts[..] } else { &[] };
        let values = GroupValues {
            keys: self.keys,
            spans: vec![0..0; keyed_firsts.len() * self.keys],
            text: Vec::new(),
            odd: vec![Vec::new(); self.keys],
        };
        KeyedGroups { firsts: selection.gather(keyed_firsts), values, groups, unkeyed }
    }
}

/// The final groups, while their keyed values are collected.
pub(crate) struct KeyedGroups {
    /// The first row of each group. Empty if no keyed value has split the rows.
    pub(crate) firsts: Selection,
    pub(crate) values: GroupValues,
    groups: Groups,
    /// The partition of the groups by all other values.
    unkeyed: Option<Partition>,
}

/// The keyed values of groups.
pub(crate) struct GroupValues {
    keys: usize,
    spans: Vec<Range<u32>>,
    text: Vec<u8>,
    /// For each key, the groups whose value a parser may change or omit, with its place in `text`.
    odd: Vec<Vec<(usize, Range<usize>)>>,
}

impl GroupValues {
    /// Sets the stored value that a group has for a keyed label.
    #[inline]
    pub(crate) fn set(&mut self, group: usize, key: usize, value: &[u8]) {
        let start = self.text.len();
        self.text.extend_from_slice(value);
        self.end_value(group, key, start, KeyedValues::is_plain(value));
    }

    /// Like [`GroupValues::set`], for a label that is the value with its escapes resolved.
    #[inline]
    pub(super) fn set_escaped(&mut self, group: usize, key: usize, value: &[u8]) {
        let start = self.text.len();
        if !value.contains(&b'\\') {
            self.text.extend_from_slice(value);
            return self.end_value(group, key, start, KeyedValues::is_label(value));
        }
        if escapes::unescape(value, &mut self.text).is_ok() && KeyedValues::is_label(&self.text[start..]) {
            return self.end_value(group, key, start, true);
        }
        self.text.truncate(start);
        self.set(group, key, value);
    }

    /// Gives a group the text from `start` on.
    #[inline]
    fn end_value(&mut self, group: usize, key: usize, start: usize, is_label: bool) {
        match u32::try_from(self.text.len()) {
            Ok(end) if is_label => self.spans[group * self.keys + key] = start as u32..end,
            _ => self.odd[key].push((group, start..self.text.len())),
        }
    }
}

impl KeyedGroups {
    /// Moves the groups of the selected rows to `rows`. Returns the index in the selection of each example.
    pub(crate) fn into_rows(self, selection: &Selection, rows: &mut GroupedRows) -> Vec<u32> {
        let Groups { of_rows, firsts, sizes } = self.groups;
        (rows.groups, rows.sizes, rows.timestamps) = (of_rows, sizes, selection.timestamps().to_vec());
        let Some(mut by_example) = self.unkeyed else { return firsts };

        // Only the stages know the label that an odd value gives, so each such value gets an example.
        let GroupValues { keys, spans, text, odd } = self.values;
        for of_key in odd {
            by_example.split(of_key.into_iter().map(|(group, span)| (group, &text[span])));
        }
        let examples = by_example.finish();
        rows.keyed = Some(KeyedValues { examples: examples.of_rows, keys, spans, text });
        examples.firsts.iter().map(|&group| firsts[group as usize]).collect()
    }
}
