//! Periodic maintenance: checks the age of the memtable, the ring, disk usage and idle streams.

use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use skald_ring::INGESTER_RING;
use skald_runtime::blocking;
use skald_wal::SyncMode;

use super::Ingester;
use crate::settings::{DiskSpace, TICKS_AT_REST};

/// Room that the WAL needs whatever `disk_full_threshold` says: its reserve, its manifest, and whole blocks for small files.
const WORKING_BYTES: u64 = 1 << 20;

/// Ticks between sweeps for idle streams and closed live tails. A sweep visits all of them.
const TICKS_PER_SWEEP: u32 = 30;

/// Ticks for which a write that found no space counts. Only a later write could tell more, and none may come.
const TICKS_WITHOUT_SPACE: u32 = 15;

/// Time after which all distributors are taken to have the shard sizes that this process has.
const SHARD_SIZES_SPREAD_MS: u64 = 10 * 60_000;

/// The hash of the tenants' shard sizes, and the time since which this process has had them.
#[derive(Default)]
struct ShardSizes {
    hash: u32,
    since_ms: u64,
}

impl ShardSizes {
    /// Notes the current `hash`, and returns [`skald_ring::Instance::shard_sizes`].
    fn observe(&mut self, hash: u32, now_ms: u64, flushed_ms: u64) -> u32 {
        if hash != self.hash {
            *self = Self { hash, since_ms: now_ms };
        }
        if flushed_ms > self.since_ms + SHARD_SIZES_SPREAD_MS { hash } else { 0 }
    }
}

impl Ingester {
    /// Runs the periodic checks until shutdown. Cancellation happens only between ticks.
    pub(super) async fn maintenance_loop(self: Arc<Self>) {
        let mut ticks = self.shared.clock.ticks(self.shared.settings.tick);
        let mut checked_position = 0;
        let mut count = 0u32;
        let (mut failed_writes, mut ticks_without_space) = (0, 0u32);
        let mut shard_sizes = ShardSizes::default();
        let mut started_ns = self.shared.clock.now_ns();
        loop {
            tokio::select! {
                () = self.stop.cancelled() => return,
                _ = ticks.tick() => {}
                () = self.shared.disk_check.notified() => {
                    self.refresh_disk().await;
                    continue;
                }
            }
            self.refresh_ring();
            let position = self.shared.dir.position();
            let is_at_rest = position == std::mem::replace(&mut checked_position, position);
            let is_short = self.shared.disk_tight.load(Relaxed) || self.shared.disk_full.load(Relaxed);
            if !is_at_rest || is_short || count.is_multiple_of(TICKS_AT_REST) {
                self.refresh_disk().await;
            }
            let failed = self.shared.wal().map_or(failed_writes, |wal| wal.stats().disk_full.load(Relaxed));
            let has_failed = failed != std::mem::replace(&mut failed_writes, failed);
            ticks_without_space = if has_failed { TICKS_WITHOUT_SPACE } else { ticks_without_space.saturating_sub(1) };
            self.shared.wal_lacks_space.store(ticks_without_space > 0, Relaxed);
            let now_ns = self.shared.clock.now_ns();
            started_ns = started_ns.min(now_ns);
            // Rows may have arrived at any earlier time if they carry that of the replay, or of a clock that was ahead.
            let arrived_ms =
                move |first_ns: i64| if first_ns <= started_ns || first_ns > now_ns { 0 } else { millis(first_ns) };
            let replication = &self.shared.replication;
            replication.sweep();
            let standby_since_ms = replication.uncovered().since_ns.map(arrived_ms);
            if standby_since_ms.is_some_and(|since_ms| replication.may_be_last_replica(since_ms, millis(now_ns))) {
                replication.urge();
            }
            let must_freeze = replication.take_freeze_request();
            if let Some(first_ns) = self.shared.tables.active().first_insert_ns() {
                let old = Duration::from_nanos(now_ns.abs_diff(first_ns)) >= self.shared.settings.memtable_age;
                let is_awaited = arrived_ms(first_ns) == 0 && self.shared.tenant_list.is_awaited();
                let may_be_last = replication.may_be_last_replica(arrived_ms(first_ns), millis(now_ns));
                if old || must_freeze || is_awaited || may_be_last {
                    self.shared.freeze().await;
                }
            }
            let flushed_ms = self.shared.unflushed_since_ns().map_or(millis(now_ns), arrived_ms);
            self.shared.tenant_list.set_flushed(flushed_ms);
            self.lifecycler.set_flushed(flushed_ms.min(replication.flushed_ms_max()));
            let hash = self.shared.limits.current().shard_sizes_hash();
            self.lifecycler.set_shard_sizes(shard_sizes.observe(hash, millis(now_ns), flushed_ms));
            if self.shared.settings.sync == SyncMode::Interval
                && let Ok(wal) = self.shared.wal()
            {
                wal.sync().await;
            }
            self.lifecycler.set_wal_position(self.shared.dir.position());
            if count.is_multiple_of(TICKS_PER_SWEEP) {
                self.sweep(now_ns).await;
            }
            count = count.wrapping_add(1);
        }
    }

    /// Checks that the disk has room for pushes.
    ///
    /// # Errors
    /// The cause and the remedy.
    pub fn disk_health(&self) -> Result<(), String> {
        let percent = self.shared.metrics.disk_usage_percent.get();
        if self.shared.disk_full.load(Relaxed) {
            return Err(format!(
                "the disk of its WAL is {percent} % full, so it refuses pushes; free space there, or enlarge the volume"
            ));
        }
        if self.shared.wal_lacks_space.load(Relaxed) {
            return Err(format!(
                "writes to its WAL find no space on a disk that is {percent} % full, so it refuses pushes; check the \
                 volume's free space, quota and inodes"
            ));
        }
        Ok(())
    }

    /// Refreshes the cached state of the ring and the disk.
    pub(super) async fn refresh_status(&self) {
        self.refresh_ring();
        self.refresh_disk().await;
    }

    fn refresh_ring(&self) {
        let ring = self.gossip.view(INGESTER_RING, &self.shared.ring);
        self.shared.replication.set_flush_up_to_ms(ring.flush_up_to_ms());
        *self.shared.ring_view.lock() = Arc::new(ring);
    }

    /// Measures the disk, after removing the files that are kept only for a store that may not have synced, as far as
    /// pushes may soon need their room.
    async fn make_room(&self) -> Option<DiskSpace> {
        loop {
            let (usage, dir) = (self.disk_usage.clone(), self.shared.dir.clone());
            let measured = blocking(move || (usage(), dir.kept_size()));
            let (space, (files, bytes)) = measured.await.expect("the disk check does not panic");
            let is_short = self.shared.settings.keeps_too_much(files, bytes + WORKING_BYTES, space);
            if !is_short || !(self.shared.replication.give_way().await || self.flushed.give_way().await) {
                return space;
            }
        }
    }

    async fn refresh_disk(&self) {
        let Some(space) = self.make_room().await else { return };
        self.shared.metrics.disk_usage_percent.set((space.used * 100.0) as i64);
        self.shared.disk_tight.store(space.free_bytes < self.shared.settings.disk_free_bytes, Relaxed);
        let full = self.shared.settings.is_full(space);
        if full != self.shared.disk_full.swap(full, Relaxed) {
            match full {
                true => tracing::error!(
                    used_percent = (space.used * 100.0) as u64,
                    space.free_bytes,
                    "the WAL disk is nearly full (ingester.wal.disk_full_threshold); this ingester rejects pushes \
                     until you free space or enlarge the disk"
                ),
                false => tracing::info!(
                    used_percent = (space.used * 100.0) as u64,
                    space.free_bytes,
                    "the WAL disk has room again; accepting pushes"
                ),
            }
        }
    }

    /// Removes idle streams and disconnected listeners.
    async fn sweep(&self, now_ns: i64) {
        self.shared.tails.sweep();
        let idle = i64::try_from(self.shared.settings.stream_idle.as_nanos()).unwrap_or(i64::MAX);
        let shared = self.shared.clone();
        blocking(move || {
            for (tenant, removed, left) in shared.streams.expire(now_ns.saturating_sub(idle)) {
                let label = tenant.as_str().into();
                shared.metrics.streams.get_or_create(&label).set(i64::try_from(left).unwrap_or(i64::MAX));
                shared.metrics.streams_removed.get_or_create(&label).inc_by(removed);
            }
        })
        .await
        .expect("the sweep does not panic");
    }
}

/// Converts nanoseconds since the epoch to milliseconds.
fn millis(ns: i64) -> u64 {
    u64::try_from(ns / 1_000_000).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shard_sizes_are_published_once_the_rows_of_earlier_ones_are_flushed() {
        let mut sizes = ShardSizes::default();
        for (hash, now, flushed, expect) in
            [(7, 1, 1, 0), (7, 20, 9, 0), (7, 21, 12, 7), (9, 22, 22, 0), (9, 40, 33, 9)]
        {
            assert_eq!(sizes.observe(hash, now * 60_000, flushed * 60_000), expect, "minute {now}");
        }
    }
}
