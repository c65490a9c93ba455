//! Gathers the values of one label from all its columns, in one pass over the rows.
//!
//! Shapes may keep the same key in different columns. Finding the cells of each would pass all rows once for every column. So
//! the dictionary entries of all these columns are numbered in one range, and the cells are laid end to end. Each column has
//! a cursor, and a row's code, which names its shape, selects the cursor to advance.
//!
//! ```text
//! row's code   1  2  1  3    code 1 has the key in column A, and code 2 in column B
//! A            1     2       its dictionary has the numbers 1 and 2
//! B               3
//! result       1  3  2  0    0: the row lacks the key
//! ```

use std::rc::Rc;

use hashbrown::HashMap;
use skald_model::coverage::Mark;

use super::{cells::CellFinder, open::OpenPage};
use crate::{
    columns::{encoding::LoadedColumn, page_head::MALFORMED},
    error::Fault,
    plan::{ColumnRead, Place},
};

/// A number for each row of a page. Rows with the same number have the same value, or none.
pub(super) struct Gathered {
    pub(super) numbers: Vec<u32>,
    /// Exclusive upper bound of the numbers.
    pub(super) bound: usize,
}

/// The place from which the rows of one code take their numbers.
#[derive(Clone, Copy, Default)]
struct Source {
    /// Cursor 0 belongs to the codes without a column.
    cursor: u32,
    /// All ones if the rows are read, and 0 if their cells are only passed.
    mask: u32,
}

impl OpenPage<'_> {
    /// Gathers as many of the `reads` as it can, and removes them. It leaves the columns that share rows with a gathered
    /// column, and the columns of numbers, which are cheaper to compare than to code.
    pub(super) fn gather(
        &mut self,
        reads: &mut Vec<&ColumnRead>,
        finder: &CellFinder<'_>,
    ) -> Result<Option<Gathered>, Fault> {
        let codes = self.codes()?;
        let mut sources = vec![Source::default(); codes.sizes.len()];
        let (mut cursors, mut cells, mut bound) = (vec![0u32], Vec::with_capacity(self.rows), 1);
        for read in std::mem::take(reads) {
            let Some(readers) = read.codes.listed() else {
                reads.push(read);
                continue;
            };
            let is_read = |&code: &u16| finder.reads(&codes, code.into());
            if !readers.iter().any(is_read) {
                continue;
            }
            let (holders, ranks) = match read.column.place() {
                Place::Listed(listed) => (listed.1.codes.listed().map(Into::into), self.ranks(&listed.1)?),
                Place::Described { number, .. } => (Some(self.holders(*number, readers.into())?), None),
            };
            let (values, start) = (self.load(&read.column)?, cells.len());
            if matches!(values.stored, LoadedColumn::Constant) {
                continue;
            }
            let is_free = |holders: &Rc<[u16]>| holders.iter().all(|&code| sources[usize::from(code)].cursor == 0);
            let Some(holders) = holders.filter(is_free) else {
                reads.push(read);
                continue;
            };
            let Some(distinct) = append_codes(&values.stored, bound, &mut cells) else {
                reads.push(read);
                continue;
            };
            if let Some(ranks) = ranks {
                let present = cells.split_off(start);
                let cell = |pair: &[u32]| present.get(pair[0] as usize).map_or(0, |cell| cell * (pair[1] - pair[0]));
                cells.extend(ranks.windows(2).map(cell));
            }
            if cells.len() - start != codes.count(&holders) {
                return Err(MALFORMED);
            }
            holders.iter().for_each(|&code| sources[usize::from(code)].cursor = cursors.len() as u32);
            readers.iter().filter(|code| is_read(code)).for_each(|&code| sources[usize::from(code)].mask = u32::MAX);
            cursors.push(start as u32);
            bound += distinct;
        }
        if cursors.len() == 1 {
            return Ok(None);
        }
        Mark::GatheredColumns.hit_if(cursors.len() > 2);
        // The loop does not branch on codes, whose order is unpredictable.
        let last = cells.len() - 1;
        let numbers = codes.of_rows.iter().map(|&code| {
            let Source { cursor, mask } = sources[usize::from(code)];
            let position = cursors[cursor as usize];
            cursors[cursor as usize] = position + 1;
            cells[last.min(position as usize)] & mask
        });
        Ok(Some(Gathered { numbers: numbers.collect(), bound: bound as usize }))
    }
}

/// Appends a number from `first` on for each value. Returns how many numbers that takes, or `None` for an unsuitable column.
fn append_codes(values: &LoadedColumn, first: u32, cells: &mut Vec<u32>) -> Option<u32> {
    let distinct = match values {
        LoadedColumn::Dictionary { texts, codes } => {
            cells.extend(codes.iter().map(|&code| first + u32::from(code)));
            texts.len()
        }
        LoadedColumn::Coded { len, codes, .. } => {
            cells.extend(codes.iter().map(|&code| first + u32::from(code)));
            *len
        }
        LoadedColumn::Texts { ends, .. } => {
            let mut numbers = HashMap::new();
            for position in 0..ends.len() {
                let next = first + numbers.len() as u32;
                cells.push(*numbers.entry(values.bytes(position)).or_insert(next));
            }
            numbers.len()
        }
        _ => return None,
    };
    Some(distinct as u32)
}
