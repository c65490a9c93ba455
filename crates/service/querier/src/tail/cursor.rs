//! The position of a tail, from which any querier can resume it. Pure.

use std::{fmt, str::FromStr};

use skald_model::Rows;

use super::span::{RowSpan, arrival_at};

/// Longest time from a row's arrival number to its acknowledgement: the distributor's queues and timeouts, and the
/// difference between clocks.
pub(super) const IN_FLIGHT_NS: i64 = 30_000_000_000;

/// Missed rows are searched among timestamps this long before their arrival, since storage has no index of arrivals.
const LATE_NS: i64 = 3_600_000_000_000;

/// Limit of the time by which late rows widen that search.
const LATER_NS_MAX: i64 = 24 * LATE_NS;

/// What a client has received. Written as the three numbers with `_` between them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Cursor {
    /// Rows with lower arrival numbers have been sent or reported as skipped.
    pub(super) from_arrival: u64,
    /// The other rows have no earlier timestamp than this.
    pub(super) oldest_ns: i64,
    /// No row with a higher arrival number has been sent.
    pub(super) sent_arrival: u64,
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}_{}", self.from_arrival, self.oldest_ns, self.sent_arrival)
    }
}

impl FromStr for Cursor {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const INVALID: &str = "cursor must be 'new', or the cursor of a live tail's message";
        let numbers: Vec<&str> = text.splitn(3, '_').collect();
        let [from_arrival, oldest_ns, sent_arrival] = numbers[..] else { return Err(INVALID) };
        Ok(Self {
            from_arrival: from_arrival.parse().or(Err(INVALID))?,
            oldest_ns: oldest_ns.parse().or(Err(INVALID))?,
            sent_arrival: sent_arrival.parse().or(Err(INVALID))?,
        })
    }
}

/// Estimates which rows a tail misses while it is not connected.
#[derive(Debug)]
pub(super) struct Lookback {
    /// Rows with lower arrival numbers precede the tail.
    begin: u64,
    /// Greatest age of a row at its arrival so far. An agent that is hours behind tends to stay so.
    lateness_ns: i64,
}

impl Lookback {
    pub(super) fn new(begin: u64) -> Self {
        Self { begin, lateness_ns: 0 }
    }

    pub(super) fn observe(&mut self, rows: &Rows) {
        let ages = (0..rows.len()).map(|i| rows.arrivals[i].cast_signed().saturating_sub(rows.timestamps[i]));
        self.lateness_ns = ages.fold(self.lateness_ns, i64::max).min(LATER_NS_MAX);
    }

    /// Covers the rows that were acknowledged between `since_ns` and `now_ns`.
    pub(super) fn since(&self, since_ns: i64, now_ns: i64) -> RowSpan {
        let from_ns = since_ns - IN_FLIGHT_NS;
        RowSpan::onwards(arrival_at(from_ns).max(self.begin), from_ns - LATE_NS - self.lateness_ns, now_ns)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursors_as_text() {
        let cursor = Cursor { from_arrival: 1, oldest_ns: -2, sent_arrival: 3 };
        assert_eq!(cursor.to_string(), "1_-2_3");
        assert_eq!("1_-2_3".parse(), Ok(cursor));
        for text in ["", "1", "1_2", "1_2_3_4", "-1_2_3", "a_b_c", "1_2_99999999999999999999"] {
            assert!(text.parse::<Cursor>().is_err(), "{text}");
        }
    }
}
