//! Replacing the manifest, be the disk full: for that a reserve is held back, and where it is used up nothing
//! is appended.

use std::io;

use parking_lot::RwLockReadGuard;

use super::{MANIFEST, WalDir, WalError};
use crate::manifest::Manifest;

/// Name under which a new manifest is written before it is renamed.
const MANIFEST_NEW: &str = "writer.new";
/// Name of a file without meaning: where the disk is full it goes, and the manifest has its room.
const RESERVE: &str = "reserve";
/// Its size. A manifest has a line of some 100 bytes for each memtable on its way into the bucket.
const RESERVE_BYTES: usize = 64 << 10;

impl WalDir {
    /// Puts `manifest` durably in the place of the one before.
    pub(super) fn write_manifest(&self, manifest: &Manifest) -> Result<(), WalError> {
        match self.replace_manifest(manifest) {
            Err(WalError::Io { source, .. }) if is_full(&source) => {
                // From here on nobody appends, so the room is there for the manifest.
                let mut reserve_released = self.reserve_released.write();
                *reserve_released = true;
                let _ = self.disk.remove(&self.path.join(RESERVE));
                self.replace_manifest(manifest)
            }
            done => done,
        }
    }

    /// Leave to append, to be held meanwhile; `None` as long as there is no room for the reserve. The
    /// holder must not take the lock of the state: whoever has it may wait for the end of an append.
    pub(crate) fn append_guard(&self) -> Option<RwLockReadGuard<'_, bool>> {
        let reserve_released = self.reserve_released.read();
        if !*reserve_released {
            return Some(reserve_released);
        }
        drop(reserve_released);
        self.take_reserve();
        Some(self.reserve_released.read()).filter(|reserve_released| !**reserve_released)
    }

    /// Holds the reserve back, or notes that there is no room for it.
    pub(super) fn take_reserve(&self) {
        let mut reserve_released = self.reserve_released.write();
        let path = self.path.join(RESERVE);
        if self.disk.metadata(&path).is_ok_and(|found| found.len == RESERVE_BYTES as u64) {
            *reserve_released = false;
            return;
        }
        let write = || {
            match self.disk.remove(&path) {
                Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e),
                _ => {}
            }
            let mut file = self.disk.create(&path)?;
            // Zeros could be a hole, which takes no room.
            file.append(&[0x5a; RESERVE_BYTES])?;
            file.sync_data()
        };
        let taken = write();
        if let Err(error) = &taken {
            // A part of it would only be in the way.
            let _ = self.disk.remove(&path);
            tracing::warn!(%error, "no room for the reserve of the write-ahead log, it takes no records");
        }
        *reserve_released = taken.is_err();
    }

    fn replace_manifest(&self, manifest: &Manifest) -> Result<(), WalError> {
        let new = self.path.join(MANIFEST_NEW);
        let write = || {
            match self.disk.remove(&new) {
                Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e),
                _ => {}
            }
            let mut file = self.disk.create(&new)?;
            file.append(manifest.encode().as_bytes())?;
            file.sync_data()?;
            self.disk.rename(&new, &self.path.join(MANIFEST))?;
            self.disk.sync_dir(&self.path)
        };
        write().map_err(WalError::io("write", &new))
    }
}

/// True when an error says that there is no room.
pub(crate) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}
