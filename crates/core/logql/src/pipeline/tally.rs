//! The steps of a pipeline as they are run, and how many rows come how far: what explains a query.

/// Counts rows on their way through the steps.
#[derive(Clone, Debug)]
pub(crate) struct Tally {
    /// Rows that were offered, then those left after each step over columns.
    columns: Vec<u64>,
    /// Rows that entered the steps that run row by row.
    pub(super) entered: u64,
    /// Rows that each of those dropped.
    pub(super) dropped: Vec<u64>,
    /// The number of rows that each row of the batch stands for; empty: one each.
    pub(super) weights: Vec<u32>,
}

impl Tally {
    /// For so many steps over columns and so many row by row.
    pub(super) fn new(columns: usize, rows: usize) -> Self {
        Self { columns: vec![0; columns + 1], entered: 0, dropped: vec![0; rows], weights: Vec::new() }
    }

    /// Counts rows that are left after `steps` steps over columns.
    pub(super) fn left(&mut self, steps: usize, rows: &[u32]) {
        self.columns[steps] += self.weight(rows);
    }

    #[inline]
    pub(super) fn weight(&self, rows: &[u32]) -> u64 {
        match self.weights.is_empty() {
            true => rows.len() as u64,
            false => rows.iter().map(|&row| u64::from(self.weights[row as usize])).sum(),
        }
    }

    /// Rows that were offered, then those left after each step.
    pub(super) fn rows(&self) -> Vec<u64> {
        let mut left = self.entered;
        let after = self.dropped.iter().map(|dropped| {
            left -= dropped;
            left
        });
        self.columns.iter().copied().chain(after).collect()
    }
}
