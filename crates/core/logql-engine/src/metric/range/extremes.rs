//! `min_over_time`, `max_over_time`. The result is NaN only if all samples are NaN.

use super::{Bucket, Finish, Position};
use crate::metric::ABSENT;

pub(super) type Smallest = Extreme<false>;
pub(super) type Largest = Extreme<true>;

#[derive(Clone, Debug, Default)]
pub(super) struct Extreme<const IS_LARGEST: bool>(Option<f64>);

impl<const IS_LARGEST: bool> Bucket for Extreme<IS_LARGEST> {
    fn add(&mut self, _: Position, value: f64) {
        let beats = |kept: f64| if IS_LARGEST { value > kept } else { value < kept };
        if self.0.is_none_or(|kept| beats(kept) || kept.is_nan()) {
            self.0 = Some(value);
        }
    }

    fn merge(&mut self, later: &Self) {
        if let Some(value) = later.0 {
            self.add(Position::default(), value);
        }
    }

    fn value(&mut self, _finish: &Finish) -> f64 {
        self.0.unwrap_or(ABSENT)
    }
}
