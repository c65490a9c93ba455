//! The startup probe against stores that only pretend to support create-only writes.

use std::{io, ops::Range, path::Path, sync::Arc};

use bytes::Bytes;
use skald_blob::{
    BlobError, BlobMeta, BlobStore, FilesystemStore, MemoryStore, ProbeResult, StoreConfig, open, probe_create_only,
};
use skald_disk::{DirEntry, DirLock, Disk, DiskFile, Metadata, RealDisk};

/// A faulty store's handling of the create-only condition.
#[derive(Clone, Copy)]
enum Condition {
    /// The condition is ignored.
    Ignored,
    /// The check and the write are separate steps, so other writers can interleave.
    CheckedWithoutLock,
}

struct FaultyStore {
    inner: MemoryStore,
    condition: Condition,
}

#[async_trait::async_trait]
impl BlobStore for FaultyStore {
    async fn create(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        if let Condition::CheckedWithoutLock = self.condition {
            if self.inner.head(key).await.is_ok() {
                return Err(BlobError::AlreadyExists { key: key.to_owned() });
            }
            tokio::task::yield_now().await;
        }
        self.inner.put(key, body).await
    }

    async fn create_from_file(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        self.inner.create_from_file(key, file).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.inner.put(key, body).await
    }

    async fn get(&self, key: &str) -> Result<Bytes, BlobError> {
        self.inner.get(key).await
    }

    async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        self.inner.get_range(key, range).await
    }

    async fn get_suffix(&self, key: &str, len: u64) -> Result<(Bytes, u64), BlobError> {
        self.inner.get_suffix(key, len).await
    }

    async fn head(&self, key: &str) -> Result<BlobMeta, BlobError> {
        self.inner.head(key).await
    }

    async fn list(&self, prefix: &str, start_after: Option<&str>, limit: usize) -> Result<Vec<BlobMeta>, BlobError> {
        self.inner.list(prefix, start_after, limit).await
    }

    async fn delete(&self, keys: &[String]) -> Result<(), BlobError> {
        self.inner.delete(keys).await
    }
}

#[tokio::test]
async fn the_probe_detects_faulty_stores_and_suggests_a_fix() {
    for (condition, expect) in
        [(Condition::Ignored, ProbeResult::Ignored), (Condition::CheckedWithoutLock, ProbeResult::Racy { winners: 8 })]
    {
        let store = FaultyStore { inner: MemoryStore::new(), condition };
        let found = probe_create_only(&store).await;
        assert_eq!(found, expect);
        let problem = found.problem().unwrap();
        for word in ["If-None-Match", "conditional creates", "memberlist.join_members"] {
            assert!(problem.contains(word), "{problem}");
        }
        // The probe deletes its objects.
        assert!(store.list("", None, 10).await.unwrap().is_empty());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stores_without_a_server_pass() {
    let directory = tempfile::tempdir().unwrap();
    let filesystem = StoreConfig::Filesystem { directory: directory.path().to_owned() };
    for store in [Arc::new(MemoryStore::new()) as Arc<dyn BlobStore>, open(&filesystem).unwrap()] {
        let found = probe_create_only(&*store).await;
        assert_eq!((found.problem(), found), (None, ProbeResult::Atomic));
        assert!(store.list("", None, 10).await.unwrap().is_empty());
    }
}

/// A file system on which `link` fails with EPERM, as on memory cards and many network mounts.
struct NoLinks(RealDisk);

impl Disk for NoLinks {
    fn hard_link(&self, _: &Path, _: &Path) -> io::Result<()> {
        Err(io::ErrorKind::PermissionDenied.into())
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.0.create_dir_all(dir)
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        self.0.create(path)
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        self.0.open(path)
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.0.read(path)
    }

    fn metadata(&self, path: &Path) -> io::Result<Metadata> {
        self.0.metadata(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        self.0.list(dir)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.0.remove(path)
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.remove_dir(dir)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.sync_dir(dir)
    }

    fn lock_dir(&self, dir: &Path) -> io::Result<DirLock> {
        self.0.lock_dir(dir)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_without_hard_links_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let store = FilesystemStore::open(Arc::new(NoLinks(RealDisk)), directory.path()).unwrap();
    let found = probe_create_only(&store).await;
    assert!(!found.serves_one_writer(), "{found:?}");
    assert!(found.problem().unwrap().contains("takes no hard link"), "{found:?}");
    assert!(store.list("", None, 10).await.unwrap().is_empty());
}
