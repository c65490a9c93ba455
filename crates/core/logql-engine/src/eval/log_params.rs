//! Parameters of a log query.

use skald_model::{Direction, Timestamp};

/// Parameters of a log query.
#[derive(Clone, Copy, Debug)]
pub struct LogParams {
    /// Start of the time range, inclusive.
    pub start: Timestamp,
    /// End of the time range, exclusive. If it equals `start`, the range is exactly that instant.
    pub end: Timestamp,
    /// Order of the result.
    pub direction: Direction,
    /// Maximum number of lines.
    pub limit: usize,
    /// Minimum time between two returned lines in nanoseconds, or 0 to return all lines.
    pub interval_ns: i64,
}

/// Inverts the timestamp for backward queries, so that smaller values always come first. It is its own inverse.
pub(super) fn directed(direction: Direction, timestamp: i64) -> i64 {
    match direction {
        Direction::Forward => timestamp,
        Direction::Backward => !timestamp,
    }
}
