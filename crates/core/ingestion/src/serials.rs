//! Serial numbers that keep equal documents in different requests from being taken for retries.
//!
//! A document's number goes into the digits below the millisecond, which its sender left empty. Each distributor has
//! its own part of those digits. A request that failed may be stored all the same, so its retry gets the same numbers.
//!
//! Microseconds do not separate events either: rsyslog reads two lines of a file within one. But such events follow each
//! other, so only the first microsecond of a request can also be in the previous request. The later documents keep their
//! timestamps, and their retries are recognised at every distributor.

use std::ops::Range;

use skald_model::Timestamp;
use xxhash_rust::xxh3::xxh3_64;

use crate::recent::Recent;

const NANOS_PER_MILLI: u64 = 1_000_000;
const NANOS_PER_MICRO: u64 = 1000;

/// The numbers within a microsecond. Equal lines of one push are stored a nanosecond apart, which needs the gaps.
const MICRO_NUMBERS: Range<u64> = 100..800;
/// The number of a request's first microsecond, if the request goes on to another.
const LEADING_NUMBER: i64 = 900;

/// Memory limit for a tenant's failed requests, and the estimated memory of one.
const FAILED_BYTES_MAX: usize = 256 << 10;
const FAILED_BYTES: usize = 128;

/// A distributor's position among all distributors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RingPosition {
    /// The position, from 0.
    pub index: usize,
    /// The number of distributors. 0 counts as 1.
    pub count: usize,
}

impl RingPosition {
    /// Returns how many of `all` numbers the distributor has.
    fn share_of(self, all: u64) -> u64 {
        all / (self.count as u64).clamp(1, all)
    }

    /// Returns the distributor's `serial`th number among `all`.
    fn number(self, serial: u64, all: u64) -> u64 {
        let share = self.share_of(all);
        (self.index as u64 * share + serial % share) % all
    }
}

/// The means by which a document without an ID differs from an equal one in another request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Distinction {
    /// This timestamp, which is the same in every retry.
    Time(Timestamp),
    /// A number from [`SerialRange::stamp`].
    Serial,
}

impl Distinction {
    /// Chooses for a document at `timestamp`, in a request whose documents begin at `first` and end at `last`.
    pub fn of(timestamp: Timestamp, first: Timestamp, last: Timestamp) -> Self {
        if is_whole(timestamp, NANOS_PER_MILLI) {
            Self::Serial
        } else if timestamp != first || !is_whole(timestamp, NANOS_PER_MICRO) {
            Self::Time(timestamp)
        } else if first == last {
            Self::Serial
        } else {
            // A sender leaves each microsecond only once, so no other request has this number.
            Self::Time(timestamp.saturating_add(LEADING_NUMBER))
        }
    }
}

fn is_whole(timestamp: Timestamp, unit_nanos: u64) -> bool {
    timestamp.as_nanos().unsigned_abs().is_multiple_of(unit_nanos)
}

/// The numbers of one tenant in one distributor.
#[derive(Debug)]
pub struct Serials {
    next: Option<u64>,
    /// The numbers of failed requests, by the hash of their body.
    failed: Recent<Vec<SerialRange>>,
}

/// The numbers of one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SerialRange {
    body: u64,
    first: u64,
    ring_position: RingPosition,
}

impl Default for Serials {
    fn default() -> Self {
        Self { next: None, failed: Recent::new(FAILED_BYTES_MAX, |ranges| FAILED_BYTES * ranges.len().max(1)) }
    }
}

impl Serials {
    /// Identifies a request's body.
    pub fn hash(body: &[u8]) -> u64 {
        xxh3_64(body)
    }

    /// Takes `count` numbers for the request with the hash `body`. The very first is `random`, so that a restarted
    /// distributor does not repeat its numbers.
    pub fn take(&mut self, body: u64, count: usize, ring_position: RingPosition, random: u32) -> SerialRange {
        if self.failed.get(body).is_some()
            && let Some(range) = self.failed.update(body, Vec::pop)
        {
            return range;
        }
        let next = self.next.unwrap_or(random.into());
        // Numbers that wrap round within a request would put its last documents first.
        let share = ring_position.share_of(NANOS_PER_MILLI);
        let wraps = next % share + count as u64 > share;
        let first = if wraps { next.next_multiple_of(share) } else { next };
        self.next = Some(first + count as u64);
        SerialRange { body, first, ring_position }
    }

    /// Keeps the numbers of a failed request for the next one with its body.
    pub fn give_back(&mut self, range: SerialRange) {
        self.failed.update(range.body, |ranges| ranges.push(range));
    }
}

impl SerialRange {
    /// Returns `timestamp` with the number of the request's document at `position`.
    pub fn stamp(self, position: usize, timestamp: Timestamp) -> Timestamp {
        let nanos = if is_whole(timestamp, NANOS_PER_MILLI) {
            self.ring_position.number(self.first + position as u64, NANOS_PER_MILLI)
        } else {
            // There are too few numbers to give one to each document without wrapping round.
            MICRO_NUMBERS.start + self.ring_position.number(self.first, MICRO_NUMBERS.end - MICRO_NUMBERS.start)
        };
        timestamp.saturating_add(nanos.cast_signed())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn requests_and_distributors_share_no_nanosecond() {
        let mut used = HashSet::new();
        for index in 0..3 {
            let mut serials = Serials::default();
            for _ in 0..20 {
                let range = serials.take(7, 50, RingPosition { index, count: 3 }, 333_000);
                for nanos in (0..50).map(|position| range.stamp(position, Timestamp(0)).0) {
                    assert!(nanos < 1_000_000 && used.insert(nanos), "{nanos}");
                }
            }
        }
    }

    #[test]
    fn distributors_share_no_number_within_a_microsecond() {
        let mut used = HashSet::from([1000, 1000 + LEADING_NUMBER]);
        for index in 0..24 {
            let mut serials = Serials::default();
            for _ in 0..20 {
                let nanos = serials.take(7, 1, RingPosition { index, count: 24 }, 333).stamp(0, Timestamp(1000)).0;
                assert!((1000..2000).contains(&nanos) && used.insert(nanos), "{nanos}");
            }
        }
    }

    #[test]
    fn the_documents_of_a_request_keep_their_order() {
        let range = Serials::default().take(7, 50, RingPosition::default(), 999_990);
        assert!((0..50).map(|position| range.stamp(position, Timestamp(0))).is_sorted());
    }

    #[test]
    fn only_one_retry_gets_the_numbers_of_a_failed_request() {
        let mut serials = Serials::default();
        let failed = serials.take(7, 10, RingPosition::default(), 0);
        serials.give_back(failed);
        assert_eq!([8, 7, 7].map(|body| serials.take(body, 10, RingPosition::default(), 0).first), [10, 0, 20]);
    }
}
