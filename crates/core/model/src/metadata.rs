//! Structured metadata: one column for each key, a value or nothing for each row.
//!
//! There can be as many keys as rows (using a request id as a name is a common mistake), and a column per key would
//! need memory for keys times rows. So only some keys get columns. Values of the others are stored row by row
//! ([`SparseValues`]), and memory is proportional to the number of values.

mod builder;
mod collector;
mod sparse;

use std::{ops::Range, sync::Arc};

use hashbrown::HashSet;

use crate::LineColumn;

pub use builder::MetadataBuilder;
pub use collector::MetadataCollector;
pub use sparse::{SparseValue, SparseValues};

/// Number of keys that get a column however few rows have them. Most services have fewer attributes.
const COLUMNS_MAX: usize = 64;

/// Cells (keys times rows) that an encoded batch may use per row and per value. An encoded column takes at least a byte
/// per row, so rows with more keys are split across batches.
pub(crate) const ENCODED_CELLS_MAX: usize = 16;

/// A metadata key of a batch: its name, value lengths and values.
pub(crate) type EncodedKey<'a> = (&'a str, &'a [u8], &'a [u8]);

/// The values of one metadata key. An empty value means that the row does not have the key.
#[derive(Clone, Debug)]
pub struct MetadataColumn {
    /// The key, a valid label name.
    pub name: Arc<str>,
    /// One value per row.
    pub values: LineColumn,
}

impl MetadataColumn {
    /// The value of row `i`, or `None` if the row lacks the key.
    #[inline]
    pub fn get(&self, i: usize) -> Option<&[u8]> {
        let value = self.values.get(i);
        (!value.is_empty()).then_some(value)
    }
}

/// All metadata of a batch of rows. A key has a column or sparse values, never both.
#[derive(Clone, Debug, Default)]
pub struct MetadataColumns {
    /// Sorted by key, each as long as the batch.
    columns: Vec<MetadataColumn>,
    sparse: SparseValues,
}

impl MetadataColumns {
    /// No metadata.
    pub const fn new() -> Self {
        Self { columns: Vec::new(), sparse: SparseValues::new() }
    }

    /// The keys with columns, in their order.
    pub fn columns(&self) -> &[MetadataColumn] {
        &self.columns
    }

    /// The values of all other keys.
    pub fn sparse(&self) -> &SparseValues {
        &self.sparse
    }

    /// The column of `name`, if it has one.
    pub fn column(&self, name: &str) -> Option<&MetadataColumn> {
        self.columns.iter().find(|c| &*c.name == name)
    }

    /// Whether rows of `range` may have the key `name`. False means that none has it.
    pub fn may_have(&self, name: &str, range: Range<usize>) -> bool {
        self.column(name).is_some() || self.sparse.within(range).iter().any(|value| *value.name == *name)
    }

    /// The value of `name` in row `i`; empty if the row lacks the key.
    pub fn value(&self, name: &str, i: usize) -> &[u8] {
        match self.column(name) {
            Some(column) => column.values.get(i),
            None => {
                let value = self.sparse.within(i..i + 1).iter().find(|value| *value.name == *name);
                value.map_or(&[][..], |value| self.sparse.text(value))
            }
        }
    }

    /// Key and value pairs of row `i`, sorted by key.
    pub fn row(&self, i: usize) -> impl Iterator<Item = (&str, &[u8])> {
        let sparse = if self.sparse.is_empty() { &[][..] } else { self.sparse.within(i..i + 1) };
        RowPairs { row: i, columns: &self.columns, sparse, values: &self.sparse }
    }

    /// True when no row has metadata keys.
    pub fn is_empty(&self) -> bool {
        self.columns.is_empty() && self.sparse.is_empty()
    }

    /// The rows `range`; columns share their buffers.
    pub fn slice(&self, range: Range<usize>) -> Self {
        let cut = |c: &MetadataColumn| MetadataColumn { name: c.name.clone(), values: c.values.slice(range.clone()) };
        let columns = self.columns.iter().filter(|c| !c.values.is_blank(range.clone())).map(cut).collect();
        Self { columns, sparse: self.sparse.slice(range.clone()) }
    }

    /// Bytes of all values.
    pub fn value_bytes(&self) -> usize {
        self.columns.iter().map(|c| c.values.buffer().len()).sum::<usize>() + self.sparse.value_bytes()
    }

    /// Approximate memory use in bytes.
    pub fn heap_bytes(&self) -> usize {
        self.columns.iter().map(|c| size_of::<MetadataColumn>() + c.values.heap_bytes()).sum::<usize>()
            + self.sparse.heap_bytes()
    }

    /// Returns how many rows of `range` may be encoded together: all if the number of keys is in proportion to rows and
    /// values, and at least the first.
    pub fn encodable(&self, range: Range<usize>) -> usize {
        let mut keys: HashSet<&str> = HashSet::new();
        let rows_max = |keys: usize, values: usize| match keys.checked_sub(ENCODED_CELLS_MAX) {
            None | Some(0) => usize::MAX,
            Some(excess) => values * ENCODED_CELLS_MAX / excess,
        };
        let (start, mut fitting) = (range.start, usize::MAX);
        for (values, value) in self.sparse.within(range.clone()).iter().enumerate() {
            let before = value.row as usize - start;
            if before >= fitting {
                break;
            }
            keys.insert(&value.name);
            fitting = rows_max(keys.len(), values + 1).max(before);
        }
        range.len().min(fitting.max(1))
    }

    /// Returns a column for every key, building those of sparse keys. Callers bound the size with
    /// [`MetadataColumns::encodable`].
    pub(crate) fn whole_columns(&self, rows: usize) -> Vec<MetadataColumn> {
        let sparse = self.sparse.columns(rows).into_iter();
        let sparse = sparse.map(|(name, values)| MetadataColumn { name, values: values.finish() });
        self.columns.iter().cloned().chain(sparse).collect()
    }
}

/// Iterator that merges the column values and sparse values of one row.
struct RowPairs<'a> {
    row: usize,
    columns: &'a [MetadataColumn],
    sparse: &'a [SparseValue],
    values: &'a SparseValues,
}

impl<'a> Iterator for RowPairs<'a> {
    type Item = (&'a str, &'a [u8]);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        while let Some((column, rest)) = self.columns.split_first() {
            if let Some(value) = column.get(self.row) {
                if self.sparse.first().is_some_and(|sparse| sparse.name < column.name) {
                    break;
                }
                self.columns = rest;
                return Some((&*column.name, value));
            }
            self.columns = rest;
        }
        let (value, rest) = self.sparse.split_first()?;
        self.sparse = rest;
        Some((&*value.name, self.values.text(value)))
    }
}

#[cfg(test)]
mod tests;
