//! The selected rows of a page.

use std::ops::Range;

/// A selection that fills less than this fraction of its memory gives back the rest.
const SPARSE_PART: usize = 4;

/// Rows of a page in ascending order, with their timestamps.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    rows: Vec<u32>,
    timestamps: Vec<i64>,
}

impl Selection {
    /// Selects all rows of a page with these timestamps.
    pub(crate) fn all(timestamps: Vec<i64>) -> Self {
        Self { rows: (0..timestamps.len() as u32).collect(), timestamps }
    }

    /// Selects the ascending `rows`, and gives them all one `timestamp`.
    pub(crate) fn at(rows: Vec<u32>, timestamp: i64) -> Self {
        Self { timestamps: vec![timestamp; rows.len()], rows }
    }

    /// Selects the rows in the ascending `ranges` of a page with these timestamps.
    pub(crate) fn of(mut timestamps: Vec<i64>, ranges: &[Range<usize>]) -> Self {
        let mut rows = Vec::with_capacity(ranges.iter().map(Range::len).sum());
        for range in ranges {
            if range.start != rows.len() {
                timestamps.copy_within(range.clone(), rows.len());
            }
            rows.extend(range.start as u32..range.end as u32);
        }
        debug_assert!(rows.is_sorted_by(|a, b| a < b), "the ranges ascend and do not overlap");
        timestamps.truncate(rows.len());
        Self { rows, timestamps }
    }

    /// The number of rows.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Returns whether no row is selected.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub(crate) fn rows(&self) -> &[u32] {
        &self.rows
    }

    /// The timestamp of each row.
    pub fn timestamps(&self) -> &[i64] {
        &self.timestamps
    }

    /// Replaces the timestamps, given the timestamps of `all` rows of the page.
    pub(crate) fn set_timestamps(&mut self, all: &[i64]) {
        self.timestamps = self.rows.iter().map(|&row| all[row as usize]).collect();
    }

    /// Keeps the rows for which `keep` returns true. Its arguments are the index in the selection and the timestamp.
    pub fn retain(&mut self, mut keep: impl FnMut(usize, i64) -> bool) {
        let mut indexes = vec![0; self.len()];
        let mut kept = 0;
        // Branchless, because the results of filters are unpredictable.
        for (index, &timestamp) in self.timestamps.iter().enumerate() {
            indexes[kept] = index as u32;
            kept += usize::from(keep(index, timestamp));
        }
        if kept < self.len() {
            *self = self.gather(&indexes[..kept]);
        }
    }

    /// Keeps the rows for whose numbers `keep` returns true.
    pub(crate) fn retain_rows(&mut self, keep: impl Fn(usize) -> bool) {
        let mut kept = 0;
        let (rows, timestamps) = (&mut self.rows[..], &mut self.timestamps[..]);
        for index in 0..rows.len() {
            let row = rows[index];
            rows[kept] = row;
            timestamps[kept] = timestamps[index];
            kept += usize::from(keep(row as usize));
        }
        self.rows.truncate(kept);
        self.timestamps.truncate(kept);
        // A search keeps the few matches of thousands of pages. Unlike shrinking in place, a copy frees whole blocks.
        if kept * SPARSE_PART < self.rows.capacity() {
            *self = self.clone();
        }
    }

    /// Returns the rows that are also in `other`, a selection of the same page.
    #[must_use]
    pub fn intersection(&self, other: &Self) -> Self {
        let found = other.rows.iter().filter_map(|row| self.rows.binary_search(row).ok());
        self.gather(&found.map(|index| index as u32).collect::<Vec<_>>())
    }

    /// Returns the rows at these ascending indexes of the selection.
    pub(crate) fn gather(&self, indexes: &[u32]) -> Self {
        debug_assert!(indexes.is_sorted_by(|a, b| a < b), "the rows stay in ascending order");
        Self {
            rows: indexes.iter().map(|&index| self.rows[index as usize]).collect(),
            timestamps: indexes.iter().map(|&index| self.timestamps[index as usize]).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn multiples(of: usize) -> Selection {
        let mut selection = Selection::all((1000..6000).collect());
        selection.retain_rows(|row| row % of == 0);
        selection
    }

    #[test]
    fn few_rows_of_a_page_take_little_memory() {
        for selection in [multiples(2100), multiples(3).intersection(&multiples(700))] {
            assert_eq!(selection.rows, [0, 2100, 4200]);
            assert_eq!(selection.timestamps, [1000, 3100, 5200]);
            assert_eq!((selection.rows.capacity(), selection.timestamps.capacity()), (3, 3));
        }
    }
}
