//! The open WAL, for the parts that are created before replay has ended.

use std::sync::OnceLock;

use skald_wal::Wal;
use skald_wire::RpcError;

/// Empty until replay has ended.
#[derive(Default)]
pub(crate) struct WalHandle(OnceLock<Wal>);

impl WalHandle {
    /// Makes the WAL available to pushes.
    pub(crate) fn set(&self, wal: Wal) {
        // Cannot fail: only startup calls this, once.
        let _ = self.0.set(wal);
    }

    /// The WAL. Fails until replay has ended.
    pub(crate) fn get(&self) -> Result<&Wal, RpcError> {
        self.0.get().ok_or_else(|| RpcError::Unavailable("ingester is starting".into()))
    }

    /// Freezes the active memtable, so that it is flushed as soon as possible.
    pub(crate) async fn freeze(&self) {
        if let Ok(wal) = self.get() {
            // Fails only if the WAL is closed, and then there is nothing to freeze.
            let _ = wal.rotate().await;
        }
    }
}
