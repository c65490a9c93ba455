//! Takes the snapshot of a read, with the standby frames that the reader gets from nobody else.
//!
//! A frame moves from the tracker to the kept files, and from either into a memtable. It arrives in the new place
//! before it leaves the old one, so a read that visits the three in this order finds it.

use skald_model::{StreamBatch, TenantId, Timestamp, Writer};
use skald_replica::Progress;
use skald_wire::{RpcError, StandbyRequest, pb};

use super::{Replication, standby::StandbyFrame};
use crate::tables::Snapshot;

/// A read that has visited the tracker.
pub(crate) struct StandbyRead {
    frames: Vec<StandbyFrame>,
    owners: Vec<Progress>,
    lost_writers: Vec<Writer>,
}

impl StandbyRead {
    pub(crate) fn begin(replication: &Replication, selection: &pb::Selection) -> Result<Self, RpcError> {
        let StandbyRequest { trust, lost_writers } = selection.standby.as_ref().try_into()?;
        let (frames, owners) = replication.standby.serve(
            &selection.tenant,
            &trust,
            Timestamp(selection.from_ns),
            Timestamp(selection.to_ns),
        );
        Ok(Self { frames, owners, lost_writers })
    }

    pub(crate) fn needs_frames(&self) -> bool {
        !self.frames.is_empty() || !self.lost_writers.is_empty()
    }

    /// Takes a snapshot that is complete for `selection`. Blocking and CPU-bound if the read [`Self::needs_frames`].
    pub(crate) fn snapshot(self, replication: &Replication, selection: &pb::Selection) -> Result<Snapshot, RpcError> {
        if !self.needs_frames() {
            return Ok(of_tables(replication, self.owners));
        }
        let tenant = TenantId::new(&selection.tenant).map_err(|error| RpcError::Invalid(error.to_string()))?;
        let mut batches = decode(replication, self.frames)?;
        if !self.lost_writers.is_empty() {
            let from = Timestamp(selection.from_ns);
            let to = Timestamp(selection.to_ns);
            replication.kept.read_lost(&self.lost_writers, tenant.as_str(), from, to, &mut |frame| {
                batches.extend_from_slice(&replication.standby.decoded.batches(frame.id(), || Ok(frame))?);
                Ok(())
            })?;
        }
        let snapshot = of_tables(replication, self.owners);
        snapshot.standby.insert(&tenant, batches, 0);
        Ok(snapshot)
    }
}

impl Replication {
    /// Like [`StandbyRead::snapshot`], but returns only the times of the standby frames, which takes no I/O.
    pub(crate) fn snapshot_with_times(
        &self,
        request: &pb::BoundsRequest,
    ) -> Result<(Snapshot, Vec<(Timestamp, Timestamp)>), RpcError> {
        let StandbyRequest { trust, .. } = request.standby.as_ref().try_into()?;
        let (frames, owners) = self.standby.serve(&request.tenant, &trust, Timestamp::MIN, Timestamp::MAX);
        Ok((of_tables(self, owners), frames.iter().map(|frame| (frame.from, frame.through)).collect()))
    }
}

fn of_tables(replication: &Replication, owners: Vec<Progress>) -> Snapshot {
    let covering = replication.kept.need();
    let mut snapshot = replication.tables.snapshot();
    snapshot.need.merge(&covering);
    snapshot.reliance.owners = owners;
    snapshot
}

fn decode(replication: &Replication, mut frames: Vec<StandbyFrame>) -> Result<Vec<StreamBatch>, RpcError> {
    // In the order of their arrival, batches rarely need sorting.
    frames.sort_unstable_by_key(|frame| frame.location);
    let mut decoded = Vec::new();
    for frame in frames {
        let read = || frame.read(&replication.dir).map_err(|error| RpcError::Unavailable(error.to_string()));
        match replication.standby.decoded.batches(frame.id, read) {
            Ok(batches) => decoded.extend_from_slice(&batches),
            // The frame has moved on, and its file may be gone.
            Err(_) if !replication.standby.contains(frame.id) => {}
            Err(error) => {
                // Reads would go on failing until the frames are in the bucket.
                replication.standby.urge();
                return Err(error);
            }
        }
    }
    Ok(decoded)
}
