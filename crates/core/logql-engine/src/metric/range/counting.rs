//! `count_over_time`, `rate`, `bytes_over_time`, `bytes_rate`. Lines and bytes are counted in integers, so the result
//! is independent of the merge order.

use skald_logql::syntax::ast::RangeOp;

use super::{Bucket, Finish, Position};
use crate::metric::ABSENT;

#[derive(Clone, Debug, Default)]
pub(super) struct Counting {
    lines: u64,
    sum: u64,
}

impl Bucket for Counting {
    const COUNTS: bool = true;

    #[inline]
    fn add(&mut self, _: Position, value: f64) {
        self.lines += 1;
        // Saturate, because `absent_over_time` accepts arbitrary unwrapped values.
        self.sum = self.sum.saturating_add(value as u64);
    }

    fn add_sum(&mut self, samples: u64, sum: u64) {
        self.lines += samples;
        self.sum += sum;
    }

    fn merge(&mut self, later: &Self) {
        self.lines += later.lines;
        self.sum = self.sum.saturating_add(later.sum);
    }

    fn value(&mut self, finish: &Finish) -> f64 {
        if self.lines == 0 {
            return ABSENT;
        }
        let sum = self.sum as f64;
        match finish.op {
            RangeOp::Rate | RangeOp::BytesRate => sum / finish.seconds(),
            _ => sum,
        }
    }
}
