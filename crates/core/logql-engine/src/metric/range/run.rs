//! Runs of rows that are counted together.

use skald_model::LineColumn;

/// The series of the rows of a run.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RunSeries<'a> {
    One(u32),
    /// Row `i` belongs to `series[numbers[i]]`.
    Several {
        numbers: &'a [u32],
        series: &'a [u32],
    },
}

/// The values of the rows of a run.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RunValues<'a> {
    /// Each row has the value 1.
    Ones,
    /// Each row's value is the length of its line.
    LineBytes(&'a LineColumn),
}

impl RunValues<'_> {
    #[inline]
    pub(super) fn of(self, row: u32) -> u64 {
        match self {
            Self::Ones => 1,
            Self::LineBytes(lines) => lines.get(row as usize).len() as u64,
        }
    }

    /// Returns the sum of the values of `rows`, which must be ascending and not empty.
    pub(super) fn sum(self, rows: &[u32]) -> u64 {
        let (first, last) = (rows[0] as usize, rows[rows.len() - 1] as usize);
        match self {
            Self::Ones => rows.len() as u64,
            Self::LineBytes(lines) if last - first + 1 == rows.len() => {
                (lines.ends()[last] as usize - lines.start(first)) as u64
            }
            Self::LineBytes(_) => rows.iter().map(|row| self.of(*row)).sum(),
        }
    }
}
