//! `approx_count_distinct`: exact for few values, and a HyperLogLog sketch for more.

use skald_model::SizedHyperLogLog;

use super::{Bucket, Finish, Position};
use crate::metric::ABSENT;

/// Size of a sketch, which gives it a standard error of 0.8 %.
const REGISTERS: usize = 1 << 14;

/// Largest number of values that are counted exactly. Their vector never outgrows a sketch.
const EXACT_MAX: usize = 1024;

/// The hashes of the values.
#[derive(Clone, Debug, Default)]
pub(super) struct Distinct {
    /// Ascending. Empty once there is a sketch.
    exact: Vec<u64>,
    sketch: Option<SizedHyperLogLog<REGISTERS>>,
}

impl Distinct {
    fn insert(&mut self, hash: u64) {
        match self.exact.binary_search(&hash) {
            Ok(_) => {}
            Err(at) if self.sketch.is_none() && self.exact.len() < EXACT_MAX => self.exact.insert(at, hash),
            Err(_) => self.sketched().insert(hash),
        }
    }

    fn sketched(&mut self) -> &mut SizedHyperLogLog<REGISTERS> {
        self.sketch.get_or_insert_with(|| std::mem::take(&mut self.exact).into_iter().collect())
    }
}

impl Bucket for Distinct {
    fn heap_bytes(&self) -> usize {
        if self.sketch.is_some() { REGISTERS } else { 2 * size_of_val(&*self.exact) }
    }

    fn add(&mut self, _: Position, value: f64) {
        // A sample has 53 bits of a hash. An odd factor spreads them over all 64.
        self.insert((value as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15));
    }

    fn merge(&mut self, later: &Self) {
        skald_job::spend(1 + later.heap_bytes());
        later.exact.iter().for_each(|hash| self.insert(*hash));
        if let Some(sketch) = &later.sketch {
            self.sketched().merge(sketch);
        }
    }

    fn value(&mut self, _finish: &Finish) -> f64 {
        match &self.sketch {
            Some(sketch) => sketch.estimate() as f64,
            None if self.exact.is_empty() => ABSENT,
            None => self.exact.len() as f64,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use skald_logql::{
        stage::unwrap::convert,
        syntax::ast::{Conversion, RangeOp},
    };

    fn of(users: std::ops::Range<u32>) -> Distinct {
        let mut bucket = Distinct::default();
        users.for_each(|user| {
            bucket.add(Position::default(), convert(Conversion::Hash, &format!("user-{user}")).unwrap())
        });
        bucket
    }

    #[test]
    fn overlapping_buckets_are_counted_within_the_stated_error() {
        let finish = Finish { op: RangeOp::ApproxCountDistinct, range_ns: 1, param: 0.0, window_end: 0 };
        for (count, error) in [(1, 0.0), (1024, 0.0), (1025, 0.025), (2000, 0.025), (40_000, 0.025), (200_000, 0.025)] {
            let mut window = of(0..count / 2);
            window.merge(&of(count / 4..count));
            let estimate = window.value(&finish);
            assert!((estimate / f64::from(count) - 1.0).abs() <= error, "{count}: {estimate}");
            assert!(window.heap_bytes() <= REGISTERS);
        }
    }
}
