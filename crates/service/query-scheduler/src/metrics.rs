//! Metrics of the scheduler, named for Loki's dashboards.

use prometheus_client::{
    metrics::{
        counter::Counter,
        family::Family,
        gauge::Gauge,
        histogram::{Histogram, exponential_buckets},
    },
    registry::Registry,
};
use skald_server::{ExpiringFamily, MetricRegistry};

use crate::inflight::InflightGauge;

type PerUser<M> = Family<[(&'static str, String); 1], M>;

/// The scheduler's metrics.
#[derive(Debug)]
pub(crate) struct Metrics {
    pub(crate) queue_length: PerUser<Gauge>,
    pub(crate) discarded: ExpiringFamily<[(&'static str, String); 1], Counter>,
    pub(crate) inflight: InflightGauge,
    pub(crate) queue_seconds: Histogram,
    pub(crate) queriers: Gauge,
    pub(crate) ejected: Gauge,
    pub(crate) requeued: Counter,
}

impl Metrics {
    pub(crate) fn new(registry: &mut Registry) -> Self {
        let ejected = registry
            .metric("skald_query_scheduler_ejected_queriers", "Queriers that are avoided until they pass probes");
        let registry = registry.sub_registry_with_prefix("loki_query_scheduler");
        // 1 ms to about a minute.
        let queue_seconds = Histogram::new(exponential_buckets(0.001, 4.0, 9));
        Self {
            ejected,
            queue_length: registry.metric("queue_length", "Tasks waiting"),
            discarded: registry.metric("discarded_requests", "Queries rejected because they still waited after half their timeout, and tasks rejected by a full queue"),
            inflight: registry.metric(
                "inflight_requests",
                "Tasks waiting or at a querier. A second series has the 0.75 quantile of the last minute",
            ),
            queue_seconds: registry.add("queue_duration_seconds", "How long tasks waited for a querier", queue_seconds),
            queriers: registry.metric("connected_querier_clients", "Queriers connected"),
            requeued: registry.metric("requeued_requests", "Tasks given to another querier"),
        }
    }
}

/// Returns Loki's label for per-tenant metrics.
pub(crate) fn user(tenant: &str) -> [(&'static str, String); 1] {
    [("user", tenant.to_owned())]
}
