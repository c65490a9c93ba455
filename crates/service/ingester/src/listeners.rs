//! Live tails: new rows on their way into the memtable are shown to those who listen.
//!
//! The log's thread hands over handles of batches and never waits: a listener whose queue is full
//! loses the batch and is told how many rows it lost, and of the first of them which.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering::Relaxed},
};

use hashbrown::HashMap;
use parking_lot::{Mutex, RwLock};
use skald_logql::Matcher;
use skald_memory::{Memory, Part, Share};
use skald_model::{StreamBatch, TenantId};
use skald_wire::RpcError;
use tokio::sync::mpsc;

use crate::metrics::Metrics;

/// Batches a listener may lag behind: some seconds of a busy selector.
const BATCHES_MAX: usize = 1024;
/// Bytes of queued batches beyond which no more are queued: each keeps a part of a push in memory.
const QUEUED_BYTES_MAX: u64 = 4 << 20;
/// Lost rows of which a listener is told which, in one part: as many as a client's message names.
pub(crate) const DROPPED_ROWS_MAX: usize = 1000;
/// Bytes of batches that are kept to tell it.
const DROPPED_BYTES_MAX: usize = 1 << 20;

struct Listener {
    matchers: Vec<Matcher>,
    batches: mpsc::Sender<StreamBatch>,
    backlog: Arc<Backlog>,
}

/// Receiving end of a listener's queue.
pub(crate) struct Subscription {
    pub(crate) receiver: mpsc::Receiver<StreamBatch>,
    pub(crate) backlog: Arc<Backlog>,
}

/// The batches that wait for a listener, and those that were lost to it.
pub(crate) struct Backlog {
    queued_bytes: AtomicU64,
    /// The share of the process's memory that queued batches hold.
    memory: Share,
    pub(crate) dropped: Mutex<Dropped>,
}

impl Backlog {
    /// Counts a batch of so many bytes that is to be queued; false when there is no room. An empty queue has always some:
    /// what was lost is told with the next part, so one has to come.
    fn try_reserve(&self, bytes: u64) -> bool {
        let queued = self.queued_bytes.load(Relaxed);
        let fits = queued == 0 || queued + bytes <= QUEUED_BYTES_MAX && self.memory.hold(queued + bytes).is_ok();
        if fits {
            self.memory.note(self.queued_bytes.fetch_add(bytes, Relaxed) + bytes);
        }
        fits
    }

    /// Takes a batch of so many bytes off the count of queued ones.
    pub(crate) fn release(&self, bytes: u64) {
        self.memory.note(self.queued_bytes.fetch_sub(bytes, Relaxed) - bytes);
    }
}

/// What a listener has lost since its last part.
#[derive(Default)]
pub(crate) struct Dropped {
    pub(crate) rows: u64,
    /// The first lost batches, with [`DROPPED_ROWS_MAX`] rows or more, or [`DROPPED_BYTES_MAX`], where more are lost.
    pub(crate) batches: Vec<StreamBatch>,
    bytes: usize,
}

impl Dropped {
    fn add(&mut self, batch: StreamBatch) {
        let earlier_rows = self.rows;
        self.rows += batch.len() as u64;
        if earlier_rows < DROPPED_ROWS_MAX as u64 && self.bytes < DROPPED_BYTES_MAX {
            self.bytes += batch.bytes().len();
            self.batches.push(batch);
        }
    }
}

/// Everyone who listens.
pub(crate) struct Listeners {
    listeners: RwLock<Option<HashMap<TenantId, Vec<Listener>>>>,
    memory: Memory,
    metrics: Arc<Metrics>,
}

impl Listeners {
    pub(crate) fn new(memory: Memory, metrics: Arc<Metrics>) -> Self {
        Self { listeners: RwLock::new(Some(HashMap::new())), memory, metrics }
    }

    /// Shows a push to the tenant's listeners.
    pub(crate) fn publish(&self, tenant: &TenantId, batches: &[StreamBatch]) {
        let listeners = self.listeners.read();
        let Some(listeners) = listeners.as_ref().and_then(|l| l.get(tenant)) else { return };
        for listener in listeners {
            for batch in batches.iter().filter(|b| listener.matchers.iter().all(|m| m.matches(b.labels()))) {
                let bytes = batch.bytes().len() as u64;
                if listener.backlog.try_reserve(bytes) {
                    match listener.batches.try_send(batch.clone()) {
                        Ok(()) => continue,
                        Err(_) => listener.backlog.release(bytes),
                    }
                }
                if !listener.batches.is_closed() {
                    self.metrics.tail_dropped.inc_by(batch.len() as u64);
                    listener.backlog.dropped.lock().add(batch.clone());
                }
            }
        }
    }

    /// Registers a listener for the tenant's streams that satisfy `matchers`. Fails during shutdown.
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
        Ok(Subscription { receiver, backlog })
    }

    /// Forgets listeners that went away.
    pub(crate) fn sweep(&self) {
        if let Some(listeners) = self.listeners.write().as_mut() {
            listeners.retain(|_, of_tenant| {
                of_tenant.retain(|l| !l.batches.is_closed());
                !of_tenant.is_empty()
            });
        }
    }

    /// Ends all tails, and those to come.
    pub(crate) fn close(&self) {
        *self.listeners.write() = None;
    }
}
