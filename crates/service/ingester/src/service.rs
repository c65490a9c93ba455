//! The ingester as a whole: start, and what it does for others. `shared` is what its parts have in
//! common, `upkeep` what changes with time, `stop` the way down.
//!
//! Start: lock and read the log, register (PENDING), replay, open the log for writing, take the place
//! in the ring. Stop: refuse pushes and wait for those under way, flush, leave the ring with the end
//! of the log, close the log. What a stop cannot flush stays in the log for the next start.

mod api;
mod collector;
mod maintenance;
mod shutdown;
mod start;

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering::Relaxed},
};

use parking_lot::Mutex;
use skald_gossip::{Gossip, Lifecycler};
use skald_server::Workers;
use skald_wire::{RpcError, api::IngesterApi, pb};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

pub(crate) use shutdown::StopOptions;
pub use start::{IngesterError, IngesterParts};

use crate::{gateways::Gateways, settings::DiskUsage, shared::Shared};

/// A running ingester.
pub struct Ingester {
    shared: Arc<Shared>,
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
    /// Stops as configured: flushes and leaves the ring, or lets the log keep what is not flushed.
    /// Returns when it has stopped, also when somebody else has begun to stop it.
    pub async fn shutdown(&self) {
        let flush = self.shared.settings.unregister_on_shutdown || self.is_prepared();
        self.stop(StopOptions { flush, delete_token: false }).await;
    }

    /// Freezes the memtable being filled, so that it is flushed as soon as possible.
    pub async fn freeze(&self) {
        if let Ok(wal) = self.shared.wal() {
            // A closed log has nothing to freeze.
            let _ = wal.rotate().await;
        }
    }

    /// Freezes what there is and waits until everything is committed.
    pub async fn flush(&self) {
        self.freeze().await;
        self.shared.tables.wait_until(|t| t.frozen().is_empty()).await;
    }

    /// Returns when every row that `tenant` has pushed to streams that `matchers` (`{app="x"}`; empty for all)
    /// accepts is in the bucket. The rows of others that share a memtable with them go along.
    ///
    /// # Errors
    /// When the matchers cannot be read, or memory cannot be looked into.
    pub async fn flush_tenant(&self, tenant: &str, matchers: &str) -> Result<(), RpcError> {
        let matchers = if matchers.is_empty() { "{}" } else { matchers };
        let selection = pb::Selection {
            tenant: tenant.to_owned(),
            matchers: matchers.to_owned(),
            from_ns: i64::MIN,
            to_ns: i64::MAX,
            labels: None,
        };
        let found = self.streams(selection).await?.streams;
        if found.is_empty() {
            return Ok(());
        }
        self.freeze().await;
        let end = self.shared.tables.frozen_up_to();
        self.shared.tables.wait_until(|t| t.frozen().iter().all(|f| f.rotated.active_from > end)).await;
        Ok(())
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Relaxed)
    }

    pub(crate) fn is_prepared(&self) -> bool {
        self.prepared.load(Relaxed)
    }

    /// Whether the ring sends new lines to others.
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
