//! Tracking of rows that a member may have lost with its disk.
//!
//! A member that returns without its previous log accepts and serves rows as usual, but some rows that it acknowledged
//! may now have one replica fewer than guaranteed. It therefore counts as missing ([`crate::ReadQuorum`],
//! [`crate::auto_forget`]) while another member may hold the last duplicate only in its own log. This ends once all
//! other members have flushed the rows of that period. Ingesters do so as soon as they learn of the loss
//! ([`crate::RingView::flush_up_to_ms`]), and the member is not ready before ([`RingView::last_copy_holders`]).

use crate::{Instance, LostLog, RingView, State};
use skald_model::Writer;

impl LostLog {
    /// Returns the loss when the owner of the record `previous` returns with the log of `writer`, merged with any
    /// earlier loss.
    pub fn on_return(previous: &Instance, writer: Option<&Writer>) -> Option<Self> {
        let settled = previous.has_departed() || previous.holds_nothing;
        let took_rows = previous.writer.is_some() && previous.registered_ms != 0;
        if previous.writer.as_ref() == writer || settled || !took_rows {
            return previous.lost;
        }
        let flushed_ms = previous.lost.map_or(previous.flushed_ms, |before| before.flushed_ms.min(previous.flushed_ms));
        Some(Self { flushed_ms, ended_ms: previous.heartbeat_ms })
    }

    /// True if `other` may hold unflushed rows whose second replica was in this log. Assumes that clock skew and gossip
    /// delay stay below the heartbeat timeout.
    pub(crate) fn may_matter_to(&self, other: &Instance, timeout_ms: u64) -> bool {
        let has_flushed = other.flushed_ms > self.ended_ms.saturating_add(timeout_ms);
        let had_left = !other.is_restored() && other.heartbeat_ms.saturating_add(timeout_ms) < self.flushed_ms;
        let is_starting = !other.is_restored() && other.registered_ms == 0 && other.flushed_ms == 0;
        other.writer.is_some() && !is_starting && !other.is_new() && !has_flushed && !had_left
    }
}

impl RingView {
    /// Ids of the running members that may hold the last duplicates of rows that the member `id` has lost. Silent ones
    /// are left out, since they cannot flush.
    pub fn last_copy_holders(&self, id: &str) -> Vec<&str> {
        let member = self.members.iter().find(|member| member.instance.id == id);
        let lost = member.and_then(|member| member.instance.lost);
        let Some(lost) = lost else { return Vec::new() };
        if self.config.replication_factor <= 1 {
            return Vec::new();
        }
        let timeout_ms = self.config.heartbeat_timeout.as_millis() as u64;
        let running = self.members.iter().filter(|member| member.healthy).map(|member| &*member.instance);
        let holders = running.filter(|other| other.id != id && lost.may_matter_to(other, timeout_ms));
        holders.map(|other| other.id.as_str()).collect()
    }
}

impl Instance {
    /// True if it has left the ring with all rows flushed, or its log has been sealed since.
    pub fn has_departed(&self) -> bool {
        self.state == State::Left && !self.has_unsealed_log()
    }

    /// True if it is joining the ring, and no row has a replica on it yet. A member that replaces its volume is as
    /// empty, but is not new.
    pub const fn is_new(&self) -> bool {
        self.holds_nothing && self.registered_ms == 0
    }

    /// Records that the member may lack rows that it accepted at any time up to `now_ms`.
    pub fn lose_rows(&mut self, now_ms: u64) {
        let ended_ms = self.lost.map_or(now_ms, |before| before.ended_ms.max(now_ms));
        self.lost = Some(LostLog { flushed_ms: 0, ended_ms });
    }

    /// Returns the member's loss if one of `others` may hold the last duplicate of a lost row.
    pub(crate) fn unresolved_loss<'a>(
        &self,
        mut others: impl Iterator<Item = &'a Self>,
        timeout_ms: u64,
    ) -> Option<LostLog> {
        self.lost.filter(|lost| others.any(|other| other.id != self.id && lost.may_matter_to(other, timeout_ms)))
    }
}
