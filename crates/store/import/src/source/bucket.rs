//! Read-only access to a store of Loki's, with retries and a count of requests.

use std::{
    fs::{self, File},
    io,
    ops::Range,
    os::unix::fs::{FileExt, MetadataExt},
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use skald_blob::{BlobError, BlobMeta, BlobStore};
use skald_runtime::blocking;

use crate::{
    error::{ImportError, Result},
    report::Requests,
    retry::retry,
};

/// Keys in one listing: the most that S3 returns.
const LIST_KEYS: usize = 1000;

/// Depth to which a directory is listed: table, tenant, file. It also ends cycles of symbolic links.
const DEPTH_MAX: usize = 3;

/// The objects of one of Loki's stores.
#[derive(Clone)]
pub enum Bucket {
    /// A directory whose files are the objects. Skald's own filesystem store has another layout, and writes to it.
    Directory(PathBuf),
    /// An object store.
    Store(Arc<dyn BlobStore>),
}

/// Kind of object, for the count of requests.
#[derive(Clone, Copy)]
enum ObjectKind {
    Index,
    Chunk,
}

/// Reason why a chunk cannot be read. The import continues without it.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Absent {
    #[error("Loki's index lists it, but it does not exist")]
    Missing,
    #[error("it is archived: restore it and import again, or leave out its day with --from")]
    Archived,
}

/// Makes and counts all requests to Loki's stores.
#[derive(Default)]
pub(crate) struct Client {
    requests: Mutex<Requests>,
}

impl Client {
    pub(crate) fn requests(&self) -> Requests {
        *self.requests.lock()
    }

    /// Reads an index file or the file of delete requests. `None` if it does not exist.
    pub(crate) async fn get(&self, bucket: &Bucket, key: &str) -> Result<Option<Bytes>> {
        let outcome = match bucket {
            Bucket::Directory(root) => on_disk(root, key, read_file).await?,
            Bucket::Store(store) => retry(async || store.get(key).await).await,
        };
        self.count(outcome, ObjectKind::Index)
    }

    /// Reads chunks one after another.
    pub(crate) async fn get_chunks(&self, bucket: &Bucket, keys: &[String]) -> Result<Vec<Result<Bytes, Absent>>> {
        let outcomes: Vec<_> = match bucket {
            Bucket::Directory(root) => {
                let paths: Vec<_> = keys.iter().map(|key| root.join(key)).collect();
                blocking(move || paths.iter().map(|path| on_path(path, read_file)).collect()).await?
            }
            Bucket::Store(store) => {
                stream::iter(keys).then(|key| retry(async move || store.get(key).await)).collect().await
            }
        };
        let chunks = outcomes.into_iter().map(|outcome| match self.count(outcome, ObjectKind::Chunk) {
            Err(ImportError::Source(BlobError::Archived { .. })) => Ok(Err(Absent::Archived)),
            counted => counted.map(|chunk| chunk.ok_or(Absent::Missing)),
        });
        chunks.collect()
    }

    /// Reads a range of an index file. `None` if the file does not exist.
    pub(crate) async fn get_range(&self, bucket: &Bucket, key: &str, range: Range<u64>) -> Result<Option<Bytes>> {
        let outcome = match bucket {
            Bucket::Directory(root) => on_disk(root, key, move |path| read_range(path, range)).await?,
            Bucket::Store(store) => retry(async || store.get_range(key, range.clone()).await).await,
        };
        self.count(outcome, ObjectKind::Index)
    }

    /// Lists all objects below `prefix`, in order.
    pub(crate) async fn list_all(&self, bucket: &Bucket, prefix: &str) -> Result<Vec<BlobMeta>> {
        let listed = self.list(bucket, prefix, None, usize::MAX).await?;
        Ok(without_markers(bucket, listed))
    }

    /// Lists some whole folders below `prefix` that follow `after`. Also returns the next `after`, if more may follow.
    ///
    /// A page never ends within a table, because servers disagree on the order of its tenants' folders.
    pub(crate) async fn list_folders(
        &self,
        bucket: &Bucket,
        prefix: &str,
        after: Option<&str>,
    ) -> Result<(Vec<BlobMeta>, Option<String>)> {
        let mut files = self.list(bucket, prefix, after, LIST_KEYS).await?;
        let mut next = if files.len() == LIST_KEYS { files.last().map(|last| last.key.clone()) } else { None };
        if let Some((name, _)) = next.as_deref().and_then(|key| key.strip_prefix(prefix)?.split_once('/')) {
            let folder = format!("{prefix}{name}/");
            // `0` is the character after the slash.
            next = Some(format!("{prefix}{name}0"));
            files.retain(|file| !file.key.starts_with(&folder));
            files.extend(self.list(bucket, &folder, None, usize::MAX).await?);
        }
        Ok((without_markers(bucket, files), next))
    }

    /// Lists objects below `prefix` with keys greater than `after`, in order. A directory ignores `limit`.
    async fn list(&self, bucket: &Bucket, prefix: &str, after: Option<&str>, limit: usize) -> Result<Vec<BlobMeta>> {
        self.requests.lock().lists += 1;
        match bucket {
            Bucket::Directory(root) => {
                let own_prefix = prefix.to_owned();
                let mut files =
                    match on_disk(root, prefix, move |path| list_files(path, &own_prefix, DEPTH_MAX)).await? {
                        Err(BlobError::NotFound { .. }) => Vec::new(),
                        listed => listed.map_err(ImportError::Source)?,
                    };
                files.retain(|file| after.is_none_or(|after| *file.key > *after));
                files.sort_unstable_by(|a, b| a.key.cmp(&b.key));
                Ok(files)
            }
            Bucket::Store(store) => {
                let listed = retry(async || store.list(prefix, after, limit).await).await;
                let listed = listed.map_err(ImportError::Source)?;
                self.requests.lock().lists += (listed.len().saturating_sub(1) / LIST_KEYS) as u64;
                Ok(listed)
            }
        }
    }

    fn count(&self, outcome: Result<Bytes, BlobError>, kind: ObjectKind) -> Result<Option<Bytes>> {
        let mut requests = self.requests.lock();
        match kind {
            ObjectKind::Index => requests.index_reads += 1,
            ObjectKind::Chunk => requests.chunk_reads += 1,
        }
        requests.bytes += outcome.as_ref().map_or(0, |bytes| bytes.len() as u64);
        match outcome {
            Ok(bytes) => Ok(Some(bytes)),
            Err(BlobError::NotFound { .. }) => Ok(None),
            Err(error) => Err(ImportError::Source(error)),
        }
    }
}

/// Removes the markers of empty folders, which a store lists as empty objects. An empty file of Loki's stays, to be
/// reported as damaged. Only the name tells them apart, because SeaweedFS also answers reads of a folder.
fn without_markers(bucket: &Bucket, mut listed: Vec<BlobMeta>) -> Vec<BlobMeta> {
    if matches!(bucket, Bucket::Store(_)) {
        listed.retain(|file| file.size > 0 || file.key.ends_with(".gz") || file.key.ends_with(".tsdb"));
    }
    listed
}

/// Runs `operation` on the path of `key`, off the runtime's threads.
async fn on_disk<T: Send + 'static>(
    root: &Path,
    key: &str,
    operation: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> Result<Result<T, BlobError>> {
    let path = root.join(key);
    Ok(blocking(move || on_path(&path, operation)).await?)
}

fn on_path<T>(path: &Path, operation: impl FnOnce(&Path) -> io::Result<T>) -> Result<T, BlobError> {
    operation(path).map_err(|error| {
        let key = path.display().to_string();
        match error.kind() {
            io::ErrorKind::NotFound => BlobError::NotFound { key },
            _ => BlobError::Other { key, reason: error.to_string() },
        }
    })
}

fn read_file(path: &Path) -> io::Result<Bytes> {
    fs::read(path).map(Bytes::from)
}

fn read_range(path: &Path, range: Range<u64>) -> io::Result<Bytes> {
    let mut bytes = vec![0; (range.end - range.start) as usize];
    File::open(path)?.read_exact_at(&mut bytes, range.start)?;
    Ok(bytes.into())
}

fn list_files(directory: &Path, prefix: &str, depth: usize) -> io::Result<Vec<BlobMeta>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let (path, key) = (entry.path(), format!("{prefix}{}", entry.file_name().to_string_lossy()));
        let listed = fs::metadata(&path).and_then(|metadata| match metadata.is_dir() {
            true if depth > 1 => list_files(&path, &format!("{key}/"), depth - 1),
            true => Ok(Vec::new()),
            false => Ok(vec![BlobMeta { key, size: metadata.len(), modified_ms: metadata.mtime() * 1000 }]),
        });
        match listed {
            // Loki's compactor has removed it since the directory was read.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            listed => files.extend(listed?),
        }
    }
    Ok(files)
}
