//! The positions of the groups of a match.

use std::ops::Range;

use regex_automata::util::primitives::NonMaxUsize;

/// The start or end of a group, if it took part in the match.
pub(super) type Slot = Option<NonMaxUsize>;

/// The groups of a match. Group 0 is the whole match.
#[derive(Debug)]
pub struct Groups {
    pub(super) slots: Vec<Slot>,
}

impl Groups {
    pub(super) fn new(groups: usize) -> Self {
        Self { slots: vec![None; 2 * groups] }
    }

    /// Returns the bytes of group `index` in the text. The range is empty if the group took no part in the match.
    #[inline]
    pub fn range(&self, index: usize) -> Range<usize> {
        self.get(index).unwrap_or(0..0)
    }

    /// Returns the bytes of group `index`, if it took part in the match.
    #[inline]
    pub(super) fn get(&self, index: usize) -> Option<Range<usize>> {
        match self.slots.get(2 * index..) {
            Some([Some(start), Some(end), ..]) => Some(start.get()..end.get()),
            _ => None,
        }
    }
}
