//! The column of each slot of a page's shapes. A query reads them for every page, so they share one allocation.

use std::ops::Index;

/// For each code, the column of each slot.
pub(crate) struct SlotColumns {
    columns: Vec<usize>,
    /// The position at which each code begins, and the end of the last.
    starts: Vec<usize>,
}

impl SlotColumns {
    pub(crate) fn with_capacity(codes: usize, slots: usize) -> Self {
        let mut starts = Vec::with_capacity(codes + 1);
        starts.push(0);
        Self { columns: Vec::with_capacity(slots), starts }
    }

    /// Adds the next code.
    pub(crate) fn push(&mut self, columns: impl IntoIterator<Item = usize>) {
        self.columns.extend(columns);
        self.starts.push(self.columns.len());
    }

    /// Returns the number of codes.
    pub(crate) fn len(&self) -> usize {
        self.starts.len() - 1
    }

    /// Returns the columns of all codes, one code after the other.
    pub(crate) fn all(&self) -> &[usize] {
        &self.columns
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &[usize]> {
        self.starts.windows(2).map(|pair| &self.columns[pair[0]..pair[1]])
    }
}

impl Index<usize> for SlotColumns {
    type Output = [usize];

    #[inline]
    fn index(&self, code: usize) -> &[usize] {
        &self.columns[self.starts[code]..self.starts[code + 1]]
    }
}
