//! The write path: check a push, append it to the WAL, then show it to readers and live tails.
//!
//! `prepare` decodes a push and decides what to store. `store` makes that durable and visible.

mod prepare;
mod store;

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use skald_model::{BatchId, StreamBatch, TenantId};
use skald_replica::Frame;
use skald_runtime::blocking;
use skald_wire::{RpcError, pb};
use tokio::sync::RwLockReadGuard;

use self::{
    prepare::{PushBuilder, Sender, invalid},
    store::store,
};
use crate::{integrity::Check, replication::WritePath, shared::Shared};

/// Larger pushes are decoded on the blocking pool. The handoff costs about 20 µs, as much as decoding 64 KiB.
const INLINE_BYTES_MAX: usize = 64 << 10;

/// A frame's checksum takes a small fraction of the time of decoding it.
const CHECKSUM_SPEEDUP: usize = 16;

/// Stores a push of batches. The accepted rows are durable when this returns.
pub(crate) async fn push(shared: &Arc<Shared>, request: pb::PushBatches) -> Result<pb::PushOutcome, RpcError> {
    let _in_flight = admit(shared).await?;
    let tenant = TenantId::new(&request.tenant).map_err(invalid)?;
    shared.tenant_list.add(&tenant, shared.clock.now_ms()).await;
    let id = BatchId { distributor: request.distributor, number: request.number };
    if shared.pushes.contains(&tenant, &id) {
        shared.metrics.repeated_pushes.inc();
        return Ok(pb::PushOutcome::default());
    }
    let bytes = request.batches.iter().map(Bytes::len).sum();
    let _reservation = shared.reserve_push_memory(bytes).await?;
    let builder = PushBuilder::new(shared.clone(), tenant, id, Sender::Distributor);
    let prepared = decode(bytes, move || builder.with_batches(request.batches)).await?;
    store(shared, prepared).await
}

/// Stores a push of frames, each as its owner or as a standby. The accepted rows are durable when this returns.
pub(crate) async fn push_frames(shared: &Arc<Shared>, request: pb::FramePush) -> Result<pb::PushOutcome, RpcError> {
    let _in_flight = admit(shared).await?;
    let tenant = TenantId::new(&request.tenant).map_err(invalid)?;
    shared.tenant_list.add(&tenant, shared.clock.now_ms()).await;
    let id = BatchId { distributor: request.distributor, number: request.number };
    let sender = if request.hand_over { Sender::Standby } else { Sender::Distributor };
    let bytes: usize = request.frames.iter().map(Bytes::len).sum();
    let check = move || request.frames.into_iter().map(Frame::decode).collect::<Result<Vec<_>, _>>();
    let frames = decode(bytes / CHECKSUM_SPEEDUP, check).await.map_err(invalid)?;
    store_frames(shared, PushBuilder::new(shared.clone(), tenant, id, sender), frames).await
}

#[async_trait]
impl WritePath for Arc<Shared> {
    async fn store_as_own(&self, tenant: TenantId, frames: Vec<Frame>) -> Result<(), RpcError> {
        let count = frames.len() as u64;
        self.tenant_list.add(&tenant, self.clock.now_ms()).await;
        let id = BatchId { distributor: String::new(), number: 0 };
        store_frames(self, PushBuilder::new(self.clone(), tenant, id, Sender::Itself), frames).await?;
        self.metrics.frames_taken_over.inc_by(count);
        Ok(())
    }

    async fn store_again(&self, tenant: TenantId, batches: Vec<StreamBatch>) -> Result<(), RpcError> {
        self.tenant_list.add(&tenant, self.clock.now_ms()).await;
        let batches: Vec<Bytes> = batches.iter().map(|batch| batch.bytes().clone()).collect();
        let bytes = batches.iter().map(Bytes::len).sum();
        let _reservation = self.reserve_push_memory(bytes).await?;
        let id = BatchId { distributor: String::new(), number: 0 };
        let builder = PushBuilder::new(self.clone(), tenant, id, Sender::Itself);
        store(self, decode(bytes, move || builder.with_batches(batches)).await?).await.map(drop)
    }
}

async fn store_frames(
    shared: &Arc<Shared>,
    builder: PushBuilder,
    frames: Vec<Frame>,
) -> Result<pb::PushOutcome, RpcError> {
    // Limits and live tails may make a standby decode its frames too.
    let bytes = frames.iter().map(Frame::batch_bytes).sum();
    let _reservation = shared.reserve_push_memory(bytes).await?;
    let prepared = decode(bytes, move || builder.with_frames(frames)).await?;
    let tenant = prepared.tenant.clone();
    let undecoded = prepared.undecoded.clone();
    let outcome = store(shared, prepared).await?;
    // Each replica that acknowledges a row sends it to live tails, which may not reach the owner.
    if !undecoded.is_empty() && shared.tails.has_tenant(&tenant) {
        let unpack = move || undecoded.iter().map(Frame::batches).collect::<Result<Vec<_>, _>>();
        for batches in decode(bytes, unpack).await.map_err(invalid)? {
            shared.tails.publish(&tenant, batches, drop);
        }
    }
    Ok(outcome)
}

/// Fails unless the ingester takes pushes. Shutdown waits for the returned guard.
async fn admit(shared: &Shared) -> Result<RwLockReadGuard<'_, bool>, RpcError> {
    let accepts_pushes = shared.accepts_pushes.read().await;
    if !*accepts_pushes || shared.integrity.check() == Check::Failed {
        return Err(RpcError::Unavailable("ingester is shutting down".into()));
    }
    shared.check_disk()?;
    Ok(accepts_pushes)
}

/// Runs `work`, which costs as much as decoding `bytes`, on a thread that may take so long.
async fn decode<T: Send + 'static>(bytes: usize, work: impl FnOnce() -> T + Send + 'static) -> T {
    if bytes <= INLINE_BYTES_MAX { work() } else { blocking(work).await.expect("decoding does not panic") }
}
