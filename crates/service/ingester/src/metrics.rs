//! The ingester's Prometheus metrics. They have Loki's names where they have the same meaning.

use std::sync::Arc;

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, gauge::Gauge},
    registry::Registry,
};
use skald_server::{ExpiringFamily, SubjectLabels, Subjects};

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct TenantLabel {
    tenant: String,
}

impl From<&str> for TenantLabel {
    fn from(tenant: &str) -> Self {
        Self { tenant: tenant.to_owned() }
    }
}

impl SubjectLabels for TenantLabel {
    fn subject(&self) -> &str {
        &self.tenant
    }
}

/// Metrics that are updated as events happen.
#[derive(Default)]
pub(crate) struct Metrics {
    pub(crate) rows: Counter,
    pub(crate) bytes: Counter,
    pub(crate) repeated_pushes: Counter,
    pub(crate) frames_handed_over: Counter,
    pub(crate) frames_taken_over: Counter,
    pub(crate) streams: ExpiringFamily<TenantLabel, Gauge>,
    pub(crate) streams_created: ExpiringFamily<TenantLabel, Counter>,
    pub(crate) streams_removed: ExpiringFamily<TenantLabel, Counter>,
    pub(crate) flushes: Counter,
    pub(crate) flush_failures: Counter,
    pub(crate) flushes_from_memory: Counter,
    pub(crate) flushed_bytes: Counter,
    pub(crate) flushed_rows: Counter,
    pub(crate) memory_sections: Counter,
    pub(crate) memory_sections_skipped: Counter,
    pub(crate) memory_section_input: Counter,
    pub(crate) tail_dropped: Counter,
    pub(crate) new_logs: Counter,
    pub(crate) corruptions: Counter,
    pub(crate) replay_active: Gauge,
    pub(crate) kept_bytes: Gauge,
    pub(crate) replay_millis: Gauge,
    pub(crate) replayed_records: Counter,
    pub(crate) disk_usage_percent: Gauge,
}

impl Metrics {
    pub(crate) fn register(registry: &mut Registry) -> Arc<Self> {
        let tenants = Subjects::default();
        let metrics = Arc::new(Self {
            streams: tenants.family(),
            streams_created: tenants.family(),
            streams_removed: tenants.family(),
            ..Self::default()
        });
        let mut counter = |name: &str, help: &str, counter: &Counter| registry.register(name, help, counter.clone());
        counter("skald_ingester_rows_received", "Rows stored, copies included", &metrics.rows);
        counter("skald_ingester_bytes_received", "Encoded bytes of rows stored", &metrics.bytes);
        counter("skald_ingester_repeated_pushes", "Pushes that were stored already", &metrics.repeated_pushes);
        counter("skald_ingester_frames_handed_over", "Frames that their owner lacked", &metrics.frames_handed_over);
        counter(
            "skald_ingester_frames_taken_over",
            "Frames flushed in place of their owner",
            &metrics.frames_taken_over,
        );
        counter("skald_ingester_flushes", "Memtables committed to the bucket", &metrics.flushes);
        counter("skald_ingester_flush_failures", "Failed attempts to upload a memtable", &metrics.flush_failures);
        counter(
            "skald_ingester_flushes_from_memory",
            "Memtables encoded in memory because the disk took no file",
            &metrics.flushes_from_memory,
        );
        counter("skald_ingester_flushed_bytes", "Bytes of committed objects", &metrics.flushed_bytes);
        counter("skald_ingester_flushed_rows", "Rows in committed objects", &metrics.flushed_rows);
        counter("skald_ingester_memory_sections", "Sections encoded before their flush", &metrics.memory_sections);
        counter(
            "skald_ingester_memory_sections_skipped",
            "Times that there was no memory for a memory section",
            &metrics.memory_sections_skipped,
        );
        counter(
            "skald_ingester_memory_section_encoded_bytes",
            "Bytes of rows encoded as memory sections",
            &metrics.memory_section_input,
        );
        counter("skald_ingester_tail_dropped_rows", "Rows that tails must catch up on", &metrics.tail_dropped);
        counter("skald_ingester_wal_replayed_records", "Records found at the start", &metrics.replayed_records);
        counter("skald_ingester_new_logs", "Logs begun because the last could not go on", &metrics.new_logs);
        counter("loki_ingester_wal_corruptions", "Damaged places in the write-ahead log", &metrics.corruptions);
        registry.register("loki_ingester_memory_streams", "Active streams", metrics.streams.clone());
        registry.register(
            "loki_ingester_streams_created",
            "Streams that became active",
            metrics.streams_created.clone(),
        );
        registry.register(
            "loki_ingester_streams_removed",
            "Streams that stopped being active",
            metrics.streams_removed.clone(),
        );
        registry.register(
            "skald_ingester_wal_kept_bytes",
            "Size of the files with standby frames",
            metrics.kept_bytes.clone(),
        );
        registry.register("loki_ingester_wal_replay_active", "1 during replay", metrics.replay_active.clone());
        registry.register(
            "skald_ingester_wal_replay_milliseconds",
            "Length of the last replay",
            metrics.replay_millis.clone(),
        );
        registry.register(
            "loki_ingester_wal_disk_usage_percent",
            "How full the disk is",
            metrics.disk_usage_percent.clone(),
        );
        metrics
    }
}
