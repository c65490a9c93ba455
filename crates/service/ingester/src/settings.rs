//! The ingester's settings, and its injectable sources of randomness and disk usage.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use skald_blob::OBJECT_BYTES_MAX;
use skald_config::IngesterConfig;
use skald_wal::{Origin, SyncMode};

/// [Ticks](Settings::tick) between the checks that need another thread, while nothing is written.
pub(crate) const TICKS_AT_REST: u32 = 10;

/// Free space that is always enough, however large the disk. It covers all frozen memtables ([`FROZEN_BYTES_MAX`], once
/// in the WAL and once encoded) and the next seconds of the WAL.
const DISK_FREE_BYTES: u64 = 2 << 30;

/// Four memtables of the usual size, or two of the largest: one is uploaded while the next is filled.
const FROZEN_BYTES_MAX: u64 = 256 << 20;

/// Beside a filesystem store, a memtable takes at most one part of the disk in this many. Its flush, and then its fold,
/// must fit into the space at which pushes are refused.
const MEMTABLE_DISK_DIVISOR: u64 = 32;

/// Kept files beyond which the oldest go, about 8 GiB. A start reads them all.
const KEPT_FILES_MAX: usize = 512;

/// Smallest memtable on a small disk.
const MEMTABLE_BYTES_MIN: u64 = 256 << 10;

/// A store that acknowledges a write before it syncs has done so by then. Linux writes dirty pages after 30 seconds.
const UNSYNCED_FOR: Duration = Duration::from_mins(5);

/// Source of random numbers for writer ids, flush ids and the salts of WAL files.
pub type Entropy = Arc<dyn Fn() -> u64 + Send + Sync>;
/// Returns the usage of the WAL's file system, or `None` if it is unknown.
pub type DiskUsage = Arc<dyn Fn() -> Option<DiskSpace> + Send + Sync>;

/// Draws a flush id, commit id or cluster id.
pub(crate) fn random128(entropy: &Entropy) -> u128 {
    u128::from(entropy()) << 64 | u128::from(entropy())
}

/// Where the bucket is, as far as the check of the volume depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BucketKind {
    /// In an object store.
    Remote,
    /// In a directory.
    Directory {
        /// Creation time of the directory, in milliseconds since the epoch, or 0 if it is unknown.
        created_ms: i64,
    },
    /// In memory. It is new at every start, and adopts any volume.
    Memory,
}

/// Usage of a file system.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct DiskSpace {
    /// Used fraction, from 0 to 1.
    pub used: f64,
    /// Free bytes.
    pub free_bytes: u64,
}

impl DiskSpace {
    /// The usage once `bytes` more are written.
    pub(crate) fn after_writing(self, bytes: u64) -> Self {
        let free_bytes = self.free_bytes.saturating_sub(bytes);
        let free = (1.0 - self.used) * free_bytes as f64 / self.free_bytes.max(1) as f64;
        Self { used: 1.0 - free, free_bytes }
    }
}

/// Settings of an ingester.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Directory of the WAL, including its `writer` and `LOCK` files.
    pub wal_dir: PathBuf,
    /// Directory for flush files. Emptied at every startup.
    pub flush_dir: PathBuf,
    /// Marker file. If it exists, the next shutdown flushes and leaves the ring.
    pub marker: PathBuf,
    /// Durability of an acknowledged push.
    pub sync: SyncMode,
    /// Size at which a memtable is frozen.
    pub memtable_bytes: u64,
    /// Age at which a memtable is frozen.
    pub memtable_age: Duration,
    /// Whether structured lines are stored as columns (`compactor.field_columns`).
    pub field_columns: bool,
    /// Maximum size of an object. A larger memtable is split into several objects.
    pub object_bytes_max: u64,
    /// Size of the memtables in memory above which replay and pushes wait for flushes.
    pub frozen_bytes_max: u64,
    /// Used fraction of the file system above which pushes are rejected, unless `disk_free_bytes` are still free.
    pub disk_full_threshold: f64,
    /// Free space at which pushes are accepted regardless of `disk_full_threshold`.
    pub disk_free_bytes: u64,
    /// Time without rows after which a stream is no longer active.
    pub stream_idle: Duration,
    /// Interval for checking memtable age, disk usage and idle streams, and for syncing the WAL in
    /// [`SyncMode::Interval`].
    pub tick: Duration,
    /// If true, shutdown flushes all rows and leaves the ring. If false, it flushes the rows that no other ingester is
    /// going to, and the instance stays in the ring.
    pub unregister_on_shutdown: bool,
    /// Timeout at shutdown for each commit, and again for the gateways. Rows that are not flushed in time stay in
    /// the WAL.
    pub shutdown_wait: Duration,
    /// Time without a flush after which the ingester makes sure that the bucket still has its log.
    pub probe_interval: Duration,
    /// Time within which an object store may forget a write that it has acknowledged.
    pub unsynced_for: Duration,
    /// `memberlist.cluster_label`.
    pub cluster_label: String,
    /// The kind of bucket.
    pub bucket: BucketKind,
    /// Where the volume is used now.
    pub origin: Origin,
}

impl Settings {
    /// Builds the settings from the `ingester` configuration block, with the WAL in `wal_dir`.
    pub fn from_config(config: &IngesterConfig, wal_dir: &Path) -> Self {
        let age = config.memtable_age.0;
        let parent = wal_dir.parent().unwrap_or(wal_dir);
        Self {
            wal_dir: wal_dir.to_path_buf(),
            flush_dir: wal_dir.join("flush"),
            marker: parent.join("shutdown-requested.txt"),
            sync: if config.wal.fsync { SyncMode::Always } else { SyncMode::Interval },
            memtable_bytes: config.memtable_size.bytes().max(1),
            memtable_age: age,
            field_columns: true,
            object_bytes_max: OBJECT_BYTES_MAX,
            frozen_bytes_max: FROZEN_BYTES_MAX,
            disk_full_threshold: config.wal.disk_full_threshold,
            disk_free_bytes: DISK_FREE_BYTES,
            stream_idle: Duration::from_mins(30),
            tick: (age / 8).clamp(Duration::from_millis(20), Duration::from_secs(1)),
            unregister_on_shutdown: config.lifecycler.unregister_on_shutdown,
            shutdown_wait: Duration::from_secs(20),
            probe_interval: Duration::from_secs(15),
            unsynced_for: UNSYNCED_FOR,
            cluster_label: String::new(),
            bucket: BucketKind::Remote,
            origin: Origin::default(),
        }
    }

    /// Makes memtables small enough for a disk of `size_bytes`, if the bucket is a directory.
    #[must_use]
    pub fn fitted_to_disk(mut self, size_bytes: Option<u64>) -> Self {
        let share = size_bytes.map_or(u64::MAX, |size| (size / MEMTABLE_DISK_DIVISOR).max(MEMTABLE_BYTES_MIN));
        if matches!(self.bucket, BucketKind::Directory { .. }) {
            self.memtable_bytes = self.memtable_bytes.min(share);
            self.frozen_bytes_max = self.frozen_bytes_max.min(share.saturating_mul(2));
        }
        self
    }

    /// Shortest time for which WAL files stay after the commit of their rows. A directory syncs, and files beside it would
    /// take the room of stored lines.
    pub(crate) fn keep_period(&self) -> Duration {
        if self.bucket == BucketKind::Remote { self.unsynced_for } else { Duration::ZERO }
    }

    /// Whether kept files of this number and total size must make room: they may take half of what pushes could use.
    pub(crate) fn keeps_too_much(&self, files: usize, bytes: u64, space: Option<DiskSpace>) -> bool {
        files > KEPT_FILES_MAX || space.is_some_and(|space| self.is_full(space.after_writing(bytes)))
    }

    /// Returns true if pushes must be rejected to keep the remaining space for flushes.
    pub(crate) fn is_full(&self, space: DiskSpace) -> bool {
        space.used >= self.disk_full_threshold && space.free_bytes < self.disk_free_bytes
    }
}

/// Measures the usage of the file system of `dir`, as seen by unprivileged processes.
pub fn disk_usage_of(dir: PathBuf) -> DiskUsage {
    Arc::new(move || {
        let stat = rustix::fs::statvfs(&dir).ok()?;
        let free = stat.f_bavail as f64 / (stat.f_blocks.max(1)) as f64;
        Some(DiskSpace { used: 1.0 - free, free_bytes: stat.f_bavail.saturating_mul(stat.f_frsize) })
    })
}

/// The size of the file system of `dir`, or `None` if it is unknown.
pub fn disk_size_of(dir: &Path) -> Option<u64> {
    let stat = rustix::fs::statvfs(dir).ok()?;
    Some(stat.f_blocks.saturating_mul(stat.f_frsize)).filter(|&size| size > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memtables_shrink_only_beside_a_directory_store_on_a_small_disk() {
        let usual = Settings::from_config(&IngesterConfig::default(), Path::new("wal"));
        let directory = BucketKind::Directory { created_ms: 0 };
        let unchanged = (usual.memtable_bytes, usual.frozen_bytes_max);
        for (bucket, size, expect) in [
            (directory, Some(64 << 20), (2 << 20, 4 << 20)),
            (directory, Some(1 << 20), (256 << 10, 512 << 10)),
            (directory, Some(100 << 30), unchanged),
            (directory, None, unchanged),
            (BucketKind::Remote, Some(64 << 20), unchanged),
        ] {
            let fitted = Settings { bucket, ..usual.clone() }.fitted_to_disk(size);
            assert_eq!((fitted.memtable_bytes, fitted.frozen_bytes_max), expect, "{bucket:?} {size:?}");
        }
    }
}
