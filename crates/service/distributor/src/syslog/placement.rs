//! Decides the timestamp and the stream of each message, so that the tenant's limits accept it.

use std::{
    collections::HashMap,
    hash::{BuildHasher, Hash, RandomState},
    time::Duration,
};

use skald_limits::{Limits, Period};
use skald_model::Timestamp;
use skald_retention::{History, Keep, Moment, RETENTION_DELAY, RuleSet};
use skald_syslog::{Message, Sequencer};

use super::{
    listener::{Listener, Received},
    mapping::{Placed, label_fields},
};

/// 2003-01-01. Clocks that were never set start in 1970, 1993, 2000 or 2002.
const OLDEST: Timestamp = Timestamp::from_secs(1_041_379_200);

/// Distance that a timestamp keeps from the tenant's age limit, so that it is still accepted after retries.
const AGE_MARGIN: Duration = Duration::from_hours(1);

/// Limit on the streams of a listener whose tenant has a higher limit, or none.
const STREAMS_MAX: u64 = 100_000;

/// Time after which a silent stream no longer counts.
const STREAM_IDLE: Duration = Duration::from_hours(1);

/// Minimum interval between scans for silent streams.
const SWEEP_INTERVAL: Duration = Duration::from_mins(1);

/// The recent timestamps and streams of a listener.
#[derive(Default)]
pub(super) struct Placement {
    sequencer: Sequencer,
    streams: Streams,
    period: ObservedPeriod,
}

impl Placement {
    pub(super) fn place(&mut self, listener: &Listener, limits: &Limits, received: Received) -> Placed {
        let message = skald_syslog::parse(&received.raw.bytes);
        let removed_after = self.period.observe(limits.retention_period, received.at);
        let timestamp = match sent_at(listener, limits, removed_after, &message, received.at) {
            Some(sent) => self.sequencer.sent_at(received.source.ip, sent),
            None => self.sequencer.received_at(received.at),
        };
        // A demoted host name creates no streams. A demoted `app_name` does, because it is also the `service_name`.
        let [hostname, app_name, facility] = label_fields(listener, &message, &received);
        let demoted = &limits.demote_labels;
        let may_be_demoted = demoted.max_values > 0 || demoted.names.iter().any(|name| name == "hostname");
        let hostname = if may_be_demoted { None } else { hostname };
        let is_overflow = !self.streams.admit([hostname, app_name, facility], limits, received.at);
        listener.metrics.overflow.inc_by(is_overflow.into());
        Placed { received, timestamp, is_overflow }
    }
}

/// The tenant's recent retention periods. Distributors do not read the bucket, so they know only those since their start.
#[derive(Default)]
struct ObservedPeriod(History);

impl ObservedPeriod {
    /// Returns the age at which lines may be removed, if there is one.
    fn observe(&mut self, period: Period, now: Timestamp) -> Option<Duration> {
        let now = Moment { trusted: now, delay_end: now.later_by(RETENTION_DELAY) };
        let rules = RuleSet { period, ..RuleSet::default() };
        // If every start began a delay, a sender with a wrong clock would lose a day of lines after each restart.
        if self.0.current().is_none() && period >= Period::days(1) {
            self.0 = History::settled(rules.clone());
        }
        self.0.observe(&rules, now);
        match self.0.longest_period() {
            Keep::For(period) => Some(period),
            Keep::Forever => None,
        }
    }
}

/// Returns the message's own timestamp if it should be used.
fn sent_at(
    listener: &Listener,
    limits: &Limits,
    removed_after: Option<Duration>,
    message: &Message<'_>,
    now: Timestamp,
) -> Option<Timestamp> {
    if !listener.use_incoming_timestamp {
        return None;
    }
    let time = message.time?;
    let rejected_after = limits.reject_old_samples.then_some(limits.reject_old_samples_max_age.0);
    let ages = rejected_after.into_iter().chain(removed_after).filter(|age| !age.is_zero());
    let (earliest, latest) = listener.pipeline.possible_times(now).into_inner();
    let oldest = ages.map(|age| earliest.earlier_by(age - AGE_MARGIN.min(age / 2))).fold(OLDEST, Timestamp::max);
    let plausible = oldest..=latest.later_by(limits.creation_grace_period.0);
    let sent = time.resolve(&listener.zone, now).filter(|sent| plausible.contains(sent));
    listener.metrics.replaced_timestamps.inc_by(sent.is_none().into());
    sent
}

/// The active streams of a listener.
///
/// Senders choose the values of labels. A stream beyond the tenant's limit is dropped over UDP, and over TCP stops
/// all senders of the listener. So a listener uses only three quarters of that limit, and then one overflow stream.
#[derive(Default)]
struct Streams {
    /// Time of the last message, by the hash of the labels.
    last_seen: HashMap<u64, Timestamp>,
    hasher: RandomState,
    next_sweep: Timestamp,
}

impl Streams {
    /// Returns true if the stream is active or there is room for it.
    fn admit(&mut self, labels: impl Hash, limits: &Limits, now: Timestamp) -> bool {
        if now >= self.next_sweep {
            self.last_seen.retain(|_, last| last.later_by(STREAM_IDLE) > now);
            self.next_sweep = now.later_by(SWEEP_INTERVAL);
        }
        let limit = match limits.max_global_streams_per_user {
            0 => STREAMS_MAX,
            limit => (limit / 4 * 3).min(STREAMS_MAX),
        };
        let hash = self.hasher.hash_one(labels);
        let is_admitted = (self.last_seen.len() as u64) < limit || self.last_seen.contains_key(&hash);
        if is_admitted {
            self.last_seen.insert(hash, now);
        }
        is_admitted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shorter_period_counts_after_a_day() {
        let mut observed = ObservedPeriod::default();
        // hour, configured days | days of removal
        for (hour, days, expect) in [(0, 30, Some(30)), (25, 2, Some(30)), (49, 2, Some(2)), (50, 9, Some(9))] {
            let age = observed.observe(Period::days(days), Timestamp::from_secs(hour * 3600));
            assert_eq!(age, expect.map(|days| Period::days(days).0), "{hour}");
        }

        let (mut observed, short) = (ObservedPeriod::default(), Period::hours(6));
        let ages = [0, 23, 24].map(|hour| observed.observe(short, Timestamp::from_secs(hour * 3600)));
        assert_eq!(ages, [None, None, Some(short.0)], "a period below a day at the start");
    }

    #[test]
    fn silent_streams_make_room() {
        let (mut streams, limits) =
            (Streams::default(), Limits { max_global_streams_per_user: 4, ..Limits::default() });
        for (minute, stream, expect) in [
            (0, "a", true),
            (0, "b", true),
            (0, "c", true),
            (0, "d", false),
            (30, "a", true),
            (59, "d", false),
            (61, "d", true),
            (61, "e", true),
            (61, "b", false),
        ] {
            assert_eq!(streams.admit(stream, &limits, Timestamp::from_secs(minute * 60)), expect, "{minute} {stream}");
        }
    }
}
