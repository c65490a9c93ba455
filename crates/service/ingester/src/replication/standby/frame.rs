//! What stays in memory of a standby frame.

use skald_model::{TenantId, Timestamp};
use skald_replica::{Frame, FrameId};
use skald_wal::{Location, WalDir, WalError};

/// A frame's header and its place in the WAL.
#[derive(Clone, Debug)]
pub(crate) struct StandbyFrame {
    pub(crate) id: FrameId,
    pub(crate) tenant: TenantId,
    pub(crate) location: Location,
    /// The earliest timestamp.
    pub(crate) from: Timestamp,
    /// The latest timestamp.
    pub(crate) through: Timestamp,
    pub(crate) rows: u64,
    pub(crate) batch_bytes: u64,
    pub(crate) arrived_ns: i64,
}

impl StandbyFrame {
    pub(super) fn new(tenant: TenantId, frame: &Frame, location: Location, arrived_ns: i64) -> Self {
        let (from, through) = frame.time_range();
        let batch_bytes = frame.batch_bytes() as u64;
        Self { id: frame.id(), tenant, location, from, through, rows: frame.rows(), batch_bytes, arrived_ns }
    }

    /// Reads the frame from the WAL. Blocking.
    pub(crate) fn read(&self, dir: &WalDir) -> Result<Frame, WalError> {
        let mut frames = dir.read(self.location)?.standby.into_iter().flat_map(Frame::decode);
        Ok(frames.find(|frame| frame.id() == self.id).expect("an intact record has the frames that were stored in it"))
    }
}
