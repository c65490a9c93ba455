//! Moves standby frames from the WAL into a memtable: their owner's, or this ingester's own.

use std::{io::ErrorKind, sync::Arc, time::Duration};

use skald_replica::Frame;
use skald_runtime::blocking;
use skald_wal::{Damage, WalError};
use skald_wire::{RpcError, api::IngesterApi, pb};
use tokio::time::timeout;

use crate::{push, shared::Shared, standby::StandbyFrame};

/// Decoded size of the frames that are moved in one push.
pub(crate) const PUSH_BYTES: u64 = 4 << 20;
/// Longer than an owner lets a push wait for memory.
const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(10);

/// Sends `frames` to an owner that lacks them. They stay in the tracker until it confirms them.
pub(crate) async fn hand_over(
    shared: &Arc<Shared>,
    owner: &dyn IngesterApi,
    frames: Vec<StandbyFrame>,
) -> Result<(), RpcError> {
    for frames in into_pushes(frames) {
        let tenant = frames[0].tenant.to_string();
        let frames: Vec<_> = read(shared, frames).await?.iter().map(|frame| frame.bytes().clone()).collect();
        let count = frames.len() as u64;
        let request = pb::FramePush { tenant, frames, hand_over: true, ..pb::FramePush::default() };
        let sent = timeout(HAND_OVER_TIMEOUT, owner.push_frames(request)).await;
        sent.map_err(|_| RpcError::Deadline(format!("no answer within {HAND_OVER_TIMEOUT:?}")))??;
        shared.metrics.frames_handed_over.inc_by(count);
    }
    Ok(())
}

/// Stores `frames` as this ingester's own, which removes them from the tracker.
pub(crate) async fn take_over(shared: &Arc<Shared>, frames: Vec<StandbyFrame>) -> Result<(), RpcError> {
    for frames in into_pushes(frames) {
        let tenant = frames[0].tenant.clone();
        push::take_over(shared, tenant, read(shared, frames).await?).await?;
    }
    Ok(())
}

/// Groups frames by tenant and size, in the order of their arrival. No group is empty.
fn into_pushes(mut frames: Vec<StandbyFrame>) -> Vec<Vec<StandbyFrame>> {
    frames.sort_unstable_by(|a, b| (&a.tenant, a.location).cmp(&(&b.tenant, b.location)));
    let mut pushes: Vec<Vec<StandbyFrame>> = Vec::new();
    let mut bytes = 0;
    for frame in frames {
        bytes += frame.batch_bytes;
        match pushes.last_mut() {
            Some(push) if push[0].tenant == frame.tenant && bytes <= PUSH_BYTES => push.push(frame),
            _ => {
                bytes = frame.batch_bytes;
                pushes.push(vec![frame]);
            }
        }
    }
    pushes
}

/// Reads those of `frames` that are still in the tracker.
async fn read(shared: &Arc<Shared>, frames: Vec<StandbyFrame>) -> Result<Vec<Frame>, RpcError> {
    let shared = shared.clone();
    let job = blocking(move || {
        let mut intact = Vec::with_capacity(frames.len());
        for frame in frames {
            match frame.read(&shared.dir) {
                // The file of such a frame may be gone for good reason.
                _ if !shared.standby.contains(frame.id) => {}
                Ok(frame) => intact.push(frame),
                Err(error) if is_damage(&error) => give_up(&shared, frame),
                Err(error) => return Err(RpcError::Unavailable(error.to_string())),
            }
        }
        Ok(intact)
    });
    job.await.expect("reading the WAL does not panic")
}

fn is_damage(error: &WalError) -> bool {
    let WalError::Io { source, .. } = error else { return false };
    matches!(source.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof | ErrorKind::NotFound)
}

/// Records that this replica of a frame is lost.
fn give_up(shared: &Shared, frame: StandbyFrame) {
    let StandbyFrame { id, location, .. } = frame;
    // A file has one loss record, which must hold for any further frames that turn out to be damaged.
    let damage = Damage { file: location.file.to_string(), cause: "a standby frame cannot be read", lost: None };
    shared.integrity.damaged(shared.dir.manifest().writer, damage);
    shared.standby.update(|tracker, _| tracker.remove(id));
}
