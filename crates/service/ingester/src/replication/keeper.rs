//! The keeper: releases kept files once a fold has verified the objects that cover them. It takes their frames over
//! instead if such an object is lost, the disk runs short, or the ingester leaves. It does the same for the files of
//! the ingester's own objects, whose state is in [`crate::flushed`], except that these give way without a flush.
//!
//! Frames stay covered until their takeover is flushed. So a crash at worst repeats the takeover.

mod roots;

use std::{sync::Arc, time::Duration};

use skald_catalog::CatalogError;
use skald_model::{LogPosition, TenantId};
use skald_replica::Frame;
use skald_runtime::{Backoff, blocking};
use skald_wal::{KeptFile, WalError};
use skald_wire::RpcError;
use tokio_util::sync::CancellationToken;

use super::{
    Replication, WritePath,
    kept::{Frames, Selection},
    takeover::PUSH_BYTES,
};
use crate::{
    flushed::{CheckError, Flushed},
    integrity::Check,
    settings::{DiskUsage, Settings, TICKS_AT_REST},
};
pub(crate) use roots::Roots;

/// Files that are taken over for one flush. A failure repeats no more than these.
const FILES_PER_FLUSH: usize = 4;
/// Longest delay after a failure.
const BACKOFF_MAX: Duration = Duration::from_secs(10);

/// State of the keeper's loop.
pub(crate) struct Keeper {
    pub(crate) replication: Arc<Replication>,
    pub(crate) flushed: Arc<Flushed>,
    pub(crate) write_path: Arc<dyn WritePath>,
    pub(crate) settings: Settings,
    pub(crate) roots: Roots,
    pub(crate) disk_usage: DiskUsage,
}

/// Failure of a round. The loop backs off and retries.
#[derive(Debug, thiserror::Error)]
enum RoundError {
    #[error(transparent)]
    Wal(#[from] WalError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error(transparent)]
    Takeover(#[from] RpcError),
    #[error(transparent)]
    Check(#[from] CheckError),
}

impl Keeper {
    /// Runs until `stop`, which never interrupts a change to the directory. The WAL must have been replayed.
    pub(crate) async fn run(&mut self, stop: CancellationToken) {
        let tick = self.settings.tick;
        let mut backoff = Backoff::new(tick, BACKOFF_MAX.max(tick));
        while !stop.is_cancelled() {
            self.flushed.remove_released().await;
            let files = settle_files(&self.replication).await;
            let is_at_rest = files.as_ref().is_ok_and(Vec::is_empty) && self.flushed.is_empty();
            let round = match files {
                Ok(files) => stop.run_until_cancelled(self.take_over_due(&files)).await.unwrap_or(Ok(())),
                Err(error) => Err(error.into()),
            };
            let delay = match round {
                Ok(()) => {
                    backoff.reset();
                    if is_at_rest { tick * TICKS_AT_REST } else { tick }
                }
                Err(error) => {
                    tracing::warn!(%error, "kept WAL files cannot be checked or flushed, and stay on the disk; if this repeats, check the object store");
                    backoff.next_delay()
                }
            };
            stop.run_until_cancelled(tokio::time::sleep(delay)).await;
        }
    }

    async fn take_over_due(&mut self, files: &[KeptFile]) -> Result<(), RoundError> {
        if self.replication.integrity.check() != Check::Passed {
            return Ok(());
        }
        // Reads wait for this, and it needs no bucket.
        self.take_over_own().await?;
        let read = self.roots.follow(&self.replication, !self.flushed.is_empty()).await?;
        // An object that cannot be checked must not hold up the frames.
        let checked = match read {
            Some((root, read_at)) => self.flushed.follow(&root, read_at).await.inspect_err(|_| self.roots.repeat()),
            None => Ok(()),
        };
        self.take_over_own().await?;
        let (replication, write_path) = (&self.replication, &*self.write_path);
        take_over(replication, write_path, replication.kept.lost(), "the object that covers them is lost").await?;
        let excess = self.excess(files).await;
        take_over(replication, write_path, excess, "no fold has come, and they take too much of the disk").await?;
        Ok(checked?)
    }

    /// Stores the rows of the ingester's own objects that cannot be put back, as if they were pushed again.
    async fn take_over_own(&self) -> Result<(), RoundError> {
        for object in self.flushed.lost() {
            let LogPosition { writer, seq } = &object.position;
            tracing::warn!(%writer, seq, "the object store has lost a flushed object; the ingester flushes its lines again from the WAL");
            for (tenant, batches) in self.flushed.read_lost(&object).await?.pushes {
                self.write_path.store_again(tenant, batches).await?;
            }
            // Also syncs the records.
            self.replication.wal.get()?.rotate().await.map_err(|error| RpcError::Unavailable(error.to_string()))?;
            // A damaged file is the evidence of its loss until the bucket has the record.
            self.replication.integrity.settled().await;
            self.flushed.replaced(&object);
        }
        Ok(())
    }

    /// The oldest files that wait only for a fold, if those are too many or too large.
    async fn excess(&self, files: &[KeptFile]) -> Vec<Selection> {
        let kept = &self.replication.kept;
        let waiting: Vec<KeptFile> =
            files.iter().copied().filter(|file| !file.is_in_memtable && kept.is_settled(file.number)).collect();
        if waiting.is_empty() {
            return Vec::new();
        }
        let usage = self.disk_usage.clone();
        let space = blocking(move || usage()).await.expect("the disk check does not panic");
        // A takeover writes the frames once more, and pushes must go on meanwhile.
        let bytes: u64 = waiting.iter().map(|file| file.bytes).sum();
        if !self.settings.keeps_too_much(waiting.len(), bytes, space) || kept.drop_folded() {
            return Vec::new();
        }
        let selections =
            kept.all().into_iter().filter(|selection| waiting.iter().any(|file| file.number == selection.file));
        selections.take(FILES_PER_FLUSH).collect()
    }
}

impl Replication {
    /// Flushes all unfolded frames, so that their objects have copies without this volume.
    pub(crate) async fn take_over_kept(self: &Arc<Self>, write_path: &dyn WritePath) -> Result<(), RpcError> {
        self.kept.drop_folded();
        take_over(self, write_path, self.kept.all(), "the ingester leaves the ring").await
    }

    /// Releases the files whose frames are folded, however recently. Returns whether there were such frames.
    pub(crate) async fn give_way(self: &Arc<Self>) -> bool {
        let has_dropped = self.kept.drop_folded();
        if has_dropped {
            self.settle().await;
        }
        has_dropped
    }

    /// Stores the coverage and releases the files that nothing needs, ahead of the loop.
    pub(crate) async fn settle(self: &Arc<Self>) {
        if let Err(error) = settle_files(self).await {
            tracing::warn!(
                %error,
                "cannot release WAL files that were kept after their flush; they take space on the WAL disk until a \
                 retry succeeds"
            );
        }
    }
}

/// Returns the files that stay.
async fn settle_files(replication: &Arc<Replication>) -> Result<Vec<KeptFile>, WalError> {
    let mut files = settle_closed_files(replication).await?;
    // Only a flush closes files otherwise, and an ingester that owns no frames never flushes.
    let mut active = files.iter().filter(|file| file.is_in_memtable).map(|file| file.number);
    let should_close = active.any(|file| replication.kept.knows(file) || !replication.standby.has_uncovered(file));
    if should_close && replication.tables.is_empty() {
        replication.wal.freeze().await;
        files = settle_closed_files(replication).await?;
    }
    Ok(files)
}

async fn settle_closed_files(replication: &Arc<Replication>) -> Result<Vec<KeptFile>, WalError> {
    let dir = replication.dir.clone();
    let files = blocking(move || dir.kept_files()).await.expect("listing does not panic");
    let closed = files.iter().filter(|file| file.is_closed).map(|file| file.number);
    let due: Vec<u64> =
        closed.filter(|&file| !replication.kept.is_settled(file) && !replication.standby.has_uncovered(file)).collect();
    if !due.is_empty()
        && let Ok(wal) = replication.wal.get()
    {
        // Replay skips these frames from now on, so the records of their takeovers must be durable.
        wal.sync().await;
    }
    // A damaged file is the evidence of its loss until the bucket has the record.
    let may_release = replication.integrity.is_settled();
    let replication = replication.clone();
    blocking(move || {
        let files = replication.kept.settle(&due, may_release);
        replication.integrity.metrics.kept_bytes.set(replication.dir.kept_size().1 as i64);
        files
    })
    .await
    .expect("settling does not panic")
}

/// Takes the selected frames over and waits until they are in the bucket.
async fn take_over(
    replication: &Arc<Replication>,
    write_path: &dyn WritePath,
    selections: Vec<Selection>,
    reason: &str,
) -> Result<(), RpcError> {
    let selections: Vec<Arc<Selection>> = selections.into_iter().map(Arc::new).collect();
    for some in selections.chunks(FILES_PER_FLUSH) {
        tracing::info!(files = some.len(), "takes over kept frames: {reason}");
        for selection in some {
            let job = replication.clone();
            let selection = selection.clone();
            let pushes = blocking(move || read(&job, &selection)).await.expect("reading does not panic")?;
            for (tenant, frames) in pushes {
                write_path.store_as_own(tenant, frames).await?;
            }
        }
        replication.wal.get()?.rotate().await.map_err(|error| RpcError::Unavailable(error.to_string()))?;
        replication.tables.frozen_committed().await;
        // Frames that could not be read must be on record before the ingester claims to have flushed them.
        replication.integrity.settled().await;
        some.iter().for_each(|selection| replication.kept.remove(selection));
    }
    Ok(())
}

/// Reads the frames of `selection`, grouped by tenant and size, and reports damage. Blocking.
fn read(replication: &Replication, selection: &Selection) -> Result<Vec<(TenantId, Vec<Frame>)>, RpcError> {
    let Frames { mut intact, damage } = replication.kept.read(selection)?;
    if let Some(damage) = damage {
        replication.integrity.damaged(replication.dir.manifest().writer, damage);
    }
    intact.sort_by(|a, b| a.0.cmp(&b.0));
    let mut pushes: Vec<(TenantId, Vec<Frame>)> = Vec::new();
    let mut bytes = 0;
    for (tenant, frame) in intact {
        bytes += frame.batch_bytes() as u64;
        match pushes.last_mut() {
            Some((last, frames)) if *last == tenant && bytes <= PUSH_BYTES => frames.push(frame),
            _ => {
                bytes = frame.batch_bytes() as u64;
                pushes.push((tenant, vec![frame]));
            }
        }
    }
    Ok(pushes)
}
