//! A set of rows of one page.

use skald_model::masks::{BLOCK, for_each_block, mask};

/// One bit for each row.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RowSet(Vec<u64>);

impl RowSet {
    /// Returns none or all of a page's `rows`.
    pub(crate) fn uniform(rows: usize, has_all: bool) -> Self {
        let mut set = Self(vec![0; rows.div_ceil(BLOCK)]);
        if has_all {
            set.invert(rows);
        }
        set
    }

    /// Returns the rows whose byte in `flags` has `flag`.
    pub(super) fn flagged(flags: &[u8], flag: u8) -> Self {
        let mut words = Vec::with_capacity(flags.len() / BLOCK + 1);
        for_each_block(flags, 0, |_, block| words.push(mask(block, |byte| byte & flag != 0)));
        words.truncate(flags.len().div_ceil(BLOCK));
        Self(words)
    }

    #[inline]
    pub(crate) fn has(&self, row: usize) -> bool {
        self.0[row / BLOCK] >> (row % BLOCK) & 1 == 1
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.iter().all(|&word| word == 0)
    }

    pub(super) fn heap_bytes(&self) -> usize {
        size_of_val(&self.0[..])
    }

    /// Replaces the set by the others of a page's `rows`.
    pub(crate) fn invert(&mut self, rows: usize) {
        self.0.iter_mut().for_each(|word| *word = !*word);
        if let Some(last) = self.0.last_mut() {
            *last &= u64::MAX >> (rows.next_multiple_of(BLOCK) - rows);
        }
    }

    pub(crate) fn intersect(&mut self, other: &Self) {
        self.0.iter_mut().zip(&other.0).for_each(|(word, other)| *word &= other);
    }

    pub(crate) fn unite(&mut self, other: &Self) {
        self.0.iter_mut().zip(&other.0).for_each(|(word, other)| *word |= other);
    }
}
