//! The request to one ingester, with frames or with plain batches.

use std::time::Duration;

use bytes::Bytes;
use skald_model::{BatchId, StreamBatch, TenantId};
use skald_replica::{Frame, FrameId, ReplicaId};
use skald_runtime::blocking;
use skald_wire::{RpcError, api::IngesterApi, pb};
use tokio::sync::{OwnedSemaphorePermit, mpsc};

use super::plan::Plan;
use crate::admission::PlacedBatch;

/// Larger pushes are compressed on the blocking pool. This much takes under half a millisecond. The handoff wakes two
/// threads, which would add about a third to that.
const INLINE_BYTES_MAX: usize = 128 << 10;

/// The part of a push that one ingester gets.
pub(super) struct Request {
    pub(super) tenant: TenantId,
    pub(super) id: BatchId,
    pub(super) content: Content,
}

/// A request that is ready to be sent.
pub(super) struct Call {
    /// Index into [`Plan::assignments`].
    pub(super) assignment: usize,
    pub(super) request: Request,
    /// Its share of the bytes in flight.
    pub(super) permit: OwnedSemaphorePermit,
    pub(super) responses: mpsc::Sender<Response>,
    pub(super) timeout: Duration,
    /// The time after which the spares of its push are due, if it has any.
    pub(super) late_after: Option<Duration>,
}

/// Response of one ingester.
pub(super) struct Response {
    pub(super) assignment: usize,
    pub(super) outcome: Result<pb::PushOutcome, RpcError>,
}

/// The form in which the rows travel.
pub(super) enum Content {
    Batches(Vec<Bytes>),
    Frames(Vec<Frame>),
}

impl Content {
    /// The content for each assignment of `plan`, as plain batches.
    pub(super) fn batches(plan: &Plan, batches: &[PlacedBatch]) -> Vec<Self> {
        let indexes = plan.assignments.iter().map(|assignment| plan.batches_of(assignment));
        indexes.map(|indexes| Self::Batches(indexes.map(|i| batches[i].batch.bytes().clone()).collect())).collect()
    }

    /// The content for each assignment of `plan`, as frames.
    pub(super) async fn frames(plan: &Plan, batches: &[PlacedBatch], tenant: &TenantId, push: &BatchId) -> Vec<Self> {
        let mut inputs = Vec::with_capacity(plan.groups.len());
        for (index, group) in plan.groups.iter().enumerate() {
            let members: Vec<StreamBatch> = group.batches.iter().map(|&i| batches[i].batch.clone()).collect();
            inputs.push(FrameInput {
                id: FrameId::of(tenant, push, index),
                replicas: group.replicas.clone(),
                batches: members,
            });
        }
        let bytes: usize = batches.iter().map(|placed| placed.batch.bytes().len()).sum();
        let frames = if bytes <= INLINE_BYTES_MAX {
            compress(&inputs)
        } else {
            blocking(move || compress(&inputs)).await.expect("compression does not panic")
        };
        let groups = plan.assignments.iter().map(|assignment| &assignment.groups);
        groups.map(|groups| Self::Frames(groups.iter().map(|&group| frames[group].clone()).collect())).collect()
    }

    /// Its size on the network.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Batches(batches) => batches.iter().map(Bytes::len).sum(),
            Self::Frames(frames) => frames.iter().map(|frame| frame.bytes().len()).sum(),
        }
    }
}

impl Request {
    /// Calls the ingester.
    pub(super) async fn send(self, client: &dyn IngesterApi) -> Result<pb::PushOutcome, RpcError> {
        let tenant = self.tenant.to_string();
        let BatchId { distributor, number } = self.id;
        match self.content {
            Content::Batches(batches) => client.push(pb::PushBatches { tenant, distributor, number, batches }).await,
            Content::Frames(frames) => {
                let frames = frames.iter().map(|frame| frame.bytes().clone()).collect();
                client.push_frames(pb::FramePush { tenant, distributor, number, frames, ..Default::default() }).await
            }
        }
    }
}

struct FrameInput {
    id: FrameId,
    replicas: Vec<ReplicaId>,
    batches: Vec<StreamBatch>,
}

fn compress(inputs: &[FrameInput]) -> Vec<Frame> {
    inputs.iter().map(|input| Frame::encode(input.id, &input.replicas, &input.batches)).collect()
}
