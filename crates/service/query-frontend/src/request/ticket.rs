//! The admission of a request by the schedulers. The frontend remembers it, because a scheduler knows only tasks.

use std::{
    hash::{BuildHasher, Hasher, RandomState},
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::{Duration, Instant},
};

use skald_wire::pb;

use super::caller::Caller;

/// See [`pb::QueryTicket`].
pub(crate) struct Ticket {
    id: u64,
    refuse_at: Option<Instant>,
    has_begun: AtomicBool,
}

impl Ticket {
    /// Returns the ticket for a request that arrives now. Rules need none.
    pub(crate) fn of(caller: &Caller, timeout: Duration) -> Option<Self> {
        if caller.has_ruler_token {
            return None;
        }
        // The token of a new ruler may not be known yet. Its tag earns no priority, since anyone can send it.
        let refuse_at = (!caller.is_ruler()).then(|| Instant::now() + timeout / 2);
        let id = RandomState::new().build_hasher().finish();
        Some(Self { id, refuse_at, has_begun: AtomicBool::new(false) })
    }

    /// Exempts all further tasks from pauses and rejection.
    pub(crate) fn begin(&self) {
        self.has_begun.store(true, Relaxed);
    }

    pub(crate) fn to_message(&self) -> pb::QueryTicket {
        let left_ms = |at: Instant| at.saturating_duration_since(Instant::now()).as_millis() as u64;
        pb::QueryTicket {
            id: self.id,
            has_begun: self.has_begun.load(Relaxed),
            refuse_after_ms: self.refuse_at.map(left_ms),
        }
    }
}
