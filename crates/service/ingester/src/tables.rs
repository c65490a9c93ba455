//! The memtables of an ingester: the one being filled, those on their way into the bucket, and the
//! commit vector that stands for those that are there.
//!
//! Readers take all three in one step. A memtable leaves in the same step that raises the vector, so
//! whoever does not see its rows is told to find them in the catalog.

use std::{collections::VecDeque, sync::Arc};

use parking_lot::{Mutex, RwLock};
use skald_memory::{Memory, Part, Share};
use skald_memtable::Memtable;
use skald_model::{CommitVector, Writer};
use skald_wal::{FrozenFiles, Owner, Rotated};
use tokio::sync::Notify;

use crate::flush_file::FlushFile;

/// Bytes of rows beyond which a memtable is frozen early, so that its object is seldom larger than
/// [`skald_blob::OBJECT_BYTES_MAX`] even if nothing can be compressed; what is larger all the same (a
/// huge push, rows spread over very many windows) is divided when it is encoded.
pub(crate) const ROWS_BYTES_MAX: u64 = 96 << 20;

/// A memtable that gets no more rows.
pub(crate) struct Frozen {
    /// Its files in the log.
    pub(crate) rotated: Rotated,
    /// When its first row came, see [`Memtable::first_insert_ns`].
    since_ns: Option<i64>,
    backing: RwLock<Backing>,
    state: Mutex<Progress>,
}

/// Where the rows of a frozen memtable are read from.
#[derive(Clone)]
pub(crate) enum Backing {
    /// Memory.
    Memory(Arc<Memtable>),
    /// The encoded memtable, because the bucket takes nothing and memory is scarce.
    File(Arc<FlushFile>),
}

#[derive(Default)]
struct Progress {
    /// Its sequence number, once the log's manifest has it.
    entry: Option<FrozenFiles>,
    /// Its encoded form, once there is one.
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

    /// Gives it its number, or another one.
    pub(crate) fn set_entry(&self, entry: FrozenFiles) {
        self.state.lock().entry = Some(entry);
    }

    pub(crate) fn set_file(&self, file: Arc<FlushFile>) {
        self.state.lock().file = Some(file);
    }

    /// Forgets the encoded file: it is of no use. The rows are `memtable`'s from here on.
    pub(crate) fn discard_file(&self, memtable: Arc<Memtable>) {
        *self.backing.write() = Backing::Memory(memtable);
        self.state.lock().file = None;
    }

    /// Serves readers from the encoded file, if there is one, and frees the memory.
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

/// See the module.
pub(crate) struct Tables {
    inner: RwLock<Inner>,
    /// The memory budget of the process.
    pub(crate) memory: Memory,
    /// Memory that all rows take. Locked while they are counted: an old count that comes after a newer one could keep
    /// pushes out for good.
    usage: Mutex<Share>,
    /// Rung at every change of the list of frozen memtables or of one of them.
    changed: Notify,
}

/// What a reader reads: all rows that are not covered by `need`.
pub(crate) struct Snapshot {
    pub(crate) active: Arc<Memtable>,
    pub(crate) frozen: Vec<Arc<Frozen>>,
    pub(crate) need: CommitVector,
}

impl Tables {
    /// No rows; `need` is what earlier lives have committed.
    pub(crate) fn new(need: CommitVector, memory: Memory) -> Self {
        let inner = Inner { active: Arc::default(), frozen: VecDeque::new(), need };
        Self { inner: RwLock::new(inner), usage: Mutex::new(memory.share(Part::Rows)), memory, changed: Notify::new() }
    }

    pub(crate) fn active(&self) -> Arc<Memtable> {
        self.inner.read().active.clone()
    }

    pub(crate) fn frozen(&self) -> Vec<Arc<Frozen>> {
        self.inner.read().frozen.iter().cloned().collect()
    }

    /// True when several memtables wait to be encoded, more than a large one holds. Pushes then wait, too: the CPU is the
    /// limit, and a longer queue would only take memory.
    pub(crate) fn is_encoder_behind(&self) -> bool {
        let waiting = self.frozen().into_iter().filter(|frozen| frozen.file().is_none());
        let (count, bytes) = waiting.fold((0, 0), |(count, bytes), frozen| (count + 1, bytes + frozen.memory_bytes()));
        count > 1 && bytes > ROWS_BYTES_MAX
    }

    pub(crate) fn snapshot(&self) -> Snapshot {
        let inner = self.inner.read();
        Snapshot {
            active: inner.active.clone(),
            frozen: inner.frozen.iter().cloned().collect(),
            need: inner.need.clone(),
        }
    }

    /// Freezes the active memtable and begins the next.
    pub(crate) fn freeze(&self, rotated: Rotated) {
        let mut inner = self.inner.write();
        let memtable = std::mem::take(&mut inner.active);
        inner.frozen.push_back(Arc::new(Frozen::new(rotated, memtable, None)));
        drop(inner);
        self.notify_changed();
    }

    /// Puts `halves` in the place of a frozen memtable, and gives them and all after them the numbers in
    /// `places`. Those before it may be committed meanwhile; it itself cannot be, for it is not encoded.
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

    /// Adds a frozen memtable that a restart found.
    pub(crate) fn restore(&self, frozen: Frozen) {
        self.inner.write().frozen.push_back(Arc::new(frozen));
        self.notify_changed();
    }

    /// The oldest frozen memtable is object `seq` of `writer` now: it goes, and readers are told so.
    pub(crate) fn committed(&self, writer: &Writer, seq: u64) {
        let mut inner = self.inner.write();
        inner.need.raise(writer, seq);
        let flushed = inner.frozen.pop_front();
        drop(inner);
        // Freeing many batches takes a while: not under the lock.
        drop(flushed);
        self.notify_changed();
    }

    /// True when every row is in the bucket.
    pub(crate) fn is_empty(&self) -> bool {
        let inner = self.inner.read();
        inner.active.is_empty() && inner.frozen.is_empty()
    }

    /// When the oldest row came that is not in the bucket, in ns since the epoch; `None` when every row is.
    pub(crate) fn unflushed_since_ns(&self) -> Option<i64> {
        let inner = self.inner.read();
        let frozen = inner.frozen.iter().filter_map(|frozen| frozen.since_ns);
        frozen.chain(inner.active.first_insert_ns()).min()
    }

    /// The end of the log's files that frozen memtables have: those frozen later end behind it.
    pub(crate) fn frozen_up_to(&self) -> u64 {
        self.inner.read().frozen.iter().map(|f| f.rotated.active_from).max().unwrap_or(0)
    }

    /// Bytes of rows in frozen memtables that are in memory.
    pub(crate) fn frozen_bytes(&self) -> u64 {
        self.inner.read().frozen.iter().map(|f| f.memory_bytes()).sum()
    }

    /// Tells the process how much the rows in memory take; to be called when there are more.
    pub(crate) fn update_memory_usage(&self) {
        let usage = self.usage.lock();
        usage.note(self.frozen_bytes() + self.active().stats().bytes);
    }

    /// Says that something has changed.
    pub(crate) fn notify_changed(&self) {
        self.update_memory_usage();
        self.changed.notify_waiters();
    }

    /// Waits until `done` says so; it is asked again at every change.
    pub(crate) async fn wait_until(&self, done: impl Fn(&Self) -> bool) {
        loop {
            let changed = self.changed.notified();
            tokio::pin!(changed);
            // Registered before the question, so that no change falls between.
            changed.as_mut().enable();
            if done(self) {
                return;
            }
            changed.await;
        }
    }
}

/// The log's view of the tables.
pub(crate) struct TableOwner {
    tables: Arc<Tables>,
    memtable_bytes: u64,
    /// Files that ended without any row in the memtable: the next one that is frozen takes them.
    carried: Vec<u64>,
}

impl TableOwner {
    pub(crate) fn new(tables: Arc<Tables>, memtable_bytes: u64) -> Self {
        Self { tables, memtable_bytes, carried: Vec::new() }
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
        }
    }
}
