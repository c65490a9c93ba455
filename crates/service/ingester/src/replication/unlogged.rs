//! A takeover on a full disk. Only a flush of the frames can free their files, so it must do without a new record.
//!
//! The rows go through a memtable straight to the bucket. Until they are there, the frames stay standby frames and get
//! no receipt, so a crash only repeats the takeover.

use skald_model::{StreamBatch, TenantId};
use skald_replica::FrameId;
use skald_wire::RpcError;

use super::Replication;

/// The rows of a takeover, and their frames.
pub(crate) struct Unlogged {
    pub(crate) tenant: TenantId,
    pub(crate) batches: Vec<StreamBatch>,
    pub(crate) frames: Vec<FrameId>,
}

impl Unlogged {
    /// Returns when the rows are in the bucket.
    pub(crate) async fn flush(self, replication: &Replication) -> Result<(), RpcError> {
        let tables = &replication.tables;
        let writer = replication.dir.manifest().writer;
        // Replay tells frozen memtables apart by their files, so only one at a time may have none.
        while !tables.insert_if_none_frozen(&self.tenant, &self.batches, replication.integrity.clock.now_ns()) {
            tables.wait_until(|tables| tables.frozen().is_empty()).await;
        }
        replication.wal.get()?.rotate().await.map_err(|error| RpcError::Unavailable(error.to_string()))?;
        tables.frozen_committed().await;
        if replication.dir.manifest().writer != writer {
            // For a new log, a memtable may be rebuilt from its files.
            return Err(RpcError::Unavailable("the log ended during a takeover".into()));
        }
        for frame in self.frames {
            replication.standby.update(|tracker, _| tracker.remove(frame));
        }
        Ok(())
    }
}
