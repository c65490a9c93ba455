//! Metrics of the frontend, named for Loki's dashboards.

use std::sync::atomic::{AtomicU64, Ordering};

use prometheus_client::{
    metrics::{counter::Counter, gauge::Gauge, histogram::Histogram},
    registry::Registry,
};
use skald_model::TenantId;
use skald_server::{ExpiringFamily, MetricRegistry, Subjects};

/// Per-tenant counter, with the label name that Loki uses here.
type PerUser = ExpiringFamily<[(&'static str, String); 1], Counter>;

/// The frontend's metrics.
#[derive(Debug)]
pub(crate) struct Metrics {
    pub(crate) retries: Counter,
    pub(crate) ejected_schedulers: Gauge,
    pub(crate) partitions: Counter,
    pub(crate) shards: Counter,
    pub(crate) cache_hits: Counter,
    pub(crate) cache_misses: Counter,
    pub(crate) cancelled: Counter,
    pub(crate) queue_seconds: Histogram,
    blocked: PerUser,
    queries: PerUser,
    bytes_read: PerUser,
}

impl Metrics {
    pub(crate) fn new(registry: &mut Registry) -> Self {
        let shards = "Ranges of streams that large metric queries were divided into";
        let queue_seconds = Histogram::new([0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10.0, 60.0]);
        let tenants = Subjects::default();
        Self {
            retries: registry.metric("loki_query_frontend_retries", "Tasks retried after a failure"),
            ejected_schedulers: registry.metric(
                "skald_query_frontend_ejected_schedulers",
                "Schedulers that are avoided until they pass probes",
            ),
            partitions: registry.metric("loki_query_frontend_partitions", "Subqueries from splitting queries by time"),
            shards: registry.metric("loki_query_frontend_shards", shards),
            cache_hits: registry
                .metric("loki_query_frontend_result_cache_hits", "Subqueries answered from the results cache alone"),
            cache_misses: registry
                .metric("loki_query_frontend_result_cache_misses", "Subqueries that were computed, wholly or partly"),
            cancelled: registry.metric("loki_query_frontend_cancelled_requests", "Requests that the client cancelled"),
            queue_seconds: registry.add(
                "loki_query_frontend_queue_duration_seconds",
                "How long a query's tasks waited, in sum",
                queue_seconds,
            ),
            blocked: registry.add(
                "loki_blocked_queries",
                "Queries that a rule of blocked_queries refused",
                tenants.family(),
            ),
            queries: registry.add(
                "loki_query_frontend_queries",
                "Queries that were answered or refused",
                tenants.family(),
            ),
            bytes_read: registry.add(
                "skald_query_frontend_bytes_read",
                "Bytes of lines that queries have read",
                tenants.family(),
            ),
        }
    }

    pub(crate) fn blocked(&self, tenant: &TenantId) {
        self.blocked.get_or_create(&[("user", tenant.to_string())]).inc();
    }

    /// Counts a finished query, successful or not.
    pub(crate) fn ended(&self, tenant: &TenantId, bytes_read: &AtomicU64) {
        let user = [("user", tenant.to_string())];
        self.queries.get_or_create(&user).inc();
        self.bytes_read.get_or_create(&user).inc_by(bytes_read.load(Ordering::Relaxed));
    }
}
