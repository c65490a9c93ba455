//! The labels that stages have set on a row, with a lookup that stays fast when a line has thousands of keys.

use std::ops::{Deref, Range};

use smallvec::SmallVec;

use super::{base::bit, names::NameId};

/// Number of labels that are searched one by one. Later ones are indexed.
const UNINDEXED: usize = 32;

/// A name with the range of its value.
type Label = (NameId, Range<u32>);

/// Labels in the order in which they were set.
#[derive(Debug, Default)]
pub(super) struct ParsedLabels {
    labels: SmallVec<Label, 16>,
    /// Bloom filter of the names. Most lookups are misses.
    names: u64,
    /// The last position of each indexed name. It is never cleared, so a lookup compares the name at that position.
    positions: Vec<u32>,
}

impl ParsedLabels {
    #[inline]
    pub(super) fn clear(&mut self) {
        self.labels.clear();
        self.names = 0;
    }

    #[inline]
    pub(super) fn find(&self, name: NameId) -> Option<&Range<u32>> {
        if self.names & bit(name) == 0 {
            return None;
        }
        let unindexed = &self.labels[..self.labels.len().min(UNINDEXED)];
        let (found, range) = match unindexed.iter().find(|(other, _)| *other == name) {
            Some(label) => label,
            None => self.labels.get(*self.positions.get(name.0 as usize)? as usize)?,
        };
        (*found == name).then_some(range)
    }

    #[inline]
    pub(super) fn push(&mut self, name: NameId, range: Range<u32>) {
        let position = self.labels.len();
        self.labels.push((name, range));
        self.names |= bit(name);
        if position >= UNINDEXED {
            self.index(position);
        }
    }

    pub(super) fn truncate(&mut self, len: usize) {
        self.labels.truncate(len);
    }

    pub(super) fn retain(&mut self, mut keep: impl FnMut(&Label) -> bool) {
        self.labels.retain(|label| keep(label));
        if self.labels.len() > UNINDEXED {
            (UNINDEXED..self.labels.len()).for_each(|position| self.index(position));
            skald_job::spend(self.labels.len());
        }
    }

    fn index(&mut self, position: usize) {
        let name = self.labels[position].0.0 as usize;
        if self.positions.len() <= name {
            self.positions.resize(name + 1, 0);
        }
        self.positions[name] = position as u32;
    }
}

impl Deref for ParsedLabels {
    type Target = [Label];

    #[inline]
    fn deref(&self) -> &[Label] {
        &self.labels
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lookups_agree_with_a_linear_search() {
        let mut labels = ParsedLabels::default();
        for row in 1..6 {
            labels.clear();
            (0..100).for_each(|i| labels.push(NameId(i * row % 101), i..i + 1));
            labels.truncate(100 - 10 * row as usize);
            labels.retain(|(name, _)| name.0 % 7 != row);
            for name in (0..110).map(NameId) {
                let expected = labels.iter().find(|(other, _)| *other == name).map(|(_, range)| range);
                assert_eq!(labels.find(name), expected, "{row} {name:?}");
            }
        }
    }
}
