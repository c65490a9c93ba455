//! Shutdown: reject new pushes and wait for those in flight, flush, leave the ring with the final log position, and
//! close the WAL. Rows that cannot be flushed stay in the WAL for the next startup.

use std::{io, pin::pin, sync::atomic::Ordering::Relaxed};

use skald_model::LogPosition;
use skald_ring::INGESTER_RING;
use skald_runtime::blocking;
use skald_wire::RpcError;
use tokio::time::{sleep, timeout};

use super::Ingester;
use crate::{gateways, integrity::Check, replication::ASKED_WITHIN};

/// Bound on the flush of an ingester that stays in the ring, as a multiple of the wait for one commit. The chart and the
/// systemd unit allow for the resulting two minutes.
const OWN_FLUSH_WAITS_MAX: u32 = 6;

/// The rows that a shutdown flushes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FinalFlush {
    /// All stay in the WAL.
    Nothing,
    /// Those that no running ingester owns. The instance is expected back, but maybe without its volume.
    Own,
    /// Also its copies of the rows of other owners, because it leaves the ring.
    All,
}

/// Options of a shutdown.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StopOptions {
    pub(crate) flush: FinalFlush,
    /// Delete the token file, so that the next startup takes a new position in the ring.
    pub(crate) delete_token: bool,
}

impl Ingester {
    /// Creates or removes the marker file that makes the next shutdown flush and leave the ring. The marker survives
    /// restarts.
    pub(crate) async fn set_prepared(&self, prepared: bool) -> io::Result<()> {
        let marker = self.shared.settings.marker.clone();
        blocking(move || match prepared {
            true => std::fs::write(marker, b"the next stop flushes and leaves the ring\n"),
            false => match std::fs::remove_file(marker) {
                Err(e) if e.kind() != io::ErrorKind::NotFound => Err(e),
                _ => Ok(()),
            },
        })
        .await
        .expect("file I/O does not panic")?;
        self.prepared.store(prepared, Relaxed);
        Ok(())
    }

    /// Flushes all rows, also those of other owners: their objects can heal only while this replica exists.
    async fn flush_for_good(&self) -> Result<(), RpcError> {
        let replication = &self.shared.replication;
        replication.take_over_uncovered(&self.shared).await?;
        replication.take_over_kept(&self.shared).await?;
        self.flush().await;
        replication.settle().await;
        Ok(())
    }

    /// Flushes the memtables, and the standby frames whose owners do not answer or lack them.
    async fn flush_own(&self) -> Result<(), RpcError> {
        let shared = &self.shared;
        let commits = shared.metrics.flushes.get();
        shared.freeze().await;
        let taken_over = shared.replication.take_over_unconfirmed(shared, ASKED_WITHIN).await;
        shared.freeze().await;
        shared.tables.wait_until(|tables| tables.frozen().is_empty()).await;
        let has_standbys = shared.ring.replication_factor > 1 && shared.ring_view.lock().healthy_count() > 0;
        if has_standbys && shared.metrics.flushes.get() > commits {
            // Receipts end with the process. A standby that misses these commits has their rows flushed again.
            sleep(ASKED_WITHIN).await;
        }
        taken_over
    }

    /// Runs `flush`, and gives up after a `shutdown_wait` without a commit. A backlog or kept frames can amount to many
    /// memtables, so no fixed time would do.
    async fn while_it_progresses(&self, flush: impl Future<Output = Result<(), RpcError>>) -> Result<(), RpcError> {
        let wait = self.shared.settings.shutdown_wait;
        let mut flushing = pin!(flush);
        loop {
            let commits = self.shared.metrics.flushes.get();
            match timeout(wait, &mut flushing).await {
                Ok(flushed) => return flushed,
                Err(_) if self.shared.metrics.flushes.get() > commits => {}
                Err(_) => return Err(RpcError::Deadline(format!("no flush succeeded within {wait:?}"))),
            }
        }
    }

    async fn final_flush(&self, rows: FinalFlush) -> Result<(), RpcError> {
        match rows {
            FinalFlush::Nothing => Ok(()),
            FinalFlush::Own => {
                let limit = self.shared.settings.shutdown_wait * OWN_FLUSH_WAITS_MAX;
                let flushed = timeout(limit, self.while_it_progresses(self.flush_own())).await;
                flushed.map_err(|_| RpcError::Deadline(format!("not finished within {limit:?}")))?
            }
            FinalFlush::All => self.while_it_progresses(self.flush_for_good()).await,
        }
    }

    pub(crate) async fn stop(&self, options: StopOptions) {
        if self.stopping.swap(true, Relaxed) {
            self.stopped.cancelled().await;
            return;
        }
        *self.shared.accepts_pushes.write().await = false;
        self.shared.tails.close();
        let wait = self.shared.settings.shutdown_wait;
        if self.is_prepared() {
            // This is a scale-down. A ring entry kept for the instance's return would be a missing replica forever.
            self.lifecycler.unregister_on_leave();
        }
        let is_foreign = self.shared.integrity.check() == Check::Failed;
        let mut flushed = !is_foreign;
        if options.flush != FinalFlush::Nothing && !is_foreign {
            self.lifecycler.leaving(self.shared.dir.manifest().committed);
            if let Err(error) = self.final_flush(options.flush).await {
                flushed = false;
                tracing::error!(
                    %error,
                    "the ingester stops before everything is flushed; start it again with the same WAL disk to flush \
                     the rest"
                );
            }
        }
        let replication = &self.shared.replication;
        flushed &= !replication.has_uncovered() && !replication.has_kept() && self.shared.tables.is_empty();
        self.lifecycler.set_wal_position(self.shared.dir.position());
        let manifest = self.shared.dir.manifest();
        // Readers would look for the end of a foreign log in vain.
        let end = LogPosition { writer: manifest.writer, seq: if is_foreign { 0 } else { manifest.committed } };
        let ring = self.gossip.view(INGESTER_RING, &self.shared.ring);
        if !flushed || ring.has_lost_rows(&self.lifecycler.record().id) {
            // The LEFT state would claim that all rows are in the bucket.
            self.lifecycler.stay_registered_on_leave();
        }
        if flushed && options.flush == FinalFlush::All {
            self.lifecycler.leaving(end.seq);
            if end.seq > 0 && timeout(wait, gateways::wait_until_seen(&self.gateways, &end)).await.is_err() {
                tracing::warn!(
                    seq = end.seq,
                    "the ingester stops before an index gateway has confirmed its last flush; the lines are safe in \
                     the object store"
                );
            }
        }
        self.lifecycler.leave(end.seq).await;
        if let Ok(wal) = self.shared.wal() {
            wal.close().await;
        }
        self.shared.query_permits.close();
        self.stop.cancel();
        let tasks = std::mem::take(&mut *self.tasks.lock());
        for task in tasks {
            // An error is a panic of the task, which the runtime has already reported.
            let _ = task.await;
        }
        // All writers have stopped, so another ingester in this process may use the directory.
        self.shared.dir.unlock();
        if options.delete_token
            && let Some(file) = self.tokens_file.clone()
            && let Err(error) = blocking(move || std::fs::remove_file(file)).await.expect("file I/O does not panic")
        {
            tracing::warn!(%error, "cannot remove the ring token file; the next start may reuse its token");
        }
        if flushed && self.is_prepared() {
            // The marker applied to this shutdown only.
            let _ = self.set_prepared(false).await;
        }
        self.stopped.cancel();
    }
}
