//! Parameters of a log query.

use skald_model::{Direction, Timestamp};

/// What a log query asks for beside its expression.
#[derive(Clone, Copy, Debug)]
pub struct LogParams {
    /// First instant that counts.
    pub start: Timestamp,
    /// First instant that does not count any more; equal to `start`: exactly that instant counts.
    pub end: Timestamp,
    /// Which end of the range comes first.
    pub direction: Direction,
    /// How many lines at most.
    pub limit: usize,
    /// After a line only lines this many nanoseconds further on; 0 for all lines.
    pub interval_ns: i64,
}

/// Timestamps of backward queries are compared turned around; turning twice gives the timestamp back.
pub(super) fn turned(direction: Direction, timestamp: i64) -> i64 {
    match direction {
        Direction::Forward => timestamp,
        Direction::Backward => !timestamp,
    }
}
