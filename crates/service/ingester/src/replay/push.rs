//! One record of the WAL, decoded.

use std::time::Duration;

use skald_model::{BatchId, StreamBatch, TenantId};
use skald_replica::{Frame, FrameId};
use skald_wal::{Location, record::Record};

use crate::shared::Shared;

pub(crate) struct ReplayedPush {
    pub(super) tenant: TenantId,
    pub(super) id: BatchId,
    /// The batches for the memtable.
    pub(super) batches: Vec<StreamBatch>,
    /// The frames that are wholly among them.
    pub(super) owned: Vec<FrameId>,
    standby: Vec<Frame>,
    location: Location,
    /// One for each batch or frame that is malformed.
    pub(super) errors: Vec<String>,
}

impl ReplayedPush {
    pub(super) fn decode(record: Record, location: Location) -> Self {
        let mut errors = Vec::new();
        let mut batches = well_formed(record.batches.into_iter().map(StreamBatch::decode), &mut errors);
        let standby = well_formed(record.standby.into_iter().map(Frame::decode), &mut errors);
        let frames = well_formed(record.owned.into_iter().map(Frame::decode), &mut errors);
        let unpacked = frames.iter().map(|frame| frame.batches().map(|batches| (frame.id(), batches)));
        let mut owned = Vec::new();
        for (frame, of_frame) in well_formed(unpacked, &mut errors) {
            owned.push(frame);
            batches.extend(of_frame);
        }
        Self { tenant: record.tenant, id: record.id, batches, owned, standby, location, errors }
    }

    /// True if rows for the memtable arrived at least its maximum age ago. Arrival numbers follow the clock.
    pub(super) fn is_overdue(&self, shared: &Shared) -> bool {
        let now_ns = shared.clock.now_ns().unsigned_abs();
        let mut ages =
            self.batches.iter().map(|batch| Duration::from_nanos(now_ns.saturating_sub(batch.arrival_base())));
        ages.any(|age| age >= shared.settings.memtable_age)
    }

    /// Restores the active streams and the standby frames.
    pub(super) fn restore(&self, shared: &Shared) {
        shared.admit_streams(&self.tenant, &self.batches, None);
        for frame in shared.replication.restore_frames(&self.tenant, &self.owned, &self.standby, self.location) {
            shared.admit_standby_streams(&self.tenant, frame.streams(), None);
        }
    }
}

fn well_formed<T>(decoded: impl Iterator<Item = Result<T, impl ToString>>, errors: &mut Vec<String>) -> Vec<T> {
    decoded.filter_map(|result| result.map_err(|error| errors.push(error.to_string())).ok()).collect()
}
