//! The ingester's memtables: the active one, the frozen ones awaiting their flush, and the commit vector that covers
//! the flushed ones.
//!
//! Readers take all three atomically. A memtable is dropped in the same step that raises the vector, so a reader that
//! misses its rows is directed to the catalog for them.

use std::{collections::VecDeque, sync::Arc};

use parking_lot::{Mutex, MutexGuard, RwLock};
use skald_memory::{Memory, Part, Share};
use skald_memtable::Memtable;
use skald_model::{CommitVector, LogPosition, StreamBatch, TenantId, Writer};
use skald_replica::{Receipts, Reliance};
use skald_wal::{FrozenFiles, Owner, Rotated, WalDir};
use tokio::sync::Notify;

use crate::flush_file::FlushFile;

/// Size at which a memtable is frozen early, so that its object rarely exceeds [`skald_blob::OBJECT_BYTES_MAX`] even if
/// the rows are incompressible. If it still does (a huge push, or rows in very many windows), the encoder splits it.
pub(crate) const ROWS_BYTES_MAX: u64 = 96 << 20;

/// A memtable that accepts no more rows.
pub(crate) struct Frozen {
    /// Its WAL files.
    pub(crate) rotated: Rotated,
    /// Arrival time of its first row, see [`Memtable::first_insert_ns`].
    since_ns: Option<i64>,
    backing: RwLock<Backing>,
    state: Mutex<Progress>,
}

/// Storage from which the rows of a frozen memtable are read.
#[derive(Clone)]
pub(crate) enum Backing {
    /// The memtable itself.
    Memory(Arc<Memtable>),
    /// The flush file, used when the bucket is slow or unavailable and memory is scarce.
    File(Arc<FlushFile>),
}

#[derive(Default)]
struct Progress {
    /// Its entry in the WAL manifest, with its sequence number, once recorded.
    entry: Option<FrozenFiles>,
    /// Its flush file, once encoded.
    file: Option<Arc<FlushFile>>,
}

impl Frozen {
    pub(crate) fn new(rotated: Rotated, memtable: Arc<Memtable>, entry: Option<FrozenFiles>) -> Self {
        let state = Mutex::new(Progress { entry, file: None });
        Self { rotated, since_ns: memtable.first_insert_ns(), backing: RwLock::new(Backing::Memory(memtable)), state }
    }

    pub(crate) fn backing(&self) -> Backing {
        self.backing.read().clone()
    }

    pub(crate) fn entry(&self) -> Option<FrozenFiles> {
        self.state.lock().entry.clone()
    }

    pub(crate) fn file(&self) -> Option<Arc<FlushFile>> {
        self.state.lock().file.clone()
    }

    /// Sets or replaces its manifest entry.
    pub(crate) fn set_entry(&self, entry: FrozenFiles) {
        self.state.lock().entry = Some(entry);
    }

    pub(crate) fn set_file(&self, file: Arc<FlushFile>) {
        self.state.lock().file = Some(file);
    }

    /// Takes the obsolete flush file. If it serves the reads, it does so until [`Self::load`].
    pub(crate) fn take_file(&self) -> Option<Arc<FlushFile>> {
        self.state.lock().file.take()
    }

    /// Serves the rows from `memtable`.
    pub(crate) fn load(&self, memtable: Arc<Memtable>) {
        *self.backing.write() = Backing::Memory(memtable);
    }

    /// Frees the memtable and serves reads from the flush file, if there is one.
    pub(crate) fn spill(&self) {
        if let Some(file) = self.file() {
            *self.backing.write() = Backing::File(file);
        }
    }

    /// Bytes of rows in memory.
    pub(crate) fn memory_bytes(&self) -> u64 {
        match &*self.backing.read() {
            Backing::Memory(memtable) => memtable.stats().bytes,
            Backing::File(file) => file.memory_bytes(),
        }
    }
}

struct Inner {
    active: Arc<Memtable>,
    frozen: VecDeque<Arc<Frozen>>,
    need: CommitVector,
}

/// The active and frozen memtables, and the commit vector.
pub(crate) struct Tables {
    inner: RwLock<Inner>,
    receipts: Mutex<Receipts>,
    /// The memory budget of the process.
    pub(crate) memory: Memory,
    /// Memory reserved for all rows. The lock is held while the rows are counted: a stale count that overwrote a newer
    /// one could block pushes forever.
    usage: Mutex<Share>,
    /// Notified whenever a frozen memtable is added, changed or removed.
    changed: Notify,
    /// Held while the sequence numbers of frozen memtables are changed, or copied from the manifest.
    pub(crate) numbering: tokio::sync::Mutex<()>,
}

/// A reader's consistent view: the memtables have all rows that `need` does not cover, except those that `reliance`
/// leaves to other ingesters.
pub(crate) struct Snapshot {
    pub(crate) active: Arc<Memtable>,
    pub(crate) frozen: Vec<Arc<Frozen>>,
    /// The rows of the standby frames that the reader needs.
    pub(crate) standby: Arc<Memtable>,
    pub(crate) need: CommitVector,
    pub(crate) reliance: Reliance,
}

impl Tables {
    /// Creates empty tables. `need` covers the commits from before this startup, and `process` is a random number.
    pub(crate) fn new(need: CommitVector, memory: Memory, process: u64) -> Self {
        let inner = Inner { active: Arc::default(), frozen: VecDeque::new(), need };
        Self {
            inner: RwLock::new(inner),
            receipts: Mutex::new(Receipts::new(process)),
            usage: Mutex::new(memory.share(Part::Rows)),
            memory,
            changed: Notify::new(),
            numbering: tokio::sync::Mutex::new(()),
        }
    }

    pub(crate) fn active(&self) -> Arc<Memtable> {
        self.inner.read().active.clone()
    }

    pub(crate) fn frozen(&self) -> Vec<Arc<Frozen>> {
        self.inner.read().frozen.iter().cloned().collect()
    }

    /// Returns true if several memtables are waiting to be encoded and together exceed [`ROWS_BYTES_MAX`]. Pushes then
    /// wait too: the CPU is the bottleneck, and a longer queue would only use more memory.
    pub(crate) fn is_encoder_behind(&self) -> bool {
        let waiting = self.frozen().into_iter().filter(|frozen| frozen.file().is_none());
        let (count, bytes) = waiting.fold((0, 0), |(count, bytes), frozen| (count + 1, bytes + frozen.memory_bytes()));
        count > 1 && bytes > ROWS_BYTES_MAX
    }

    /// The frames in these tables, and in those that were flushed lately.
    pub(crate) fn receipts(&self) -> MutexGuard<'_, Receipts> {
        self.receipts.lock()
    }

    /// Returns whether the active memtable has frames of the WAL `file`.
    pub(crate) fn has_active_frames(&self, file: u64) -> bool {
        let is_frozen = self.frozen().iter().any(|frozen| frozen.rotated.files.contains(&file));
        !is_frozen && self.receipts().awaits_flush(file)
    }

    /// Takes a snapshot without standby frames.
    pub(crate) fn snapshot(&self) -> Snapshot {
        let reliance = Reliance { own: self.receipts().progress(), owners: Vec::new() };
        let inner = self.inner.read();
        Snapshot {
            active: inner.active.clone(),
            frozen: inner.frozen.iter().cloned().collect(),
            standby: Arc::default(),
            need: inner.need.clone(),
            reliance,
        }
    }

    /// Adds rows that no record of the active memtable has. Does nothing and returns false if a memtable is frozen.
    pub(crate) fn insert_if_none_frozen(&self, tenant: &TenantId, batches: &[StreamBatch], now_ns: i64) -> bool {
        // The lock keeps the WAL's thread from freezing the memtable meanwhile.
        let inner = self.inner.read();
        if inner.frozen.is_empty() {
            inner.active.insert(tenant, batches.to_vec(), now_ns);
        }
        inner.frozen.is_empty()
    }

    /// Freezes the active memtable and starts a new one.
    pub(crate) fn freeze(&self, rotated: Rotated) {
        let mut inner = self.inner.write();
        let memtable = std::mem::take(&mut inner.active);
        inner.frozen.push_back(Arc::new(Frozen::new(rotated, memtable, None)));
        drop(inner);
        self.notify_changed();
    }

    /// Replaces `whole` with `halves`, and assigns `entries` to the halves and all later memtables.
    ///
    /// Earlier memtables may be committed concurrently. `whole` cannot be, because it is not encoded.
    pub(crate) fn split(&self, whole: &Arc<Frozen>, halves: [Arc<Memtable>; 2], entries: &[FrozenFiles]) {
        let mut inner = self.inner.write();
        if let Some(i) = inner.frozen.iter().position(|f| Arc::ptr_eq(f, whole)) {
            inner.frozen.remove(i);
            for (at, half) in (i..).zip(halves) {
                inner.frozen.insert(at, Arc::new(Frozen::new(whole.rotated.clone(), half, None)));
            }
            for (frozen, entry) in inner.frozen.iter().skip(i).zip(entries) {
                frozen.set_entry(entry.clone());
            }
        }
        drop(inner);
        self.notify_changed();
    }

    /// Adds a frozen memtable recovered by replay.
    pub(crate) fn restore(&self, frozen: Frozen) {
        self.inner.write().frozen.push_back(Arc::new(frozen));
        self.notify_changed();
    }

    /// Drops the oldest frozen memtable, which is now object `seq` of `writer`, and raises the commit vector.
    pub(crate) fn committed(&self, writer: &Writer, seq: u64) {
        if let Some(entry) = self.frozen().first().and_then(|oldest| oldest.entry()) {
            let mut receipts = self.receipts();
            receipts.committed(&entry.files, &LogPosition { writer: writer.clone(), seq });
            if entry.part.last == u64::MAX {
                receipts.flushed(&entry.files);
            }
        }
        let mut inner = self.inner.write();
        inner.need.raise(writer, seq);
        let flushed = inner.frozen.pop_front();
        drop(inner);
        // Freeing many batches is slow, so it happens outside the lock.
        drop(flushed);
        self.notify_changed();
    }

    /// Replaces the commit vector.
    pub(crate) fn set_need(&self, need: CommitVector) {
        self.inner.write().need = need;
    }

    /// Returns true if all rows are in the bucket.
    pub(crate) fn is_empty(&self) -> bool {
        let inner = self.inner.read();
        inner.active.is_empty() && inner.frozen.is_empty()
    }

    /// Arrival time of the oldest unflushed row, in ns since the epoch, or `None` if all rows are flushed.
    pub(crate) fn unflushed_since_ns(&self) -> Option<i64> {
        let inner = self.inner.read();
        let frozen = inner.frozen.iter().filter_map(|frozen| frozen.since_ns);
        frozen.chain(inner.active.first_insert_ns()).min()
    }

    /// Waits until the memtables that are frozen now are committed.
    pub(crate) async fn frozen_committed(&self) {
        let end = self.frozen().iter().map(|frozen| frozen.rotated.active_from).max().unwrap_or(0);
        self.wait_until(|tables| tables.frozen().iter().all(|frozen| frozen.rotated.active_from > end)).await;
    }

    /// Memory used by frozen memtables, in bytes.
    pub(crate) fn frozen_bytes(&self) -> u64 {
        self.inner.read().frozen.iter().map(|f| f.memory_bytes()).sum()
    }

    /// Reports the size of all rows to the memory budget. Call it after adding rows.
    pub(crate) fn update_memory_usage(&self) {
        let usage = self.usage.lock();
        usage.force_hold(self.frozen_bytes() + self.active().stats().bytes);
    }

    /// Updates the memory usage and wakes the tasks in [`Self::wait_until`].
    pub(crate) fn notify_changed(&self) {
        self.update_memory_usage();
        self.changed.notify_waiters();
    }

    /// Waits until `done` returns true. It is called again after every change.
    pub(crate) async fn wait_until(&self, done: impl Fn(&Self) -> bool) {
        loop {
            let changed = self.changed.notified();
            tokio::pin!(changed);
            // Register before checking, so that no change is missed.
            changed.as_mut().enable();
            if done(self) {
                return;
            }
            changed.await;
        }
    }
}

/// Lets the WAL thread check and freeze the active memtable.
pub(crate) struct TableOwner {
    tables: Arc<Tables>,
    dir: Arc<WalDir>,
    memtable_bytes: u64,
    /// WAL files that were rotated while the memtable was empty, and that the manifest still counts as active.
    carried: Vec<u64>,
}

impl TableOwner {
    pub(crate) fn new(tables: Arc<Tables>, dir: Arc<WalDir>, memtable_bytes: u64) -> Self {
        Self { tables, dir, memtable_bytes, carried: Vec::new() }
    }
}

impl Owner for TableOwner {
    fn is_full(&mut self, bytes: usize) -> bool {
        let active_bytes = self.tables.active().stats().bytes;
        active_bytes >= self.memtable_bytes || (active_bytes > 0 && active_bytes + bytes as u64 > ROWS_BYTES_MAX)
    }

    fn rotated(&mut self, mut rotated: Rotated) {
        self.carried.append(&mut rotated.files);
        if !self.tables.active().is_empty() {
            rotated.files = std::mem::take(&mut self.carried);
            self.tables.freeze(rotated);
        } else if !self.carried.is_empty() && self.tables.frozen().iter().all(|frozen| frozen.entry().is_some()) {
            // An ingester that owns no frames never flushes, but its files must be released too.
            match self.dir.record_empty(rotated.active_from) {
                Ok(()) => self.carried.clear(),
                Err(error) => tracing::warn!(
                    %error,
                    "cannot update the WAL's manifest; old WAL files stay on the disk until a retry succeeds"
                ),
            }
        }
    }
}
