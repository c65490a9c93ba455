//! The objects of one day: increments from gateways, and the merged table that replaces them.
//!
//! A merged table has a small id, its generation, and lists the increments that it contains. Only the highest
//! generation counts. So the sum is right at every moment of a merge, and whoever else merges at the same time.

use std::collections::{BTreeMap, BTreeSet};

/// Lowest id of an increment.
pub const INCREMENT_ID_MIN: u64 = 1 << 32;

/// The ids of a day's objects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DayObjects {
    /// The highest generation.
    pub merged: Option<u64>,
    /// The increments that it is not known to contain.
    pub increments: Vec<u64>,
    /// The objects that no longer count.
    pub replaced: Vec<u64>,
}

impl DayObjects {
    /// Sorts `objects`, each a day and an id, by day and kind.
    pub fn by_day(objects: impl IntoIterator<Item = (u32, u64)>) -> BTreeMap<u32, Self> {
        let mut days = BTreeMap::<u32, Self>::new();
        for (day, id) in BTreeSet::from_iter(objects) {
            let day = days.entry(day).or_default();
            if id < INCREMENT_ID_MIN {
                day.replaced.extend(day.merged.replace(id));
            } else {
                day.increments.push(id);
            }
        }
        days
    }

    /// Sets aside the increments that the merged table has, given its [list](crate::Table::contained) of them.
    pub fn exclude(&mut self, contained: &[u64]) {
        self.replaced.extend(self.increments.extract_if(.., |id| contained.binary_search(id).is_ok()));
    }

    /// The objects whose sum is the day's usage.
    pub fn counted(&self) -> impl Iterator<Item = u64> {
        self.merged.into_iter().chain(self.increments.iter().copied())
    }

    /// The id of the next merged table.
    pub fn next_generation(&self) -> u64 {
        self.merged.map_or(1, |generation| generation + 1)
    }
}
