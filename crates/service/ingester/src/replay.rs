//! Replay: rebuilds the memtables from the WAL at startup.
//!
//! Each frozen memtable is rebuilt from exactly its own files and keeps its sequence number. The files of the active
//! memtable are read in order, and it is frozen whenever it is large enough to flush. Between files, replay waits while
//! too many rows are in memory, so a long WAL needs no more memory than a short one.

mod push;

use std::sync::Arc;

use skald_memtable::Memtable;
use skald_model::Timestamp;
use skald_runtime::blocking;
use skald_wal::{ArrivalRange, Damage, FileReport, FrozenFiles, Recovered, Rotated, Summary, WalDir, WalError};

use self::push::ReplayedPush;
use crate::{
    integrity::Integrity,
    shared::Shared,
    tables::{Frozen, ROWS_BYTES_MAX},
};

/// Statistics of a replay.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReplayReport {
    pub(crate) files: u64,
    pub(crate) damaged_files: u64,
    pub(crate) report: FileReport,
    /// Batches that failed to decode although their record was intact.
    pub(crate) malformed: u64,
}

impl ReplayReport {
    fn add(&mut self, other: &Self) {
        self.files += other.files;
        self.damaged_files += other.damaged_files;
        self.malformed += other.malformed;
        self.report.records += other.report.records;
        self.report.skipped += other.report.skipped;
        self.report.skipped_bytes += other.report.skipped_bytes;
        self.report.torn_bytes += other.report.torn_bytes;
    }
}

/// Callback for each replayed push, run before its rows are inserted.
type OnPush<'a> = &'a mut dyn FnMut(&ReplayedPush);

/// Rebuilds the frozen memtable of a manifest entry. Blocking and CPU-bound.
pub(crate) fn memtable(
    dir: &WalDir,
    entry: &FrozenFiles,
    integrity: &Integrity,
    on_push: OnPush<'_>,
) -> Result<(Arc<Memtable>, ReplayReport), WalError> {
    let mut memtable = Memtable::new();
    let mut replayed = ReplayReport::default();
    for &file in &entry.files {
        replayed.add(&replay_file(dir, file, Some(&memtable), integrity, on_push)?);
    }
    if entry.part != ArrivalRange::ALL {
        memtable = memtable.part(entry.part.first, entry.part.last);
    }
    Ok((Arc::new(memtable), replayed))
}

/// Without a `memtable`, only the standby frames are decoded.
fn replay_file(
    dir: &WalDir,
    file: u64,
    memtable: Option<&Memtable>,
    integrity: &Integrity,
    on_push: OnPush<'_>,
) -> Result<ReplayReport, WalError> {
    let now_ns = integrity.clock.now_ns();
    let mut malformed = Vec::new();
    let mut report = dir.replay(file, &mut |mut record, location| {
        if memtable.is_none() {
            record.batches.clear();
            record.owned.clear();
        }
        let push = ReplayedPush::decode(record, location);
        for error in &push.errors {
            malformed.push(Summary { tenant: push.tenant.clone(), from: Timestamp::MIN, through: Timestamp::MAX });
            tracing::error!(
                %error, tenant = %push.tenant,
                "cannot decode a batch of lines during WAL replay; skipping it, so its lines remain only on other \
                 replicas, if any"
            );
        }
        on_push(&push);
        if let Some(memtable) = memtable {
            memtable.insert(&push.tenant, push.batches, now_ns);
        }
    })?;
    let mut found = Vec::from_iter(report.damage.take());
    let count = malformed.len() as u64;
    if count > 0 {
        found.push(Damage { file: file.to_string(), cause: "a batch is malformed", lost: Some(malformed) });
    }
    let damaged_files = u64::from(!found.is_empty());
    for damage in found {
        integrity.damaged(dir.manifest().writer, damage);
    }
    // That has counted one place for each finding.
    integrity.metrics.corruptions.inc_by(report.skipped.saturating_sub(1) + count.saturating_sub(1));
    Ok(ReplayReport { files: 1, damaged_files, report, malformed: count })
}

/// Replays the whole WAL and returns the files of the active memtable.
pub(crate) async fn replay(shared: &Arc<Shared>, recovered: Recovered) -> Result<(Vec<u64>, ReplayReport), WalError> {
    let mut total = ReplayReport::default();
    for file in recovered.kept {
        let job = shared.clone();
        let replayed =
            blocking(move || replay_file(&job.dir, file, None, &job.integrity, &mut |push| push.restore(&job)));
        total.add(&replayed.await.expect("replay does not panic")?);
    }
    for entry in recovered.frozen {
        wait_for_memory(shared).await;
        let (dir, files, job) = (recovered.dir.clone(), entry.clone(), shared.clone());
        let (memtable, replayed) = blocking(move || {
            // These pushes get no receipts, because their object may exist already and lack one whose append failed. If
            // they are sent again, they are deduplicated later.
            memtable(&dir, &files, &job.integrity, &mut |push| push.restore(&job))
        })
        .await
        .expect("replay does not panic")?;
        total.add(&replayed);
        let rotated = Rotated { files: entry.files.clone(), active_from: 0 };
        // A split or a new log may have renumbered the memtable since the start.
        let _numbering = shared.tables.numbering.lock().await;
        let mut entries = recovered.dir.manifest().frozen.into_iter();
        let current = entries.find(|current| current.files == entry.files && current.part == entry.part);
        shared.tables.restore(Frozen::new(rotated, memtable, current));
    }
    let mut pending: Vec<u64> = Vec::new();
    let mut files = recovered.active.into_iter().peekable();
    while let Some(file) = files.next() {
        wait_for_memory(shared).await;
        let (dir, job) = (recovered.dir.clone(), shared.clone());
        let replayed = blocking(move || {
            let active = job.tables.active();
            replay_file(&dir, file, Some(&active), &job.integrity, &mut |push| {
                push.restore(&job);
                // The age of the memtable starts anew, so a process that is killed often would never flush it.
                if push.is_overdue(&job) {
                    job.replication.request_freeze();
                }
                job.pushes.add(&push.tenant, &push.id);
                push.owned.iter().for_each(|frame| job.tables.receipts().stored(*frame, file));
            })
        })
        .await
        .expect("replay does not panic")?;
        total.add(&replayed);
        pending.push(file);
        let active_bytes = shared.tables.active().stats().bytes;
        // The next file could make the memtable too large for one object.
        let full =
            active_bytes >= shared.settings.memtable_bytes || active_bytes + shared.file_bytes_max() > ROWS_BYTES_MAX;
        if full && let Some(&next) = files.peek() {
            shared.tables.freeze(Rotated { files: std::mem::take(&mut pending), active_from: next });
        }
    }
    if total.damaged_files > 0 && !pending.is_empty() {
        // Only a flush removes the damaged files, even if no row is left in them.
        shared.tables.freeze(Rotated { files: std::mem::take(&mut pending), active_from: recovered.dir.next_file() });
    }
    Ok((pending, total))
}

async fn wait_for_memory(shared: &Shared) {
    let max = shared.settings.frozen_bytes_max;
    // Larger than the memory that encoded memtables keep, so the wait ends even if the bucket is down.
    let frozen_max = shared.tables.memory.limit() / 4;
    let fits = |frozen: u64, active: u64| frozen == 0 || frozen <= frozen_max && frozen + active <= max;
    shared.tables.wait_until(|t| fits(t.frozen_bytes(), t.active().stats().bytes)).await;
}
