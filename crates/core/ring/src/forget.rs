//! Automatic removal of silent members from a ring.
//!
//! A service without a log holds no data, so it is dropped after a few heartbeat timeouts of silence. An ingester may
//! hold acknowledged rows, so reads may skip it only if other replicas have them. That is true while at most
//! floor(rf/2) ingesters with an unsealed log are missing. An ingester counts as missing if it:
//!
//! - has already been forgotten,
//! - has sent no heartbeat within the heartbeat timeout,
//! - is back but still replays its log, and so serves no reads, or
//! - lost its log while other replicas have not flushed their duplicates ([`crate::LostLog`]).
//!
//! The other replicas had the whole period of silence to flush their duplicates. A compactor seals the logs of
//! forgotten members and marks their records ([`Rings::mark_sealed`]).

use crate::{Record, Rings, State};
use skald_model::Writer;
use std::{collections::BTreeSet, time::Duration};

/// Default number of heartbeat timeouts after which a silent member is forgotten. Matches Loki's auto-forget.
pub const FORGET_AFTER_TIMEOUTS: u32 = 10;

/// Auto-forget settings of one ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AutoForget {
    /// Forget a member silent for longer, e.g. [`FORGET_AFTER_TIMEOUTS`] heartbeat timeouts.
    pub silent_for: Duration,
    /// A member silent for longer counts as missing when others are to be forgotten.
    pub heartbeat_timeout: Duration,
    /// Replicas per stream. With 1, no ingester with an open log is forgotten.
    pub replication_factor: usize,
}

/// Returns the ids to forget in `ring` at `now_ms`.
pub fn auto_forget(state: &Rings, ring: &str, now_ms: u64, rule: &AutoForget) -> Vec<String> {
    let silent_ms = rule.silent_for.as_millis() as u64;
    let timeout_ms = rule.heartbeat_timeout.as_millis() as u64;
    // The log of every registered member counts as open: a log is sealed only after its writer has left.
    let registered = || state.records(ring).filter(|r| r.instance.state != State::Left);
    let active_writers: BTreeSet<&Writer> = registered().filter_map(|r| r.instance.writer.as_ref()).collect();
    // A log that a registered member still writes is not missing, even if a forgotten record names it.
    let has_active_writer = |r: &&Record| r.instance.writer.iter().any(|writer| active_writers.contains(writer));
    let forgotten = state.records(ring).filter(|r| r.instance.has_unsealed_log() && !has_active_writer(r));
    let absent = registered().filter(|r| match r.instance.state {
        State::Pending | State::Joining => true,
        _ if now_ms.saturating_sub(r.seen_ms) > timeout_ms => true,
        _ => r.instance.unresolved_loss(registered().map(|other| &*other.instance), timeout_ms).is_some(),
    });
    let missing = forgotten.chain(absent).filter(|r| r.instance.writer.is_some() && !r.instance.is_new()).count();
    let may_forget_logs = missing <= rule.replication_factor / 2;
    let silent = registered().filter(|r| now_ms.saturating_sub(r.seen_ms) > silent_ms);
    silent.filter(|r| may_forget_logs || r.instance.writer.is_none()).map(|r| r.instance.id.clone()).collect()
}
