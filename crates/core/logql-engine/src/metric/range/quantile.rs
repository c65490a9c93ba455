//! `quantile_over_time`: linear interpolation between the two nearest values.

use super::{Bucket, Finish, Position};
use crate::metric::ABSENT;

/// Sample values, encoded by [`rank_of`].
#[derive(Clone, Debug, Default)]
pub(super) struct Values(Vec<i64>);

impl Bucket for Values {
    const MERGES_IN_CONSTANT_TIME: bool = false;
    const BYTES_PER_SAMPLE: usize = 2 * size_of::<i64>();

    fn add(&mut self, _: Position, value: f64) {
        self.0.push(rank_of(value));
    }

    fn merge(&mut self, later: &Self) {
        self.0.extend_from_slice(&later.0);
    }

    fn value(&mut self, finish: &Finish) -> f64 {
        skald_job::spend(self.0.len());
        if self.0.is_empty() { ABSENT } else { quantile(finish.param, &mut self.0) }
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

/// Returns the quantile `q` of `values`, which must not be empty. Reorders them.
fn quantile(q: f64, values: &mut [i64]) -> f64 {
    if q.is_nan() {
        return f64::NAN;
    }
    if q < 0.0 {
        return f64::NEG_INFINITY;
    }
    if q > 1.0 {
        return f64::INFINITY;
    }
    let position = q * (values.len() - 1) as f64;
    let weight = position - position.floor();
    let (_, low, above) = values.select_nth_unstable(position.floor() as usize);
    let low = *low;
    let high = above.iter().copied().min().unwrap_or(low);
    value_of(low) * (1.0 - weight) + value_of(high) * weight
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interpolates() {
        let of = |q: f64, values: &[f64]| quantile(q, &mut values.iter().copied().map(rank_of).collect::<Vec<_>>());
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
