//! `first_over_time`, `last_over_time`.

use super::{Bucket, Finish, Position};
use crate::metric::ABSENT;

pub(super) type First = Outermost<false>;
pub(super) type Last = Outermost<true>;

#[derive(Clone, Debug, Default)]
pub(super) struct Outermost<const IS_LAST: bool>(Option<(Position, f64)>);

impl<const IS_LAST: bool> Bucket for Outermost<IS_LAST> {
    fn add(&mut self, position: Position, value: f64) {
        if self.0.is_none_or(|(kept, _)| if IS_LAST { position >= kept } else { position < kept }) {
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
