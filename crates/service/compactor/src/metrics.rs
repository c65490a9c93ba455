//! Metrics of the compactor.

use prometheus_client::{
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};
use skald_catalog::{Capacity, Content, LossRecord, LossState, Root};
use skald_model::Timestamp;
use skald_server::MetricRegistry;

use crate::{disk::DiskSpace, pending::PendingChange, summary::FoldSummary};

/// Tenants with a series for their cutoff: those whose lines reach back least.
const CUTOFF_SERIES_MAX: usize = 100;

/// Series of pending changes: those that remove lines first.
pub(crate) const PENDING_SERIES_MAX: usize = 100;

/// Handles of the metrics. Cheap to clone; clones share their values.
#[derive(Clone)]
pub(crate) struct CompactorMetrics {
    folds: Counter,
    merges: Counter,
    expired_rows: Counter,
    deleted_rows: Counter,
    pub(crate) delete_requests: Gauge,
    pub(crate) failed_delete_requests: Gauge,
    pub(crate) failures: Counter,
    lost: Counter,
    objects: Counter,
    rows: Counter,
    adopted_rows: Counter,
    duplicates: Counter,
    bytes_written: Counter,
    sections: Counter,
    pub(crate) summaries: Counter,
    pub(crate) window_filters: Counter,
    pub(crate) seals: Counter,
    pub(crate) deleted: Counter,
    pub(crate) generation: Gauge,
    pub(crate) unfolded_objects: Gauge,
    pub(crate) unfolded_age: Gauge,
    pub(crate) merge_backlog: Gauge,
    pub(crate) helped_rows: Counter,
    oldest_line_age: Gauge,
    cutoff_ages: Family<[(&'static str, String); 1], Gauge>,
    pending_removals: Family<[(&'static str, String); 2], Gauge>,
    pub(crate) clock_doubt: Gauge,
    pub(crate) clock_harmless: Gauge,
    catalog_memory: Gauge,
    catalog_memory_limit: Gauge,
    root_size: Gauge,
    disk_used: Gauge,
    disk_size: Gauge,
    pub(crate) disk_limit_suspended: Gauge,
    losses: Family<[(&'static str, &'static str); 1], Gauge>,
}

impl CompactorMetrics {
    pub(crate) fn register(registry: &mut Registry) -> Self {
        let unfolded_age = "Seconds for which the oldest flushed object has been waiting for a fold";
        let losses = "Lost or corrupt objects and write-ahead logs, by state. Settled ones count for a day";
        Self {
            folds: registry.metric("skald_compactor_folds", "Folds committed"),
            merges: registry.metric("skald_compactor_merges", "Merges of folded sections committed"),
            expired_rows: registry
                .metric("skald_compactor_expired_rows", "Rows removed because their retention period was over"),
            deleted_rows: registry.metric("skald_compactor_deleted_rows", "Rows removed by delete requests"),
            delete_requests: registry.metric("skald_compactor_pending_delete_requests", "Pending delete requests"),
            failed_delete_requests: registry
                .metric("skald_compactor_failed_delete_requests", "Delete requests that are too costly to evaluate"),
            failures: registry.metric("skald_compactor_failures", "Compaction rounds that failed"),
            lost: registry.metric("skald_compactor_lost", "Jobs discarded because another compactor committed first"),
            objects: registry.metric("skald_compactor_objects", "Flushed objects folded"),
            rows: registry.metric("skald_compactor_rows", "Rows read by committed jobs"),
            adopted_rows: registry
                .metric("skald_compactor_adopted_rows", "Rows folded, merged or moved without being encoded again"),
            duplicates: registry.metric("skald_compactor_duplicates", "Copies dropped by committed jobs"),
            bytes_written: registry.metric("skald_compactor_written_bytes", "Bytes of pack objects written"),
            sections: registry.metric("skald_compactor_sections", "Sections made by committed jobs"),
            summaries: registry.metric("skald_compactor_summaries", "Summaries of windows written"),
            window_filters: registry.metric("skald_compactor_window_filters", "Units of window filters written"),
            seals: registry.metric("skald_compactor_seals", "Logs of dead writers sealed"),
            deleted: registry.metric("skald_compactor_deleted_objects", "Objects deleted by garbage collection"),
            generation: registry.metric("skald_compactor_generation", "Newest root generation known"),
            unfolded_objects: registry.metric("skald_compactor_tail_objects", "Flushed objects waiting for a fold"),
            unfolded_age: registry.metric("skald_compactor_tail_age_seconds", unfolded_age),
            merge_backlog: registry
                .metric("skald_compactor_merge_backlog_bytes", "Stored bytes that are due to be merged"),
            helped_rows: registry.metric("skald_compactor_helped_rows", "Rows merged for the jobs of other compactors"),
            oldest_line_age: registry
                .metric("skald_compactor_oldest_line_age_seconds", "Age of the oldest folded line"),
            cutoff_ages: registry
                .metric("skald_compactor_cutoff_age_seconds", "Age beyond which size-based retention removes lines"),
            pending_removals: registry.metric(
                "skald_compactor_retention_removal_timestamp_seconds",
                "Time from which a pending change of retention removes the lines that it hides",
            ),
            clock_doubt: registry
                .metric("skald_compactor_clock_doubt_seconds", "Size of a clock jump that retention still ignores"),
            clock_harmless: registry.metric(
                "skald_compactor_clock_doubt_harmless",
                "1 if following a jump of the clock would remove no lines",
            ),
            catalog_memory: registry
                .metric("skald_compactor_catalog_memory_bytes", "Approximate memory that the catalog needs"),
            catalog_memory_limit: registry.metric(
                "skald_compactor_catalog_memory_limit_bytes",
                "Memory of the catalog beyond which compaction stops",
            ),
            root_size: registry.metric(
                "skald_compactor_catalog_root_bytes",
                "Approximate size of the catalog's root, which may have 128 MiB",
            ),
            disk_used: registry.metric("skald_compactor_store_disk_used_bytes", "Use of a filesystem store's disk"),
            disk_size: registry.metric("skald_compactor_store_disk_size_bytes", "Size of a filesystem store's disk"),
            disk_limit_suspended: registry.metric(
                "skald_compactor_store_disk_limit_suspended",
                "1 while other files have filled the disk to retention_disk_percent, which then removes no lines",
            ),
            losses: registry.metric("skald_compactor_losses", losses),
        }
    }

    pub(crate) fn catalog(&self, capacity: &Capacity, root: &Root) {
        self.catalog_memory.set(capacity.needed_bytes() as i64);
        self.catalog_memory_limit.set(i64::try_from(capacity.bytes_max()).unwrap_or(i64::MAX));
        self.root_size.set(root.page_list_bytes() as i64);
    }

    pub(crate) fn disk(&self, disk: DiskSpace) {
        self.disk_used.set(disk.used_bytes as i64);
        self.disk_size.set(disk.size_bytes as i64);
    }

    /// Sets how far back the rows of `content` reach at `now`.
    pub(crate) fn reach(&self, content: &Content, now: Timestamp) {
        let root = content.root();
        let oldest = content
            .entries()
            .filter_map(|entry| root.hidden_before(entry.tenant()).max(Some(entry.section.tmin)))
            .min();
        self.oldest_line_age.set(age_seconds(oldest.unwrap_or(now), now));
        let mut ages: Vec<_> =
            root.cutoffs.iter().map(|(tenant, &cutoff)| (age_seconds(cutoff, now), tenant)).collect();
        ages.sort_unstable();
        self.cutoff_ages.clear();
        for (age, tenant) in ages.into_iter().take(CUTOFF_SERIES_MAX) {
            self.cutoff_ages.get_or_create(&[("tenant", tenant.to_string())]).set(age);
        }
    }

    /// Sets the times at which `changes` remove lines.
    pub(crate) fn pending(&self, changes: &[PendingChange]) {
        self.pending_removals.clear();
        for change in changes {
            let labels = [("tenant", change.tenant.to_string()), ("change", change.id.clone())];
            self.pending_removals.get_or_create(&labels).set(change.removal_at.as_millis() / 1000);
        }
    }

    /// Resets what only the leader reports. Outdated numbers would keep alerts firing.
    pub(crate) fn stop_leading(&self) {
        self.losses(&[]);
        self.disk(DiskSpace::default());
        self.disk_limit_suspended.set(0);
        self.oldest_line_age.set(0);
        self.pending(&[]);
        self.cutoff_ages.clear();
    }

    /// Resets the backlog of a compactor without a share.
    pub(crate) fn stop_working(&self) {
        for gauge in [&self.unfolded_age, &self.unfolded_objects, &self.merge_backlog, &self.clock_doubt] {
            gauge.set(0);
        }
    }

    /// Sets the numbers of losses.
    pub(crate) fn losses(&self, losses: &[LossRecord]) {
        for state in LossState::ALL {
            let count = losses.iter().filter(|loss| loss.state == state && !loss.is_dismissed).count();
            self.losses.get_or_create(&[("state", state.name())]).set(count as i64);
        }
    }

    /// Adds the counts of a job. A lost job counts only as lost.
    pub(crate) fn count(&self, job: &FoldSummary) {
        self.lost.inc_by(job.lost);
        if job.is_committed() {
            self.folds.inc_by(job.folds);
            self.merges.inc_by(job.merges);
            self.expired_rows.inc_by(job.expired_rows);
            self.deleted_rows.inc_by(job.deleted_rows);
            self.objects.inc_by(job.objects);
            self.rows.inc_by(job.rows);
            self.adopted_rows.inc_by(job.adopted_rows);
            self.duplicates.inc_by(job.duplicates);
            self.sections.inc_by(job.sections);
            self.bytes_written.inc_by(job.written_bytes);
        }
    }
}

fn age_seconds(time: Timestamp, now: Timestamp) -> i64 {
    (now.as_millis() - time.as_millis()).max(0) / 1000
}
