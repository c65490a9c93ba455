//! Incremental construction of metadata, by row or by range.

use std::{cmp::Reverse, ops::Range, sync::Arc};

use super::{COLUMNS_MAX, ENCODED_CELLS_MAX, EncodedKey, MetadataColumn, MetadataColumns, sparse::SparseBuilder};
use crate::{
    ColumnBuilder,
    lines::push_ends,
    varint::{self, Reader},
};

/// Builds metadata by row or by range. A key may first appear at any row.
///
/// The first [`COLUMNS_MAX`] keys get columns. Later keys are sparse until [`MetadataBuilder::complete`].
#[derive(Debug, Default)]
pub struct MetadataBuilder {
    /// A column is shorter than `rows` while the last rows lack its key. A column without values is left over from
    /// earlier rows and is unused.
    columns: Vec<(Arc<str>, ColumnBuilder)>,
    sparse: SparseBuilder,
    rows: usize,
}

impl MetadataBuilder {
    /// Sets a value in the current row. The last value for a key wins.
    pub fn push(&mut self, name: &str, value: &[u8]) {
        if value.is_empty() {
            return;
        }
        let rows = self.rows;
        let Some(column) = self.column(name, usize::MAX, || name.into()) else {
            return self.sparse.set(rows, name, value);
        };
        if column.ends.len() > rows {
            column.ends.pop();
            column.bytes.truncate(column.ends.last().copied().unwrap_or(0) as usize);
        }
        column.pad(rows);
        column.push(value);
    }

    /// Ends the row being built.
    #[inline]
    pub fn end_row(&mut self) {
        self.rows += 1;
        self.sparse.order();
    }

    /// Adds the rows `range` of `from`.
    pub fn append(&mut self, from: &MetadataColumns, range: Range<usize>) {
        let before = self.rows;
        for (hint, MetadataColumn { name, values }) in from.columns.iter().enumerate() {
            if values.is_blank(range.clone()) {
                continue;
            }
            match self.column(name, hint, || name.clone()) {
                Some(column) => {
                    column.pad(before);
                    column.append(values, range.clone());
                }
                None => self.sparse.push_column(before, name, values, range.clone()),
            }
        }
        if !from.sparse.is_empty() {
            for value in from.sparse.within(range.clone()) {
                let row = before + value.row as usize - range.start;
                match self.column(&value.name, usize::MAX, || value.name.clone()) {
                    Some(column) => {
                        column.pad(row);
                        column.push(from.sparse.text(value));
                    }
                    None => self.sparse.push(row, &value.name, from.sparse.text(value)),
                }
            }
        }
        self.sparse.order();
        self.rows += range.len();
    }

    /// Adds `rows` rows with the columns of an encoded batch.
    pub(crate) fn append_encoded(&mut self, rows: usize, columns: &mut [EncodedKey<'_>]) -> Option<()> {
        let before = self.rows;
        if columns.len() > COLUMNS_MAX {
            // Keys that most rows have should get the columns.
            columns.sort_by_key(|(_, _, values)| Reverse(values.len()));
        }
        for &(name, lens, values) in columns.iter().filter(|c| !c.2.is_empty()) {
            if let Some(column) = self.column(name, usize::MAX, || name.into()) {
                column.pad(before);
                push_ends(lens, rows, column.bytes.len() as u32, &mut column.ends)?;
                column.bytes.extend_from_slice(values);
                continue;
            }
            let (mut lens, mut rest) = (Reader::new(lens), values);
            for row in before..before + rows {
                let (value, behind) = rest.split_at_checked(lens.usize()?)?;
                rest = behind;
                if !value.is_empty() {
                    self.sparse.push(row, name, value);
                }
            }
        }
        self.sparse.order();
        self.rows += rows;
        Some(())
    }

    /// Returns the column of `name`, trying index `hint` first. `None` if its values are sparse.
    #[inline]
    fn column(&mut self, name: &str, hint: usize, shared: impl FnOnce() -> Arc<str>) -> Option<&mut ColumnBuilder> {
        let same = |(existing, _): &(Arc<str>, ColumnBuilder)| std::ptr::eq(&**existing, name) || **existing == *name;
        let at = match self.columns.get(hint) {
            Some(column) if same(column) => hint,
            _ => match self.columns.iter().position(same) {
                Some(at) => at,
                None => self.allocate_column(shared)?,
            },
        };
        Some(&mut self.columns[at].1)
    }

    /// Allocates a column for `name` if one is free. Once none is, no further key of these rows gets one, so a key
    /// never has both a column and sparse values.
    fn allocate_column(&mut self, name: impl FnOnce() -> Arc<str>) -> Option<usize> {
        if self.columns.len() < COLUMNS_MAX {
            self.columns.push((name(), ColumnBuilder::default()));
            return Some(self.columns.len() - 1);
        }
        let unused = self.columns.iter().position(|(_, values)| values.bytes.is_empty())?;
        self.columns[unused].0 = name();
        Some(unused)
    }

    /// True if columns for all sparse keys would take more than `cells` per row and per value.
    #[inline]
    pub fn is_wide(&self, cells: usize) -> bool {
        self.sparse.keys() * self.rows > cells * (self.rows + self.sparse.len())
    }

    /// True when some keys have no column.
    #[inline]
    pub fn has_sparse(&self) -> bool {
        self.sparse.len() > 0
    }

    /// [`MetadataBuilder::is_wide`] for encoded batches.
    #[inline]
    pub(crate) fn fills_batch(&self) -> bool {
        self.is_wide(ENCODED_CELLS_MAX)
    }

    /// True if any column, or all sparse values together, have at least `bytes` bytes.
    pub fn has_reached(&self, bytes: usize) -> bool {
        self.columns.iter().any(|(_, values)| values.bytes.len() >= bytes) || self.sparse.bytes() >= bytes
    }

    /// Gives every key a full-length column, sorted by key, and drops keys without values. This needs memory for keys
    /// times rows, so callers stop adding rows before they get too [wide](MetadataBuilder::is_wide).
    pub fn complete(&mut self) {
        self.densify();
        self.columns.retain(|(_, values)| !values.bytes.is_empty());
        self.columns.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        self.columns.iter_mut().for_each(|(_, values)| values.pad(self.rows));
    }

    /// The columns in their current state.
    pub fn columns(&self) -> &[(Arc<str>, ColumnBuilder)] {
        &self.columns
    }

    /// Key and value pairs of the last row, sorted by key.
    pub fn last_row(&self) -> Vec<(&str, &[u8])> {
        // A column that is not filled up to the last row has no value there.
        let columns = self.columns.iter().filter(|(_, values)| values.ends.len() == self.rows);
        let columns = columns.map(|(name, values)| {
            let start = values.ends.len().checked_sub(2).map_or(0, |before| values.ends[before] as usize);
            (&**name, &values.bytes[start..])
        });
        let mut pairs: Vec<_> = columns.chain(self.sparse.last_row(self.rows)).filter(|(_, v)| !v.is_empty()).collect();
        pairs.sort_unstable();
        pairs
    }

    /// Converts the sparse values to columns.
    pub(crate) fn densify(&mut self) {
        if self.sparse.len() > 0 {
            self.columns.extend(self.sparse.take().columns(self.rows));
        }
    }

    /// Appends the columns in batch format: their count, then the name, value lengths and values of each. Uses `lens`
    /// as scratch space and returns the total size of the values. Call [`MetadataBuilder::densify`] first.
    pub(crate) fn encode(&mut self, out: &mut Vec<u8>, lens: &mut Vec<u8>) -> usize {
        let rows = self.rows;
        self.columns.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        varint::put_u64(out, self.columns.iter().filter(|(_, values)| !values.bytes.is_empty()).count() as u64);
        let mut value_bytes = 0;
        for (name, values) in self.columns.iter_mut().filter(|(_, values)| !values.bytes.is_empty()) {
            values.pad(rows);
            varint::put_bytes(out, name.as_bytes());
            lens.clear();
            let mut start = 0;
            for &end in &values.ends {
                varint::put_u64(lens, u64::from(end - start));
                start = end;
            }
            varint::put_bytes(out, lens);
            varint::put_bytes(out, &values.bytes);
            value_bytes += values.bytes.len();
        }
        value_bytes
    }

    /// Upper bound on the output of [`MetadataBuilder::encode`], not counting the longer length prefixes of values
    /// above 127 bytes.
    pub(crate) fn encoded_bytes_max(&self) -> usize {
        let used = self.columns.iter().filter(|(_, values)| !values.bytes.is_empty());
        used.map(|(name, values)| 3 * varint::U64_BYTES_MAX + name.len() + values.bytes.len() + self.rows).sum()
    }

    /// Removes the rows but keeps the buffers of at most `keys` columns.
    pub fn clear(&mut self, keys: usize) {
        self.rows = 0;
        self.columns.truncate(keys.min(COLUMNS_MAX));
        self.columns.iter_mut().for_each(|(_, values)| values.clear());
        self.sparse.take();
    }

    /// Returns the metadata and resets the builder.
    pub fn take(&mut self) -> MetadataColumns {
        let rows = std::mem::take(&mut self.rows);
        let used = std::mem::take(&mut self.columns).into_iter().filter(|(_, values)| !values.bytes.is_empty());
        let columns = used.map(|(name, mut values)| {
            values.pad(rows);
            MetadataColumn { name, values: values.finish() }
        });
        let mut columns: Vec<MetadataColumn> = columns.collect();
        columns.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        MetadataColumns { columns, sparse: self.sparse.take() }
    }
}
