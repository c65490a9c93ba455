//! A partition of rows into groups, refined column by column. This is partition refinement.
//!
//! Hashing all values of each row would be slow. So a column only multiplies the number of each row's group by the size of its
//! dictionary, and adds the row's entry: in group 2, entry 1 of a dictionary of 3 gives group 7. A hash table takes over once
//! these numbers grow too large.

use std::hash::Hash;

use hashbrown::HashMap;

/// Up to this many groups are numbered arithmetically, including empty ones. Beyond that, a hash table is cheaper than
/// visiting the empty groups.
const COMPUTED_MAX: usize = 1 << 14;
/// Clearing this many entries of a table takes less time than hashing one key.
const TABLE_PER_KEY: usize = 32;
/// With at most one group for this many rows, the first row of a group is a rare event.
const FEW_GROUPS_DIVISOR: usize = 16;

/// The group of each row.
#[derive(Clone)]
pub(crate) struct Partition {
    groups: Vec<u32>,
    /// Exclusive upper bound of the numbers in `groups`.
    count: usize,
    /// Whether every row is its own group.
    is_finest: bool,
}

/// Groups numbered in the order of their first rows.
pub(crate) struct Groups {
    pub(crate) of_rows: Vec<u32>,
    pub(crate) firsts: Vec<u32>,
    pub(crate) sizes: Vec<u32>,
}

impl Partition {
    /// Creates a partition from runs of rows, each given by its end and its group.
    pub(crate) fn of_runs(runs: impl Iterator<Item = (usize, u32)>) -> Self {
        let mut groups = Vec::new();
        let mut count = 0;
        for (end, group) in runs {
            debug_assert!(end >= groups.len(), "runs are in row order");
            groups.resize(end, group);
            count = count.max(group as usize + 1);
        }
        Self { groups, count, is_finest: false }
    }

    /// Returns the partition of only these `rows`.
    pub(super) fn of_rows(&self, rows: &[u32]) -> Self {
        Self { groups: rows.iter().map(|&row| self.groups[row as usize]).collect(), ..*self }
    }

    /// Returns the number of rows.
    pub(super) fn rows(&self) -> usize {
        self.groups.len()
    }

    /// Splits the groups by a key for every row. All keys must be less than `bound`.
    pub(crate) fn split_all(&mut self, bound: usize, keys: impl Iterator<Item = u32>) {
        if self.is_finest || self.count.saturating_mul(bound) > COMPUTED_MAX {
            return self.split_some(bound, keys.enumerate());
        }
        self.groups.iter_mut().zip(keys).for_each(|(group, key)| {
            debug_assert!((key as usize) < bound, "a greater key would merge two groups");
            *group = *group * bound as u32 + key;
        });
        self.count *= bound;
    }

    /// Like [`Partition::split`], for keys that are less than `bound`.
    pub(super) fn split_some(&mut self, bound: usize, keys: impl Iterator<Item = (usize, u32)>) {
        let table_len = self.count.saturating_mul(bound);
        if self.is_finest || table_len > TABLE_PER_KEY * keys.size_hint().0 {
            return self.split(keys);
        }
        // No new group has the number 0. The loop does not branch on new ones, which are unpredictable.
        let mut numbers = vec![0u32; table_len];
        let mut next = self.count as u32;
        for (row, key) in keys {
            debug_assert!((key as usize) < bound, "a greater key would merge two groups");
            let number = &mut numbers[self.groups[row] as usize * bound + key as usize];
            let is_new = *number == 0;
            *number = if is_new { next } else { *number };
            next += u32::from(is_new);
            self.groups[row] = *number;
        }
        self.add_groups(next as usize - self.count);
    }

    /// Separates the given rows from all others, and from each other by their keys.
    pub(crate) fn split<K: Hash + Eq>(&mut self, keys: impl Iterator<Item = (usize, K)>) {
        if self.is_finest {
            return;
        }
        let mut numbers = HashMap::with_capacity(keys.size_hint().0 / 2);
        for (row, key) in keys {
            let next = (self.count + numbers.len()) as u32;
            self.groups[row] = *numbers.entry((self.groups[row], key)).or_insert(next);
        }
        self.add_groups(numbers.len());
    }

    /// Counts the groups that a split has made.
    fn add_groups(&mut self, count: usize) {
        self.count += count;
        // If most rows differ, hashing further columns costs more than the few larger groups save.
        if count * 4 > self.groups.len() * 3 {
            self.isolate(0..self.groups.len());
            self.is_finest = true;
        }
    }

    /// Moves each of `rows` into its own group.
    pub(super) fn isolate(&mut self, rows: impl Iterator<Item = usize>) {
        for row in rows {
            self.groups[row] = self.count as u32;
            self.count += 1;
        }
    }

    pub(crate) fn finish(mut self) -> Groups {
        const UNSEEN: u32 = u32::MAX;
        // Splitting leaves numbers unused. Renumbering by first row closes the gaps, and keeps `firsts` ascending.
        let mut numbers = vec![UNSEEN; self.count];
        let mut firsts = Vec::new();
        if self.count * FEW_GROUPS_DIVISOR > self.groups.len() {
            // The loop does not branch on new groups, which are unpredictable.
            firsts.resize(self.count.min(self.groups.len()) + 1, 0);
            let mut next = 0;
            for (group, row) in self.groups.iter_mut().zip(0..) {
                let number = &mut numbers[*group as usize];
                firsts[next as usize] = row;
                *number = next.min(*number);
                next += u32::from(*number == next);
                *group = *number;
            }
            firsts.truncate(next as usize);
        } else {
            for (group, row) in self.groups.iter_mut().zip(0..) {
                let number = &mut numbers[*group as usize];
                if *number == UNSEEN {
                    *number = firsts.len() as u32;
                    firsts.push(row);
                }
                *group = *number;
            }
        }
        Groups { sizes: sizes(&self.groups, firsts.len()), of_rows: self.groups, firsts }
    }
}

/// Counts the rows in each of `count` groups. Neighbouring rows use separate counters, because they are often in the
/// same group, and each increment of a counter has to wait for the previous one.
pub(super) fn sizes<Group: Copy + Into<u32>>(groups: &[Group], count: usize) -> Vec<u32> {
    const COUNTERS: usize = 4;
    let mut sizes = vec![[0u32; COUNTERS]; count];
    let (chunks, rest) = groups.as_chunks::<COUNTERS>();
    for chunk in chunks {
        chunk.iter().enumerate().for_each(|(counter, &group)| sizes[group.into() as usize][counter] += 1);
    }
    rest.iter().for_each(|&group| sizes[group.into() as usize][0] += 1);
    sizes.iter().map(|counters| counters.iter().sum()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_stay_together_while_all_keys_agree() {
        for bound in [3, COMPUTED_MAX] {
            let mut partition = Partition::of_runs([(5, 0), (8, 1)].into_iter());
            partition.split_all(bound, [2, 0, 2, 2, 0, 2, 2, 2].into_iter());
            partition.split([(0, "a"), (3, "a")].into_iter());
            partition.isolate([6].into_iter());
            let Groups { of_rows, firsts, sizes } = partition.finish();
            assert_eq!(of_rows, [0, 1, 2, 0, 1, 3, 4, 3]);
            assert_eq!((firsts, sizes), (vec![0, 1, 2, 5, 6], vec![2, 2, 1, 2, 1]));
        }
    }
}
