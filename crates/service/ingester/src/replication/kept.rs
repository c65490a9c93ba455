//! Covered frames: standby frames whose rows their owner has committed.
//!
//! Queries find these rows in the bucket. But the owner's object is the only copy there, so the frames stay in their
//! WAL files until a fold has read it undamaged, and the store has had time to sync. This module has their state, and `keeper` acts on it.

mod covers;

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_catalog::Root;
use skald_model::{CommitVector, LogPosition, TenantId, Timestamp, Writer};
use skald_replica::{Frame, FrameId};
use skald_runtime::MonotonicClock;
use skald_wal::{Damage, KeptFile, WalDir, WalError};
use skald_wire::RpcError;

pub(crate) use covers::Selection;
use covers::{Covers, is_lost};

/// The covered frames of an ingester.
pub(crate) struct Kept {
    dir: Arc<WalDir>,
    /// [`crate::Settings::keep_period`].
    period: Duration,
    clock: MonotonicClock,
    state: Mutex<State>,
    /// Held while the coverage is stored, so that an older one cannot replace a newer one.
    storing: Mutex<()>,
}

struct State {
    covers: Covers,
    /// The newest root seen.
    root: Option<Arc<Root>>,
    /// Time at which it was still the newest, in ms since the epoch.
    root_ms: u64,
    /// The same time by the monotonic clock.
    root_at: Duration,
}

impl State {
    /// Drops the folded covers that were at least `period` old when the root was read. Returns whether there were any.
    fn follow(&mut self, period: Duration) -> bool {
        let Self { covers, root, root_at, .. } = self;
        root.as_ref().is_some_and(|root| covers.follow(root, |since| root_at.saturating_sub(since) >= period))
    }

    fn is_lost(&self, object: &LogPosition) -> bool {
        self.root.as_ref().is_some_and(|root| is_lost(root, object))
    }
}

/// The selected frames of a file.
pub(crate) struct Frames {
    pub(crate) intact: Vec<(TenantId, Frame)>,
    pub(crate) damage: Option<Damage>,
}

impl Kept {
    pub(crate) fn new(dir: Arc<WalDir>, period: Duration, clock: MonotonicClock) -> Self {
        let covers = Covers::from_stored(dir.coverage(), clock.now());
        let state = State { covers, root: None, root_ms: 0, root_at: Duration::ZERO };
        Self { dir, period, clock, state: Mutex::new(state), storing: Mutex::new(()) }
    }

    /// Notes that `objects` have the rows of `frames`, which are in `file`.
    pub(crate) fn cover(&self, file: u64, frames: &[FrameId], objects: &[LogPosition]) {
        self.state.lock().covers.add(file, frames, objects, self.clock.now());
    }

    /// The positions that a reader must cover to see the rows of all covered frames. Read it before the memtables:
    /// frames that were taken over leave it once they are flushed.
    pub(crate) fn need(&self) -> CommitVector {
        self.state.lock().covers.need().clone()
    }

    /// Whether `file` is closed and has no uncovered frames.
    pub(crate) fn is_settled(&self, file: u64) -> bool {
        self.state.lock().covers.is_settled(file)
    }

    /// Whether a frame of `file` has ever been covered.
    pub(crate) fn knows(&self, file: u64) -> bool {
        self.state.lock().covers.knows(file)
    }

    /// Whether no object relies on this volume for a copy.
    pub(crate) fn is_empty(&self) -> bool {
        self.state.lock().covers.objects().next().is_none()
    }

    /// The latest time, in ms since the epoch, up to which the ingester may claim that its rows are in the bucket.
    /// Compactors take a claim beyond the record of a loss for proof that the copies are flushed.
    pub(crate) fn flushed_ms_max(&self) -> u64 {
        let state = self.state.lock();
        let limits = state.covers.objects().map(|object| if state.is_lost(object) { 0 } else { state.root_ms });
        limits.min().unwrap_or(u64::MAX)
    }

    /// Notes that `root` was the newest at `root_ms`, which is `root_at` by the monotonic clock.
    pub(crate) fn set_root(&self, root: Arc<Root>, root_ms: u64, root_at: Duration) {
        let mut state = self.state.lock();
        (state.root, state.root_ms, state.root_at) = (Some(root), root_ms, root_at);
        state.follow(self.period);
    }

    /// Forgets the frames that are folded, and stay only because the store may not have synced. Returns whether there
    /// were any.
    pub(crate) fn drop_folded(&self) -> bool {
        self.state.lock().follow(Duration::ZERO)
    }

    /// All covered frames, oldest file first.
    pub(crate) fn all(&self) -> Vec<Selection> {
        self.state.lock().covers.select(|_| true)
    }

    /// The frames of lost objects, oldest file first.
    pub(crate) fn lost(&self) -> Vec<Selection> {
        let state = self.state.lock();
        state.covers.select(|object| state.is_lost(object))
    }

    /// Forgets frames that this ingester has flushed itself.
    pub(crate) fn remove(&self, selection: &Selection) {
        self.state.lock().covers.remove(selection);
    }

    /// Settles the files that are `due` and stores the coverage. If `may_release`, removes the files that nothing
    /// needs. Returns the others. Blocking.
    pub(crate) fn settle(&self, due: &[u64], may_release: bool) -> Result<Vec<KeptFile>, WalError> {
        let _storing = self.storing.lock();
        let mut files = self.dir.kept_files();
        let mut state = self.state.lock();
        // A fold may be quicker than the news of a commit.
        state.follow(self.period);
        let mut released = Vec::new();
        for &KeptFile { number, is_in_memtable, .. } in &files {
            if due.contains(&number) {
                state.covers.settle(number);
            }
            if may_release && !is_in_memtable && state.covers.is_settled(number) && !state.covers.has_covers(number) {
                released.push(number);
            }
        }
        let coverage = state.covers.to_stored(&files);
        drop(state);
        self.dir.set_coverage(coverage)?;
        if !released.is_empty() {
            self.dir.release(&released)?;
            released.iter().for_each(|&file| self.state.lock().covers.release(file));
            files.retain(|file| !released.contains(&file.number));
        }
        Ok(files)
    }

    /// Reads the frames of `selection`. There are none if they have been folded or flushed since. Blocking.
    pub(crate) fn read(&self, selection: &Selection) -> Result<Frames, RpcError> {
        let read = self.dir.read_file(selection.file);
        let mut intact = Vec::new();
        if !self.state.lock().covers.has_covers(selection.file) {
            return Ok(Frames { intact, damage: None });
        }
        let (records, damage) = read.map_err(|error| RpcError::Unavailable(error.to_string()))?;
        for record in records {
            for bytes in record.standby {
                let frame = Frame::decode(bytes).map_err(|error| RpcError::Internal(error.to_string()))?;
                if selection.contains(frame.id()) {
                    intact.push((record.tenant.clone(), frame));
                }
            }
        }
        Ok(Frames { intact, damage })
    }

    /// Passes to `each` at least the frames of `tenant` between `from` and `to` that unfolded objects of `writers`
    /// cover. Call it before reading the memtables. Blocking.
    pub(crate) fn read_lost(
        &self,
        writers: &[Writer],
        tenant: &str,
        from: Timestamp,
        to: Timestamp,
        each: &mut dyn FnMut(Frame) -> Result<(), RpcError>,
    ) -> Result<(), RpcError> {
        let selections = self.state.lock().covers.select(|object| writers.contains(&object.writer));
        for selection in selections {
            let Frames { intact, damage } = self.read(&selection)?;
            if let Some(Damage { file, cause, lost }) = damage
                && lost.is_none_or(|lost| lost.iter().any(|summary| summary.tenant.as_str() == tenant))
            {
                return Err(RpcError::Unavailable(format!("write-ahead log {file}: {cause}")));
            }
            for (of_tenant, frame) in intact {
                let (first, last) = frame.time_range();
                if of_tenant.as_str() == tenant && first <= to && last >= from {
                    each(frame)?;
                }
            }
        }
        Ok(())
    }
}
