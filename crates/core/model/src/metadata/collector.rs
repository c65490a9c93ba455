//! Construction of metadata from whole columns, as decoders produce them.

use super::{COLUMNS_MAX, MetadataColumn, MetadataColumns, sparse::SparseBuilder};

/// Beyond [`COLUMNS_MAX`], a key keeps its column if at least one in this many rows has it. One sparse value takes as
/// much memory as that many column entries.
const ROWS_PER_VALUE_MAX: usize = 8;

/// Collects whole columns. Columns of rare keys become sparse at once, so memory is proportional to the values however
/// many columns were stored.
#[derive(Debug, Default)]
pub struct MetadataCollector {
    columns: Vec<MetadataColumn>,
    sparse: SparseBuilder,
    /// The rows of the first column.
    rows: usize,
    contradictory: bool,
}

impl MetadataCollector {
    /// Adds a column.
    pub fn push(&mut self, column: MetadataColumn) {
        let rows = column.values.len();
        if self.columns.is_empty() {
            self.rows = rows;
        }
        self.contradictory |= rows != self.rows;
        if self.columns.len() < COLUMNS_MAX || is_common(&column) {
            self.columns.push(column);
        } else {
            self.contradictory |= self.sparse.has_key(&column.name);
            self.sparse.push_column(0, &column.name, &column.values, 0..rows);
        }
    }

    /// The metadata of `rows` rows; `None` when a key came twice or a column has another length.
    pub fn finish(mut self, rows: usize) -> Option<MetadataColumns> {
        self.columns.sort_by(|a, b| a.name.cmp(&b.name));
        let distinct = self.columns.windows(2).all(|w| w[0].name != w[1].name)
            && (self.sparse.len() == 0 || !self.columns.iter().any(|c| self.sparse.has_key(&c.name)));
        let whole = !self.contradictory && (self.columns.is_empty() || self.rows == rows);
        self.sparse.order();
        (distinct && whole).then(|| MetadataColumns { columns: self.columns, sparse: self.sparse.take() })
    }
}

/// True when enough rows have the key.
fn is_common(column: &MetadataColumn) -> bool {
    let rows = column.values.len();
    let values = (0..rows).filter(|&i| column.get(i).is_some()).take(rows.div_ceil(ROWS_PER_VALUE_MAX)).count();
    values * ROWS_PER_VALUE_MAX >= rows
}
