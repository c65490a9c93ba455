//! Finds the values of the selected rows in a column that only some rows have.
//!
//! A column has a *cell* only in the rows whose shape has its key. So the position of a row's value is its rank: the number of
//! such rows before it. If all rows have the key, that is the row number.
//!
//! ```text
//! row       0  1  2  3
//! code      1  2  1  1    only the shape of code 1 has the key
//! position  0  -  1  2
//! ```

use std::{cell::OnceCell, rc::Rc};

use skald_model::coverage::Mark;

use super::{
    codes::RowCodes,
    open::{OpenPage, Values},
    selection::Selection,
};
use crate::{
    columns::{encoding::LoadedColumn, page_head::MALFORMED},
    error::Fault,
    plan::{Codes, ColumnRead, Holders, Place},
};

/// If at most one in this many rows is selected, the cells between them are only counted.
const SPARSE_ROWS: usize = 32;
/// If at most one in this many rows has a cell, these rows are listed instead of passing all rows.
const RARE_CELLS: usize = 16;
/// The index of a row that is not selected.
const NOT_SELECTED: u32 = u32::MAX;

/// The cells of the selected rows in one column.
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

    /// Returns the value of each cell, if the column has plain decimals that need no printing and parsing.
    pub(super) fn floats(&self, values: &Values<'_>, selection: &Selection) -> Result<Option<Vec<f64>>, Fault> {
        let LoadedColumn::Numbers { fraction, numbers } = &values.stored else { return Ok(None) };
        // If the digits and the power of ten are exact as floats, their quotient is rounded as a parser would round it.
        let are_exact = numbers.iter().fold(0, |bits, number| bits | number) < 1 << f64::MANTISSA_DIGITS;
        if !are_exact || !matches!(values.affixes(), ([], [])) {
            return Ok(None);
        }
        let scale = 10u64.pow((*fraction).into()) as f64;
        let mut floats = Vec::with_capacity(selection.len());
        self.each(selection, |_, position| {
            numbers.get(position).map(|&digits| floats.push(digits as i64 as f64 / scale))
        })?;
        Ok(Some(floats))
    }
}

/// Finds the cells of one selection.
pub(super) struct CellFinder<'s> {
    pub(super) selection: &'s Selection,
    /// By code, whether its rows are left out because they are read whole. Empty if none is.
    pub(super) skipped: &'s [bool],
    /// By code, whether a selected row has it.
    selected: OnceCell<Vec<bool>>,
    /// By row, its index in the selection.
    indexes: OnceCell<Vec<u32>>,
}

impl<'s> CellFinder<'s> {
    pub(super) fn new(selection: &'s Selection) -> Self {
        Self::skipping(selection, &[])
    }

    pub(super) fn skipping(selection: &'s Selection, skipped: &'s [bool]) -> Self {
        Self { selection, skipped, selected: OnceCell::new(), indexes: OnceCell::new() }
    }

    /// Returns for each code whether a selected row has it.
    pub(super) fn selected(&self, codes: &RowCodes) -> &[bool] {
        self.selected.get_or_init(|| codes.selected(self.selection))
    }

    /// Returns whether a selected row has `code`, and is not skipped.
    pub(super) fn reads(&self, codes: &RowCodes, code: usize) -> bool {
        self.selected(codes)[code] && self.skipped.get(code) != Some(&true)
    }

    /// Loads a column and finds its cells. Returns `None`, and loads nothing, if no selected row reads it.
    pub(super) fn read<'a>(
        &self,
        page: &mut OpenPage<'a>,
        read: &ColumnRead,
    ) -> Result<Option<(Rc<Values<'a>>, Cells)>, Fault> {
        let cells = match read.column.place() {
            Place::Listed(listed) => self.of_member(page, &read.codes, &listed.1)?,
            Place::Described { number, .. } => self.find(page, &read.codes, |page| {
                read.codes.listed().map(|readers| page.holders(*number, readers.into())).transpose()
            })?,
        };
        cells.map(|cells| Ok((page.load(&read.column)?, cells))).transpose()
    }

    /// Returns the cells of a member that these `holders` have, in the rows of `readers`.
    pub(super) fn of_member(
        &self,
        page: &mut OpenPage<'_>,
        readers: &Codes,
        holders: &Holders,
    ) -> Result<Option<Cells>, Fault> {
        let Some(cells) = self.find(page, readers, |_| Ok(holders.codes.listed().map(Rc::from)))? else {
            return Ok(None);
        };
        let Some(ranks) = page.ranks(holders)? else { return Ok(Some(cells)) };
        Mark::OptionalColumn.hit();
        let (mut present, mut count) = (vec![(0, 0); self.selection.len()], 0);
        cells.each(self.selection, |index, position| {
            let &[rank, next] = ranks.get(position..)?.first_chunk()?;
            present[count] = (index as u32, rank);
            count += (next - rank) as usize;
            Some(())
        })?;
        present.truncate(count);
        Ok((count > 0).then_some(Cells::Some(present)))
    }

    /// Returns the selected rows that have one of `codes`. Their positions mean nothing.
    pub(super) fn rows(&self, page: &mut OpenPage<'_>, codes: &Codes) -> Result<Option<Cells>, Fault> {
        self.find(page, codes, |_| Ok(codes.listed().map(Rc::from)))
    }

    /// `holders` returns the codes whose rows have a cell, or `None` for all. They include the `readers`.
    fn find<'a>(
        &self,
        page: &mut OpenPage<'a>,
        readers: &Codes,
        holders: impl FnOnce(&mut OpenPage<'a>) -> Result<Option<Rc<[u16]>>, Fault>,
    ) -> Result<Option<Cells>, Fault> {
        if self.selection.is_empty() || readers.is_empty() {
            return Ok(None);
        }
        if readers.listed().is_none() && self.skipped.is_empty() {
            return Ok(Some(Cells::All));
        }
        let codes = page.codes()?;
        let selected = self.selected(&codes);
        let mut is_read = codes.flags(readers);
        is_read.iter_mut().zip(selected).for_each(|(is_read, is_selected)| *is_read &= is_selected);
        is_read.iter_mut().zip(self.skipped).for_each(|(is_read, is_skipped)| *is_read &= !is_skipped);
        if !is_read.contains(&true) {
            return Ok(None);
        }
        let holders = holders(page)?.unwrap_or_else(|| (0..is_read.len() as u16).collect());
        Ok(Some(self.cells(&codes, &is_read, &holders)))
    }

    /// Returns the cells in the selected rows whose code `is_read`, of a column that the rows of `holders` have.
    pub(super) fn cells(&self, codes: &RowCodes, is_read: &[bool], holders: &[u16]) -> Cells {
        let (rows, count) = (codes.of_rows.len(), codes.count(holders));
        if count == rows
            && self.selected(codes).iter().zip(is_read).all(|(is_selected, is_read)| !is_selected | is_read)
        {
            return Cells::All;
        }
        if count * RARE_CELLS > rows || codes.is_cheaper_to_pass(self.selection.len() * SPARSE_ROWS < rows) {
            let mut has_cell = vec![0; is_read.len()];
            holders.iter().for_each(|&code| has_cell[usize::from(code)] = 1);
            return Cells::Some(by_passing(&codes.of_rows, &has_cell, is_read, self.selection));
        }
        let indexes = self.indexes.get_or_init(|| {
            let mut indexes = vec![NOT_SELECTED; rows];
            self.selection.rows().iter().zip(0..).for_each(|(&row, index)| indexes[row as usize] = index);
            indexes
        });
        let cells = codes.rows_of(holders).into_iter().zip(0..).filter(|&(row, _)| is_read[codes.get(row)]);
        let cells = cells.map(|(row, position)| (indexes[row as usize], position));
        Cells::Some(cells.filter(|&(index, _)| index != NOT_SELECTED).collect())
    }
}

/// Finds cells in one pass over the `codes` of all rows. The loops do not branch on codes, whose order is unpredictable.
fn by_passing(codes: &[u16], has_cell: &[u32], is_read: &[bool], selection: &Selection) -> Vec<(u32, u32)> {
    let mut cells = vec![(0, 0); selection.len()];
    let mut count = 0;
    let mut next = 0;
    if selection.len() == codes.len() {
        for (&code, row) in codes.iter().zip(0..) {
            cells[count] = (row, next);
            count += usize::from(is_read[usize::from(code)]);
            next += has_cell[usize::from(code)];
        }
    } else if selection.len() * SPARSE_ROWS < codes.len() {
        let mut done = 0;
        for (&row, index) in selection.rows().iter().zip(0..) {
            if is_read[usize::from(codes[row as usize])] {
                next += codes[done..row as usize].iter().map(|&code| has_cell[usize::from(code)]).sum::<u32>();
                done = row as usize;
                cells[count] = (index, next);
                count += 1;
            }
        }
    } else {
        let mut positions = vec![0; codes.len()];
        for (position, &code) in positions.iter_mut().zip(codes) {
            *position = next;
            next += has_cell[usize::from(code)];
        }
        for (index, &row) in selection.rows().iter().enumerate() {
            cells[count] = (index as u32, positions[row as usize]);
            count += usize::from(is_read[usize::from(codes[row as usize])]);
        }
    }
    cells.truncate(count);
    cells
}
