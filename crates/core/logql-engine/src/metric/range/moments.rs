//! `sum_over_time`, `avg_over_time`, unwrapped `rate`, `stddev_over_time`, `stdvar_over_time`.

use skald_logql::syntax::ast::RangeOp;

use super::{Bucket, Finish, Position};
use crate::metric::{ABSENT, sum::Sum};

#[derive(Clone, Debug, Default)]
pub(super) struct Sums {
    count: u64,
    sum: Sum,
}

impl Bucket for Sums {
    fn add(&mut self, _: Position, value: f64) {
        self.count += 1;
        self.sum.add(value);
    }

    fn merge(&mut self, later: &Self) {
        self.count += later.count;
        self.sum.merge(&later.sum);
    }

    fn value(&mut self, finish: &Finish) -> f64 {
        match finish.op {
            _ if self.count == 0 => ABSENT,
            RangeOp::AvgOverTime => self.sum.value() / self.count as f64,
            RangeOp::Rate => self.sum.value() / finish.seconds(),
            _ => self.sum.value(),
        }
    }
}

/// Mean and sum of squared deviations. Updated with Welford's algorithm and merged with Chan's.
#[derive(Clone, Debug, Default)]
pub(super) struct Spread {
    count: u64,
    mean: f64,
    squares: f64,
}

impl Bucket for Spread {
    fn add(&mut self, _: Position, value: f64) {
        self.count += 1;
        let delta = value - self.mean;
        self.mean += delta / self.count as f64;
        self.squares += delta * (value - self.mean);
    }

    fn merge(&mut self, later: &Self) {
        if later.count == 0 {
            return;
        }
        if self.count == 0 {
            *self = later.clone();
            return;
        }
        let count = self.count + later.count;
        let delta = later.mean - self.mean;
        let share = later.count as f64 / count as f64;
        self.squares += later.squares + delta * delta * self.count as f64 * share;
        self.mean += delta * share;
        self.count = count;
    }

    fn value(&mut self, finish: &Finish) -> f64 {
        if self.count == 0 {
            return ABSENT;
        }
        let variance = self.squares / self.count as f64;
        if finish.op == RangeOp::StddevOverTime { variance.sqrt() } else { variance }
    }
}
