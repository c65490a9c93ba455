//! The code of each row, which selects its shape.

use std::cell::{Cell, OnceCell};

use super::{partition::sizes, selection::Selection};
use crate::{
    columns::{
        WHOLE_LINE,
        encoding::{Payload, Payloads},
        page_head::MALFORMED,
    },
    error::Fault,
    plan::Codes,
};

/// Sorting the rows by their codes costs this many sparse passes over them, or half as many dense ones.
const PASSES_PER_SORT: usize = 6;

/// The codes of the rows of a page. Each is a valid index into [`RowCodes::sizes`].
pub(crate) struct RowCodes {
    pub(super) of_rows: Vec<u16>,
    /// The number of rows with each code.
    pub(crate) sizes: Vec<usize>,
    /// The rows, sorted by their codes, and the start of each code among them.
    by_code: OnceCell<(Vec<u32>, Vec<usize>)>,
    /// The passes that were made in place of that sort.
    passes: Cell<usize>,
}

impl RowCodes {
    /// Decodes the low and the high bytes of the codes, which must be among `all`. Without `planes`, all rows have the last code.
    pub(super) fn load(
        planes: &[Payload<'_>],
        all: &std::ops::Range<usize>,
        rows: usize,
        payloads: &mut Payloads,
    ) -> Result<Self, Fault> {
        let planes = planes.iter().map(|plane| payloads.load(plane)).collect::<Result<Vec<_>, _>>()?;
        if planes.iter().any(|plane| plane.len() != rows) {
            return Err(MALFORMED);
        }
        let of_rows: Vec<u16> = match &planes[..] {
            [] => vec![all.end as u16 - 1; rows],
            [low] => low.iter().map(|&low| low.into()).collect(),
            [low, high, ..] => low.iter().zip(high).map(|(&low, &high)| u16::from_le_bytes([low, high])).collect(),
        };
        if usize::from(of_rows.iter().fold(0, |greatest, &code| code.max(greatest))) >= all.end {
            return Err(MALFORMED);
        }
        let sizes: Vec<usize> = sizes(&of_rows, all.end).into_iter().map(|rows| rows as usize).collect();
        if sizes[WHOLE_LINE] > 0 && !all.contains(&WHOLE_LINE) {
            return Err(MALFORMED);
        }
        Ok(Self { of_rows, sizes, by_code: OnceCell::new(), passes: Cell::new(0) })
    }

    #[inline(always)]
    pub(crate) fn get(&self, row: u32) -> usize {
        self.of_rows[row as usize].into()
    }

    /// Returns for each code whether a selected row has it.
    pub(super) fn selected(&self, selection: &Selection) -> Vec<bool> {
        if selection.len() == self.of_rows.len() {
            return self.sizes.iter().map(|&rows| rows > 0).collect();
        }
        let mut is_selected = vec![false; self.sizes.len()];
        selection.rows().iter().for_each(|&row| is_selected[self.get(row)] = true);
        is_selected
    }

    /// Returns the distinct codes of the selected rows, in ascending order.
    pub(crate) fn of(&self, selection: &Selection) -> Vec<usize> {
        let is_selected = self.selected(selection);
        (0..is_selected.len()).filter(|&code| is_selected[code]).collect()
    }

    /// Returns for each code whether it is one of `codes`.
    pub(super) fn flags(&self, codes: &Codes) -> Vec<bool> {
        let mut flags = vec![codes.listed().is_none(); self.sizes.len()];
        codes.listed().into_iter().flatten().for_each(|&code| flags[usize::from(code)] = true);
        flags
    }

    /// Returns the number of rows that have one of `codes`.
    pub(super) fn count(&self, codes: &[u16]) -> usize {
        codes.iter().map(|&code| self.sizes[usize::from(code)]).sum()
    }

    /// Returns whether one more rare column should pass all rows instead of calling [`RowCodes::rows_of`]. Nobody knows how many
    /// such columns will follow, so passes are chosen until they have cost as much as the sort.
    pub(super) fn is_cheaper_to_pass(&self, is_sparse: bool) -> bool {
        self.passes.set(self.passes.get() + if is_sparse { 1 } else { 2 });
        self.passes.get() <= PASSES_PER_SORT && self.by_code.get().is_none()
    }

    /// Returns the ascending rows that have one of `codes`. The first call sorts all rows by a counting sort.
    pub(super) fn rows_of(&self, codes: &[u16]) -> Vec<u32> {
        let (sorted, starts) = self.by_code.get_or_init(|| {
            let mut end = 0;
            let mut starts: Vec<usize> = self
                .sizes
                .iter()
                .map(|rows| {
                    end += rows;
                    end
                })
                .collect();
            let mut sorted = vec![0; self.of_rows.len()];
            for (row, &code) in self.of_rows.iter().enumerate().rev() {
                starts[usize::from(code)] -= 1;
                sorted[starts[usize::from(code)]] = row as u32;
            }
            (sorted, starts)
        });
        let of_code = |&code: &u16| &sorted[starts[usize::from(code)]..][..self.sizes[usize::from(code)]];
        let mut rows: Vec<u32> = codes.iter().flat_map(of_code).copied().collect();
        rows.sort_unstable();
        rows
    }
}
