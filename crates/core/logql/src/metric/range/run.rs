//! Runs of rows that are counted together.

use skald_model::LineColumn;

/// The series of the rows of a run.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RunSeries<'a> {
    One(u32),
    /// The series of each row: its number's place in `series`.
    Several {
        numbers: &'a [u32],
        series: &'a [u32],
    },
}

/// The values of the rows of a run.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RunValues<'a> {
    /// One each.
    Ones,
    /// The length of their lines.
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

    /// The sum over ascending rows, of which there is one.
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
