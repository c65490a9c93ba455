//! The number of distinct values in bounded memory: a sketch of the k minimum hashes.

/// Number of hashes kept. Smaller sets are counted exactly, larger ones with a standard error of 3 %.
const KEPT: usize = 1024;

/// The smallest hashes of a set of values. Duplicates and order do not matter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Distinct(Vec<u64>);

impl Distinct {
    /// Adds the hash of a value. Returns false if the sketch already contains it.
    pub fn insert(&mut self, hash: u64) -> bool {
        if hash > self.hash_max() {
            return true;
        }
        let Err(place) = self.0.binary_search(&hash) else { return false };
        self.0.truncate(KEPT - 1);
        self.0.insert(place, hash);
        true
    }

    /// The greatest hash that can still change the sketch.
    pub fn hash_max(&self) -> u64 {
        self.0.get(KEPT - 1).copied().unwrap_or(u64::MAX)
    }

    /// The hashes, ascending. Inserting them into another sketch yields the sketch of the union.
    pub fn hashes(&self) -> &[u64] {
        &self.0
    }

    /// The number of values.
    pub fn count(&self) -> u64 {
        match self.0.get(KEPT - 1) {
            Some(&greatest) => ((KEPT - 1) as f64 * (u64::MAX as f64 / greatest as f64)).max(KEPT as f64) as u64,
            None => self.0.len() as u64,
        }
    }
}

impl FromIterator<u64> for Distinct {
    fn from_iter<I: IntoIterator<Item = u64>>(hashes: I) -> Self {
        let mut distinct = Self::default();
        hashes.into_iter().for_each(|hash| _ = distinct.insert(hash));
        distinct
    }
}

#[cfg(test)]
mod tests {
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;

    #[test]
    fn few_values_are_counted_and_many_estimated() {
        let of = |values: std::ops::Range<u32>| values.map(|n| xxh3_64(&n.to_le_bytes())).collect::<Distinct>();
        assert_eq!(of(0..1023).count(), 1023);
        let union: Distinct = [of(0..70_000).hashes(), of(30_000..100_000).hashes()].concat().into_iter().collect();
        assert_eq!(union, of(0..100_000));
        assert!(union.count().abs_diff(100_000) < 9000, "{}", union.count());
    }
}
