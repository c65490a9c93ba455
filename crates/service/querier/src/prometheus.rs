//! Metrics of the querier, named for Loki's dashboards.

use std::sync::atomic::Ordering::Relaxed;

use prometheus_client::{
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};
use skald_server::MetricRegistry;
use skald_wire::pb;

use crate::cost::{LateReads, RowPath, TaskCost};

/// The querier's metrics.
#[derive(Debug)]
pub(crate) struct PrometheusMetrics {
    pub(crate) inflight: Gauge,
    pub(crate) tail_active: Gauge,
    pub(crate) tail_catch_ups: Counter,
    pub(crate) tail_skipped: Counter,
    pub(crate) redone: Counter,
    pub(crate) missed_columns: Counter,
    bytes: Counter,
    pages: Counter,
    bucket_requests: Counter,
    duplicates: Counter,
    ingester_rows: Counter,
    unfolded_rows: Family<[(&'static str, &'static str); 1], Counter>,
    staged_reads: Family<[(&'static str, &'static str); 1], Counter>,
    fetched_bytes: Family<[(&'static str, &'static str); 1], Counter>,
}

impl PrometheusMetrics {
    pub(crate) fn new(registry: &mut Registry, slots: u32) -> Self {
        let concurrency: Gauge =
            registry.metric("loki_querier_worker_concurrency", "Maximum number of concurrent tasks");
        concurrency.set(slots.into());
        let fetched_bytes = "Stored bytes read, by where they were found: a tier of the cache, or the bucket";
        Self {
            inflight: registry.metric("loki_querier_worker_inflight_queries", "In-flight tasks"),
            tail_active: registry.metric("loki_querier_tail_active", "Live tails"),
            tail_catch_ups: registry
                .metric("skald_querier_tail_catch_ups", "Searches for lines that live tails missed"),
            tail_skipped: registry
                .metric("skald_querier_tail_skipped_lines", "Lines that live tails reported as skipped"),
            redone: registry
                .metric("loki_querier_tasks_redone", "Tasks retried because an object or ingester was gone"),
            missed_columns: registry
                .metric("skald_querier_missed_columns", "Tasks repeated because a needed column was not fetched"),
            bytes: registry.metric("loki_logql_querystats_bytes_processed", "Bytes of rows evaluated"),
            pages: registry.metric("loki_logql_querystats_downloaded_chunk", "Pages read"),
            bucket_requests: registry.metric("skald_querier_bucket_requests", "Requests of tasks to the bucket"),
            duplicates: registry.metric("loki_logql_querystats_duplicates", "Copies of rows dropped"),
            ingester_rows: registry.metric("loki_logql_querystats_ingester_sent_lines", "Rows sent by ingesters"),
            unfolded_rows: registry.metric("skald_querier_unfolded_rows", "Rows read before their fold, by path"),
            staged_reads: registry.metric("skald_querier_staged_reads", "Reads that fetch in stages, by kind"),
            fetched_bytes: registry.metric("loki_querier_fetched_bytes", fetched_bytes),
        }
    }

    /// Adds a task's counts.
    pub(crate) fn observe(&self, cost: &TaskCost, stats: &pb::TaskStats) {
        self.bytes.inc_by(stats.bytes);
        self.pages.inc_by(stats.pages_read);
        self.bucket_requests.inc_by(stats.bucket_requests);
        self.duplicates.inc_by(stats.duplicates);
        self.ingester_rows.inc_by(stats.ingester_rows);
        for (path, rows) in [
            ("counted", &cost.unfolded_rows[RowPath::Counted as usize]),
            ("unmerged", &cost.unfolded_rows[RowPath::Unmerged as usize]),
            ("merged", &cost.unfolded_rows[RowPath::Merged as usize]),
            ("recent", &cost.ingester_rows),
        ] {
            self.unfolded_rows.get_or_create(&[("path", path)]).inc_by(rows.load(Relaxed));
        }
        let LateReads { indexes, scans, prefilters, deletes } = &cost.late_reads;
        for (kind, reads) in [("index", indexes), ("scan", scans), ("log", prefilters), ("delete", deletes)] {
            self.staged_reads.get_or_create(&[("kind", kind)]).inc_by(reads.load(Relaxed));
        }
        for (tier, bytes) in [
            ("memory", stats.fetched_memory_bytes),
            ("disk", stats.fetched_disk_bytes),
            ("redis", stats.fetched_redis_bytes),
            ("memcached", stats.fetched_memcached_bytes),
            ("bucket", stats.fetched_bucket_bytes),
        ] {
            self.fetched_bytes.get_or_create(&[("tier", tier)]).inc_by(bytes);
        }
    }
}
