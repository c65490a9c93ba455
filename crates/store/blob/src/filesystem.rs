//! A bucket in a directory, as durable as the disk is.
//!
//! An object is written to a file under `tmp/`, synced, and hard-linked under `objects/`. The link fails if the name
//! exists, which makes creation atomic, even between processes. The create returns only after the directory is synced,
//! too. An overwrite renames instead of linking. Every file under `objects/` is therefore always a complete object.
//!
//! An object created from a local file on the same file system is synced and linked without copying.
//!
//! ```text
//! <directory>/objects/<key>        key parts are directories and a file name
//! <directory>/tmp/<process>-<n>    being written, or left by a crash: removed on a later start
//! ```

mod write;

use std::collections::HashSet;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use skald_disk::Disk;
use tokio::sync::Semaphore;
use tokio_util::task::AbortOnDropHandle;

use crate::{BlobError, BlobMeta, BlobStore, check_key, check_prefix};
use write::Source;

/// Temporary files older than this are abandoned, since no write exceeds 128 MB. Age is measured against a new file.
const TEMP_AGE_MS_MAX: i64 = 60 * 60 * 1000;

/// Concurrent reads of ranges. Each takes a blocking thread, of which pushes need some too.
const RANGE_READS_MAX: usize = 256;

/// Objects as files. Clones share the directory.
#[derive(Clone)]
pub struct FilesystemStore {
    inner: Arc<Inner>,
    range_reads: Arc<Semaphore>,
}

struct Inner {
    disk: Arc<dyn Disk>,
    objects: PathBuf,
    temp: PathBuf,
    temp_counter: AtomicU64,
    /// Directories known to be durable, including their parents.
    durable_dirs: Mutex<HashSet<PathBuf>>,
}

impl FilesystemStore {
    /// Opens or creates the store in `directory`. Several processes may use it at once. Blocks.
    pub fn open(disk: Arc<dyn Disk>, directory: &Path) -> Result<FilesystemStore, BlobError> {
        let inner = Inner {
            disk,
            objects: directory.join("objects"),
            temp: directory.join("tmp"),
            temp_counter: AtomicU64::new(0),
            durable_dirs: Mutex::new(HashSet::new()),
        };
        inner.prepare().map_err(|e| failed(&directory.display().to_string(), &e))?;
        Ok(FilesystemStore { inner: Arc::new(inner), range_reads: Arc::new(Semaphore::new(RANGE_READS_MAX)) })
    }

    async fn with_inner<T: Send + 'static>(
        &self,
        key: &str,
        f: impl FnOnce(&Inner, &str) -> Result<T, BlobError> + Send + 'static,
    ) -> Result<T, BlobError> {
        let (inner, key) = (self.inner.clone(), key.to_owned());
        let task = skald_runtime::blocking(move || f(&inner, &key));
        // The closure does not panic, so an error means that the runtime is shutting down.
        task.await.unwrap_or_else(|e| Err(BlobError::Other { key: String::new(), reason: e.to_string() }))
    }
}

impl Inner {
    fn prepare(&self) -> io::Result<()> {
        self.disk.create_dir_all(&self.objects)?;
        self.disk.create_dir_all(&self.temp)?;
        let (path, file) = match self.temp_file() {
            // A full store must open, or nothing could be deleted from it.
            Err(e) if is_full(&e) => return Ok(()),
            created => created?,
        };
        drop(file);
        let now = self.disk.metadata(&path)?.modified_ms;
        for entry in self.disk.list(&self.temp)? {
            let left = self.temp.join(entry.name);
            // Another process may be cleaning up too.
            let Ok(meta) = self.disk.metadata(&left) else { continue };
            if left == path || now - meta.modified_ms > TEMP_AGE_MS_MAX {
                let _ = self.disk.remove(&left);
            }
        }
        Ok(())
    }

    fn read_at(&self, key: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        check_key(key)?;
        let outside = || BlobError::InvalidRange { key: key.to_owned(), start: range.start, end: range.end };
        // The age of an object comes from its file, which reading must leave as it is.
        let file = self.disk.open_read_only(&self.objects.join(key)).map_err(|e| failed(key, &e))?;
        // Check the length before allocating a buffer for it.
        if range.start > range.end || range.end > file.len().map_err(|e| failed(key, &e))? {
            return Err(outside());
        }
        let mut bytes = vec![0; usize::try_from(range.end - range.start).map_err(|_| outside())?];
        file.read_exact_at(&mut bytes, range.start).map_err(|e| failed(key, &e))?;
        Ok(bytes.into())
    }

    fn meta(&self, key: &str) -> Result<BlobMeta, BlobError> {
        check_key(key)?;
        let meta = self.disk.metadata(&self.objects.join(key)).map_err(|e| failed(key, &e))?;
        if meta.is_dir {
            return Err(BlobError::NotFound { key: key.to_owned() });
        }
        Ok(BlobMeta { key: key.to_owned(), size: meta.len, modified_ms: meta.modified_ms })
    }

    /// Lists `prefix` (empty or ending in a slash) depth first, sorted by full key.
    fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
        found: &mut Vec<BlobMeta>,
    ) -> Result<(), BlobError> {
        let entries = match self.disk.list(&self.objects.join(prefix)) {
            Ok(entries) => entries,
            // A missing directory, or an object in its place, has no keys below it.
            Err(e) if is_absent(&e) => return Ok(()),
            Err(e) => return Err(failed(prefix, &e)),
        };
        // A directory sorts with a trailing slash, like the keys below it: `a` < `a-b` < `a/b`.
        let slash = |is_dir: bool| if is_dir { "/" } else { "" };
        let mut keys: Vec<(String, bool)> =
            entries.into_iter().map(|e| (format!("{prefix}{}{}", e.name, slash(e.is_dir)), e.is_dir)).collect();
        keys.sort_unstable();
        for (key, is_dir) in keys {
            if found.len() >= limit {
                return Ok(());
            }
            let done = after.is_some_and(|after| key.as_str() <= after);
            if is_dir {
                // A directory that sorts before `after` still has later keys if it contains `after`.
                if !done || after.is_some_and(|after| after.starts_with(&key)) {
                    self.list(&key, after, limit, found)?;
                }
            } else if !done {
                match self.meta(&key) {
                    Ok(meta) => found.push(meta),
                    Err(BlobError::NotFound { .. }) => {} // deleted since the directory was read
                    Err(e) => return Err(e),
                }
            }
        }
        Ok(())
    }

    fn delete(&self, keys: &[String]) -> Result<(), BlobError> {
        keys.iter().try_for_each(|key| check_key(key))?;
        let mut dirs: HashSet<PathBuf> = HashSet::new();
        let mut result = Ok(());
        for key in keys {
            let path = self.objects.join(key);
            match self.disk.remove(&path) {
                Ok(()) => {}
                // An empty directory would slow every listing. It goes only by name, since other processes rely on
                // those that they have created.
                Err(_) if self.disk.metadata(&path).is_ok_and(|meta| meta.is_dir) => {
                    let mut durable = self.durable_dirs.lock();
                    if self.disk.remove_dir(&path).is_ok() {
                        durable.remove(&path);
                    }
                }
                // Sync the directory anyway: this may be the retry of a delete whose sync failed.
                Err(e) if is_absent(&e) => {}
                Err(e) => {
                    result = Err(failed(key, &e));
                    continue;
                }
            }
            dirs.extend(path.parent().map(Path::to_path_buf));
        }
        for dir in dirs {
            match self.disk.sync_dir(&dir) {
                Ok(()) => {}
                Err(e) if is_absent(&e) => {}
                Err(e) => result = Err(failed(&dir.display().to_string(), &e)),
            }
        }
        result
    }
}

/// Whether `error` means that the object is missing. That includes `a/b` when `a` is an object.
fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory | io::ErrorKind::IsADirectory)
}

fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Maps the error of an operation that had no effect on any object, or is safe to repeat.
fn failed(key: &str, error: &io::Error) -> BlobError {
    let (key, reason) = (key.to_owned(), error.to_string());
    match error.kind() {
        _ if is_absent(error) => BlobError::NotFound { key },
        _ if is_full(error) => BlobError::Full { key, reason },
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => BlobError::Denied { key, reason },
        _ => BlobError::Unavailable { key, reason },
    }
}

#[async_trait]
impl BlobStore for FilesystemStore {
    async fn create(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.with_inner(key, move |inner, key| inner.write(key, &Source::Bytes(body), false)).await
    }

    async fn create_from_file(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        let file = file.to_path_buf();
        self.with_inner(key, move |inner, key| inner.write(key, &Source::File(file), false)).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.with_inner(key, move |inner, key| inner.write(key, &Source::Bytes(body), true)).await
    }

    async fn get(&self, key: &str) -> Result<Bytes, BlobError> {
        self.with_inner(key, |inner, key| {
            check_key(key)?;
            let bytes = inner.disk.read(&inner.objects.join(key)).map_err(|e| failed(key, &e))?;
            Ok(bytes.into())
        })
        .await
    }

    async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        let read = |store: Self, key: String, permit| async move {
            let read = move |inner: &Inner, key: &str| {
                let _permit = permit;
                inner.read_at(key, range)
            };
            store.with_inner(&key, read).await
        };
        let (store, owned_key) = (self.clone(), key.to_owned());
        if let Ok(permit) = self.range_reads.clone().try_acquire_owned() {
            return read(store, owned_key, Some(permit)).await;
        }
        // A task of its own uses its permit even while the caller is not polled.
        let permit = self.range_reads.clone().acquire_owned();
        let task = AbortOnDropHandle::new(tokio::spawn(async move { read(store, owned_key, permit.await.ok()).await }));
        task.await.map_err(|e| BlobError::Other { key: key.to_owned(), reason: e.to_string() })?
    }

    async fn get_suffix(&self, key: &str, len: u64) -> Result<(Bytes, u64), BlobError> {
        self.with_inner(key, move |inner, key| {
            let size = inner.meta(key)?.size;
            Ok((inner.read_at(key, size.saturating_sub(len)..size)?, size))
        })
        .await
    }

    async fn head(&self, key: &str) -> Result<BlobMeta, BlobError> {
        self.with_inner(key, |inner, key| inner.meta(key)).await
    }

    async fn list(&self, prefix: &str, start_after: Option<&str>, limit: usize) -> Result<Vec<BlobMeta>, BlobError> {
        check_prefix(prefix)?;
        let after = start_after.map(str::to_owned);
        self.with_inner(prefix, move |inner, prefix| {
            let mut found = Vec::new();
            inner.list(prefix, after.as_deref(), limit, &mut found)?;
            Ok(found)
        })
        .await
    }

    async fn delete(&self, keys: &[String]) -> Result<(), BlobError> {
        let keys = keys.to_vec();
        self.with_inner("", move |inner, _| inner.delete(&keys)).await
    }
}

#[cfg(test)]
mod tests {
    use skald_disk::SimDisk;

    use super::*;

    #[tokio::test]
    async fn a_directory_goes_only_by_name_and_when_it_is_empty() {
        let disk = SimDisk::new(0);
        let store = FilesystemStore::open(Arc::new(disk.clone()), Path::new("/data")).unwrap();
        store.put("log/w/1", "x".into()).await.unwrap();
        for (key, expect) in [("log/w", true), ("log/w/1", true), ("log/w", false)] {
            store.delete(&[key.to_owned()]).await.unwrap();
            assert_eq!(disk.metadata(Path::new("/data/objects/log/w")).is_ok(), expect, "{key}");
        }
        store.create("log/w/2", "y".into()).await.unwrap();
    }
}
