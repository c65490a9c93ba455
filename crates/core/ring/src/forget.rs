//! Who may be dropped from a ring without anybody asking for it.
//!
//! A service without a log is dropped once it has been silent for a few heartbeat timeouts: it holds
//! nothing. An ingester may hold acknowledged rows that nobody else flushes; a read that no longer asks
//! it must be sure that the others have them. That holds while no more than floor(rf/2) ingesters are
//! missing with a log that was never closed ("sealed"): those already forgotten, everybody not heard of
//! within the heartbeat timeout, whoever is back and still replays its log (it answers no reads yet), and
//! whoever lost its log while others have not flushed their copies ([`crate::LostLog`]).
//! The others had the whole silence to flush their copies. A compactor seals the logs of the forgotten, and
//! says so in their records ([`Rings::mark_sealed`]).

use crate::{Record, Rings, State};
use skald_model::Writer;
use std::{collections::BTreeSet, time::Duration};

/// Default number of heartbeat timeouts after which a silent member is gone for good: Loki's auto-forget
/// waits as long.
pub const FORGET_AFTER_TIMEOUTS: u32 = 10;

/// The rule of one ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AutoForget {
    /// Forget a member silent for longer, e.g. [`FORGET_AFTER_TIMEOUTS`] heartbeat timeouts.
    pub silent_for: Duration,
    /// A member silent for longer counts as missing when others are to be forgotten.
    pub heartbeat_timeout: Duration,
    /// The copies kept of every stream; 1 forgets no ingester with an open log at all.
    pub replication_factor: usize,
}

/// The ids to forget in `ring` at `now_ms`.
pub fn auto_forget(state: &Rings, ring: &str, now_ms: u64, rule: &AutoForget) -> Vec<String> {
    let silent_ms = rule.silent_for.as_millis() as u64;
    let timeout_ms = rule.heartbeat_timeout.as_millis() as u64;
    // Of those in the ring every log counts as open: only logs whose writers are out of it are sealed.
    let registered = || state.records(ring).filter(|r| r.instance.state != State::Left);
    let active_writers: BTreeSet<&Writer> = registered().filter_map(|r| r.instance.writer.as_ref()).collect();
    // A log that a registered member goes on writing is not missing, whoever else was forgotten with it.
    let has_active_writer = |r: &&Record| r.instance.writer.iter().any(|writer| active_writers.contains(writer));
    let forgotten = state.records(ring).filter(|r| r.instance.is_missed() && !has_active_writer(r));
    let absent = registered().filter(|r| match r.instance.state {
        State::Pending | State::Joining => true,
        _ if now_ms.saturating_sub(r.seen_ms) > timeout_ms => true,
        _ => r.instance.unresolved_loss(registered().map(|other| &*other.instance), timeout_ms).is_some(),
    });
    let missing = forgotten.count() + absent.filter(|r| r.instance.writer.is_some()).count();
    let may_forget_logs = missing <= rule.replication_factor / 2;
    let silent = registered().filter(|r| now_ms.saturating_sub(r.seen_ms) > silent_ms);
    silent.filter(|r| may_forget_logs || r.instance.writer.is_none()).map(|r| r.instance.id.clone()).collect()
}
