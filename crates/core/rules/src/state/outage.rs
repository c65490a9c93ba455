//! The wait after an outage of all ingesters. Agents have kept the lines of that time, and need a while to send them.

use serde::{Deserialize, Serialize};

use super::plausible;

/// Longest wait. It is the longest pause between the retries of common agents.
pub(crate) const WAIT_MAX_NS: i64 = 300 * 1_000_000_000;

/// The ingesters that run now. Times are in nanoseconds since the epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ingesters {
    /// The start of the one that has run longest.
    pub since: i64,
    /// The last heartbeat of any.
    pub seen: i64,
    /// False while all are still starting.
    pub are_ready: bool,
}

/// The part of a group's state that shows an outage, even if no ruler ran at the time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Outage {
    /// The last time at which an ingester is known to have run.
    ingesters_seen: i64,
    /// The end of the wait.
    pub(crate) resume_at: i64,
}

impl Outage {
    /// Notes the running `ingesters`. `evaluated` stands in for the last sight of any, which a backup lacks.
    pub(crate) fn observe(&mut self, ingesters: Ingesters, evaluated: i64, now: i64) {
        let Ingesters { since, seen, are_ready } = ingesters;
        *self = self.merged(Self::default(), now);
        if plausible(since, now) != since {
            return;
        }
        let began = if self.ingesters_seen > 1 { self.ingesters_seen } else { evaluated };
        if began > 0 && began < since {
            // A ruler that comes much later has nothing to wait for. Nor does an ingester that never gets ready count.
            let back = now.min(since.saturating_add(WAIT_MAX_NS));
            let ended = if are_ready { since } else { back };
            self.resume_at = self.resume_at.max(back + (ended - began).min(WAIT_MAX_NS));
        }
        if are_ready {
            self.ingesters_seen = self.ingesters_seen.max(seen).max(since);
        }
    }

    /// Returns the later times of the two, apart from those of a clock that is far ahead.
    pub(crate) fn merged(self, other: Self, now: i64) -> Self {
        let later = |a, b, now| plausible(a, now).max(plausible(b, now));
        Self {
            ingesters_seen: later(self.ingesters_seen, other.ingesters_seen, now),
            resume_at: later(self.resume_at, other.resume_at, now.saturating_add(WAIT_MAX_NS)),
        }
    }
}
