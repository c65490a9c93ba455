//! The directory of a log: its lock, its manifest, its files, and what a restart finds in it.
//!
//! Everything here blocks on the disk. The order of steps is what durability rests on: the manifest
//! names the files of a frozen memtable before anything is uploaded under its number, and forgets
//! them before they are removed. A file that neither the manifest nor the memtable being filled
//! needs is left over from between those two steps and is removed by the next start.
//!
//! A full disk must not keep a flush from making room: see `reserve`. `replay` reads files again.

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
/// Ending of the names of WAL files.
const SUFFIX: &str = ".wal";

/// Why the directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum WalError {
    /// The disk refused.
    #[error("{what} {}: {source}", path.display())]
    Io {
        /// What was tried.
        what: &'static str,
        /// On which file.
        path: PathBuf,
        /// Why not.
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

/// A locked log directory. All methods may be called from any thread.
pub struct WalDir {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    state: Mutex<State>,
    lock: Mutex<Option<DirLock>>,
    /// True while the reserve is given up. Read-locked by whoever appends.
    reserve_released: RwLock<bool>,
}

struct State {
    manifest: Manifest,
    /// By number: the salt and the length.
    files: BTreeMap<u64, (u32, u64)>,
    next_file: u64,
    salts: u64,
}

/// What a start finds.
pub struct Recovered {
    /// The directory, locked.
    pub dir: Arc<WalDir>,
    /// Frozen memtables whose objects are not known to be in the bucket, in the order of their numbers.
    pub frozen: Vec<FrozenFiles>,
    /// Files of the memtable that was being filled, ascending.
    pub active: Vec<u64>,
    /// True when there were files but no readable manifest: the log continues under a new writer id
    /// and everything in the files is flushed again.
    pub manifest_lost: bool,
}

impl WalDir {
    /// Locks `path`, creating it if needed, and reads or begins its manifest. `new_writer` is asked
    /// only for a directory that has no readable manifest; `entropy` salts the files to come.
    ///
    /// # Errors
    /// [`WalError::Locked`], or what the disk says.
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
        // Names that an earlier process created or removed and did not sync must not change again.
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

    /// Lets another process (or another owner in this one) have the directory. Nothing may be written
    /// through this value any more, whoever still holds it.
    pub fn unlock(&self) {
        *self.lock.lock() = None;
    }

    /// The manifest as it stands.
    pub fn manifest(&self) -> Manifest {
        self.state.lock().manifest.clone()
    }

    /// Bytes of all WAL files.
    pub fn bytes(&self) -> u64 {
        self.state.lock().files.values().map(|&(_, len)| len).sum()
    }

    /// Gives the memtable whose rows are in `files` the next sequence number, durably. `active_from`
    /// is the first file of the memtable after it.
    ///
    /// # Errors
    /// When the disk refuses: nothing has changed, the call may be repeated.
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

    /// Remembers that the object of `seq` is durable in the bucket, then removes its files.
    ///
    /// # Errors
    /// When the disk refuses to remember: nothing has changed, the call may be repeated. That a file
    /// cannot be removed is no error; the next start tries again.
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

    /// Divides the frozen memtable `seq`, of which nothing has been uploaded: its rows before arrival
    /// number `at` keep its number, the others get the next, and all later memtables one more than they
    /// had. Returns the two parts and all later ones: an earlier one may be committed at any time.
    ///
    /// # Errors
    /// When the disk refuses: nothing has changed, the call may be repeated.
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

    /// Gives the log a new writer id because the old one's log was sealed. Frozen memtables get new
    /// sequence numbers from 1 on, and the flush ids that `flush_id` returns.
    ///
    /// # Errors
    /// When the disk refuses: nothing has changed.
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

    /// Creates the next file with its header and makes its name durable: `(number, salt, file)`.
    pub(crate) fn create_file(&self) -> Result<(u64, u32, Box<dyn DiskFile>), io::Error> {
        let mut state = self.state.lock();
        let number = state.next_file;
        // A number is used once even if creating fails half way: its name may be there.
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

    /// The number that the next new file will have.
    pub(crate) fn next_file(&self) -> u64 {
        self.state.lock().next_file
    }

    /// Notes how long a file has become.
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

/// The next number of a SplitMix64 sequence: salts need to be unknown to clients, not secret.
fn splitmix(state: u64) -> u64 {
    let z = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    z ^ (z >> 31)
}
