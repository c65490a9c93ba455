use std::{path::Path, sync::atomic::AtomicI64};

use super::*;

/// Interval and number of attempts to take the lock, a minute in all.
const RETRY_INTERVAL: std::time::Duration = std::time::Duration::from_millis(10);
const ATTEMPTS_MAX: usize = 6_000;

fn open(directory: &Path, bytes_max: u64) -> DiskCache {
    open_at(directory, bytes_max, Clock::system())
}

/// Opens the cache, waiting for the lock. Other tests spawn processes, which inherit the lock file until they exec.
fn open_at(directory: &Path, bytes_max: u64, clock: Clock) -> DiskCache {
    let config = DiskConfig { value_bytes_max: 100_000, ..DiskConfig::new(directory.to_owned(), bytes_max, clock) };
    for _ in 0..ATTEMPTS_MAX {
        match DiskCache::open(config.clone()) {
            Err(DiskError::Locked(_)) => std::thread::sleep(RETRY_INTERVAL),
            opened => return opened.unwrap(),
        }
    }
    panic!("somebody keeps the lock");
}

fn value(i: usize) -> Bytes {
    vec![i as u8; 10_000].into()
}

/// The value files on disk.
fn files(directory: &Path) -> Vec<PathBuf> {
    let folders = std::fs::read_dir(directory).unwrap().map(|f| f.unwrap().path()).filter(|path| path.is_dir());
    folders.flat_map(|folder| std::fs::read_dir(folder).unwrap().map(|f| f.unwrap().path())).collect()
}

#[tokio::test]
async fn values_survive_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let cache = open(directory.path(), 1 << 20);
    for i in 0..10 {
        cache.put(&format!("key {i}"), value(i)).await;
    }
    cache.put("key 0", value(99)).await;
    cache.put("large", vec![0; 100_001].into()).await;
    cache.wait_for_writes();
    assert!(matches!(
        DiskCache::open(DiskConfig::new(directory.path().to_owned(), 1 << 20, Clock::system())),
        Err(DiskError::Locked(_))
    ));
    for _ in 0..2 {
        let keys: Vec<String> = ["key 0", "key 9", "key 10", "large"].map(str::to_owned).to_vec();
        let found: Vec<_> = cache.get_many(&keys).await.into_iter().map(|found| found.map(|f| f.value)).collect();
        assert_eq!(found, [Some(value(99)), Some(value(9)), None, None]);
    }
    let stats = &cache.stats()[0];
    assert_eq!((stats.puts, stats.drops, stats.hits, stats.misses, stats.errors), (11, 1, 4, 4, 0));
    assert_eq!(stats.size_bytes, 10 * 3 * BLOCK_BYTES);
    assert_eq!(cache.shared.queued_bytes.load(Relaxed), 0);
    cache.close();
    let cache = open(directory.path(), 1 << 20);
    cache.wait_for_writes();
    assert_eq!((cache.get("key 0").await, cache.get("key 5").await), (Some(value(99)), Some(value(5))));
}

#[tokio::test]
async fn the_disk_stays_bounded_and_a_scan_pushes_out_little() {
    let directory = tempfile::tempdir().unwrap();
    let bytes_max = 4 << 20;
    let cache = open(directory.path(), bytes_max);
    let (often, scanned) = (|i: usize| format!("often {i}"), |i: usize| format!("scan {i}"));
    for i in 0..50 {
        cache.put(&often(i), value(i)).await;
    }
    cache.wait_for_writes();
    for _ in 0..3 {
        for i in 0..50 {
            assert!(cache.get(&often(i)).await.is_some());
        }
    }
    for i in 0..3_000 {
        cache.put(&scanned(i), value(i)).await;
        if i % 100 == 0 {
            cache.wait_for_writes();
            assert!(cache.stats()[0].size_bytes <= bytes_max);
        }
    }
    cache.wait_for_writes();
    let mut left = 0;
    for i in 0..50 {
        left += usize::from(cache.get(&often(i)).await.is_some());
    }
    assert!(left >= 40, "{left} of 50 values asked for often are left");
    let on_disk = files(directory.path()).len() as u64;
    assert!(on_disk * 3 * BLOCK_BYTES <= bytes_max && on_disk > 200, "{on_disk} files");
}

#[tokio::test]
async fn the_cache_gives_way_to_other_data_on_its_disk() {
    const FILE_BYTES: i64 = 3 * BLOCK_BYTES as i64;
    let directory = tempfile::tempdir().unwrap();
    // The number of files that the other data leaves room for.
    let room = Arc::new(Mutex::new(0));
    let (path, shared_room) = (directory.path().to_owned(), Arc::clone(&room));
    let spare_bytes = Arc::new(move || Some((*shared_room.lock() - files(&path).len() as i64) * FILE_BYTES));
    let cache = DiskConfig {
        spare_bytes,
        ..DiskConfig::new(directory.path().to_owned(), 100 * FILE_BYTES as u64, Clock::system())
    };
    let cache = DiskCache::open(cache).unwrap();
    let on_disk = || files(directory.path()).len() as i64;
    for (round, files_max) in [1000, 40, 0, 1000].into_iter().enumerate() {
        *room.lock() = files_max;
        cache.wait_for_writes();
        assert!(on_disk() <= files_max, "{} files before any write, with room for {files_max}", on_disk());
        for i in 0..200 {
            cache.put(&format!("{round} {i}"), value(i)).await;
        }
        cache.wait_for_writes();
        let expected = files_max.min(100);
        assert!((expected * 3 / 4..=expected).contains(&on_disk()), "{} files, with room for {files_max}", on_disk());
        assert_eq!(cache.stats()[0].size_bytes as i64, on_disk() * FILE_BYTES);
    }
}

#[tokio::test]
async fn damage_is_a_miss() {
    let directory = tempfile::tempdir().unwrap();
    let cache = open(directory.path(), 1 << 20);
    let damages: [fn(&Path); 4] = [
        |path| std::fs::write(path, b"other").unwrap(),
        |path| std::fs::File::options().write(true).open(path).unwrap().set_len(5_000).unwrap(),
        |path| std::fs::write(path, b"").unwrap(),
        |path| std::fs::remove_file(path).unwrap(),
    ];
    for (i, damage) in damages.into_iter().enumerate() {
        cache.put("key", value(i)).await;
        cache.wait_for_writes();
        assert_eq!(cache.get("key").await, Some(value(i)));
        damage(&files(directory.path())[0]);
        assert_eq!((cache.get("key").await, files(directory.path()).len()), (None, 0), "damage {i}");
    }
    assert_eq!(cache.stats()[0].errors, 3);
}

fn page(i: usize) -> (String, Bytes) {
    (crate::cache_key(crate::PAGE_KIND, "t", "o", &i.to_string()), value(i))
}

/// Returns the numbers of the first `count` pages that the cache has, and checks their bytes.
async fn pages_in(cache: &DiskCache, count: usize) -> Vec<usize> {
    let keys: Vec<String> = (0..count).map(|i| page(i).0).collect();
    let found = cache.get_many(&keys).await.into_iter().enumerate();
    found.filter_map(|(i, found)| found.map(|found| assert_eq!(found.value, value(i))).map(|()| i)).collect()
}

/// Writes the pages as if they had arrived together.
fn put_together(cache: &DiskCache, numbers: std::ops::Range<usize>) {
    cache.wait_for_writes();
    let mut pages = Vec::new();
    numbers.map(page).for_each(|(key, value)| cache.shared.accept(key, value, &mut pages));
    cache.shared.write(&pages);
}

#[tokio::test]
async fn pages_that_arrive_together_share_files_and_survive_a_restart() {
    // The size of the cache, and the files of 250 pages.
    for (bytes_max, expected) in [(1 << 30, 3), (100 << 20, 25), (16 << 20, 250)] {
        let directory = tempfile::tempdir().unwrap();
        let cache = open(directory.path(), bytes_max);
        put_together(&cache, 0..250);
        assert_eq!(files(directory.path()).len(), expected);
        let (key, value) = page(250);
        cache.put(&key, value).await;
        cache.close();
        let cache = open(directory.path(), bytes_max);
        cache.wait_for_writes();
        assert!(pages_in(&cache, 260).await.into_iter().eq(0..251));
    }
}

#[tokio::test]
async fn a_page_is_read_from_its_latest_file() {
    let directory = tempfile::tempdir().unwrap();
    let cache = open(directory.path(), 1 << 30);
    cache.wait_for_writes();
    let wrong = |i: usize| (page(i).0, value(99));
    cache.shared.write(&[wrong(0), wrong(1), page(2)]);
    cache.shared.write(&[wrong(3)]);
    cache.shared.write(&[page(0)]);
    cache.shared.write(&[page(1), page(3)]);
    assert_eq!((pages_in(&cache, 4).await, files(directory.path()).len()), (vec![0, 1, 2, 3], 3));
}

#[tokio::test]
async fn a_bundle_goes_as_a_whole() {
    let damages: [fn(&Path); 3] = [
        |path| std::fs::write(path, [0xff; 100]).unwrap(),
        |path| std::fs::File::options().write(true).open(path).unwrap().set_len(5_000).unwrap(),
        |path| std::fs::remove_file(path).unwrap(),
    ];
    for (damage, restarts) in damages.into_iter().flat_map(|damage| [(damage, false), (damage, true)]) {
        let directory = tempfile::tempdir().unwrap();
        let mut cache = open(directory.path(), 1 << 30);
        put_together(&cache, 0..10);
        damage(&files(directory.path())[0]);
        if restarts {
            cache.close();
            cache = open(directory.path(), 1 << 30);
            cache.wait_for_writes();
        }
        assert!(pages_in(&cache, 10).await.is_empty() && files(directory.path()).is_empty());
        assert_eq!(cache.stats()[0].size_bytes, 0);
        assert!(cache.shared.bundles.lock().location(Name::of(&page(9).0)).range.is_none());
    }
}

#[tokio::test]
async fn no_file_outlives_its_age_despite_hits_and_restarts() {
    const HOUR_NS: i64 = 3_600_000_000_000;
    // The clock's hours after the writes. At the last of them, all files are gone.
    let histories: [&[i64]; 2] = [&[7, 14, 16], &[-1]];
    for (hours, restarts) in histories.into_iter().flat_map(|hours| [(hours, false), (hours, true)]) {
        let directory = tempfile::tempdir().unwrap();
        let offset = Arc::new(AtomicI64::new(0));
        let shared_offset = offset.clone();
        let clock = Clock::new(move || Clock::system().now_ns() + shared_offset.load(Relaxed));
        let mut cache = open_at(directory.path(), 1 << 30, clock.clone());
        cache.put("result", value(0)).await;
        put_together(&cache, 0..10);
        cache.shared.files.write(Name::of("not in the table"), b"line").unwrap();
        let unfinished = directory.path().join("unfinished");
        std::fs::write(&unfinished, b"line").unwrap();
        for hour in hours {
            assert!(cache.get("result").await.is_some() && pages_in(&cache, 10).await.len() == 10, "before {hour}");
            if restarts {
                cache.close();
                cache = open_at(directory.path(), 1 << 30, Clock::fixed(clock.now_ns() + hour * HOUR_NS));
            } else {
                offset.store(hour * HOUR_NS, Relaxed);
                // Wakes the thread, as its timer would.
                cache.wait_for_writes();
            }
            cache.wait_for_writes();
        }
        assert!(files(directory.path()).is_empty() && !unfinished.exists(), "{hours:?} {restarts}");
        assert_eq!((cache.stats()[0].size_bytes, cache.stats()[0].errors), (0, 0));
    }
}
