//! The number of distinct values in bounded memory: exact for a small set, and an estimate for a large one.

use crate::HyperLogLog;

/// A set of hashes. Duplicates and order do not matter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Distinct {
    /// All hashes of a small set, ascending.
    Exact(Vec<u64>),
    /// The sketch of at least [`HyperLogLog::VALUES_MIN`] hashes.
    Estimated(HyperLogLog),
}

impl Default for Distinct {
    fn default() -> Self {
        Self::Exact(Vec::new())
    }
}

impl Distinct {
    /// Adds the hash of a value. Returns false if the set is known to contain it.
    pub fn insert(&mut self, hash: u64) -> bool {
        match self {
            Self::Estimated(sketch) => sketch.insert(hash),
            Self::Exact(hashes) => {
                let Err(place) = hashes.binary_search(&hash) else { return false };
                hashes.insert(place, hash);
                if hashes.len() >= HyperLogLog::VALUES_MIN {
                    *self = Self::Estimated(hashes.drain(..).collect());
                }
            }
        }
        true
    }

    /// Adds all hashes of `other`.
    pub fn merge(&mut self, other: &Self) {
        match (&mut *self, other) {
            (_, Self::Exact(hashes)) => hashes.iter().for_each(|&hash| _ = self.insert(hash)),
            (Self::Estimated(ours), Self::Estimated(theirs)) => ours.merge(theirs),
            (Self::Exact(_), Self::Estimated(_)) => {
                let ours = std::mem::replace(self, other.clone());
                self.merge(&ours);
            }
        }
    }

    /// The number of values.
    pub fn count(&self) -> u64 {
        match self {
            Self::Exact(hashes) => hashes.len() as u64,
            Self::Estimated(sketch) => sketch.estimate().max(HyperLogLog::VALUES_MIN as u64),
        }
    }
}

#[cfg(test)]
mod tests {
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;

    fn of(values: std::ops::Range<u32>) -> Distinct {
        let mut distinct = Distinct::default();
        values.for_each(|n| _ = distinct.insert(xxh3_64(&n.to_le_bytes())));
        distinct
    }

    #[test]
    fn few_values_are_counted_and_many_estimated() {
        assert_eq!(of(0..1023).count(), 1023);
        assert!(of(0..100_000).count().abs_diff(100_000) < 9000);
    }

    #[test]
    fn a_merge_gives_the_set_of_all_values() {
        for (middle, end) in [(300, 900), (700, 1400), (900, 100_000), (70_000, 100_000), (99_500, 100_000)] {
            let mut union = of(0..middle);
            union.merge(&of(middle - 100..end));
            assert_eq!(union, of(0..end), "{middle} of {end}");
        }
    }
}
