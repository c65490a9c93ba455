//! What a member may have lost together with its disk.
//!
//! A member that comes back without the log that it wrote before takes and serves rows as ever, but of those that it
//! had acknowledged some may now have one copy less than promised. So it counts as missing ([`crate::ReadTracker`],
//! [`crate::auto_forget`]) for as long as another member can have the last copy in its own log and nowhere else.
//! That ends when all others have flushed what they took in those days, which ingesters do at once when they hear of
//! such a loss ([`crate::RingView::flush_up_to_ms`]).
//!
//! Nobody notices when a record is lost with its log, that is when all processes that gossip are new.

use crate::{Instance, LostLog, State};
use skald_model::Writer;

impl LostLog {
    /// What is lost when the owner of the record `previous` comes back and writes the log of `writer`, together with what
    /// it had lost before.
    pub fn on_return(previous: &Instance, writer: Option<&Writer>) -> Option<Self> {
        // Who left by itself had flushed everything, and of a sealed log nobody misses anything.
        let settled = previous.state == State::Left && !previous.is_missed();
        let took_rows = previous.writer.is_some() && previous.registered_ms != 0;
        if previous.writer.as_ref() == writer || settled || !took_rows {
            return previous.lost;
        }
        let flushed_ms = previous.lost.map_or(previous.flushed_ms, |before| before.flushed_ms.min(previous.flushed_ms));
        Some(Self { flushed_ms, ended_ms: previous.heartbeat_ms })
    }

    /// True when `other` may have, in its log and not in the bucket, rows whose second copy was in this one. Their
    /// clocks, and what is known of them, are apart by less than the heartbeat timeout.
    pub(crate) fn may_matter_to(&self, other: &Instance, timeout_ms: u64) -> bool {
        let has_flushed = other.flushed_ms > self.ended_ms.saturating_add(timeout_ms);
        let had_left = other.heartbeat_ms.saturating_add(timeout_ms) < self.flushed_ms;
        other.writer.is_some() && !has_flushed && !had_left
    }
}

impl Instance {
    /// What it has lost, if one of `others` may have the last copy of some of that.
    pub(crate) fn unresolved_loss<'a>(
        &self,
        mut others: impl Iterator<Item = &'a Self>,
        timeout_ms: u64,
    ) -> Option<LostLog> {
        self.lost.filter(|lost| others.any(|other| other.id != self.id && lost.may_matter_to(other, timeout_ms)))
    }
}
