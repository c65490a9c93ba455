//! The [`Ingester`] and its lifecycle.
//!
//! - `inspect`: rejects the volume of another cluster. `start`: replays the WAL and joins the ring.
//! - `api`: the RPC methods. `collector`: metrics read at scrape time.
//! - `maintenance`: periodic checks.
//! - `shutdown`: flushes and leaves the ring.

mod api;
mod collector;
mod inspect;
mod maintenance;
mod shutdown;
mod start;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::Mutex;
use skald_gossip::{Gossip, Lifecycler};
use skald_ring::{INGESTER_RING, State};
use skald_server::Workers;
use skald_wire::{RpcError, api::IngesterApi, pb};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

pub use inspect::ForeignVolume;
pub(crate) use shutdown::{FinalFlush, StopOptions};
pub use start::{IngesterError, IngesterParts};

use crate::{flushed::Flushed, gateways::Gateways, settings::DiskUsage, shared::Shared};

/// A running ingester.
pub struct Ingester {
    shared: Arc<Shared>,
    flushed: Arc<Flushed>,
    workers: Workers,
    lifecycler: Arc<Lifecycler>,
    gateways: Gateways,
    disk_usage: DiskUsage,
    gossip: Gossip,
    tokens_file: Option<std::path::PathBuf>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
    stop: CancellationToken,
    stopping: AtomicBool,
    stopped: CancellationToken,
    terminate: CancellationToken,
    prepared: AtomicBool,
}

impl Ingester {
    /// Moves to ACTIVE, after [`Ingester::start_pending`].
    pub fn activate(&self) {
        self.lifecycler.activate();
    }

    /// The last error, if flushes have been failing for a while.
    pub fn flush_failure(&self) -> Option<String> {
        self.shared.integrity.flush_failure.lasting()
    }

    /// Checks that the next ingester or zone may be replaced.
    ///
    /// # Errors
    /// The reason why not, for `/ready`.
    pub fn readiness(&self) -> Result<(), String> {
        let record = self.lifecycler.record();
        if self.lifecycler.waits_for_bucket() {
            return Err(
                "Ingester not ready: it takes no writes until it has stored its ring record in the bucket".to_owned()
            );
        }
        if record.state == State::Pending {
            return Err("Ingester not ready: it has not joined the ring yet".to_owned());
        }
        let ring = self.gossip.view(INGESTER_RING, &self.shared.ring);
        let holders = ring.last_copy_holders(&record.id);
        if holders.is_empty() {
            return Ok(());
        }
        Err(format!(
            "Ingester not ready: it has lost unflushed lines, and waits for {} to flush their copies. That takes about \
             common.ring.heartbeat_timeout, provided that they reach the bucket",
            holders.join(", ")
        ))
    }

    /// Shuts down as configured: either flushes all rows and leaves the ring, or flushes its own and stays. Returns
    /// when the ingester has stopped, even if another caller started the shutdown.
    pub async fn shutdown(&self) {
        let leaves = self.shared.settings.unregister_on_shutdown || self.is_prepared();
        let flush = if leaves { FinalFlush::All } else { FinalFlush::Own };
        self.stop(StopOptions { flush, delete_token: false }).await;
    }

    /// Flushes all rows and leaves the ring, whatever is configured. The volume gets no mark of that. Distributors have the
    /// time of `notice` to send their lines elsewhere, so that any number of ingesters may leave at once.
    pub async fn leave(&self, notice: Duration) {
        if !self.is_stopping() {
            self.set_read_only(true);
            tokio::time::sleep(notice).await;
            self.prepared.store(true, Relaxed);
        }
        self.shutdown().await;
    }

    /// Freezes the active memtable, and asks the owners of standby frames to do the same.
    pub async fn freeze(&self) {
        self.shared.replication.urge();
        self.shared.freeze().await;
    }

    /// Flushes all acknowledged rows and waits until they are committed.
    pub async fn flush(&self) {
        self.freeze_all().await;
        self.shared.tables.wait_until(|t| t.frozen().is_empty()).await;
    }

    /// Waits until all rows that are acknowledged now are in the bucket or in a frozen memtable.
    async fn freeze_all(&self) {
        let has_frames = self.shared.replication.has_uncovered();
        self.freeze().await;
        if has_frames {
            self.shared.replication.urged_frames_left().await;
            // Some may have been taken over.
            self.shared.freeze().await;
        }
    }

    /// Flushes the rows of `tenant` in the streams that satisfy `matchers` (such as `{app="x"}`, or empty for all) and
    /// waits until they are in the bucket. Other rows in the same memtables are flushed with them.
    ///
    /// # Errors
    /// If the matchers are invalid or the memtables cannot be read.
    pub async fn flush_tenant(&self, tenant: &str, matchers: &str) -> Result<(), RpcError> {
        let matchers = if matchers.is_empty() { "{}" } else { matchers };
        let selection = pb::Selection {
            tenant: tenant.to_owned(),
            matchers: matchers.to_owned(),
            from_ns: i64::MIN,
            to_ns: i64::MAX,
            ..pb::Selection::default()
        };
        let found = self.streams(selection).await?.streams;
        if found.is_empty() {
            return Ok(());
        }
        self.freeze_all().await;
        self.shared.tables.frozen_committed().await;
        Ok(())
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Relaxed)
    }

    pub(crate) fn is_prepared(&self) -> bool {
        self.prepared.load(Relaxed)
    }

    /// Returns true if the ring directs new pushes to other ingesters.
    pub(crate) fn is_read_only(&self) -> bool {
        self.lifecycler.record().read_only_since_ms.is_some()
    }

    pub(crate) fn set_read_only(&self, read_only: bool) {
        self.lifecycler.set_read_only(read_only);
    }

    pub(crate) fn terminate(&self) {
        self.terminate.cancel();
    }

    #[cfg(test)]
    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }
}
