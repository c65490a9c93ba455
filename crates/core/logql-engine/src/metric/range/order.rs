//! `first_over_time`, `last_over_time`.

use super::{Bucket, Finish, Position};
use crate::metric::ABSENT;

#[derive(Clone, Debug, Default)]
pub(super) struct First(Option<(Position, f64)>);

#[derive(Clone, Debug, Default)]
pub(super) struct Last(Option<(Position, f64)>);

impl Bucket for First {
    fn add(&mut self, position: Position, value: f64) {
        if self.0.is_none_or(|(first, _)| position < first) {
            self.0 = Some((position, value));
        }
    }

    fn merge(&mut self, later: &Self) {
        if let Some((position, value)) = later.0 {
            self.add(position, value);
        }
    }

    fn value(&mut self, _finish: &Finish) -> f64 {
        self.0.map_or(ABSENT, |(_, value)| value)
    }
}

impl Bucket for Last {
    fn add(&mut self, position: Position, value: f64) {
        if self.0.is_none_or(|(last, _)| position >= last) {
            self.0 = Some((position, value));
        }
    }

    fn merge(&mut self, later: &Self) {
        if let Some((position, value)) = later.0 {
            self.add(position, value);
        }
    }

    fn value(&mut self, _finish: &Finish) -> f64 {
        self.0.map_or(ABSENT, |(_, value)| value)
    }
}
