//! Distinct timestamps for the messages of a source.
//!
//! Rows with equal timestamp, line and metadata are stored once, which makes retries safe. Most syslog timestamps have
//! whole seconds, though, so a message that is sent twice within a second would look like a retry.

use std::{collections::HashMap, net::IpAddr};

use skald_model::Timestamp;

/// Number of recent pairs of source and timestamp that are always remembered. Up to twice as many are kept.
const REMEMBERED: usize = 50_000;

/// Assigns timestamps in the order of arrival.
#[derive(Debug, Default)]
pub struct Sequencer {
    /// Number of messages by source and timestamp.
    counts: HashMap<(IpAddr, Timestamp), u32>,
    /// The previous generation of `counts`.
    older: HashMap<(IpAddr, Timestamp), u32>,
    last_receipt: Option<Timestamp>,
}

impl Sequencer {
    /// Returns `sent` plus one nanosecond for each earlier message from `source` with that timestamp.
    pub fn sent_at(&mut self, source: IpAddr, sent: Timestamp) -> Timestamp {
        if self.counts.len() >= REMEMBERED {
            std::mem::swap(&mut self.counts, &mut self.older);
            self.counts.clear();
        }
        let key = (source, sent);
        let count = self.counts.entry(key).or_insert_with(|| self.older.get(&key).copied().unwrap_or(0));
        let assigned = sent.saturating_add(i64::from(*count));
        *count = count.wrapping_add(1);
        assigned
    }

    /// Returns `received`, or the nanosecond after the previous result if the two are close and out of order.
    pub fn received_at(&mut self, received: Timestamp) -> Timestamp {
        /// A larger step back means that the clock was set, and timestamps must follow it.
        const REORDERING_NS_MAX: i64 = 60 * 1_000_000_000;
        let assigned = match self.last_receipt {
            Some(last) if last <= received.saturating_add(REORDERING_NS_MAX) => received.max(last.saturating_add(1)),
            _ => received,
        };
        self.last_receipt = Some(assigned);
        assigned
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_source_counts_each_timestamp() {
        let mut sequencer = Sequencer::default();
        for (source, sent, expect) in [(1, 100, 100), (1, 100, 101), (2, 100, 100), (1, 200, 200), (1, 100, 102)] {
            assert_eq!(sequencer.sent_at([10, 0, 0, source].into(), Timestamp(sent)), Timestamp(expect));
        }
    }

    #[test]
    fn counts_survive_other_traffic_in_bounded_memory() {
        let mut sequencer = Sequencer::default();
        let (quiet, busy) = ([10, 0, 0, 1].into(), [10, 0, 0, 2].into());
        let others = REMEMBERED as i64 - 1;
        for round in 0..4 {
            assert_eq!(sequencer.sent_at(quiet, Timestamp(0)), Timestamp(round));
            for sent in round * others..(round + 1) * others {
                sequencer.sent_at(busy, Timestamp(sent));
            }
        }
        assert!(sequencer.counts.len() + sequencer.older.len() <= 2 * REMEMBERED);
    }

    #[test]
    fn times_of_receipt_increase_unless_the_clock_is_set() {
        const HOUR: i64 = 3_600_000_000_000;
        let mut sequencer = Sequencer::default();
        for (received, expect) in [(10, 10), (10, 11), (5, 12), (HOUR, HOUR), (20, 20), (20, 21)] {
            assert_eq!(sequencer.received_at(Timestamp(received)), Timestamp(expect));
        }
    }
}
