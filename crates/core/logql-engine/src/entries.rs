//! The result of a log query, stored in columns.
//!
//! Most results have few streams and few sets of label names, but mostly distinct values. An entry therefore stores
//! indexes of its stream and its name set, and all values share one buffer. Building, sending and reading an entry need
//! no allocation of their own.

mod cells;
mod codec;
mod join;

use std::{borrow::Cow, sync::Arc};

use bytes::Bytes;
use skald_logql::{
    label_names,
    stage::line_fields::{FieldParser, line_fields},
};
use skald_model::{Labels, Timestamp};

/// The names of an entry's labels, excluding its stream labels.
#[derive(Clone, Debug)]
pub(crate) struct LabelNames {
    /// Sorted names of structured metadata, followed by sorted names of parsed labels.
    pub(crate) texts: Box<[Arc<str>]>,
    /// Number of structured metadata names.
    pub(crate) metadata: usize,
}

impl LabelNames {
    /// Returns the size in memory, excluding the shared strings.
    pub(crate) fn heap_bytes(&self) -> usize {
        size_of::<Self>() + size_of_val(&*self.texts)
    }
}

/// The entries of a log query's result, in the query's direction.
#[derive(Clone, Debug, Default)]
pub struct LogEntries {
    pub(crate) rows: Vec<Row>,
    pub(crate) streams: Vec<Labels>,
    pub(crate) names: Vec<LabelNames>,
    pub(crate) lines: Bytes,
    pub(crate) values: String,
    /// End offset of each value, relative to the first value of its entry.
    pub(crate) ends: Vec<u32>,
}

/// An entry, as offsets into the columns.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Row {
    pub(crate) timestamp: i64,
    pub(crate) arrival: u64,
    /// Offset of the line.
    pub(crate) line: usize,
    /// Offset of the values: structured metadata first, then parsed labels.
    pub(crate) values: usize,
    /// Index of the first end offset.
    pub(crate) ends: usize,
    pub(crate) line_len: u32,
    pub(crate) values_len: u32,
    /// Index of the stream.
    pub(crate) stream: u32,
    /// Index of the name set.
    pub(crate) names: u32,
}

impl LogEntries {
    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Returns whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Iterates over the entries in order.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = LogEntry<'_>> {
        self.rows.iter().map(|row| LogEntry { entries: self, row })
    }

    /// Returns the approximate size in memory.
    pub fn bytes(&self) -> usize {
        self.lines.len() + self.values.len() + size_of_val(&*self.rows) + size_of_val(&*self.ends)
    }

    /// Returns the entry at `index`, which must be in bounds.
    pub fn get(&self, index: usize) -> LogEntry<'_> {
        LogEntry { entries: self, row: &self.rows[index] }
    }

    /// Keeps the first `len` entries.
    pub fn truncate(&mut self, len: usize) {
        self.rows.truncate(len);
    }

    /// Reverses the order of the entries.
    pub fn reverse(&mut self) {
        self.rows.reverse();
    }

    /// Sorts the entries. Those with equal keys keep their order.
    pub fn sort_by_key<K: Ord>(&mut self, key: impl Fn(LogEntry<'_>) -> K) {
        let mut rows = std::mem::take(&mut self.rows);
        rows.sort_by_cached_key(|row| key(LogEntry { entries: self, row }));
        self.rows = rows;
    }

    /// Keeps the entries whose timestamp satisfies `keep`, which is called in order. Frees the memory of the others.
    pub fn retain(&mut self, mut keep: impl FnMut(Timestamp) -> bool) {
        self.rows.retain(|row| keep(Timestamp(row.timestamp)));
        // The encoding contains only the remaining entries, so a round trip compacts the buffers.
        *self = Self::decode(&self.encode().into()).expect("encoded entries always decode");
    }
}

/// An entry of a log query's result.
#[derive(Clone, Copy, Debug)]
pub struct LogEntry<'a> {
    entries: &'a LogEntries,
    row: &'a Row,
}

impl<'a> LogEntry<'a> {
    /// Returns the timestamp.
    pub fn timestamp(self) -> Timestamp {
        Timestamp(self.row.timestamp)
    }

    /// Returns the order among lines with the same stored stream and timestamp. See [`skald_model::Rows::arrivals`].
    pub fn arrival(self) -> u64 {
        self.row.arrival
    }

    /// Returns the line after all stages. It is usually, but not always, UTF-8.
    pub fn line(self) -> &'a [u8] {
        &self.entries.lines[self.row.line..][..self.row.line_len as usize]
    }

    /// Returns the stream labels that are still visible.
    pub fn stream(self) -> &'a Labels {
        &self.entries.streams[self.row.stream as usize]
    }

    /// Returns the visible structured metadata, sorted by name.
    pub fn structured_metadata(self) -> Pairs<'a> {
        let LabelNames { texts, metadata } = self.names();
        self.pairs(&texts[..*metadata], 0)
    }

    /// Returns the labels set by stages, including error labels, sorted by name. Values may be empty.
    pub fn parsed(self) -> Pairs<'a> {
        let LabelNames { texts, metadata } = self.names();
        self.pairs(&texts[*metadata..], *metadata)
    }

    /// Pairs `names` with the entry's values, skipping the first `before` values.
    fn pairs(self, names: &'a [Arc<str>], before: usize) -> Pairs<'a> {
        let ends = self.ends();
        let start = if before == 0 { 0 } else { ends[before - 1] as usize };
        Pairs { names: names.iter(), ends: ends[before..].iter(), start, values: self.values() }
    }

    /// Returns the name under which a parser would show the field `name` of its line.
    pub fn shown_name(self, name: &str) -> Cow<'_, str> {
        let is_taken = self.stream().get(name).is_some() || self.structured_metadata().any(|(key, _)| key == name);
        label_names::renamed_if(is_taken, name)
    }

    /// Returns the name, the value and the [stage](FieldParser::STAGES) of the first fields in its line that are no
    /// labels yet, and of the elements of arrays, since a label has only the first.
    pub fn fields(self) -> Vec<[String; 3]> {
        /// Lines have more only by accident, and the name of a nested field repeats the keys above it.
        const FIELDS_MAX: usize = 500;
        const NAME_BYTES_MAX: usize = 1024;
        let mut fields = Vec::new();
        line_fields(self.line(), &mut |field| {
            if fields.len() == FIELDS_MAX || field.name.len() > NAME_BYTES_MAX {
                return;
            }
            let name = self.shown_name(field.name);
            if field.is_element || self.parsed().all(|(parsed, _)| parsed != name) {
                let parser = if name.is_ascii() { field.exact_parser() } else { None };
                let stage = FieldParser::STAGES[FieldParser::stage_of(parser)];
                fields.push([name.into_owned(), String::from_utf8_lossy(field.value).into_owned(), stage.to_owned()]);
            }
        });
        fields
    }

    /// Returns the labels of all three categories, sorted by name.
    pub fn labels(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        merged(merged(self.stream().iter(), self.structured_metadata()), self.parsed())
    }

    /// Returns whether `other` belongs to the same result and has the same labels in the same categories.
    pub fn same_labels(self, other: Self) -> bool {
        std::ptr::eq(self.entries, other.entries)
            && (self.row.stream, self.row.names) == (other.row.stream, other.row.names)
            && self.values() == other.values()
            && self.ends() == other.ends()
    }

    fn names(self) -> &'a LabelNames {
        &self.entries.names[self.row.names as usize]
    }

    fn ends(self) -> &'a [u32] {
        &self.entries.ends[self.row.ends..][..self.names().texts.len()]
    }

    fn values(self) -> &'a str {
        &self.entries.values[self.row.values..][..self.row.values_len as usize]
    }
}

/// Iterator over the names and values of one category of an entry's labels.
#[derive(Clone, Debug)]
pub struct Pairs<'a> {
    names: std::slice::Iter<'a, Arc<str>>,
    ends: std::slice::Iter<'a, u32>,
    /// Offset of the next value.
    start: usize,
    values: &'a str,
}

impl<'a> Iterator for Pairs<'a> {
    type Item = (&'a str, &'a str);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        let (name, end) = (self.names.next()?, *self.ends.next()? as usize);
        let value = &self.values[self.start..end];
        self.start = end;
        Some((name, value))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.names.size_hint()
    }
}

impl ExactSizeIterator for Pairs<'_> {}

/// Merges two iterators sorted by name. If both have a name, the pair from `right` wins.
fn merged<'a>(
    left: impl Iterator<Item = (&'a str, &'a str)>,
    right: impl Iterator<Item = (&'a str, &'a str)>,
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let (mut left, mut right) = (left.peekable(), right.peekable());
    std::iter::from_fn(move || {
        if let Some((right_name, _)) = right.peek() {
            let right_name = *right_name;
            if let Some(pair) = left.next_if(|(name, _)| *name < right_name) {
                return Some(pair);
            }
            left.next_if(|(name, _)| *name == right_name);
            return right.next();
        }
        left.next()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merging_keeps_the_order_and_the_second_value() {
        let table: [(&str, &str, &str); 5] = [
            ("", "", ""),
            ("a b", "", "a1 b1"),
            ("", "a b", "a2 b2"),
            ("b d", "a b c e", "a2 b2 c2 d1 e2"),
            ("a z", "b", "a1 b2 z1"),
        ];
        for (left, right, expect) in table {
            let (left, right) = (left.split_whitespace().map(|n| (n, "1")), right.split_whitespace().map(|n| (n, "2")));
            let got: Vec<String> = merged(left, right).map(|(name, value)| format!("{name}{value}")).collect();
            assert_eq!(got.join(" "), expect);
        }
    }
}
