//! Opens a directory in two steps. The first only reads, so a directory that must not be used stays as it is.

use std::{
    collections::BTreeMap,
    io,
    path::Path,
    sync::{Arc, atomic::AtomicU64},
};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use skald_disk::Disk;
use skald_model::{BatchError, StreamBatch, Writer};
use skald_replica::{Frame, FrameError};

use super::{
    CLUSTER, COVERAGE, FLUSHED, INDEX_SUFFIX, MANIFEST, SUFFIX, State, WalDir, WalError, origin::Origin, parse_name,
    position, read,
};
use crate::{
    cluster::Cluster,
    coverage::Coverage,
    damage::Damage,
    flushed, index,
    manifest::{FrozenFiles, Manifest},
    scan::{Found, Scan, unknown_version},
    text::TextError,
};

/// An empty directory with which releases up to 0.6.1 kept still earlier ones away from frames.
const FENCE: &str = "writer.new";

/// A locked directory that has not been changed.
pub struct Inspected {
    dir: WalDir,
    has_manifest: bool,
    damage: Vec<Damage>,
}

/// State of the WAL at startup.
pub struct Recovered {
    /// The locked directory.
    pub dir: Arc<WalDir>,
    /// Frozen memtables that are not known to be committed, in sequence order.
    pub frozen: Vec<FrozenFiles>,
    /// Files of the active memtable, ascending.
    pub active: Vec<u64>,
    /// Kept files that belong to no memtable, ascending. Only their standby frames count.
    pub kept: Vec<u64>,
    /// True if the directory was in use but has no readable manifest. The log then continues under a new writer id, and
    /// all rows in the files are flushed again.
    pub manifest_lost: bool,
    /// Damage to the manifest and the files `cluster`, `coverage` and `flushed`. Replay finds that of the other files.
    pub damage: Vec<Damage>,
    /// No earlier [`WalDir::position`] was higher, unless the volume was rolled back.
    pub end: u64,
}

impl WalDir {
    /// Creates `path` if needed, locks it, and reads its manifest.
    ///
    /// `new_writer` is used only if there is no readable manifest. `entropy` seeds the salts of new files.
    ///
    /// # Errors
    /// [`WalError::Locked`], [`WalError::Unknown`], or a failure of the disk.
    pub fn inspect(disk: Arc<dyn Disk>, path: &Path, new_writer: Writer, entropy: u64) -> Result<Inspected, WalError> {
        disk.create_dir_all(path).map_err(WalError::io("create", path))?;
        let lock = disk.lock_dir(path).map_err(|e| match e.kind() {
            io::ErrorKind::WouldBlock => WalError::Locked(path.to_path_buf()),
            _ => WalError::io("lock", path)(e),
        })?;
        // A previous process may have left unsynced directory entries. They must not change after they are read.
        disk.sync_dir(path).map_err(WalError::io("sync", path))?;
        let files = list_files(&*disk, path)?;
        let mut damage = Vec::new();
        let found = read_text(&*disk, path, MANIFEST, Manifest::decode, &mut damage)?;
        let is_missing = found.is_none() && damage.is_empty();
        let cluster = read_text(&*disk, path, CLUSTER, Cluster::decode, &mut damage)?;
        if is_missing && (cluster.is_some() || !files.is_empty()) {
            damage.push(Damage { file: MANIFEST.into(), cause: "the file is missing", lost: Some(Vec::new()) });
        }
        let has_manifest = found.is_some();
        let active_from = files.keys().next().copied().unwrap_or(1);
        let manifest = found.unwrap_or_else(|| Manifest { active_from, ..Manifest::new(new_writer) });
        let next_file = files.keys().last().map_or(1, |last| last + 1).max(manifest.active_from);
        // Without it, the frames are covered again or taken over.
        let mut coverage = read_text(&*disk, path, COVERAGE, Coverage::decode, &mut damage)?.unwrap_or_default();
        let exists = |number, salt| files.get(&number).is_some_and(|&(found, _)| found == salt);
        coverage.settled.retain(|settled| exists(settled.number, settled.salt));
        let mut flushed = read_text(&*disk, path, FLUSHED, flushed::decode, &mut damage)?.unwrap_or_default();
        flushed.retain(|object| object.files.iter().all(|&(number, salt)| exists(number, salt)));
        let state = State { manifest, cluster, files, next_file, coverage, flushed, salts: entropy };
        let dir = Self {
            disk,
            path: path.to_path_buf(),
            state: Mutex::new(state),
            position: AtomicU64::new(0),
            lock: Mutex::new(Some(lock)),
            reserve_released: RwLock::new(false),
        };
        Ok(Inspected { dir, has_manifest, damage })
    }

    fn remove_fence(&self) {
        let path = self.path.join(FENCE);
        if self.disk.metadata(&path).is_ok_and(|found| found.is_dir)
            && let Err(error) = self.disk.remove_dir(&path)
        {
            tracing::warn!(
                file = %path.display(), %error,
                "cannot remove an obsolete directory from the WAL directory; no lines are affected"
            );
        }
    }
}

impl Inspected {
    /// The manifest, which may be new.
    pub fn manifest(&self) -> Manifest {
        self.dir.manifest()
    }

    /// The directory's cluster, if it names one.
    pub fn cluster(&self) -> Option<Cluster> {
        self.dir.cluster()
    }

    /// Reads where the directory was last used, if it says so.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn origin(&self) -> Result<Option<Origin>, WalError> {
        self.dir.origin()
    }

    /// Reads all files to make sure that this release understands them.
    ///
    /// # Errors
    /// [`WalError::Unknown`], or a failure of the disk.
    pub fn check_versions(&self) -> Result<(), WalError> {
        let files = self.dir.state.lock().files.clone();
        for (number, (salt, _)) in files {
            let path = self.dir.file_path(number, salt);
            if let Some(what) = read(&*self.dir.disk, &path)?.and_then(|content| find_unknown(content, salt)) {
                return Err(WalError::Unknown { path, what });
            }
        }
        Ok(())
    }

    /// Takes the directory into use: stores a new manifest and removes leftovers.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn open(self) -> Result<Recovered, WalError> {
        let Self { dir, has_manifest, damage } = self;
        let mut state = dir.state.lock();
        if !has_manifest {
            dir.write_manifest(&state.manifest)?;
        }
        dir.remove_unneeded(&mut state);
        dir.remove_fence();
        dir.advance(state.manifest.active_from, 0);
        dir.take_reserve();
        let active = state.files.range(state.manifest.active_from..).map(|(&number, _)| number).collect();
        let frozen = state.manifest.frozen.clone();
        let kept = state.manifest.kept.iter().copied().filter(|&file| !state.manifest.is_in_memtable(file)).collect();
        let mut end = dir.position();
        if let Some((&number, &(salt, len))) = state.files.range(state.manifest.active_from..).next_back() {
            // A file that was cut short is damage, which replay reports.
            let entries = index::decode(&read(&*dir.disk, &dir.index_path(number, salt))?.unwrap_or_default());
            end = position(number, len.max(entries.last().map_or(0, |entry| entry.bytes.end as u64)));
        }
        drop(state);
        let manifest_lost = damage.iter().any(|damage| damage.file == MANIFEST);
        Ok(Recovered { dir: Arc::new(dir), frozen, active, kept, manifest_lost, damage, end })
    }
}

/// Salt and length of each file by number, including files of which only the index is left.
fn list_files(disk: &dyn Disk, path: &Path) -> Result<BTreeMap<u64, (u32, u64)>, WalError> {
    let mut files = BTreeMap::new();
    for entry in disk.list(path).map_err(WalError::io("list", path))? {
        if let Some((number, salt)) = parse_name(&entry.name, SUFFIX) {
            let file = path.join(&entry.name);
            let len = disk.metadata(&file).map_err(WalError::io("look at", &file))?.len;
            files.insert(number, (salt, len));
        } else if let Some((number, salt)) = parse_name(&entry.name, INDEX_SUFFIX) {
            files.entry(number).or_insert((salt, 0));
        }
    }
    Ok(files)
}

/// Reads a text file. Returns `None` if it is missing or damaged, and notes the latter in `damage`.
fn read_text<T>(
    disk: &dyn Disk,
    dir: &Path,
    name: &str,
    decode: fn(&[u8]) -> Result<T, TextError>,
    damage: &mut Vec<Damage>,
) -> Result<Option<T>, WalError> {
    let path = dir.join(name);
    let Some(file) = read(disk, &path)? else { return Ok(None) };
    match decode(&file) {
        Ok(decoded) => Ok(Some(decoded)),
        Err(TextError::Damaged) => {
            damage.push(Damage { file: name.into(), cause: "the file is damaged", lost: Some(Vec::new()) });
            Ok(None)
        }
        Err(TextError::Unknown) => {
            let version = String::from_utf8_lossy(&file).lines().next().unwrap_or_default().to_owned();
            Err(WalError::Unknown { path, what: format!("an unknown version ({version}) or line") })
        }
    }
}

/// Describes the first intact part of a file that this release cannot read.
fn find_unknown(content: Bytes, salt: u32) -> Option<String> {
    if let Some(version) = unknown_version(&content, salt) {
        return Some(format!("the unknown version {version}"));
    }
    Scan::new(content, salt).find_map(|found| match found {
        Found::Unknown { version, kind, .. } => Some(format!("a record of unknown version {version} or type {kind}")),
        Found::Record(record) => {
            let mut frames = record.owned.iter().chain(&record.standby);
            record.batches.iter().find_map(unknown_batch).or_else(|| frames.find_map(unknown_frame))
        }
        Found::Skipped(_) | Found::TornWrite(_) => None,
    })
}

fn unknown_batch(batch: &Bytes) -> Option<String> {
    // The first byte is the version. Replay validates the rest.
    match StreamBatch::decode(batch.slice(..batch.len().min(1))) {
        Err(BatchError::UnknownVersion(version)) => Some(format!("a batch of unknown version {version}")),
        Ok(_) | Err(BatchError::Malformed(_)) => None,
    }
}

fn unknown_frame(frame: &Bytes) -> Option<String> {
    match Frame::decode(frame.slice(..frame.len().min(1))) {
        Err(FrameError::UnknownVersion(version)) => Some(format!("a frame of unknown version {version}")),
        _ => None,
    }
}
