//! The answer of a log query: its lines in columns.
//!
//! Most answers have a few streams and a few sets of names, and values that are all different. So an entry
//! holds the numbers of its stream and of its names, and its values lie side by side with those of others:
//! neither making, sending nor reading an entry needs memory of its own.

mod codec;
mod join;

use std::sync::Arc;

use bytes::Bytes;
use skald_model::{Labels, Timestamp};

/// The names of an entry's labels beside those of its stream.
#[derive(Clone, Debug)]
pub(crate) struct LabelNames {
    /// Those of structured metadata in ascending order, then those that stages made, likewise.
    pub(crate) texts: Box<[Arc<str>]>,
    /// How many are of structured metadata.
    pub(crate) metadata: usize,
}

impl LabelNames {
    /// Bytes in memory, without the texts that others share.
    pub(crate) fn heap_bytes(&self) -> usize {
        size_of::<Self>() + size_of_val(&*self.texts)
    }
}

/// The entries of an answer in the query's direction.
#[derive(Clone, Debug, Default)]
pub struct LogEntries {
    pub(crate) rows: Vec<Row>,
    pub(crate) streams: Vec<Labels>,
    pub(crate) names: Vec<LabelNames>,
    pub(crate) lines: Bytes,
    pub(crate) values: String,
    /// Where each value ends, counted from where those of its entry begin.
    pub(crate) ends: Vec<u32>,
}

/// Where the parts of an entry lie.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Row {
    pub(crate) timestamp: i64,
    pub(crate) arrival: u64,
    /// Where its line begins.
    pub(crate) line: usize,
    /// Where its values begin: those of structured metadata, then parsed ones.
    pub(crate) values: usize,
    /// Where their ends begin.
    pub(crate) ends: usize,
    pub(crate) line_len: u32,
    pub(crate) values_len: u32,
    /// Number of the stream.
    pub(crate) stream: u32,
    /// Number of the names.
    pub(crate) names: u32,
}

impl LogEntries {
    /// How many entries.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// True when there is no entry.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// The entries in their order.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = LogEntry<'_>> {
        self.rows.iter().map(|row| LogEntry { entries: self, row })
    }

    /// About how much memory the entries take.
    pub fn bytes(&self) -> usize {
        self.lines.len() + self.values.len() + size_of_val(&*self.rows) + size_of_val(&*self.ends)
    }

    /// The entry at `index`, which must be less than their number.
    pub fn get(&self, index: usize) -> LogEntry<'_> {
        LogEntry { entries: self, row: &self.rows[index] }
    }

    /// Keeps the first `len` entries.
    pub fn truncate(&mut self, len: usize) {
        self.rows.truncate(len);
    }

    /// Keeps the entries for whose timestamps `keep` says yes; it is asked in their order. The others take no memory any
    /// more.
    pub fn retain(&mut self, mut keep: impl FnMut(Timestamp) -> bool) {
        self.rows.retain(|row| keep(Timestamp(row.timestamp)));
        // The bytes have only what is left.
        *self = Self::decode(&self.encode().into()).expect("these are entries");
    }
}

/// A line of an answer.
#[derive(Clone, Copy, Debug)]
pub struct LogEntry<'a> {
    entries: &'a LogEntries,
    row: &'a Row,
}

impl<'a> LogEntry<'a> {
    /// When.
    pub fn timestamp(self) -> Timestamp {
        Timestamp(self.row.timestamp)
    }

    /// Its place among lines of its stored stream with one timestamp, see [`skald_model::Rows::arrivals`].
    pub fn arrival(self) -> u64 {
        self.row.arrival
    }

    /// The line after all stages; normally UTF-8.
    pub fn line(self) -> &'a [u8] {
        &self.entries.lines[self.row.line..][..self.row.line_len as usize]
    }

    /// Labels of the stored stream that are still visible.
    pub fn stream(self) -> &'a Labels {
        &self.entries.streams[self.row.stream as usize]
    }

    /// Visible structured metadata, in the order of names.
    pub fn structured_metadata(self) -> Pairs<'a> {
        let LabelNames { texts, metadata } = self.names();
        self.pairs(&texts[..*metadata], 0)
    }

    /// Labels that stages made, errors among them, in the order of names. Values may be empty.
    pub fn parsed(self) -> Pairs<'a> {
        let LabelNames { texts, metadata } = self.names();
        self.pairs(&texts[*metadata..], *metadata)
    }

    /// Pairs with these names, whose values come behind `before` others.
    fn pairs(self, names: &'a [Arc<str>], before: usize) -> Pairs<'a> {
        let ends = self.ends();
        let start = if before == 0 { 0 } else { ends[before - 1] as usize };
        Pairs { names: names.iter(), ends: ends[before..].iter(), start, values: self.values() }
    }

    /// All of these, in the order of names.
    pub fn labels(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        merged(merged(self.stream().iter(), self.structured_metadata()), self.parsed())
    }

    /// True when `other` is an entry of the same answer with the same labels in the same categories.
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

/// Names and values of one category of an entry.
#[derive(Clone, Debug)]
pub struct Pairs<'a> {
    names: std::slice::Iter<'a, Arc<str>>,
    ends: std::slice::Iter<'a, u32>,
    /// Where the next value begins.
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

/// The pairs of two sets in the order of names; of a name that both have, that of `b`.
fn merged<'a>(
    a: impl Iterator<Item = (&'a str, &'a str)>,
    b: impl Iterator<Item = (&'a str, &'a str)>,
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let (mut a, mut b) = (a.peekable(), b.peekable());
    std::iter::from_fn(move || {
        if let Some((theirs, _)) = b.peek() {
            let theirs = *theirs;
            if let Some(mine) = a.next_if(|(name, _)| *name < theirs) {
                return Some(mine);
            }
            a.next_if(|(name, _)| *name == theirs);
            return b.next();
        }
        a.next()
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
        for (a, b, expect) in table {
            let (a, b) = (a.split_whitespace().map(|n| (n, "1")), b.split_whitespace().map(|n| (n, "2")));
            let got: Vec<String> = merged(a, b).map(|(name, value)| format!("{name}{value}")).collect();
            assert_eq!(got.join(" "), expect);
        }
    }
}
