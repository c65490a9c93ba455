//! Metadata values of keys that few rows have, row by row.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use hashbrown::HashSet;

use crate::{ColumnBuilder, LineColumn};

/// A sparse value: its row, its key and its location in the buffer.
#[derive(Clone, Debug)]
pub struct SparseValue {
    /// The row.
    pub row: u32,
    start: u32,
    len: u32,
    /// The key.
    pub name: Arc<str>,
}

impl SparseValue {
    /// Bytes of the value.
    pub fn len(&self) -> usize {
        self.len as usize
    }

    /// Always false: empty values are not stored.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }
}

/// Non-empty values of any number of keys, sorted by row, then key. Takes almost no space when there are none.
#[derive(Clone, Debug, Default)]
pub struct SparseValues(Option<Arc<Inner>>);

#[derive(Debug)]
struct Inner {
    values: Vec<SparseValue>,
    bytes: Bytes,
}

impl SparseValues {
    pub(crate) const fn new() -> Self {
        Self(None)
    }

    #[inline]
    fn values(&self) -> &[SparseValue] {
        self.0.as_ref().map_or(&[], |inner| &inner.values)
    }

    /// True when there is no value.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// The values of the rows `range`.
    pub fn within(&self, range: Range<usize>) -> &[SparseValue] {
        let values = self.values();
        let before = |row: usize| values.partition_point(|value| (value.row as usize) < row);
        &values[before(range.start)..before(range.end)]
    }

    /// The bytes of one of these values.
    #[inline]
    pub fn text(&self, value: &SparseValue) -> &[u8] {
        self.0.as_ref().map_or(&[], |inner| &inner.bytes[value.start as usize..][..value.len as usize])
    }

    /// Bytes of the longest value.
    pub fn longest(&self) -> Option<usize> {
        self.values().iter().map(SparseValue::len).max()
    }

    pub(super) fn slice(&self, range: Range<usize>) -> Self {
        let Some(inner) = &self.0 else { return Self::new() };
        let first = range.start as u32;
        let values = self.within(range).iter();
        let values = values.map(|value| SparseValue { row: value.row - first, ..value.clone() }).collect();
        Self::of(values, inner.bytes.clone())
    }

    fn of(values: Vec<SparseValue>, bytes: Bytes) -> Self {
        Self((!values.is_empty()).then(|| Arc::new(Inner { values, bytes })))
    }

    pub(super) fn value_bytes(&self) -> usize {
        self.values().iter().map(SparseValue::len).sum()
    }

    pub(super) fn heap_bytes(&self) -> usize {
        size_of_val(self.values()) + self.value_bytes()
    }

    /// A column of `rows` rows for each key, in the order of keys.
    pub(super) fn columns(&self, rows: usize) -> Vec<(Arc<str>, ColumnBuilder)> {
        let mut by_key: Vec<&SparseValue> = self.values().iter().collect();
        // Stable: the values of a key stay in the order of rows.
        by_key.sort_by(|a, b| a.name.cmp(&b.name));
        let column = |of_key: &[&SparseValue]| {
            let mut column = ColumnBuilder::default();
            for value in of_key {
                column.pad(value.row as usize);
                column.push(self.text(value));
            }
            column.pad(rows);
            (of_key[0].name.clone(), column)
        };
        by_key.chunk_by(|a, b| a.name == b.name).map(column).collect()
    }
}

/// Builder of [`SparseValues`].
#[derive(Debug, Default)]
pub(super) struct SparseBuilder {
    values: Vec<SparseValue>,
    /// Length of the sorted prefix of `values`.
    ordered: usize,
    bytes: Vec<u8>,
    keys: HashSet<Arc<str>>,
}

impl SparseBuilder {
    pub(super) fn len(&self) -> usize {
        self.values.len()
    }

    /// Number of distinct keys.
    pub(super) fn keys(&self) -> usize {
        self.keys.len()
    }

    pub(super) fn has_key(&self, name: &str) -> bool {
        self.keys.contains(name)
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Pairs of the last of `rows` rows.
    pub(super) fn last_row(&self, rows: usize) -> impl Iterator<Item = (&str, &[u8])> {
        let last = self.values.iter().rev().take_while(move |value| value.row as usize + 1 == rows);
        last.map(|value| (&*value.name, &self.bytes[value.start as usize..][..value.len as usize]))
    }

    /// Adds a non-empty value. [`SparseBuilder::order`] sorts it later.
    pub(super) fn push(&mut self, row: usize, name: &str, value: &[u8]) {
        let name = self.keys.get_or_insert_with(name, |name| name.into()).clone();
        self.values.push(SparseValue {
            row: row as u32,
            start: self.bytes.len() as u32,
            len: value.len() as u32,
            name,
        });
        self.bytes.extend_from_slice(value);
    }

    /// Sets the last row's value for `name`, replacing any previous one.
    pub(super) fn set(&mut self, row: usize, name: &str, value: &[u8]) {
        let same = |existing: &SparseValue| existing.row as usize == row && *existing.name == *name;
        if let Some(at) = self.values[self.ordered..].iter().position(same) {
            self.values.remove(self.ordered + at);
        }
        self.push(row, name, value);
    }

    /// Adds the rows `range` of a column, the first of them as row `row`.
    pub(super) fn push_column(&mut self, row: usize, name: &str, column: &LineColumn, range: Range<usize>) {
        for i in range.clone() {
            let value = column.get(i);
            if !value.is_empty() {
                self.push(row + i - range.start, name, value);
            }
        }
    }

    /// Sorts the values added since the last call. They all belong to later rows than the sorted ones.
    #[inline]
    pub(super) fn order(&mut self) {
        if self.ordered < self.values.len() {
            self.values[self.ordered..].sort_unstable_by(|a, b| (a.row, &a.name).cmp(&(b.row, &b.name)));
            self.ordered = self.values.len();
        }
    }

    /// Returns the values and resets the builder.
    pub(super) fn take(&mut self) -> SparseValues {
        if self.values.is_empty() {
            return SparseValues::new();
        }
        let Self { values, bytes, .. } = std::mem::take(self);
        SparseValues::of(values, bytes.into())
    }
}
