//! The room of the disk cache on its disk, which it shares with the machine, and perhaps the write-ahead log or a
//! filesystem store.

use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use skald_cache::SpareBytes;
use skald_config::{Backend, Config};

/// The cache leaves one part in this many of the disk free, beyond what the other data needs.
const MARGIN_PART: u64 = 10;
/// Maximum of that margin. The cache shrinks long before anything has written this much.
const MARGIN_BYTES_MAX: u64 = 4 << 30;
/// Free bytes with which an ingester takes pushes, whatever part of the disk they are.
const WAL_FREE_BYTES: u64 = 2 << 30;
/// Part of a node's disk that must be free, or the kubelet evicts pods: the larger of its two default thresholds.
const NODE_FREE_PART: f64 = 0.15;

/// A directory whose data matters more than the cache.
struct Neighbour {
    directory: PathBuf,
    /// Part of the disk that must be free, or pushes are refused, lines removed or pods evicted.
    free_part: f64,
    /// Free bytes that are enough on a disk of any size.
    free_bytes_max: u64,
}

impl Neighbour {
    /// Bytes that the cache leaves free for it on a disk of `size`.
    fn kept_free(&self, size: u64) -> u64 {
        let needed = ((size as f64 * self.free_part).round() as u64).min(self.free_bytes_max);
        needed + (size / MARGIN_PART).min(MARGIN_BYTES_MAX)
    }
}

/// Returns the bytes that the cache in the directory `cache` may still write to its disk.
pub(super) fn spare_bytes(config: &Config, cache: PathBuf) -> SpareBytes {
    let mut neighbours = neighbours(config);
    neighbours.push(machine(cache.clone(), std::env::var_os("KUBERNETES_SERVICE_HOST").is_some()));
    Arc::new(move || {
        let disk = rustix::fs::statvfs(&cache).ok()?;
        let (size, free) = (disk.f_blocks.saturating_mul(disk.f_frsize), disk.f_bavail.saturating_mul(disk.f_frsize));
        // Looked up each time, because an ingester may create its directory after the cache has started.
        let own = device(&cache)?;
        let on_this_disk = neighbours.iter().filter(|neighbour| device(&neighbour.directory) == Some(own));
        let kept_free = on_this_disk.map(|neighbour| neighbour.kept_free(size)).max()?;
        free.checked_signed_diff(kept_free)
    })
}

/// The other users of the disk with the `cache`. Outside a pod, the margin is enough for them.
fn machine(cache: PathBuf, is_pod: bool) -> Neighbour {
    let free_part = if is_pod { NODE_FREE_PART } else { 0.0 };
    Neighbour { directory: cache, free_part, free_bytes_max: u64::MAX }
}

fn neighbours(config: &Config) -> Vec<Neighbour> {
    let wal = &config.ingester.wal;
    let free_part = 1.0 - wal.disk_full_threshold;
    let mut neighbours = vec![Neighbour { directory: wal.dir.clone(), free_part, free_bytes_max: WAL_FREE_BYTES }];
    if matches!(config.storage_config.backend, Backend::Filesystem | Backend::Auto) {
        let directory = config.storage_config.filesystem.directory.clone();
        let free_part = match config.compactor.retention_disk_percent {
            0 => 0.0,
            percent => 1.0 - f64::from(percent) / 100.0,
        };
        neighbours.push(Neighbour { directory, free_part, free_bytes_max: u64::MAX });
    }
    neighbours
}

fn device(path: &Path) -> Option<u64> {
    fs::metadata(path).ok().map(|metadata| metadata.dev())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_leaves_a_margin_beyond_what_others_need() {
        const GB: u64 = 1 << 30;
        // (retention_disk_percent, size of the disk, kept free for the log and for the store)
        for (percent, size, expected) in [(0, 10, [2, 1]), (70, 10, [2, 4]), (0, 1000, [6, 4]), (70, 1000, [6, 304])] {
            let mut config = Config::default();
            config.storage_config.backend = Backend::Filesystem;
            config.compactor.retention_disk_percent = percent;
            let kept: Vec<u64> = neighbours(&config).iter().map(|neighbour| neighbour.kept_free(size * GB)).collect();
            assert_eq!(kept, expected.map(|gigabytes| gigabytes * GB), "{percent} {size}");
        }
    }

    #[test]
    fn the_cache_gives_way_before_a_node_evicts_pods() {
        const GB: u64 = 1 << 30;
        // (in a pod, size of the disk, kept free)
        for (is_pod, size, expected) in [(true, 20, 5), (true, 1000, 154), (false, 20, 2), (false, 1000, 4)] {
            assert_eq!(machine(PathBuf::new(), is_pod).kept_free(size * GB), expected * GB, "{is_pod} {size}");
        }
    }

    #[test]
    fn the_disk_limits_the_cache_and_data_on_it_does_so_further() {
        let folder = tempfile::tempdir().unwrap();
        let mut config = Config::default();
        config.ingester.wal.dir = folder.path().join("wal");
        config.storage_config.backend = Backend::Filesystem;
        config.storage_config.filesystem.directory = folder.path().join("objects");
        config.compactor.retention_disk_percent = 1;
        let spare_bytes = spare_bytes(&config, folder.path().into());
        let disk = rustix::fs::statvfs(folder.path()).unwrap();
        assert!(spare_bytes().unwrap() < i64::try_from(disk.f_bavail * disk.f_frsize).unwrap());
        fs::create_dir(&config.ingester.wal.dir).unwrap();
        let beside_wal = spare_bytes().unwrap();
        fs::create_dir(&config.storage_config.filesystem.directory).unwrap();
        assert!(spare_bytes().unwrap() < beside_wal);
    }
}
