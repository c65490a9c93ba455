//! HyperLogLog: an estimate of the number of distinct hashes, in constant memory.

/// Half-byte that marks a register whose value follows in a byte of its own.
const ESCAPE: u8 = 15;

/// The sketch that segments store, with a standard error of 3 %.
pub type HyperLogLog = SizedHyperLogLog<1024>;

/// A sketch of a set of hashes. Duplicates and order do not matter. `REGISTERS` is a power of two, and the standard
/// error is `1.04 / √REGISTERS`.
///
/// Each register has the rank of the smallest hash that selected it: the number of its leading zeros, plus one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SizedHyperLogLog<const REGISTERS: usize>(Box<[u8; REGISTERS]>);

impl<const REGISTERS: usize> Default for SizedHyperLogLog<REGISTERS> {
    fn default() -> Self {
        Self(Box::new([0; REGISTERS]))
    }
}

impl<const REGISTERS: usize> SizedHyperLogLog<REGISTERS> {
    /// Number of low bits of a hash that select its register.
    const INDEX_BITS: u32 = REGISTERS.ilog2();
    /// Largest value of a register.
    const RANK_MAX: u8 = (u64::BITS - Self::INDEX_BITS + 1) as u8;
    /// Size of the smallest set that is estimated. Smaller ones are kept as their hashes, and counted exactly.
    pub const VALUES_MIN: usize = 1024;
    /// Length of an encoded sketch, without the bytes of its few escaped registers.
    pub const ENCODED_BYTES_MIN: usize = 1 + REGISTERS / 2;

    /// Adds a hash.
    #[inline]
    pub fn insert(&mut self, hash: u64) {
        let register = &mut self.0[hash as usize % REGISTERS];
        *register = (*register).max((hash | (REGISTERS as u64 - 1)).leading_zeros() as u8 + 1);
    }

    /// Adds all hashes of `other`.
    pub fn merge(&mut self, other: &Self) {
        self.0.iter_mut().zip(other.0.iter()).for_each(|(own, other)| *own = (*own).max(*other));
    }

    /// Returns the estimated number of distinct hashes.
    ///
    /// This is the estimator of Ertl 2017, "New cardinality estimation algorithms for HyperLogLog sketches", which needs
    /// no tables of corrections. Its term for full registers is omitted, because it matters only near 2^64 hashes.
    pub fn estimate(&self) -> u64 {
        let (all, empty) = (REGISTERS as f64, self.0.iter().filter(|&&rank| rank == 0).count());
        if empty == REGISTERS {
            return 0;
        }
        let ranked: f64 = self.0.iter().filter(|&&rank| rank > 0).map(|&rank| 1.0 / (1u64 << rank) as f64).sum();
        let (mut power, mut sigma) = (empty as f64 / all, empty as f64 / all);
        // Each step squares a number below 1, so the terms vanish long before the last.
        for step in 0..2 * Self::INDEX_BITS {
            power *= power;
            sigma += power * f64::from(1u32 << step);
        }
        (all * all / (2.0 * std::f64::consts::LN_2) / (all * sigma + ranked)).round() as u64
    }

    /// Appends the lowest register, a half-byte for each register's difference from it, and the escaped registers.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let lowest = self.lowest();
        let half = |rank: u8| (rank - lowest).min(ESCAPE);
        out.push(lowest);
        out.extend(self.0.as_chunks().0.iter().map(|&[low, high]| half(low) | half(high) << 4));
        out.extend(self.0.iter().filter(|&&rank| half(rank) == ESCAPE));
    }

    /// Decodes the output of [`Self::encode`], or returns `None` if `bytes` are malformed.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (&lowest, rest) = bytes.split_first().filter(|(lowest, _)| **lowest <= Self::RANK_MAX)?;
        let (halves, escaped) = rest.split_at_checked(REGISTERS / 2)?;
        let (mut sketch, mut escaped) = (Self::default(), escaped.iter());
        for (register, half) in sketch.0.iter_mut().zip(halves.iter().flat_map(|byte| [byte & 15, byte >> 4])) {
            *register = if half == ESCAPE { *escaped.next()? } else { lowest + half };
        }
        (escaped.next().is_none() && sketch.0.iter().all(|&rank| rank <= Self::RANK_MAX)).then_some(sketch)
    }

    fn lowest(&self) -> u8 {
        self.0.iter().fold(Self::RANK_MAX, |lowest, &rank| lowest.min(rank))
    }
}

impl<const REGISTERS: usize> FromIterator<u64> for SizedHyperLogLog<REGISTERS> {
    fn from_iter<I: IntoIterator<Item = u64>>(hashes: I) -> Self {
        let mut sketch = Self::default();
        hashes.into_iter().for_each(|hash| sketch.insert(hash));
        sketch
    }
}

#[cfg(test)]
mod tests {
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;

    fn hashes(values: std::ops::Range<u64>) -> impl Iterator<Item = u64> {
        values.map(|n| xxh3_64(&n.to_le_bytes()))
    }

    #[test]
    fn estimates_have_no_bias_and_a_standard_error_of_three_percent() {
        assert_eq!(HyperLogLog::default().estimate(), 0);
        for count in [1024, 2500, 5000, 50_000] {
            let error = |set: u64| {
                let sketch: HyperLogLog = hashes(set * count..(set + 1) * count).collect();
                sketch.estimate() as f64 / count as f64 - 1.0
            };
            let errors: Vec<f64> = (0..100).map(error).collect();
            let mean = errors.iter().sum::<f64>() / 100.0;
            let deviation = (errors.iter().map(|error| error * error).sum::<f64>() / 100.0).sqrt();
            assert!(mean.abs() < 0.01 && deviation < 0.038, "{count}: {mean}, {deviation}");
        }
    }

    #[test]
    fn a_merge_is_the_sketch_of_the_union() {
        let mut union: HyperLogLog = hashes(0..70_000).collect();
        union.merge(&hashes(30_000..100_000).collect());
        assert_eq!(union, hashes(0..100_000).collect());
    }

    #[test]
    fn encoding_keeps_every_register_and_decoding_rejects_others() {
        let sketch: HyperLogLog = hashes(0..20_000).chain([0, 7 | 1 << 20]).collect();
        let mut bytes = Vec::new();
        sketch.encode(&mut bytes);
        assert!(bytes.len() >= HyperLogLog::ENCODED_BYTES_MIN + 2);
        assert_eq!(HyperLogLog::decode(&bytes), Some(sketch));
        let (cut, longer) = (&bytes[..bytes.len() - 1], [&bytes[..], &[1]].concat());
        for malformed in
            [&[][..], cut, &longer, &[cut, &[HyperLogLog::RANK_MAX + 1]].concat(), &[&[255], &bytes[1..]].concat()]
        {
            assert_eq!(HyperLogLog::decode(malformed), None);
        }
    }
}
