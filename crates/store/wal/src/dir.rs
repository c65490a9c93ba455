//! The WAL directory: its lock, its manifest, its files, and recovery after a restart.
//!
//! Everything here blocks on the disk. Durability depends on the order of steps. The manifest lists the files of a
//! frozen memtable before anything is uploaded under its sequence number, and drops them before they are removed. A
//! crash between dropping and removing leaves unreferenced files, which the next startup removes.
//!
//! `reserve` lets a flush free space even on a full disk. `replay` reads the files back.

mod replay;
mod reserve;

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::{Mutex, RwLock};
use skald_disk::{DirLock, Disk, DiskFile};
use skald_model::Writer;

use crate::{
    manifest::{FrozenFiles, Manifest, Part},
    scan::header,
};

pub use replay::FileReport;
pub(crate) use reserve::is_full;

/// Name of the manifest in the directory.
const MANIFEST: &str = "writer";
/// Suffix of WAL file names.
const SUFFIX: &str = ".wal";

/// Failure of an operation on the WAL directory.
#[derive(Debug, thiserror::Error)]
pub enum WalError {
    /// A disk operation failed.
    #[error("{what} {}: {source}", path.display())]
    Io {
        /// The operation.
        what: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// Another process uses the directory.
    #[error("the data directory {} is in use by another process", .0.display())]
    Locked(PathBuf),
}

impl WalError {
    fn io(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io { what, path: path.to_path_buf(), source }
    }
}

/// A locked WAL directory. Thread-safe.
pub struct WalDir {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    state: Mutex<State>,
    lock: Mutex<Option<DirLock>>,
    /// True while the reserve file is missing. Appends hold the read lock.
    reserve_released: RwLock<bool>,
}

struct State {
    manifest: Manifest,
    /// Salt and length of each file, by number.
    files: BTreeMap<u64, (u32, u64)>,
    next_file: u64,
    salts: u64,
}

/// State of the WAL at startup.
pub struct Recovered {
    /// The locked directory.
    pub dir: Arc<WalDir>,
    /// Frozen memtables that are not known to be committed, in sequence order.
    pub frozen: Vec<FrozenFiles>,
    /// Files of the active memtable, ascending.
    pub active: Vec<u64>,
    /// True if there were files but no readable manifest. The log then continues under a new writer id, and all rows in
    /// the files are flushed again.
    pub manifest_lost: bool,
}

impl WalDir {
    /// Creates `path` if needed, locks it, and reads or creates its manifest.
    ///
    /// `new_writer` is called only if there is no readable manifest. `entropy` seeds the salts of new files.
    ///
    /// # Errors
    /// [`WalError::Locked`], or a failure of the disk.
    pub fn open(
        disk: Arc<dyn Disk>,
        path: &Path,
        new_writer: impl FnOnce() -> Writer,
        entropy: u64,
    ) -> Result<Recovered, WalError> {
        disk.create_dir_all(path).map_err(WalError::io("create", path))?;
        let lock = disk.lock_dir(path).map_err(|e| match e.kind() {
            io::ErrorKind::WouldBlock => WalError::Locked(path.to_path_buf()),
            _ => WalError::io("lock", path)(e),
        })?;
        // A previous process may have left unsynced directory entries. They must not change after they are read.
        disk.sync_dir(path).map_err(WalError::io("sync", path))?;
        let mut files = BTreeMap::new();
        for entry in disk.list(path).map_err(WalError::io("list", path))? {
            if let Some((number, salt)) = parse_name(&entry.name) {
                let file = path.join(&entry.name);
                let len = disk.metadata(&file).map_err(WalError::io("look at", &file))?.len;
                files.insert(number, (salt, len));
            }
        }
        let manifest_path = path.join(MANIFEST);
        let found = match disk.read(&manifest_path) {
            Ok(text) => Manifest::decode(&text),
            Err(e) if e.kind() == io::ErrorKind::NotFound => None,
            Err(e) => return Err(WalError::io("read", &manifest_path)(e)),
        };
        let manifest_lost = found.is_none() && !files.is_empty();
        let is_new = found.is_none();
        let manifest = found.unwrap_or_else(|| {
            let mut manifest = Manifest::new(new_writer());
            manifest.active_from = files.keys().next().copied().unwrap_or(1);
            manifest
        });
        let next_file = files.keys().last().map_or(1, |last| last + 1).max(manifest.active_from);
        let state = Mutex::new(State { manifest, files, next_file, salts: entropy });
        let dir = Self {
            disk,
            path: path.to_path_buf(),
            state,
            lock: Mutex::new(Some(lock)),
            reserve_released: RwLock::new(false),
        };
        let mut state = dir.state.lock();
        if is_new {
            dir.write_manifest(&state.manifest)?;
        }
        dir.remove_unneeded(&mut state);
        dir.take_reserve();
        let active_from = state.manifest.active_from;
        let active = state.files.range(active_from..).map(|(&number, _)| number).collect();
        let frozen = state.manifest.frozen.clone();
        drop(state);
        Ok(Recovered { dir: Arc::new(dir), frozen, active, manifest_lost })
    }

    /// Releases the directory to another process, or to another owner in this one. No holder of this value may write
    /// through it afterwards.
    pub fn unlock(&self) {
        *self.lock.lock() = None;
    }

    /// The current manifest.
    pub fn manifest(&self) -> Manifest {
        self.state.lock().manifest.clone()
    }

    /// Total size of the WAL files.
    pub fn bytes(&self) -> u64 {
        self.state.lock().files.values().map(|&(_, len)| len).sum()
    }

    /// Durably assigns the next sequence number to the memtable in `files`. `active_from` is the first file of the next
    /// memtable.
    ///
    /// # Errors
    /// If the disk fails. Nothing has changed then, and the call can be retried.
    pub fn record_frozen(&self, files: Vec<u64>, active_from: u64, flush_id: u128) -> Result<FrozenFiles, WalError> {
        let mut state = self.state.lock();
        let mut manifest = state.manifest.clone();
        let frozen = FrozenFiles { seq: manifest.next_seq(), flush_id, files, part: Part::ALL };
        manifest.frozen.push(frozen.clone());
        manifest.active_from = active_from;
        self.write_manifest(&manifest)?;
        state.manifest = manifest;
        Ok(frozen)
    }

    /// Records that the object of `seq` is durable in the bucket, then removes its files.
    ///
    /// # Errors
    /// If the manifest cannot be written. Nothing has changed then, and the call can be retried. A failure to remove a
    /// file is not an error; the next startup tries again.
    pub fn record_committed(&self, seq: u64) -> Result<(), WalError> {
        let mut state = self.state.lock();
        let mut manifest = state.manifest.clone();
        manifest.frozen.retain(|f| f.seq > seq);
        manifest.committed = manifest.committed.max(seq);
        self.write_manifest(&manifest)?;
        state.manifest = manifest;
        self.remove_unneeded(&mut state);
        self.take_reserve();
        Ok(())
    }

    /// Splits the frozen memtable `seq`, which must not have been uploaded yet.
    ///
    /// Rows before arrival number `at` keep the sequence number, and the others get the next one. The numbers of all
    /// later memtables increase by one. Returns the two parts and all later memtables. Earlier ones are left out,
    /// because they may be committed at any time.
    ///
    /// # Errors
    /// If the disk fails. Nothing has changed then, and the call can be retried.
    pub fn split_frozen(&self, seq: u64, at: u64, flush_ids: [u128; 2]) -> Result<Vec<FrozenFiles>, WalError> {
        let mut state = self.state.lock();
        let mut manifest = state.manifest.clone();
        let Some(i) = manifest.frozen.iter().position(|f| f.seq == seq) else { return Ok(Vec::new()) };
        if let Some([first, second]) = manifest.frozen[i].part.split(at) {
            let files = manifest.frozen[i].files.clone();
            manifest.frozen[i + 1..].iter_mut().for_each(|later| later.seq += 1);
            manifest.frozen[i].part = first;
            manifest.frozen[i].flush_id = flush_ids[0];
            let second = FrozenFiles { seq: seq + 1, flush_id: flush_ids[1], files, part: second };
            manifest.frozen.insert(i + 1, second);
            self.write_manifest(&manifest)?;
            state.manifest = manifest;
        }
        Ok(state.manifest.frozen[i..].to_vec())
    }

    /// Switches to a new writer id after the old log was sealed. Frozen memtables are renumbered from 1 and get new ids
    /// from `flush_id`.
    ///
    /// # Errors
    /// If the disk fails. Nothing has changed then.
    pub fn change_writer(
        &self,
        writer: Writer,
        mut flush_id: impl FnMut() -> u128,
    ) -> Result<Vec<FrozenFiles>, WalError> {
        let mut state = self.state.lock();
        let mut manifest = state.manifest.clone();
        let former = std::mem::replace(&mut manifest.writer, writer);
        manifest.former.push((former, manifest.committed));
        manifest.committed = 0;
        for (frozen, seq) in manifest.frozen.iter_mut().zip(1..) {
            frozen.seq = seq;
            frozen.flush_id = flush_id();
        }
        self.write_manifest(&manifest)?;
        state.manifest = manifest;
        Ok(state.manifest.frozen.clone())
    }

    /// Creates the next file with its header and syncs the directory. Returns `(number, salt, file)`.
    pub(crate) fn create_file(&self) -> Result<(u64, u32, Box<dyn DiskFile>), io::Error> {
        let mut state = self.state.lock();
        let number = state.next_file;
        // The number is consumed even if creation fails, because the file may exist anyway.
        state.next_file += 1;
        state.salts = splitmix(state.salts);
        let salt = (state.salts >> 32) as u32;
        state.files.insert(number, (salt, 0));
        drop(state);
        let _guard = self.append_guard().ok_or(io::ErrorKind::StorageFull)?;
        let mut file = self.disk.create(&self.file_path(number, salt))?;
        file.append(&header(salt))?;
        self.disk.sync_dir(&self.path)?;
        Ok((number, salt, file))
    }

    /// Number of the next file to be created.
    pub(crate) fn next_file(&self) -> u64 {
        self.state.lock().next_file
    }

    /// Records the new length of a file.
    pub(crate) fn set_len(&self, number: u64, len: u64) {
        if let Some(file) = self.state.lock().files.get_mut(&number) {
            file.1 = len;
        }
    }

    fn file_path(&self, number: u64, salt: u32) -> PathBuf {
        self.path.join(file_name(number, salt))
    }

    fn remove_unneeded(&self, state: &mut State) {
        let State { manifest, files, .. } = state;
        files.retain(|&number, &mut (salt, _)| {
            if manifest.needs(number) {
                return true;
            }
            let path = self.file_path(number, salt);
            match self.disk.remove(&path) {
                Ok(()) => false,
                Err(e) if e.kind() == io::ErrorKind::NotFound => false,
                Err(error) => {
                    tracing::warn!(file = %path.display(), %error, "cannot remove a file of the write-ahead log");
                    true
                }
            }
        });
    }
}

fn file_name(number: u64, salt: u32) -> String {
    format!("{number:016}-{salt:08x}{SUFFIX}")
}

fn parse_name(name: &str) -> Option<(u64, u32)> {
    let (number, salt) = name.strip_suffix(SUFFIX)?.split_once('-')?;
    let parsed = (number.parse().ok()?, u32::from_str_radix(salt, 16).ok()?);
    (file_name(parsed.0, parsed.1) == name).then_some(parsed)
}

/// One step of SplitMix64. Salts only need to be unknown to clients, not cryptographically secret.
fn splitmix(state: u64) -> u64 {
    let z = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    z ^ (z >> 31)
}
