//! Tests with a completely full disk: pushes fail, no acknowledged row is lost, and flushes free space.

use std::{assert_matches, io, path::Path, sync::atomic::AtomicBool};

use skald_disk::{DirEntry, DirLock, DiskFile, Metadata};

use super::*;

/// The real disk, except that appends fail while `full` is set.
#[derive(Clone, Default)]
struct FullDisk {
    full: Arc<AtomicBool>,
}

struct FullFile {
    disk: FullDisk,
    file: Box<dyn DiskFile>,
}

impl Disk for FullDisk {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        RealDisk.create_dir_all(dir)
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        Ok(Box::new(FullFile { disk: self.clone(), file: RealDisk.create(path)? }))
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        RealDisk.open(path)
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        RealDisk.read(path)
    }

    fn metadata(&self, path: &Path) -> io::Result<Metadata> {
        RealDisk.metadata(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        RealDisk.list(dir)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        RealDisk.rename(from, to)
    }

    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        RealDisk.hard_link(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        RealDisk.remove(path)
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        RealDisk.remove_dir(dir)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        RealDisk.sync_dir(dir)
    }

    fn lock_dir(&self, dir: &Path) -> io::Result<DirLock> {
        RealDisk.lock_dir(dir)
    }
}

impl DiskFile for FullFile {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        match self.disk.full.load(Relaxed) {
            true => Err(io::ErrorKind::StorageFull.into()),
            false => self.file.append(bytes),
        }
    }

    fn sync_data(&mut self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_exact_at(buf, offset)
    }

    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }

    fn truncate(&mut self, len: u64) -> io::Result<()> {
        self.file.truncate(len)
    }
}

/// With the bucket down, pushes and freezes until `memtables` are waiting, then fills both disks.
async fn fill(world: &World, ingester: &Ingester, flushes: &FullDisk, memtables: u64) -> BTreeSet<Row> {
    world.store.reject_next(u64::MAX);
    flushes.full.store(true, Relaxed);
    let mut rows = BTreeSet::new();
    for number in 1..=3 * memtables {
        rows.insert(push(ingester, number).await.unwrap());
        if number % 3 == 0 {
            ingester.freeze().await;
        }
    }
    // The oldest memtable has failed its first upload and is read from its flush file. The second has a sequence number
    // but cannot write its file. So no write is in progress.
    let settled = |t: &Tables| {
        let frozen = t.frozen();
        matches!(frozen[0].backing(), Backing::File(_)) && frozen[1].entry().is_some()
    };
    ingester.shared().tables.wait_until(settled).await;
    world.disk.set_capacity(Some(world.disk.used_bytes()));
    assert_matches!(push(ingester, 1000).await, Err(RpcError::Unavailable(text)) if text.starts_with(skald_wire::DISK_FULL));
    rows
}

#[tokio::test]
async fn a_full_disk_drains_one_object_at_a_time() {
    let flushes = FullDisk::default();
    let mut world = World::new(1);
    world.flush_disk = Arc::new(flushes.clone());
    let ingester = world.start().await;
    let rows = fill(&world, &ingester, &flushes, 5).await;
    let tables = &ingester.shared().tables;
    let encoded = |t: &Tables| t.frozen().iter().filter(|f| f.file().is_some()).count();
    assert_eq!((encoded(tables), tables.frozen().len()), (1, 5));
    assert!(tables.frozen()[0].memory_bytes() > 0);
    assert_eq!(query(&ingester, all()).await.unwrap().1.into_iter().collect::<BTreeSet<_>>(), rows);

    world.store.reject_next(0);
    ingester.flush().await;
    let stored = world.bucket_rows().await;
    assert_eq!((stored.len(), stored.into_iter().collect::<BTreeSet<_>>()), (rows.len(), rows));
    assert!(world.metrics().contains("skald_ingester_flushes_from_memory_total 5"));
    assert_eq!(ingester.shared().dir.bytes(), 0);
    // Pushes succeed again in the freed space.
    push(&ingester, 2000).await.unwrap();
    flushes.full.store(false, Relaxed);
    ingester.flush().await;
    assert_eq!(world.bucket_rows().await.len(), 16);
    assert!(world.metrics().contains("skald_ingester_flushes_from_memory_total 5"));
}

#[tokio::test]
async fn a_full_disk_is_reported_until_it_has_room_even_without_pushes() {
    let world = World::new(3);
    let ingester = world.start().await;
    push(&ingester, 1).await.unwrap();
    assert_eq!(ingester.disk_health(), Ok(()));
    world.disk.set_capacity(Some(world.disk.used_bytes()));
    let mut ticks = tokio::time::interval(Duration::from_millis(1));
    let cause = loop {
        assert!(push(&ingester, 2).await.is_err());
        if let Err(cause) = ingester.disk_health() {
            break cause;
        }
        ticks.tick().await;
    };
    assert!(cause.contains("full, so it refuses pushes"), "{cause}");
    assert_eq!(ingester.readiness(), Ok(()));
    world.disk.set_capacity(None);
    while ingester.disk_health().is_err() {
        ticks.tick().await;
    }
}

#[tokio::test]
async fn shutdown_on_a_full_disk_loses_nothing() {
    let flushes = FullDisk::default();
    let mut world = World::new(2);
    world.keeps_ring = true;
    world.flush_disk = Arc::new(flushes.clone());
    world.unregister = false;
    let ingester = world.start().await;
    let rows = fill(&world, &ingester, &flushes, 3).await;
    world.stop(&ingester).await;
    drop(ingester);
    world.disk.crash(skald_disk::Loss::Everything);
    let restarted = world.start().await;
    assert_eq!(read_everything(&world, &restarted).await, rows);
    world.store.reject_next(0);
    restarted.flush().await;
    let stored = world.bucket_rows().await;
    assert_eq!((stored.len(), stored.into_iter().collect::<BTreeSet<_>>()), (rows.len(), rows));
}
