//! The WAL directory: its lock, its manifest, its files, and recovery after a restart.
//!
//! Everything here blocks on the disk. Durability depends on the order of steps. The manifest lists the files of a
//! frozen memtable before anything is uploaded under its sequence number, and drops them before they are removed. A
//! crash between dropping and removing leaves unreferenced files, which the next startup removes.
//!
//! `open` locks the directory. `reserve` lets a flush free space even on a full disk. `replay` reads the files
//! back. `kept` holds the files with standby frames, and `flushed` those of recent commits.

mod flushed;
mod kept;
mod open;
mod origin;
mod replay;
mod reserve;

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use skald_disk::{DirLock, Disk, DiskFile};
use skald_model::Writer;

use crate::{
    cluster::Cluster,
    coverage::Coverage,
    flushed::FlushedObject,
    manifest::{ArrivalRange, FrozenFiles, Manifest},
    scan::header,
};

pub use kept::KeptFile;
pub use open::{Inspected, Recovered};
pub use origin::Origin;
pub(crate) use reserve::is_full;

/// Name of the manifest in the directory.
const MANIFEST: &str = "writer";
/// Name of the file that names the cluster.
const CLUSTER: &str = "cluster";
/// Name of the file with the coverage.
const COVERAGE: &str = "coverage";
/// Name of the file with the committed objects whose files are kept.
const FLUSHED: &str = "flushed";
/// Suffix of the names of indexes.
const INDEX_SUFFIX: &str = ".idx";
/// Suffix of WAL file names.
const SUFFIX: &str = ".wal";

/// Failure of an operation on the WAL directory.
#[derive(Debug, thiserror::Error)]
pub enum WalError {
    /// A disk operation failed.
    #[error("cannot {what} {}: {source}", path.display())]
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
    /// An intact file is in a format that this release does not know.
    #[error(
        "{} has {what}, so a newer release wrote this write-ahead log. It is left untouched: start that release, and \
         let it flush with POST /ingester/shutdown?flush=true",
        path.display()
    )]
    Unknown {
        /// The file.
        path: PathBuf,
        /// The unknown part.
        what: String,
    },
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
    /// Outside `state`, which stays locked while the manifest is synced.
    position: AtomicU64,
    lock: Mutex<Option<DirLock>>,
    /// True while the reserve file is missing. Appends hold the read lock.
    reserve_released: RwLock<bool>,
}

struct State {
    manifest: Manifest,
    cluster: Option<Cluster>,
    /// Salt and length of each file, by number.
    files: BTreeMap<u64, (u32, u64)>,
    next_file: u64,
    coverage: Coverage,
    flushed: Vec<FlushedObject>,
    salts: u64,
}

impl WalDir {
    /// Releases the directory to another process, or to another owner in this one. No holder of this value may write
    /// through it afterwards.
    pub fn unlock(&self) {
        *self.lock.lock() = None;
    }

    /// The current manifest.
    pub fn manifest(&self) -> Manifest {
        self.state.lock().manifest.clone()
    }

    /// The directory's cluster, if it names one.
    pub fn cluster(&self) -> Option<Cluster> {
        self.state.lock().cluster.clone()
    }

    /// Durably names the directory's cluster.
    ///
    /// # Errors
    /// If the disk fails. The call can be retried.
    pub fn set_cluster(&self, cluster: Cluster) -> Result<(), WalError> {
        let mut state = self.state.lock();
        if state.cluster.as_ref() != Some(&cluster) {
            self.write_text(CLUSTER, &cluster.encode())?;
            state.cluster = Some(cluster);
        }
        Ok(())
    }

    /// A number that grows with every append. It includes the files of earlier processes once they are replayed.
    pub fn position(&self) -> u64 {
        self.position.load(Relaxed)
    }

    fn advance(&self, file: u64, len: u64) {
        self.position.fetch_max(position(file, len), Relaxed);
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
        let frozen = FrozenFiles { seq: manifest.next_seq(), flush_id, files, part: ArrivalRange::ALL };
        manifest.frozen.push(frozen.clone());
        manifest.active_from = active_from;
        self.write_manifest(&manifest)?;
        state.manifest = manifest;
        Ok(frozen)
    }

    /// Records that the object of `seq` is in the bucket, then removes its files unless they are kept.
    ///
    /// # Errors
    /// If the manifest cannot be written. Nothing has changed then, and the call can be retried. A failure to remove a
    /// file is not an error; the next startup tries again.
    pub fn record_committed(&self, seq: u64) -> Result<(), WalError> {
        self.drop_files(|manifest| {
            manifest.frozen.retain(|f| f.seq > seq);
            manifest.committed = manifest.committed.max(seq);
        })
    }

    /// Durably changes the manifest, then removes the files that it no longer needs.
    fn drop_files(&self, change: impl FnOnce(&mut Manifest)) -> Result<(), WalError> {
        let mut state = self.state.lock();
        let mut manifest = state.manifest.clone();
        change(&mut manifest);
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

    /// Replaces [`Manifest::former`].
    ///
    /// # Errors
    /// If the disk fails. Nothing has changed then.
    pub fn set_former(&self, former: Vec<(Writer, u64)>) -> Result<(), WalError> {
        let mut state = self.state.lock();
        if state.manifest.former != former {
            let manifest = Manifest { former, ..state.manifest.clone() };
            self.write_manifest(&manifest)?;
            state.manifest = manifest;
        }
        Ok(())
    }

    /// Switches to a new writer id and replaces [`Manifest::former`]. Frozen memtables are renumbered from 1 and get new
    /// ids from `flush_id`.
    ///
    /// # Errors
    /// If the disk fails. Nothing has changed then.
    pub fn change_writer(
        &self,
        writer: Writer,
        former: Vec<(Writer, u64)>,
        mut flush_id: impl FnMut() -> u128,
    ) -> Result<Vec<FrozenFiles>, WalError> {
        let mut state = self.state.lock();
        let mut manifest = Manifest { writer, former, committed: 0, ..state.manifest.clone() };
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

    /// Creates the index of a file.
    pub(crate) fn create_index(&self, number: u64, salt: u32) -> io::Result<Box<dyn DiskFile>> {
        self.disk.create(&self.index_path(number, salt))
    }

    /// Number of the next file to be created.
    pub fn next_file(&self) -> u64 {
        self.state.lock().next_file
    }

    /// Records the new length of a file.
    pub(crate) fn set_len(&self, number: u64, len: u64) {
        self.advance(number, len);
        if let Some(file) = self.state.lock().files.get_mut(&number) {
            file.1 = len;
        }
    }

    fn file_path(&self, number: u64, salt: u32) -> PathBuf {
        self.path.join(file_name(number, salt))
    }

    fn index_path(&self, number: u64, salt: u32) -> PathBuf {
        self.path.join(file_stem(number, salt) + INDEX_SUFFIX)
    }

    fn remove_unneeded(&self, state: &mut State) {
        let flushed: BTreeSet<u64> = state.flushed.iter().flat_map(FlushedObject::numbers).collect();
        let State { manifest, files, .. } = state;
        files.retain(|&number, &mut (salt, _)| {
            if manifest.needs(number) || flushed.contains(&number) {
                return true;
            }
            // The index goes first: without its file, it would look like a loss.
            !(self.remove(&self.index_path(number, salt)) && self.remove(&self.file_path(number, salt)))
        });
    }

    /// Returns whether the file is gone.
    fn remove(&self, path: &Path) -> bool {
        match self.disk.remove(path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                tracing::warn!(
                    file = %path.display(), %error,
                    "cannot remove a WAL file that is no longer needed; it takes disk space until a retry succeeds"
                );
                false
            }
            _ => true,
        }
    }
}

/// Reads a file. Returns `None` if it does not exist.
fn read(disk: &dyn Disk, path: &Path) -> Result<Option<Bytes>, WalError> {
    match disk.read(path) {
        Ok(content) => Ok(Some(content.into())),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(WalError::io("read", path)(e)),
    }
}

/// Files stay far below 4 GiB.
fn position(file: u64, len: u64) -> u64 {
    file << 32 | len
}

fn file_stem(number: u64, salt: u32) -> String {
    format!("{number:016}-{salt:08x}")
}

fn file_name(number: u64, salt: u32) -> String {
    file_stem(number, salt) + SUFFIX
}

fn parse_name(name: &str, suffix: &str) -> Option<(u64, u32)> {
    let stem = name.strip_suffix(suffix)?;
    let (number, salt) = stem.split_once('-')?;
    let parsed = (number.parse().ok()?, u32::from_str_radix(salt, 16).ok()?);
    (file_stem(parsed.0, parsed.1) == stem).then_some(parsed)
}

/// One step of SplitMix64. Salts only need to be unknown to clients, not cryptographically secret.
fn splitmix(state: u64) -> u64 {
    let z = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    z ^ (z >> 31)
}
