//! Replacement of the manifest and the file `cluster`, which must work even on a full disk.
//!
//! A reserve file holds space for that. While the reserve is released, appends are rejected.

use std::io;
use std::path::Path;

use parking_lot::RwLockReadGuard;

use super::{MANIFEST, WalDir, WalError};
use crate::manifest::Manifest;

/// Name of the reserve file. On a full disk it is removed to make space for the manifest.
const RESERVE: &str = "reserve";
/// Size of the reserve file. A manifest has a line of about 100 bytes for each uncommitted memtable.
const RESERVE_BYTES: usize = 64 << 10;

impl WalDir {
    /// Replaces the manifest durably.
    pub(super) fn write_manifest(&self, manifest: &Manifest) -> Result<(), WalError> {
        self.write_text(MANIFEST, &manifest.encode())
    }

    /// Replaces the file `name` durably.
    pub(super) fn write_text(&self, name: &str, text: &str) -> Result<(), WalError> {
        match self.replace(name, text) {
            Err(WalError::Io { source, .. }) if is_full(&source) => {
                // Block appends first, so that the freed space goes to the manifest.
                let mut reserve_released = self.reserve_released.write();
                *reserve_released = true;
                let _ = self.disk.remove(&self.path.join(RESERVE));
                self.replace(name, text)
            }
            done => done,
        }
    }

    /// Returns a guard to hold during an append, or `None` while there is no space for the reserve.
    ///
    /// The holder must not lock `state`. That could deadlock with a thread that holds `state` and waits for the append
    /// to end.
    pub(crate) fn append_guard(&self) -> Option<RwLockReadGuard<'_, bool>> {
        let reserve_released = self.reserve_released.read();
        if !*reserve_released {
            return Some(reserve_released);
        }
        drop(reserve_released);
        self.take_reserve();
        Some(self.reserve_released.read()).filter(|reserve_released| !**reserve_released)
    }

    /// Creates the reserve file if necessary, or records that there is no space for it.
    pub(super) fn take_reserve(&self) {
        let mut reserve_released = self.reserve_released.write();
        let path = self.path.join(RESERVE);
        if self.disk.metadata(&path).is_ok_and(|found| found.len == RESERVE_BYTES as u64) {
            *reserve_released = false;
            return;
        }
        let taken = self.write_reserve(&path);
        if let Err(error) = &taken {
            // A partial reserve would only waste space.
            let _ = self.disk.remove(&path);
            tracing::warn!(
                %error,
                "cannot reserve disk space for the WAL; rejecting writes: check the free space of the WAL disk"
            );
        }
        *reserve_released = taken.is_err();
    }

    fn write_reserve(&self, path: &Path) -> io::Result<()> {
        match self.disk.remove(path) {
            Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e),
            _ => {}
        }
        let mut file = self.disk.create(path)?;
        // Zeros could be stored as a hole, which reserves no space.
        file.append(&[0x5a; RESERVE_BYTES])?;
        file.sync_data()
    }

    fn replace(&self, name: &str, text: &str) -> Result<(), WalError> {
        let new = self.path.join(format!("{name}.tmp"));
        self.write_and_rename(name, text, &new).map_err(WalError::io("write", &new))
    }

    /// Writes `text` to the temporary file `new`, then renames it into place.
    fn write_and_rename(&self, name: &str, text: &str, new: &Path) -> io::Result<()> {
        match self.disk.remove(new) {
            Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e),
            _ => {}
        }
        let mut file = self.disk.create(new)?;
        file.append(text.as_bytes())?;
        file.sync_data()?;
        self.disk.rename(new, &self.path.join(name))?;
        self.disk.sync_dir(&self.path)
    }
}

/// Returns true if `error` means that the disk or the quota is full.
pub(crate) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}
