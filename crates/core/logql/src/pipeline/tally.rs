//! Row counts per pipeline step, for explaining a query.

/// Counts the rows that reach each step.
#[derive(Clone, Debug)]
pub struct Tally {
    /// Input rows, followed by the rows left after each column step.
    columns: Vec<u64>,
    /// Rows that entered the row-by-row steps.
    pub(super) entered: u64,
    /// Rows dropped by each row-by-row step.
    pub(super) dropped: Vec<u64>,
    /// Number of rows that each row of the batch represents. Empty means one each.
    pub(super) weights: Vec<u32>,
}

impl Tally {
    /// Creates a tally for `columns` column steps and `rows` row-by-row steps.
    pub(super) fn new(columns: usize, rows: usize) -> Self {
        Self { columns: vec![0; columns + 1], entered: 0, dropped: vec![0; rows], weights: Vec::new() }
    }

    /// Counts the rows left after `steps` column steps.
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

    /// Returns the number of input rows, followed by the number left after each step.
    pub(super) fn rows(&self) -> Vec<u64> {
        let mut left = self.entered;
        let after = self.dropped.iter().map(|dropped| {
            left -= dropped;
            left
        });
        self.columns.iter().copied().chain(after).collect()
    }
}
