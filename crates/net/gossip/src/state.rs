//! This process's copy of all rings, shared by the handle and the network.

use crate::outbox::Outbox;
use parking_lot::Mutex;
use skald_ring::{Item, Rings};
use skald_runtime::Clock;
use std::{
    collections::HashSet,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{Instant, timeout_at},
};

/// State shared by the handle and the network's callbacks.
pub(crate) struct SharedState {
    pub(crate) clock: Clock,
    pub(crate) outbox: Option<Outbox>,
    pub(crate) state: watch::Sender<Arc<Rings>>,
    /// The items whose current value comes from this process. It changes only while `state` is locked.
    pub(crate) authored: Mutex<HashSet<Item>>,
    joined: watch::Sender<bool>,
    started: Instant,
    pub(crate) invalid_messages: AtomicU64,
}

impl SharedState {
    pub(crate) fn now_ms(&self) -> u64 {
        u64::try_from(self.clock.now_ms()).unwrap_or(0)
    }

    pub(crate) fn new(clock: Clock, outbox: Option<Outbox>) -> Self {
        let joined = outbox.is_none();
        Self {
            clock,
            outbox,
            state: watch::Sender::new(Arc::default()),
            authored: Mutex::default(),
            joined: watch::Sender::new(joined),
            started: Instant::now(),
            invalid_messages: AtomicU64::new(0),
        }
    }

    pub(crate) fn snapshot(&self) -> Arc<Rings> {
        self.state.borrow().clone()
    }

    /// Applies a `change` made by this process.
    pub(crate) fn change(&self, change: impl FnOnce(&mut Rings, u64) -> Rings) {
        self.publish(|state, now_ms| {
            let delta = change(state, now_ms);
            self.authored.lock().extend(delta.items());
            delta
        });
    }

    /// Merges changes made by others.
    pub(crate) fn merge(&self, theirs: &Rings) {
        self.publish(|state, now_ms| {
            let delta = state.merge(theirs, now_ms);
            let mut authored = self.authored.lock();
            delta.items().iter().for_each(|item| _ = authored.remove(item));
            delta
        });
    }

    /// Applies `change`, and passes the delta that it returns to subscribers and peers.
    fn publish(&self, change: impl FnOnce(&mut Rings, u64) -> Rings) {
        let now_ms = self.now_ms();
        self.state.send_if_modified(|state| {
            let delta = change(Arc::make_mut(state), now_ms);
            if let Some(outbox) = &self.outbox {
                outbox.add(&delta);
            }
            !delta.is_empty()
        });
    }

    /// Merges a peer's message. Invalid messages are logged and dropped.
    pub(crate) fn receive(&self, bytes: &[u8]) {
        match skald_ring::decode(bytes) {
            Ok(theirs) => self.merge(&theirs),
            Err(error) => {
                self.invalid_messages.fetch_add(1, Ordering::Relaxed);
                tracing::warn!(%error, bytes = bytes.len(), "dropped a gossip message");
            }
        }
    }

    /// Waits for a peer until `timeout` after the start. Returns whether there is one.
    pub(crate) async fn joined(&self, timeout: Duration) -> bool {
        let mut joined = self.joined.subscribe();
        let met = timeout_at(self.started + timeout, joined.wait_for(|&joined| joined)).await;
        matches!(met, Ok(Ok(_)))
    }

    pub(crate) fn mark_joined(&self) {
        self.joined.send_replace(true);
    }

    /// Drops old tombstones. Subscribers are not woken, because views do not contain instances that left.
    pub(crate) fn prune(&self, left_timeout: Duration) {
        let now_ms = self.now_ms();
        self.state.send_if_modified(|state| {
            if Arc::make_mut(state).prune(now_ms, left_timeout.as_millis() as u64) > 0 {
                let items: HashSet<Item> = state.items().into_iter().collect();
                self.authored.lock().retain(|item| items.contains(item));
            }
            false
        });
    }
}
