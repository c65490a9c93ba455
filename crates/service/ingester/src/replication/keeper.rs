//! The keeper: releases kept files once a fold has verified the objects that cover them. It takes their frames over
//! instead if such an object is lost, the disk runs short, or the ingester leaves.
//!
//! Frames stay covered until their takeover is flushed. So a crash at worst repeats the takeover.

mod roots;

use std::{sync::Arc, time::Duration};

use skald_catalog::CatalogError;
use skald_model::TenantId;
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
    integrity::Check,
    settings::{DiskUsage, Settings, TICKS_AT_REST},
};
pub(crate) use roots::Roots;

/// Kept files beyond which the oldest are taken over, about 8 GiB. A start reads them all.
const KEPT_FILES_MAX: usize = 512;
/// Files that are taken over for one flush. A failure repeats no more than these.
const FILES_PER_FLUSH: usize = 4;
/// Longest delay after a failure.
const BACKOFF_MAX: Duration = Duration::from_secs(10);

/// State of the keeper's loop.
pub(crate) struct Keeper {
    pub(crate) replication: Arc<Replication>,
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
}

impl Keeper {
    /// Runs until `stop`, which never interrupts a change to the directory. The WAL must have been replayed.
    pub(crate) async fn run(&mut self, stop: CancellationToken) {
        let tick = self.settings.tick;
        let mut backoff = Backoff::new(tick, BACKOFF_MAX.max(tick));
        while !stop.is_cancelled() {
            let files = settle_files(&self.replication).await;
            let is_at_rest = files.as_ref().is_ok_and(Vec::is_empty);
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
                    tracing::warn!(%error, "cannot release or take over kept frames yet");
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
        self.roots.follow(&self.replication).await?;
        let (replication, write_path) = (&self.replication, &*self.write_path);
        take_over(replication, write_path, replication.kept.lost(), "the object that covers them is lost").await?;
        let excess = self.excess(files).await;
        Ok(take_over(replication, write_path, excess, "no fold has come, and they take too much of the disk").await?)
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
        let is_short = space.is_some_and(|space| self.settings.is_full(space.after_writing(bytes)));
        if !is_short && waiting.len() <= KEPT_FILES_MAX {
            return Vec::new();
        }
        let selections =
            kept.all().into_iter().filter(|selection| waiting.iter().any(|file| file.number == selection.file));
        selections.take(FILES_PER_FLUSH).collect()
    }
}

impl Replication {
    /// Flushes all covered frames, so that their objects have copies without this volume.
    pub(crate) async fn take_over_kept(self: &Arc<Self>, write_path: &dyn WritePath) -> Result<(), RpcError> {
        take_over(self, write_path, self.kept.all(), "the ingester leaves the ring").await
    }

    /// Stores the coverage and releases the files that nothing needs, ahead of the loop.
    pub(crate) async fn settle(self: &Arc<Self>) {
        if let Err(error) = settle_files(self).await {
            tracing::warn!(%error, "cannot release kept files");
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
    replication.integrity.metrics.kept_bytes.set(files.iter().map(|file| file.bytes as i64).sum());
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
    blocking(move || replication.kept.settle(&due, may_release)).await.expect("settling does not panic")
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
