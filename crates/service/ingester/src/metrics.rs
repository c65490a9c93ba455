//! The ingester's Prometheus metrics. They have Loki's names where they have the same meaning.

use std::sync::Arc;

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, gauge::Gauge},
    registry::Registry,
};
use skald_server::{ExpiringFamily, MetricRegistry, SubjectLabels, Subjects};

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
    pub(crate) flushed_again: Counter,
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
        Arc::new(Self {
            rows: registry.metric("skald_ingester_rows_received", "Rows stored, copies included"),
            bytes: registry.metric("skald_ingester_bytes_received", "Encoded bytes of rows stored"),
            repeated_pushes: registry.metric("skald_ingester_repeated_pushes", "Pushes that were stored already"),
            frames_handed_over: registry.metric("skald_ingester_frames_handed_over", "Frames that their owner lacked"),
            frames_taken_over: registry
                .metric("skald_ingester_frames_taken_over", "Frames flushed in place of their owner"),
            flushes: registry.metric("skald_ingester_flushes", "Memtables committed to the bucket"),
            flush_failures: registry.metric("skald_ingester_flush_failures", "Failed attempts to upload a memtable"),
            flushes_from_memory: registry.metric(
                "skald_ingester_flushes_from_memory",
                "Memtables encoded in memory because a file could not be written",
            ),
            flushed_bytes: registry.metric("skald_ingester_flushed_bytes", "Bytes of committed objects"),
            flushed_rows: registry.metric("skald_ingester_flushed_rows", "Rows in committed objects"),
            memory_sections: registry.metric("skald_ingester_memory_sections", "Sections encoded before their flush"),
            memory_sections_skipped: registry.metric(
                "skald_ingester_memory_sections_skipped",
                "Times that there was no memory for a memory section",
            ),
            memory_section_input: registry
                .metric("skald_ingester_memory_section_encoded_bytes", "Bytes of rows encoded as memory sections"),
            tail_dropped: registry.metric("skald_ingester_tail_dropped_rows", "Rows that tails must catch up on"),
            replayed_records: registry.metric("skald_ingester_wal_replayed_records", "WAL records replayed at startup"),
            new_logs: registry.metric("skald_ingester_new_logs", "Logs begun because the last could not go on"),
            flushed_again: registry.metric("skald_ingester_objects_flushed_again", "Objects that the store had lost"),
            corruptions: registry.metric("loki_ingester_wal_corruptions", "Corrupt records in the write-ahead log"),
            streams: registry.add("loki_ingester_memory_streams", "Active streams", tenants.family()),
            streams_created: registry.add(
                "loki_ingester_streams_created",
                "Streams that became active",
                tenants.family(),
            ),
            streams_removed: registry.add(
                "loki_ingester_streams_removed",
                "Streams that stopped being active",
                tenants.family(),
            ),
            kept_bytes: registry
                .metric("skald_ingester_wal_kept_bytes", "Size of the files that are kept after their flush"),
            replay_active: registry.metric("loki_ingester_wal_replay_active", "1 during replay"),
            replay_millis: registry.metric("skald_ingester_wal_replay_milliseconds", "Duration of the last WAL replay"),
            disk_usage_percent: registry.metric("loki_ingester_wal_disk_usage_percent", "Usage of the WAL's disk"),
        })
    }
}
