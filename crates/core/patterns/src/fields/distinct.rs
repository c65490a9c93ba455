//! The number of distinct values in bounded memory: exact for a small set, and an estimate for a large one.

use skald_model::HyperLogLog;

/// Number of hashes kept. Smaller sets are counted exactly.
const KEPT: usize = HyperLogLog::VALUES_MIN;

/// A sketch of a set of hashes. Duplicates and order do not matter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Distinct {
    /// The smallest hashes that were inserted one by one, ascending.
    least: Vec<u64>,
    /// The sketch of a set of at least [`KEPT`] hashes.
    large: Option<HyperLogLog>,
}

impl Distinct {
    /// Creates the set that a querier reports: the hashes of a small one, or the sketch of a large one.
    pub fn from_parts(least: &[u64], large: Option<HyperLogLog>) -> Self {
        let mut distinct = Self { least: Vec::new(), large };
        least.iter().for_each(|&hash| _ = distinct.insert(hash));
        distinct
    }

    /// Adds the hash of a value. Returns false if the sketch is known to contain it.
    pub fn insert(&mut self, hash: u64) -> bool {
        if let Some(large) = &mut self.large {
            large.insert(hash);
        }
        if hash > self.least_max() {
            return true;
        }
        let Err(place) = self.least.binary_search(&hash) else { return false };
        self.least.truncate(KEPT - 1);
        self.least.insert(place, hash);
        if self.least.len() == KEPT {
            self.make_large();
        }
        true
    }

    /// Adds a set of at least [`HyperLogLog::VALUES_MIN`] hashes.
    pub fn insert_large(&mut self, other: &HyperLogLog) {
        self.make_large().merge(other);
    }

    /// Adds all hashes of `other`.
    pub fn merge(&mut self, other: &Self) {
        other.least.iter().for_each(|&hash| _ = self.insert(hash));
        other.large.iter().for_each(|large| self.insert_large(large));
    }

    /// An upper bound on the hashes that can still change the sketch.
    pub fn hash_max(&self) -> u64 {
        self.large.as_ref().map_or(u64::MAX, HyperLogLog::hash_max).max(self.least_max())
    }

    /// The smallest inserted hashes, ascending. A small set has no others.
    pub fn least(&self) -> &[u64] {
        &self.least
    }

    /// The sketch of a large set.
    pub fn large(&self) -> Option<&HyperLogLog> {
        self.large.as_ref()
    }

    /// The number of values.
    pub fn count(&self) -> u64 {
        let Some(large) = &self.large else { return self.least.len() as u64 };
        large.estimate().max(KEPT as u64)
    }

    fn least_max(&self) -> u64 {
        self.least.get(KEPT - 1).copied().unwrap_or(u64::MAX)
    }

    fn make_large(&mut self) -> &mut HyperLogLog {
        self.large.get_or_insert_with(|| self.least.iter().copied().collect())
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
        for (first, second) in [(0..70_000, 30_000..100_000), (0..900, 500..100_000), (0..99_500, 99_000..100_000)] {
            let (mut union, other) = (of(first), of(second));
            let least = if other.large().is_some() { &[] } else { other.least() };
            union.merge(&Distinct::from_parts(least, other.large().cloned()));
            assert_eq!(union.count(), of(0..100_000).count());
            assert!(union.count().abs_diff(100_000) < 9000, "{}", union.count());
        }
    }
}
