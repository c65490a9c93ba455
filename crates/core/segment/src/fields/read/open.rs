//! A page whose columns are loaded on demand, and the mapping from rows to positions in columns.
//!
//! A column has values only for rows whose shape has its key. The position of a row's value is therefore the number of
//! such rows before it. If all shapes have the key, that is the row number.

use bytes::Bytes;

use super::{
    page_head::{MALFORMED, PageHead},
    selection::Selection,
};
use crate::{
    error::Fault,
    fields::{
        CELLS_MAX,
        directory::PageFields,
        encoding::{Column, Payloads},
    },
    format::EXPANDED_BYTES_MAX,
};

/// The head and codes of a page, and the columns loaded so far.
pub(crate) struct OpenPage<'a> {
    pub(super) head: PageHead<'a>,
    pub(super) rows: usize,
    /// Bytes of all lines.
    pub(super) line_bytes: usize,
    /// The code of each row. Empty if all rows have the same code.
    codes: Vec<u16>,
    /// The number of rows with each code.
    pub(super) code_rows: Vec<usize>,
    /// The number of values in each column.
    pub(super) column_rows: Vec<usize>,
    payloads: Payloads,
    pub(super) columns: Vec<Option<Column>>,
}

/// The selected rows that have a value in a column.
pub(super) enum Cells {
    /// All selected rows. A value's position is its row number.
    All,
    /// Some of the rows, as (index in the selection, position in the column).
    Some(Vec<(u32, u32)>),
}

impl Cells {
    /// Calls `visit` with each cell's index in the selection and position in the column.
    #[inline(always)]
    pub(super) fn each(
        &self,
        selection: &Selection,
        mut visit: impl FnMut(usize, usize) -> Option<()>,
    ) -> Result<(), Fault> {
        match self {
            Self::All => selection.rows().iter().enumerate().try_for_each(|(index, &row)| visit(index, row as usize)),
            Self::Some(cells) => {
                cells.iter().try_for_each(|&(index, position)| visit(index as usize, position as usize))
            }
        }
        .ok_or(MALFORMED)
    }
}

impl<'a> OpenPage<'a> {
    /// Opens a page from the fetched `parts` of its chunk of `data_len` bytes. Each part comes with its offset.
    pub(crate) fn new(
        fields: PageFields<'a>,
        parts: Vec<(usize, Bytes)>,
        data_len: usize,
        rows: usize,
        line_bytes: u64,
    ) -> Result<Self, Fault> {
        let line_bytes = usize::try_from(line_bytes).ok().filter(|&len| len <= EXPANDED_BYTES_MAX).ok_or(MALFORMED)?;
        let head = PageHead::read(fields, data_len).ok_or(MALFORMED)?;
        let mut payloads = Payloads::new(parts);
        let codes = head.codes(rows, &mut payloads)?.unwrap_or_default();
        let mut code_rows = vec![0; head.shapes.len()];
        code_rows[head.only()] = rows - codes.len();
        for &code in &codes {
            *code_rows.get_mut(usize::from(code)).ok_or(MALFORMED)? += 1;
        }
        if code_rows[0] > 0 && head.slot_columns[0].is_empty() {
            return Err(MALFORMED);
        }
        let mut column_rows = vec![0; head.columns.len()];
        for (slot_columns, rows) in head.slot_columns.iter().zip(&code_rows) {
            slot_columns.iter().for_each(|&column| column_rows[column] += rows);
        }
        if column_rows.iter().sum::<usize>() > CELLS_MAX {
            return Err(Fault::Malformed("more fields than a page may have"));
        }
        let columns = head.columns.iter().map(|_| None).collect();
        Ok(Self { head, rows, line_bytes, codes, code_rows, column_rows, payloads, columns })
    }

    /// Opens a page from its whole chunk.
    pub(crate) fn whole(fields: PageFields<'a>, data: Bytes, rows: usize, line_bytes: u64) -> Result<Self, Fault> {
        let data_len = data.len();
        Self::new(fields, vec![(0, data)], data_len, rows, line_bytes)
    }

    #[inline(always)]
    pub(super) fn code(&self, row: u32) -> usize {
        self.codes.get(row as usize).map_or(self.head.only(), |&code| code.into())
    }

    /// Returns the distinct codes of the selected rows, in ascending order.
    pub(super) fn codes_of(&self, selection: &Selection) -> Vec<usize> {
        let all = 0..self.code_rows.len();
        if self.codes.is_empty() || selection.len() == self.rows {
            return all.filter(|&code| self.code_rows[code] > 0).collect();
        }
        let mut is_present = vec![false; all.len()];
        selection.rows().iter().for_each(|&row| is_present[self.code(row)] = true);
        all.filter(|&code| is_present[code]).collect()
    }

    /// Decodes a column if it is not loaded yet.
    pub(super) fn load(&mut self, column: usize) -> Result<(), Fault> {
        if self.columns[column].is_none() {
            let count = self.column_rows[column];
            self.columns[column] = Some(self.head.columns[column].load(&mut self.payloads, count, None)?);
        }
        Ok(())
    }

    /// Runs `read`, which may read only the rows of `selection`. The columns that every row has and that are not
    /// loaded yet are loaded for this call alone, and their numbers are decoded only around these rows.
    pub(super) fn with_few_rows<T>(
        &mut self,
        selection: &Selection,
        read: impl FnOnce(&mut Self) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let is_partial = |&column: &usize| self.columns[column].is_none() && self.is_dense(column);
        let partial: Vec<usize> = (0..self.columns.len()).filter(is_partial).collect();
        let loaded = partial.iter().try_for_each(|&column| {
            let values = self.head.columns[column].load(&mut self.payloads, self.rows, Some(selection.rows()))?;
            self.columns[column] = Some(values);
            Ok(())
        });
        let result = loaded.and_then(|()| read(self));
        partial.into_iter().for_each(|column| self.columns[column] = None);
        result
    }

    /// Returns a loaded column.
    pub(super) fn column(&self, column: usize) -> Result<&Column, Fault> {
        self.columns[column].as_ref().ok_or(MALFORMED)
    }

    /// Returns whether every row has a value in the column.
    pub(super) fn is_dense(&self, column: usize) -> bool {
        self.column_rows[column] == self.rows
    }

    /// Loads columns and returns their cells. `required` pairs each code from [`OpenPage::codes_of`] with the columns
    /// to read in its rows.
    pub(super) fn cells(
        &mut self,
        selection: &Selection,
        required: Vec<(usize, Vec<usize>)>,
    ) -> Result<Vec<(usize, Cells)>, Fault> {
        let mut users = vec![0; self.columns.len()];
        for &column in required.iter().flat_map(|(_, columns)| columns) {
            users[column] += 1;
            self.load(column)?;
        }
        let codes = required.len();
        let is_listed = |column: usize| users[column] > 0 && !(users[column] == codes && self.is_dense(column));
        let mut lists = vec![Vec::new(); users.len()];
        if (0..users.len()).any(is_listed) {
            let mut by_code = vec![Vec::new(); self.code_rows.len()];
            for (code, mut columns) in required {
                columns.retain(|&column| is_listed(column));
                by_code[code] = columns;
            }
            let mut cursor = Cursor::new(self, is_listed);
            for (&row, index) in selection.rows().iter().zip(0..) {
                for &column in &by_code[self.code(row)] {
                    cursor.seek(row);
                    lists[column].push((index, cursor.positions[column]));
                }
            }
        }
        let used = lists.into_iter().enumerate().filter(|(column, _)| users[*column] > 0);
        Ok(used
            .map(|(column, list)| (column, if is_listed(column) { Cells::Some(list) } else { Cells::All }))
            .collect())
    }
}

/// Tracks the positions of a row's values in some columns. Moves only forward.
pub(super) struct Cursor<'p> {
    page: &'p OpenPage<'p>,
    /// The tracked columns of each code. Empty if no column is tracked.
    followed: Vec<Vec<usize>>,
    row: u32,
    pub(super) positions: Vec<u32>,
}

impl<'p> Cursor<'p> {
    pub(super) fn new(page: &'p OpenPage<'p>, follows: impl Fn(usize) -> bool) -> Self {
        let mut followed = Vec::new();
        if (0..page.columns.len()).any(&follows) {
            let of_code = |columns: &Vec<usize>| columns.iter().copied().filter(|&column| follows(column)).collect();
            followed = page.head.slot_columns.iter().map(of_code).collect();
        }
        Self { page, followed, row: 0, positions: vec![0; page.columns.len()] }
    }

    /// Moves forward to `row`.
    #[inline(always)]
    pub(super) fn seek(&mut self, row: u32) {
        if self.followed.is_empty() {
            return;
        }
        while let Some(start) = (self.row..row).find(|&next| !self.followed[self.page.code(next)].is_empty()) {
            let code = self.page.code(start);
            self.row = (start + 1..row).find(|&next| self.page.code(next) != code).unwrap_or(row);
            self.followed[code].iter().for_each(|&column| self.positions[column] += self.row - start);
        }
        self.row = row;
    }
}
