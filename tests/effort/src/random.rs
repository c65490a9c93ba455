//! The seeded generator of tests and benchmarks. A library's numbers may change with its version; these never do.

use xxhash_rust::xxh3::xxh3_64;

/// A generator whose sequence depends only on the seed, and is the same on every machine.
///
/// Use [`Random::new`] in new code. The other constructors serve tests whose thresholds fit one sequence, such as "at least
/// 20 of these 120 queries are sharded".
#[derive(Clone, Debug)]
pub struct Random {
    state: u64,
    algorithm: Algorithm,
}

#[derive(Clone, Copy, Debug)]
enum Algorithm {
    SplitMix,
    Xorshift,
    Xxh3,
    LinearCongruential { increment: u64 },
}

impl Random {
    /// SplitMix64 (Steele, Lea, Flood 2014).
    pub fn new(seed: u64) -> Self {
        Self { state: seed, algorithm: Algorithm::SplitMix }
    }

    /// Marsaglia's xorshift64. The seed must not be 0.
    pub fn xorshift(seed: u64) -> Self {
        Self { state: seed, algorithm: Algorithm::Xorshift }
    }

    /// Each number is the XXH3 hash of the previous number.
    pub fn xxh3(seed: u64) -> Self {
        Self { state: seed, algorithm: Algorithm::Xxh3 }
    }

    /// The linear congruential generator of Knuth's MMIX. A number has 31 bits.
    pub fn mmix(seed: u64) -> Self {
        Self { state: seed, algorithm: Algorithm::LinearCongruential { increment: 1_442_695_040_888_963_407 } }
    }

    /// The linear congruential generator of musl. A number has 31 bits.
    pub fn musl(seed: u64) -> Self {
        Self { state: seed, algorithm: Algorithm::LinearCongruential { increment: 1 } }
    }

    /// Returns the next number.
    #[allow(clippy::should_implement_trait)] // The sequence is infinite, so `Option` would only be a nuisance.
    #[inline]
    pub fn next(&mut self) -> u64 {
        match self.algorithm {
            Algorithm::SplitMix => {
                self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
                let mut z = self.state;
                z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
                z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
                z ^ (z >> 31)
            }
            Algorithm::Xorshift => {
                self.state ^= self.state << 13;
                self.state ^= self.state >> 7;
                self.state ^= self.state << 17;
                self.state
            }
            Algorithm::Xxh3 => {
                self.state = xxh3_64(&self.state.to_le_bytes());
                self.state
            }
            Algorithm::LinearCongruential { increment } => {
                self.state = self.state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(increment);
                self.state >> 33
            }
        }
    }

    /// Returns a number below `bound`.
    #[inline]
    pub fn below(&mut self, bound: u64) -> u64 {
        self.next() % bound
    }

    /// Returns an index below `len`.
    #[inline]
    pub fn index(&mut self, len: usize) -> usize {
        self.below(len as u64) as usize
    }

    /// Picks an element uniformly at random.
    pub fn pick<'a, T>(&mut self, of: &'a [T]) -> &'a T {
        &of[self.index(of.len())]
    }

    /// Like [`Random::pick`], but returns a copy.
    pub fn one_of<T: Clone>(&mut self, of: &[T]) -> T {
        self.pick(of).clone()
    }

    /// Returns a number below `bound`, skewed towards small values.
    pub fn skewed(&mut self, bound: u64) -> u64 {
        let unit = self.unit();
        (unit * unit * unit * bound as f64) as u64
    }

    /// Returns a number around `median`, with a long tail as durations and sizes have (log-logistic).
    pub fn around(&mut self, median: f64) -> f64 {
        let unit = self.unit();
        median * (unit / (1.0 - unit)).sqrt()
    }

    /// Returns a number from 0 to below 1.
    fn unit(&mut self) -> f64 {
        (self.next() >> 11) as f64 / (1u64 << 53) as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Another sequence would change the generated logs, and so the published figures of the benchmarks.
    #[test]
    fn sequences_never_change() {
        assert_eq!(Random::new(0).next(), 0xe220_a839_7b1d_cdaf);
        assert_eq!(Random::xorshift(1).next(), 1_082_269_761);
        assert_eq!(Random::mmix(1).next(), 908834774);
        assert_eq!(Random::musl(1).next(), 740882966);
    }
}
