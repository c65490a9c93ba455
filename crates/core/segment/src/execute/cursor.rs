//! Tracks the positions of a row's values in columns that only some rows have.

use hashbrown::HashMap;

use crate::columns::page_head::PageHead;

/// Fewer rows are passed one by one.
const COUNTED_ROWS_MIN: usize = 24;

/// The positions of one row. Moves only forward.
///
/// Columns of the same shapes have the same positions, so they share a counter.
pub(super) struct Cursor<'p> {
    /// The code of each row. Empty if no column is followed.
    codes: &'p [u16],
    /// The counter of each column.
    counters: Vec<usize>,
    /// The counters that a row of each code advances.
    advanced: Vec<Vec<usize>>,
    row: usize,
    positions: Vec<u32>,
}

impl<'p> Cursor<'p> {
    pub(super) fn new(head: &PageHead<'_>, codes: &'p [u16], follows: impl Fn(usize) -> bool) -> Self {
        if !(0..head.columns.len()).any(&follows) {
            return Self { codes: &[], counters: Vec::new(), advanced: Vec::new(), row: 0, positions: Vec::new() };
        }
        let mut advanced: Vec<Vec<usize>> = Vec::with_capacity(head.slot_columns.len());
        let mut codes_of_columns = vec![Vec::new(); head.columns.len()];
        for code in 0..head.slot_columns.len() {
            advanced.push(head.slot_columns[code].iter().copied().filter(|&column| follows(column)).collect());
            advanced[code].iter().for_each(|&column| codes_of_columns[column].push(code as u16));
        }
        // A counter has the number of its first column.
        let mut firsts = HashMap::new();
        let mut counters = vec![0; head.columns.len()];
        for (column, codes) in codes_of_columns.iter().enumerate().filter(|(_, codes)| !codes.is_empty()) {
            counters[column] = *firsts.entry(codes).or_insert(column);
        }
        advanced.iter_mut().for_each(|columns| columns.retain(|&column| counters[column] == column));
        Self { codes, counters, advanced, row: 0, positions: vec![0; head.columns.len()] }
    }

    /// Moves forward to `row`.
    #[inline(always)]
    pub(super) fn seek(&mut self, row: u32) {
        debug_assert!(row as usize >= self.row, "a cursor moves only forward");
        let passed = self.codes.get(self.row..row as usize).unwrap_or_default();
        if passed.len() >= COUNTED_ROWS_MIN.max(self.advanced.len()) {
            self.pass_many(passed);
        } else {
            passed.iter().for_each(|&code| self.pass(code.into(), 1));
        }
        self.row = row as usize;
    }

    /// Counts the rows of each code first, which takes no unpredictable branch.
    fn pass_many(&mut self, codes: &[u16]) {
        let mut rows = vec![0; self.advanced.len()];
        codes.iter().for_each(|&code| rows[usize::from(code)] += 1);
        rows.into_iter().enumerate().for_each(|(code, rows)| self.pass(code, rows));
    }

    #[inline(always)]
    fn pass(&mut self, code: usize, rows: u32) {
        self.advanced[code].iter().for_each(|&counter| self.positions[counter] += rows);
    }

    /// Returns the position of the row's value in a followed column.
    #[inline(always)]
    pub(super) fn position(&self, column: usize) -> u32 {
        self.positions[self.counters[column]]
    }
}
