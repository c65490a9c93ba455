//! Metrics that are read from the ingester's state at scrape time.

use std::{fmt, sync::atomic::Ordering::Relaxed};

use skald_server::Scrape;

use crate::shared::Shared;

/// Collects the sizes of the memtables and the statistics of the WAL.
pub(super) fn collect(shared: &Shared, scrape: &mut Scrape<'_>) -> fmt::Result {
    let standby = shared.replication.uncovered();
    // Scripts wait for an empty queue after `/flush`, so the frames that it concerns count as one memtable.
    let awaits_frames = shared.replication.delays_flush();
    let active = shared.tables.active().stats();
    let frozen = shared.tables.frozen();
    let mut gauge = |name, help, value| scrape.gauge(name, help, value);
    gauge(
        "skald_ingester_memtable_bytes",
        "Bytes in the active memtable and in standby",
        active.bytes + standby.bytes,
    )?;
    gauge("skald_ingester_memtable_rows", "Rows in the active memtable and in standby", active.rows + standby.rows)?;
    gauge("skald_ingester_standby_frames", "Frames that wait for the flush of their owner", standby.frames)?;
    gauge("skald_ingester_frozen_memtables", "Memtables that are not committed", frozen.len() as u64)?;
    gauge("skald_ingester_frozen_bytes", "Frozen memtables' bytes", frozen.iter().map(|f| f.memory_bytes()).sum())?;
    gauge("skald_ingester_memory_section_bytes", "Bytes of memory sections", shared.sections.bytes())?;
    let queued = frozen.len() as u64 + u64::from(awaits_frames);
    gauge("loki_ingester_flush_queue_length", "Memtables that wait for their flush", queued)?;
    gauge("loki_ingester_wal_bytes_in_use", "Bytes of the write-ahead log", shared.dir.bytes())?;
    let Ok(wal) = shared.wal() else { return Ok(()) };
    let stats = wal.stats();
    let mut counter = |name, help, value| scrape.counter(name, help, value);
    counter("loki_ingester_wal_records_logged", "Records written", stats.records.load(Relaxed))?;
    counter("skald_ingester_wal_bytes_written", "Bytes of records written", stats.bytes.load(Relaxed))?;
    counter("skald_ingester_wal_groups", "Groups of records that shared a sync", stats.groups.load(Relaxed))?;
    counter(
        "loki_ingester_wal_disk_full_failures",
        "WAL writes that failed on a full disk",
        stats.disk_full.load(Relaxed),
    )?;
    counter("skald_ingester_wal_sync_failures", "Failed syncs of the WAL", stats.sync_failures.load(Relaxed))?;
    counter("skald_ingester_wal_write_failures", "Failed writes to the WAL", stats.write_failures.load(Relaxed))
}
