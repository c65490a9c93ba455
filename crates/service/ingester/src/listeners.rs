//! Listeners of live tails, each with a bounded queue of new batches.
//!
//! The WAL thread enqueues handles of batches and never blocks. If a queue is full, the batch is dropped. The listener
//! then learns the bounds of the dropped rows, so that its querier can read them with a query.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering::Relaxed},
};

use hashbrown::HashMap;
use parking_lot::{Mutex, RwLock};
use skald_logql::{Matcher, demoted};
use skald_memory::{Memory, Part, Share};
use skald_model::{StreamBatch, TenantId};
use skald_wire::{RpcError, pb};
use tokio::{sync::mpsc, time::Instant};

use crate::metrics::Metrics;

/// Capacity of a listener's queue, in batches: a few seconds of a busy selector.
const BATCHES_MAX: usize = 1024;
/// Capacity of a listener's queue, in bytes. Each queued batch keeps part of a push in memory.
const QUEUED_BYTES_MAX: u64 = 4 << 20;
/// Bytes that a queue accepts even while memory is short. Reading them with a query would take more.
const SMALL_QUEUE_BYTES: u64 = 16 << 10;

struct Listener {
    matchers: Vec<Matcher>,
    batches: mpsc::Sender<Queued>,
    backlog: Arc<Backlog>,
}

/// A batch in a listener's queue.
pub(crate) struct Queued {
    pub(crate) batch: StreamBatch,
    pub(crate) stored: Instant,
}

/// Receiving end of a listener's queue.
pub(crate) struct Subscription {
    pub(crate) receiver: mpsc::Receiver<Queued>,
    pub(crate) backlog: Arc<Backlog>,
    /// Memory for the encoded rows that the querier has not taken yet.
    pub(crate) outgoing: Share,
}

/// Size of a listener's queue, and the batches that were dropped from it.
pub(crate) struct Backlog {
    queued_bytes: AtomicU64,
    /// Memory reserved for the queued batches.
    memory: Share,
    pub(crate) dropped: Mutex<Dropped>,
}

impl Backlog {
    /// Reserves `bytes` for a batch, or returns false if the queue is full. An empty queue accepts any batch for which
    /// there is memory, and a small one always.
    fn try_reserve(&self, bytes: u64) -> bool {
        let queued = self.queued_bytes.load(Relaxed);
        let has_place = queued == 0 || queued + bytes <= QUEUED_BYTES_MAX;
        let fits = queued + bytes <= SMALL_QUEUE_BYTES || has_place && self.memory.hold_if_free(queued + bytes);
        if fits {
            self.memory.force_hold(self.queued_bytes.fetch_add(bytes, Relaxed) + bytes);
        }
        fits
    }

    /// Releases the reservation for `bytes` of batches.
    pub(crate) fn release(&self, bytes: u64) {
        self.memory.force_hold(self.queued_bytes.fetch_sub(bytes, Relaxed) - bytes);
    }
}

/// Rows dropped since a listener's last part.
#[derive(Default)]
pub(crate) struct Dropped {
    pub(crate) rows: u64,
    pub(crate) span: Option<pb::RowSpan>,
}

impl Dropped {
    pub(crate) fn add(&mut self, batch: &StreamBatch) {
        self.widen_span(batch);
        self.rows += batch.len() as u64;
    }

    fn widen_span(&mut self, batch: &StreamBatch) {
        const EMPTY: pb::RowSpan =
            pb::RowSpan { first_arrival: u64::MAX, last_arrival: 0, oldest_ns: i64::MAX, newest_ns: i64::MIN };
        let span = self.span.get_or_insert(EMPTY);
        let (oldest, newest) = batch.time_range();
        span.first_arrival = span.first_arrival.min(batch.arrival_base());
        span.last_arrival = span.last_arrival.max(batch.arrival_base().saturating_add(batch.len() as u64 - 1));
        span.oldest_ns = span.oldest_ns.min(oldest.0);
        span.newest_ns = span.newest_ns.max(newest.0);
    }
}

/// The listeners of all tenants.
pub(crate) struct Listeners {
    listeners: RwLock<Option<HashMap<TenantId, Vec<Listener>>>>,
    memory: Memory,
    metrics: Arc<Metrics>,
}

impl Listeners {
    pub(crate) fn new(memory: Memory, metrics: Arc<Metrics>) -> Self {
        Self { listeners: RwLock::new(Some(HashMap::new())), memory, metrics }
    }

    /// Makes the batches of a push visible to queries with `store`, and enqueues them for the matching listeners.
    ///
    /// A query that follows a subscription or a report of dropped rows must find all rows that were not enqueued. So
    /// `store` runs first, and nobody can subscribe between the two steps.
    pub(crate) fn publish(&self, tenant: &TenantId, batches: Vec<StreamBatch>, store: impl FnOnce(Vec<StreamBatch>)) {
        let listeners = self.listeners.read();
        let Some(listeners) = listeners.as_ref().and_then(|l| l.get(tenant)) else { return store(batches) };
        store(batches.clone());
        let stored = Instant::now();
        for listener in listeners {
            for batch in batches.iter().filter(|b| demoted::may_match(&listener.matchers, b.labels())) {
                let bytes = batch.bytes().len() as u64;
                if listener.backlog.try_reserve(bytes) {
                    match listener.batches.try_send(Queued { batch: batch.clone(), stored }) {
                        Ok(()) => continue,
                        Err(_) => listener.backlog.release(bytes),
                    }
                }
                if !listener.batches.is_closed() {
                    self.metrics.tail_dropped.inc_by(batch.len() as u64);
                    listener.backlog.dropped.lock().add(batch);
                }
            }
        }
    }

    /// Returns whether `tenant` has a listener.
    pub(crate) fn has_tenant(&self, tenant: &TenantId) -> bool {
        self.listeners.read().as_ref().is_some_and(|listeners| listeners.contains_key(tenant))
    }

    /// Registers a listener for the tenant's streams that may satisfy `matchers`. Fails during shutdown.
    pub(crate) fn subscribe(&self, tenant: TenantId, matchers: Vec<Matcher>) -> Result<Subscription, RpcError> {
        let (batches, receiver) = mpsc::channel(BATCHES_MAX);
        let backlog = Arc::new(Backlog {
            queued_bytes: AtomicU64::new(0),
            memory: self.memory.share(Part::Tails),
            dropped: Mutex::default(),
        });
        let listener = Listener { matchers, batches, backlog: backlog.clone() };
        let mut listeners = self.listeners.write();
        let tenants = listeners.as_mut().ok_or_else(|| RpcError::Unavailable("ingester is shutting down".into()))?;
        tenants.entry(tenant).or_default().push(listener);
        Ok(Subscription { receiver, backlog, outgoing: self.memory.share(Part::Tails) })
    }

    /// Removes disconnected listeners.
    pub(crate) fn sweep(&self) {
        if let Some(listeners) = self.listeners.write().as_mut() {
            listeners.retain(|_, of_tenant| {
                of_tenant.retain(|l| !l.batches.is_closed());
                !of_tenant.is_empty()
            });
        }
    }

    /// Ends all live tails and rejects new ones.
    pub(crate) fn close(&self) {
        *self.listeners.write() = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_tails_of_one_large_batch_stay_within_their_part() {
        let memory = Memory::new(96 << 20);
        let backlogs: Vec<_> = (0..60)
            .map(|_| Backlog {
                queued_bytes: AtomicU64::new(0),
                memory: memory.share(Part::Tails),
                dropped: Mutex::default(),
            })
            .collect();
        assert_eq!(backlogs.iter().filter(|backlog| backlog.try_reserve(2 << 20)).count(), 5);
        assert!(backlogs[59].try_reserve(100), "a quiet tail goes on");
    }
}
