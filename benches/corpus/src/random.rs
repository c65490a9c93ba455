//! A small seeded generator, so that two runs push the same bytes.

/// SplitMix64 (Steele, Lea, Flood 2014). Good enough for text, and identical on every machine.
#[derive(Clone, Debug)]
pub struct Random(u64);

impl Random {
    /// Creates a generator. Equal seeds give equal sequences.
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// Returns the next number.
    #[allow(clippy::should_implement_trait)] // The sequence is infinite, so `Option` would only be a nuisance.
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// Returns a number below `bound`.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.next() % bound
    }

    /// Picks an element uniformly at random.
    pub fn pick<'a, T>(&mut self, of: &'a [T]) -> &'a T {
        &of[self.below(of.len() as u64) as usize]
    }

    /// Returns a number below `bound`, skewed towards small values.
    pub fn skewed(&mut self, bound: u64) -> u64 {
        let unit = self.unit();
        (unit * unit * unit * bound as f64) as u64
    }

    /// Returns a number around `median`, with a long tail as durations and sizes have (log-logistic).
    pub(crate) fn around(&mut self, median: f64) -> f64 {
        let unit = self.unit();
        median * (unit / (1.0 - unit)).sqrt()
    }

    /// Returns a number from 0 to below 1.
    fn unit(&mut self) -> f64 {
        (self.next() >> 11) as f64 / (1u64 << 53) as f64
    }
}
