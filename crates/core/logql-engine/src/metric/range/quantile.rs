//! `quantile_over_time`: linear interpolation between the two nearest values.

mod counts;

use super::{Bucket, Finish, Position};
use crate::metric::ABSENT;
use counts::Count;

/// From this length on, plain values are tested for repeats whenever their vector is full.
const COUNTED_LEN_MIN: usize = 4096;

/// Sample values, encoded by [`rank_of`]. Most buckets are small, and so take no more room than one vector.
#[derive(Clone, Debug)]
pub(super) enum Values {
    Plain(Vec<i64>),
    /// Plain values, and the counts of further ones.
    Counted(Box<(Vec<i64>, Vec<Count>)>),
}

impl Default for Values {
    fn default() -> Self {
        Self::Plain(Vec::new())
    }
}

impl Values {
    fn parts(&self) -> (&[i64], &[Count]) {
        match self {
            Self::Plain(plain) => (plain, &[]),
            Self::Counted(parts) => (&parts.0, &parts.1),
        }
    }

    fn plain(&mut self) -> &mut Vec<i64> {
        match self {
            Self::Plain(plain) => plain,
            Self::Counted(parts) => &mut parts.0,
        }
    }

    fn add_counts(&mut self, more: impl ExactSizeIterator<Item = Count>) {
        match self {
            Self::Plain(plain) => *self = Self::Counted(Box::new((std::mem::take(plain), more.collect()))),
            Self::Counted(parts) => counts::extend(&mut parts.1, more),
        }
    }

    /// Replaces the plain values by their counts, if they repeat enough.
    #[cold]
    fn count_repeats(&mut self) {
        if let Some(counts) = counts::of(self.plain()) {
            *self.plain() = Vec::new();
            self.add_counts(counts.into_iter());
        }
    }
}

impl Bucket for Values {
    const MERGES_IN_CONSTANT_TIME: bool = false;

    #[inline]
    fn heap_bytes(&self) -> usize {
        match self {
            Self::Plain(plain) => 2 * size_of_val(&plain[..]),
            Self::Counted(parts) => 2 * size_of_val(&parts.0[..]) + parts.1.capacity() * size_of::<Count>(),
        }
    }

    #[inline]
    fn add(&mut self, _: Position, value: f64) {
        let plain = self.plain();
        plain.push(rank_of(value));
        if plain.len() >= COUNTED_LEN_MIN && plain.len().is_power_of_two() {
            self.count_repeats();
        }
    }

    fn merge(&mut self, later: &Self) {
        let (plain, counts) = later.parts();
        self.plain().extend_from_slice(plain);
        if !counts.is_empty() {
            self.add_counts(counts.iter().copied());
        }
    }

    fn value(&mut self, finish: &Finish) -> f64 {
        match self {
            Self::Plain(plain) => quantile(finish.param, plain, &mut Vec::new()),
            Self::Counted(parts) => quantile(finish.param, &mut parts.0, &mut parts.1),
        }
    }
}

/// Maps a value to an integer with the same order, which is cheaper to compare. NaN sorts first, as in Prometheus.
fn rank_of(value: f64) -> i64 {
    if value.is_nan() { i64::MIN } else { flip_negative(value.to_bits() as i64) }
}

fn value_of(rank: i64) -> f64 {
    f64::from_bits(flip_negative(rank) as u64)
}

/// Reverses the order of negative floats, which are stored as sign and magnitude. It is its own inverse.
fn flip_negative(bits: i64) -> i64 {
    if bits < 0 { bits ^ i64::MAX } else { bits }
}

/// Returns the quantile `q` of the samples of `plain` and `counts`. Reorders both.
fn quantile(q: f64, plain: &mut [i64], counts: &mut Vec<Count>) -> f64 {
    skald_job::spend(plain.len());
    let samples = plain.len() as u64 + counts.iter().map(|(_, count)| count).sum::<u64>();
    if samples == 0 {
        return ABSENT;
    }
    if q.is_nan() {
        return f64::NAN;
    }
    if q < 0.0 {
        return f64::NEG_INFINITY;
    }
    if q > 1.0 {
        return f64::INFINITY;
    }
    let position = q * (samples - 1) as f64;
    let weight = position - position.floor();
    let (low, high) = counts::select(plain, counts, position.floor() as u64);
    value_of(low) * (1.0 - weight) + value_of(high.unwrap_or(low)) * weight
}

#[cfg(test)]
mod tests {
    use skald_bench_corpus::Random;
    use skald_logql::syntax::ast::RangeOp;

    use super::*;

    type Distribution = fn(usize, &mut Random) -> f64;

    fn bucket(values: &[f64]) -> Values {
        let mut bucket = Values::default();
        values.iter().for_each(|value| bucket.add(Position::default(), *value));
        bucket
    }

    #[test]
    fn counted_values_give_the_quantiles_of_the_sorted_samples() {
        let distributions: [Distribution; 5] = [
            |_, random| random.below(300) as f64,
            |_, random| *random.pick(&[f64::NAN, -1.5, -0.0, 0.0, 7.0, f64::INFINITY]),
            |at, _| (at / 50) as f64,
            |at, random| random.below(if at < 9000 { 20 } else { 1 << 30 }) as f64,
            |_, random| random.below(1 << 30) as f64 - 1e6,
        ];
        let mut with_counts = 0;
        for seed in skald_effort::seeds(40) {
            let mut random = Random::new(seed);
            let (mut window, mut all) = (Values::default(), Vec::new());
            for _ in 0..=random.below(3) {
                let (distribution, len) = (*random.pick(&distributions), *random.pick(&[1, 700, 4096, 4097, 20_000]));
                let values = Vec::from_iter((0..len).map(|at| distribution(at, &mut random)));
                window.merge(&bucket(&values));
                all.extend(values.into_iter().map(rank_of));
            }
            with_counts += usize::from(matches!(window, Values::Counted(_)));
            all.sort_unstable();
            for param in [0.0, 0.5, 0.99, 1.0, random.below(1000) as f64 / 1000.0] {
                let position = param * (all.len() - 1) as f64;
                let [low, high] = [0, 1].map(|later| value_of(all[(position as usize + later).min(all.len() - 1)]));
                let expect = low * (1.0 - position.fract()) + high * position.fract();
                let got = window.value(&Finish { op: RangeOp::QuantileOverTime, range_ns: 1, param, window_end: 0 });
                assert_eq!(rank_of(got), rank_of(expect), "seed {seed}, {param}: {got} instead of {expect}");
            }
        }
        assert!(with_counts >= 10, "{with_counts}");
    }

    #[test]
    fn every_position_among_plain_and_counted_values_is_found() {
        for seed in skald_effort::seeds(300) {
            let random = &mut Random::new(seed);
            let mut plain = Vec::from_iter((0..random.below(8)).map(|_| random.below(9) as i64));
            let mut counts =
                Vec::from_iter((0..random.below(5)).map(|_| (random.below(9) as i64, 1 + random.below(3))));
            let counted = counts.iter().flat_map(|&(value, count)| std::iter::repeat_n(value, count as usize));
            let mut all = Vec::from_iter(counted.chain(plain.clone()));
            all.sort_unstable();
            for (at, &value) in all.iter().enumerate() {
                let got = counts::select(&mut plain, &mut counts, at as u64);
                assert_eq!(got, (value, all.get(at + 1).copied()), "seed {seed}, {at}");
            }
        }
    }

    #[test]
    fn repeated_values_take_little_memory_and_others_no_more_than_plain_ones() {
        const LEN: usize = 200_000;
        assert_eq!(size_of::<Values>(), size_of::<Vec<i64>>());
        let cases: [(Distribution, usize); 5] = [
            (|_, random| random.below(1000) as f64, LEN * 2),
            (|at, _| (at / 10) as f64, LEN * 16),
            (|_, random| random.below(1 << 40) as f64, LEN * 16),
            (|at, _| if at < 5000 { 1.0 } else { at as f64 }, LEN * 16),
            // The first estimate sees only the zeros.
            (|at, _| if at % 17 == 0 { 0.0 } else { at as f64 }, LEN * 16),
        ];
        for (number, (distribution, bytes_max)) in cases.into_iter().enumerate() {
            let (mut bucket, mut random) = (Values::default(), Random::new(1));
            for at in 0..LEN {
                bucket.add(Position::default(), distribution(at, &mut random));
                assert!(bucket.heap_bytes() <= bytes_max.min(16 * (at + 1)), "{number}, {at}: {}", bucket.heap_bytes());
            }
        }
    }

    #[test]
    fn interpolates() {
        let of = |q: f64, values: &[f64]| quantile(q, bucket(values).plain(), &mut Vec::new());
        let cases = [(0.5, 2.5), (0.0, 1.0), (1.0, 4.0), (0.25, 1.75), (-1.0, f64::NEG_INFINITY), (1.5, f64::INFINITY)];
        for (q, expect) in cases {
            assert_eq!(of(q, &[4.0, 1.0, 3.0, 2.0]), expect, "{q}");
        }
        assert_eq!(of(0.9, &[7.0]), 7.0);
    }

    #[test]
    fn ranks_sort_as_values() {
        let infinity = f64::INFINITY;
        let values = [f64::NAN, -infinity, f64::MIN, -2.0, -1.5, -0.0, 0.0, 5e-324, 1.0, 2.5, f64::MAX, infinity];
        assert!(values.map(rank_of).is_sorted_by(|a, b| a < b));
        assert_eq!(rank_of(-f64::NAN), rank_of(f64::NAN));
        for value in values {
            assert_eq!(value_of(rank_of(value)).total_cmp(&value).is_eq(), !value.is_nan());
        }
        assert!(value_of(rank_of(f64::NAN)).is_nan());
    }
}
