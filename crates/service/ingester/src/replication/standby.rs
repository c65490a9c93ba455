//! The frames that this ingester has acknowledged for other owners, until a commit covers them.
//!
//! Their bytes are only in the WAL. `frame` says where, and `decoded` caches the few that reads need.

mod decoded;
mod frame;

use std::{
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Duration,
};

use parking_lot::Mutex;
use skald_memory::{Memory, Part, Share};
use skald_model::{TenantId, Timestamp};
use skald_replica::{Frame, FrameId, Progress, ReplicaId, Timeouts, Tracker, Trust};
use skald_wal::Location;
use tokio::{
    sync::{Notify, watch},
    time::{Instant, timeout},
};

use self::decoded::DecodedFrames;
pub(crate) use self::frame::StandbyFrame;

/// A slow owner usually gets its push within this time, and a hand-over would send it the bytes twice.
const PUSH_WAIT: Duration = Duration::from_secs(2);
/// Long enough for a restart. An owner that returns after a takeover flushes the same rows again.
const SILENCE_WAIT: Duration = Duration::from_mins(1);
/// Time for an owner to encode and upload a full memtable on a busy machine.
const FLUSH_WAIT: Duration = Duration::from_mins(1);
/// A restart makes the owner's memtable young again. The allowance for that stays well within the queriers' lookback.
const RESTART_ALLOWANCE_MAX: Duration = Duration::from_mins(10);
/// Offering this many bytes of frames to reads costs about as much as a round that confirms them.
const SERVED_BYTES_PER_ROUND: u64 = 2 << 20;
/// Approximate memory of a frame in the tracker.
const ENTRY_BYTES: u64 = 400;

/// Sums over the uncovered frames.
#[derive(Default)]
pub(crate) struct Uncovered {
    pub(crate) frames: u64,
    pub(crate) rows: u64,
    /// Their size in the owners' memtables.
    pub(crate) bytes: u64,
    /// Arrival time of the oldest.
    pub(crate) since_ns: Option<i64>,
}

/// The [`Tracker`] of this ingester.
pub(crate) struct Standby {
    tracker: Mutex<Tracker<StandbyFrame>>,
    /// The tracker's times count from here.
    started: Instant,
    changed: watch::Sender<()>,
    /// Bytes of the frames that reads have got in this round.
    served_bytes: AtomicU64,
    wants_round: Notify,
    memory: Share,
    pub(crate) decoded: DecodedFrames,
}

impl Standby {
    pub(crate) fn new(instance_id: &str, memtable_age: Duration, memory: &Memory) -> Self {
        let flush_wait = memtable_age.saturating_add(memtable_age.min(RESTART_ALLOWANCE_MAX) + FLUSH_WAIT);
        let timeouts = Timeouts {
            push_ms: millis(PUSH_WAIT),
            silence_ms: millis(SILENCE_WAIT),
            flush_ms: millis(flush_wait),
            urgent_flush_ms: millis(FLUSH_WAIT),
        };
        Self {
            tracker: Mutex::new(Tracker::new(ReplicaId::of(instance_id), timeouts)),
            started: Instant::now(),
            changed: watch::Sender::new(()),
            served_bytes: AtomicU64::new(0),
            wants_round: Notify::new(),
            memory: memory.share(Part::Rows),
            decoded: DecodedFrames::new(memory),
        }
    }

    /// Calls `change` with the locked tracker and its time.
    pub(crate) fn update<T>(&self, change: impl FnOnce(&mut Tracker<StandbyFrame>, u64) -> T) -> T {
        let mut tracker = self.tracker.lock();
        let result = change(&mut tracker, millis(self.started.elapsed()));
        self.memory.force_hold(tracker.len() as u64 * ENTRY_BYTES);
        drop(tracker);
        self.changed.send_replace(());
        result
    }

    /// Waits until `done` returns true. It is called again after every change.
    pub(crate) async fn wait_until(&self, done: fn(&Tracker<StandbyFrame>) -> bool) {
        // Cannot fail, because `self` holds the sender.
        let _ = self.changed.subscribe().wait_for(|()| done(&self.tracker.lock())).await;
    }

    /// Adds a frame that is durable at `location`.
    pub(crate) fn insert(&self, tenant: &TenantId, frame: &Frame, location: Location, arrived_ns: i64) {
        let stored = StandbyFrame::new(tenant.clone(), frame, location, arrived_ns);
        self.update(|tracker, now_ms| tracker.insert(frame.id(), tenant, frame.replicas(), now_ms, stored));
    }

    /// Has all present frames flushed now: by their owners, or else here.
    pub(crate) fn urge(&self) {
        self.update(Tracker::urge);
        self.wants_round.notify_one();
    }

    /// Returns the frames that no owner confirms anew within `wait`.
    pub(crate) async fn without_owner(&self, wait: Duration) -> Vec<StandbyFrame> {
        self.update(|tracker, _| tracker.doubt());
        self.wants_round.notify_one();
        // The tracker has the outcome in either case.
        let _ = timeout(wait, self.wait_until(|tracker| tracker.unconfirmed().next().is_none())).await;
        self.tracker.lock().unconfirmed().cloned().collect()
    }

    /// Waits until a flush depends on the owners' answers, or reads have spent more on frames than a round costs.
    pub(crate) async fn round_wanted(&self) {
        self.served_bytes.store(0, Relaxed);
        if !self.has_urgent() {
            self.wants_round.notified().await;
        }
    }

    pub(crate) fn must_own(&self, frame: &Frame) -> bool {
        self.tracker.lock().must_own(frame.replicas())
    }

    pub(crate) fn contains(&self, frame: FrameId) -> bool {
        self.tracker.lock().contains(frame)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.tracker.lock().is_empty()
    }

    pub(crate) fn has_urgent(&self) -> bool {
        self.tracker.lock().has_urgent()
    }

    /// Returns whether the WAL `file` has a frame that is neither covered nor taken over.
    pub(crate) fn has_uncovered(&self, file: u64) -> bool {
        self.tracker.lock().values().any(|frame| frame.location.file == file)
    }

    /// The first arrival among those of `frames` that are in the tracker.
    pub(crate) fn earliest_arrival_ns(&self, frames: &[FrameId]) -> Option<i64> {
        let tracker = self.tracker.lock();
        frames.iter().filter_map(|frame| tracker.get(*frame)).map(|frame| frame.arrived_ns).min()
    }

    pub(crate) fn frames(&self) -> Vec<StandbyFrame> {
        self.tracker.lock().values().cloned().collect()
    }

    pub(crate) fn uncovered(&self) -> Uncovered {
        let mut sums = Uncovered::default();
        for frame in self.tracker.lock().values() {
            sums.frames += 1;
            sums.rows += frame.rows;
            sums.bytes += frame.batch_bytes;
            sums.since_ns = Some(sums.since_ns.unwrap_or(i64::MAX).min(frame.arrived_ns));
        }
        sums
    }

    /// Returns the frames that a read of `from..=through` must get from here, and the owners that have the others.
    pub(crate) fn serve(
        &self,
        tenant: &str,
        trust: &Trust,
        from: Timestamp,
        through: Timestamp,
    ) -> (Vec<StandbyFrame>, Vec<Progress>) {
        let tracker = self.tracker.lock();
        let served = tracker.serve(tenant, trust);
        let in_range = served.frames.into_iter().filter(|frame| frame.from <= through && frame.through >= from);
        let frames: Vec<StandbyFrame> = in_range.cloned().collect();
        // Other reads get confirmed frames too, which no round would spare them.
        if *trust == Trust::All {
            let bytes: u64 = frames.iter().map(|frame| frame.batch_bytes).sum();
            if self.served_bytes.fetch_add(bytes, Relaxed) + bytes >= SERVED_BYTES_PER_ROUND {
                self.wants_round.notify_one();
            }
        }
        (frames, served.owners)
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
