//! Replication: this ingester as the owner of some frames, and as a standby for those of other owners.
//!
//! A standby frame is *uncovered* until its owner has committed it, and then *kept* until a fold has read that object,
//! and for as long as the store may forget it. If the owner or the object is lost, the frame is taken over: it enters this ingester's own memtable.
//!
//! - `standby`: the uncovered frames. `confirm`: asks their owners, and answers other standbys.
//! - `kept`: the covered frames. `keeper`: releases their files after a fold, or heals lost objects from them.
//! - `takeover`: moves frames into a memtable. `unlogged`: does so on a full disk.
//! - `read`: adds to a read the frames that the reader gets from nobody else.
//!
//! # Reading path
//!
//! A frame on a standby. `docs/decisions/replicas.md` has the design.
//!
//! 1. [`crate::push::prepare`]: `with_frames()` decides whether the ingester owns a frame or stands by.
//! 2. `crates/core/replica/src/tracker/round.rs`: `round()` makes the requests to owners, and `answered()` applies an
//!    answer.
//! 3. `crates/core/replica/src/receipts.rs`: `confirm()` gives that answer.
//! 4. [`mod@crate::replication::confirm`]: `ask()` makes the call, and notes the objects that cover frames.
//! 5. [`crate::replication::takeover`]: `hand_over()` and `take_over()` move frames into a memtable.
//! 6. [`crate::replication::read`]: `snapshot()` adds the frames that a reader gets from nobody else.
//! 7. `crates/service/querier/src/snapshot/open/ingesters/rounds.rs`: `run()` checks that the owners' answers have all
//!    others.

mod confirm;
mod keeper;
mod kept;
mod read;
mod standby;
mod takeover;
mod unlogged;

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
};

use async_trait::async_trait;
use skald_model::{CommitVector, StreamBatch, TenantId};
use skald_replica::{Frame, FrameId};
use skald_ring::RingConfig;
use skald_wal::{Location, WalDir};
use skald_wire::RpcError;

pub(crate) use self::{
    confirm::{ASKED_WITHIN, Confirmer},
    keeper::{Keeper, Roots},
    read::StandbyRead,
    standby::Uncovered,
    unlogged::Unlogged,
};
use self::{kept::Kept, standby::Standby};
use crate::{integrity::Integrity, settings::Settings, tables::Tables, wal_handle::WalHandle};

/// The ingester's write path. It uses [`Replication`], so takeovers reach it through this trait.
#[async_trait]
pub(crate) trait WritePath: Send + Sync {
    /// Stores `frames`, which the WAL has as standby frames, as this ingester's own. That is the way to free their
    /// space, so it also works on a full disk and during shutdown.
    async fn store_as_own(&self, tenant: TenantId, frames: Vec<Frame>) -> Result<(), RpcError>;

    /// Likewise for `batches` whose object is lost.
    async fn store_again(&self, tenant: TenantId, batches: Vec<StreamBatch>) -> Result<(), RpcError>;
}

/// The state of replication, and the only way to it for the rest of the ingester.
pub(crate) struct Replication {
    standby: Standby,
    kept: Kept,
    /// Set when overdue rows, or frames that a flush waits for, have entered the active memtable.
    must_freeze: AtomicBool,
    /// [`skald_ring::RingView::flush_up_to_ms`].
    flush_up_to_ms: AtomicU64,
    ring: RingConfig,
    tables: Arc<Tables>,
    dir: Arc<WalDir>,
    wal: Arc<WalHandle>,
    integrity: Arc<Integrity>,
}

impl Replication {
    pub(crate) fn new(
        instance_id: &str,
        settings: &Settings,
        ring: RingConfig,
        tables: Arc<Tables>,
        dir: Arc<WalDir>,
        wal: Arc<WalHandle>,
        integrity: Arc<Integrity>,
    ) -> Self {
        Self {
            standby: Standby::new(instance_id, settings.memtable_age, &tables.memory),
            kept: Kept::new(dir.clone(), settings.keep_period(), integrity.monotonic.clone()),
            must_freeze: AtomicBool::new(false),
            flush_up_to_ms: AtomicU64::new(0),
            ring,
            tables,
            dir,
            wal,
            integrity,
        }
    }

    /// Whether this ingester must own `frame`, since no replica before it can.
    pub(crate) fn must_own(&self, frame: &Frame) -> bool {
        self.standby.must_own(frame)
    }

    /// Whether `frame` is an uncovered standby frame.
    pub(crate) fn stands_by_for(&self, frame: FrameId) -> bool {
        self.standby.contains(frame)
    }

    /// The first arrival among those of `frames` that are uncovered standby frames.
    pub(crate) fn earliest_arrival_ns(&self, frames: &[FrameId]) -> Option<i64> {
        self.standby.earliest_arrival_ns(frames)
    }

    /// Notes the frames of the record at `location`. The active memtable must have the rows of the `owned` ones.
    pub(crate) fn note_frames(&self, tenant: &TenantId, owned: &[FrameId], standby: &[Frame], location: Location) {
        for &frame in owned {
            self.tables.receipts().stored(frame, location.file);
            self.standby.update(|tracker, _| {
                self.must_freeze.fetch_or(tracker.is_urgent(frame), Relaxed);
                tracker.remove(frame)
            });
        }
        self.stand_by(tenant, standby, location);
    }

    /// Restores the frames of the replayed record at `location`. Returns those of `standby` that are uncovered again.
    pub(crate) fn restore_frames<'a>(
        &self,
        tenant: &TenantId,
        owned: &[FrameId],
        standby: &'a [Frame],
        location: Location,
    ) -> &'a [Frame] {
        for &frame in owned {
            self.standby.update(|tracker, _| tracker.remove(frame));
        }
        if self.kept.is_settled(location.file) {
            return &[];
        }
        self.stand_by(tenant, standby, location);
        standby
    }

    fn stand_by(&self, tenant: &TenantId, frames: &[Frame], location: Location) {
        for frame in frames {
            self.standby.insert(tenant, frame, location, self.integrity.clock.now_ns());
        }
    }

    pub(crate) fn uncovered(&self) -> Uncovered {
        self.standby.uncovered()
    }

    pub(crate) fn has_uncovered(&self) -> bool {
        !self.standby.is_empty()
    }

    /// Whether an object relies on this volume for a copy.
    pub(crate) fn has_kept(&self) -> bool {
        !self.kept.is_empty()
    }

    /// The positions that a reader must cover to see the rows of all kept frames. Read it before the memtables.
    pub(crate) fn need(&self) -> CommitVector {
        self.kept.need()
    }

    /// The latest time up to which the ingester may claim to have flushed, given its kept frames.
    pub(crate) fn flushed_ms_max(&self) -> u64 {
        self.kept.flushed_ms_max()
    }

    /// Has all uncovered frames flushed now: by their owners, or else here.
    pub(crate) fn urge(&self) {
        self.standby.urge();
    }

    /// Waits until the frames of [`Self::urge`] are committed by their owners, or taken over.
    pub(crate) async fn urged_frames_left(&self) {
        self.standby.wait_until(|tracker| !tracker.has_urgent()).await;
    }

    /// Whether a flush waits for frames that are in no frozen memtable yet.
    pub(crate) fn delays_flush(&self) -> bool {
        self.standby.has_urgent() || self.must_freeze.load(Relaxed)
    }

    /// Has the active memtable frozen at the next tick.
    pub(crate) fn request_freeze(&self) {
        self.must_freeze.store(true, Relaxed);
    }

    /// Returns whether the active memtable must be frozen, and resets that.
    pub(crate) fn take_freeze_request(&self) -> bool {
        self.must_freeze.swap(false, Relaxed)
    }

    pub(crate) fn set_flush_up_to_ms(&self, up_to_ms: u64) {
        self.flush_up_to_ms.store(up_to_ms, Relaxed);
    }

    /// Returns true if rows that arrived since `arrived_ms` had their other replica on a disk that another ingester has
    /// lost. Stays false until the affected period is over, so that one flush is enough.
    pub(crate) fn may_be_last_replica(&self, arrived_ms: u64, now_ms: u64) -> bool {
        let up_to_ms = self.flush_up_to_ms.load(Relaxed);
        up_to_ms > 0 && arrived_ms <= up_to_ms && up_to_ms < now_ms
    }

    /// Drops the decoded frames that no read has needed lately.
    pub(crate) fn sweep(&self) {
        self.standby.decoded.sweep();
    }

    #[cfg(test)]
    pub(crate) fn standby(&self) -> &Standby {
        &self.standby
    }

    #[cfg(test)]
    pub(crate) fn kept(&self) -> &Kept {
        &self.kept
    }
}
