//! Moves standby frames from the WAL into a memtable: their owner's, or this ingester's own.

use std::{io::ErrorKind, sync::Arc, time::Duration};

use skald_replica::Frame;
use skald_runtime::blocking;
use skald_wal::{Damage, WalError};
use skald_wire::{RpcError, api::IngesterApi, pb};
use tokio::time::timeout;

use super::{Replication, WritePath, standby::StandbyFrame};

/// Decoded size of the frames that are moved in one push.
pub(super) const PUSH_BYTES: u64 = 4 << 20;
/// Longer than an owner lets a push wait for memory.
const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(10);

impl Replication {
    /// Takes over all uncovered frames.
    pub(crate) async fn take_over_uncovered(self: &Arc<Self>, write_path: &dyn WritePath) -> Result<(), RpcError> {
        take_over(self, write_path, self.standby.frames()).await
    }

    /// Takes over the uncovered frames that no owner confirms anew within `wait`.
    pub(crate) async fn take_over_unconfirmed(
        self: &Arc<Self>,
        write_path: &dyn WritePath,
        wait: Duration,
    ) -> Result<(), RpcError> {
        let frames = self.standby.without_owner(wait).await;
        take_over(self, write_path, frames).await
    }
}

/// Sends `frames` to an owner that lacks them. They stay in the tracker until it confirms them.
pub(super) async fn hand_over(
    replication: &Arc<Replication>,
    owner: &dyn IngesterApi,
    frames: Vec<StandbyFrame>,
) -> Result<(), RpcError> {
    for frames in into_pushes(frames) {
        let tenant = frames[0].tenant.to_string();
        let frames: Vec<_> = read(replication, frames).await?.iter().map(|frame| frame.bytes().clone()).collect();
        let count = frames.len() as u64;
        let request = pb::FramePush { tenant, frames, hand_over: true, ..pb::FramePush::default() };
        let sent = timeout(HAND_OVER_TIMEOUT, owner.push_frames(request)).await;
        sent.map_err(|_| RpcError::Deadline(format!("no answer within {HAND_OVER_TIMEOUT:?}")))??;
        replication.integrity.metrics.frames_handed_over.inc_by(count);
    }
    Ok(())
}

/// Stores `frames` as this ingester's own, which removes them from the tracker.
pub(super) async fn take_over(
    replication: &Arc<Replication>,
    write_path: &dyn WritePath,
    frames: Vec<StandbyFrame>,
) -> Result<(), RpcError> {
    for frames in into_pushes(frames) {
        let tenant = frames[0].tenant.clone();
        write_path.store_as_own(tenant, read(replication, frames).await?).await?;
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
async fn read(replication: &Arc<Replication>, frames: Vec<StandbyFrame>) -> Result<Vec<Frame>, RpcError> {
    let replication = replication.clone();
    let job = blocking(move || {
        let mut intact = Vec::with_capacity(frames.len());
        for frame in frames {
            match frame.read(&replication.dir) {
                // The file of such a frame may be gone for good reason.
                _ if !replication.standby.contains(frame.id) => {}
                Ok(frame) => intact.push(frame),
                Err(error) if is_damage(&error) => give_up(&replication, frame),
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
fn give_up(replication: &Replication, frame: StandbyFrame) {
    let StandbyFrame { id, location, .. } = frame;
    // A file has one loss record, which must hold for any further frames that turn out to be damaged.
    let damage = Damage { file: location.file.to_string(), cause: "a standby frame cannot be read", lost: None };
    replication.integrity.damaged(replication.dir.manifest().writer, damage);
    replication.standby.update(|tracker, _| tracker.remove(id));
}
