//! The metric registry of a process, and the metrics that every process has.
//!
//! Names are spelled out in full at registration (`loki_distributor_lines_received`), so that a search finds them.
//! A metric with the same meaning as one of Loki's has Loki's name, so that dashboards and alerts work.
//! `prometheus-client` appends `_total` to counters.

mod expiring;
mod process;
mod scrape;
mod tenant_series;

use std::{fmt, sync::Arc};

use parking_lot::Mutex;
use prometheus_client::{
    encoding::{EncodeLabelSet, text},
    metrics::{family::Family, gauge::Gauge, histogram::Histogram},
    registry::{Metric, Registry},
};

pub use expiring::{Expiring, ExpiringFamily, SubjectLabels, Subjects};
pub(crate) use process::open_files_max;
use scrape::FnCollector;
pub use scrape::Scrape;
use tenant_series::TenantSeries;

/// The content type of [`Metrics::encode`].
pub const METRICS_CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// Histogram buckets for request durations, in seconds. They are Loki's, as its recording rules expect.
const DURATION_BUCKETS: [f64; 14] = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 25.0, 50.0, 100.0];

/// The registry of a process. Clones share it.
#[derive(Clone)]
pub struct Metrics {
    registry: Arc<Mutex<Registry>>,
    /// Registries of services that could not be filled under the lock.
    included: Arc<Mutex<Vec<Registry>>>,
    own: OwnMetrics,
    tenant_series: Option<Arc<Mutex<TenantSeries>>>,
}

/// The metrics that this crate records.
#[derive(Clone)]
pub(crate) struct OwnMetrics {
    pub(crate) requests: Family<RequestLabels, Histogram, fn() -> Histogram>,
    pub(crate) inflight: Family<RouteLabels, Gauge>,
    pub(crate) reload_successful: Gauge,
}

/// Labels of `loki_request_duration_seconds`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct RequestLabels {
    pub(crate) method: String,
    pub(crate) route: String,
    pub(crate) status_code: String,
    pub(crate) ws: &'static str,
}

/// Labels of `loki_inflight_requests`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct RouteLabels {
    pub(crate) method: String,
    pub(crate) route: String,
}

impl Metrics {
    /// Limits the encoded series that name a tenant. 0 means no limit.
    pub fn with_tenant_series_max(self, series_max: usize) -> Self {
        Self { tenant_series: (series_max > 0).then(|| Arc::new(Mutex::new(TenantSeries::new(series_max)))), ..self }
    }

    /// Lets a service register its metrics while it starts.
    pub fn register<T>(&self, register: impl FnOnce(&mut Registry) -> T) -> T {
        register(&mut self.registry.lock())
    }

    /// Adds a registry that a service filled during an asynchronous start.
    pub fn include(&self, registry: Registry) {
        self.included.lock().push(registry);
    }

    /// Encodes all metrics as OpenMetrics text. Reads files below `/proc`.
    pub fn encode(&self) -> String {
        let mut out = String::new();
        let infallible = "writing to a string does not fail";
        text::encode_registry(&mut out, &self.registry.lock()).expect(infallible);
        for registry in self.included.lock().iter() {
            text::encode_registry(&mut out, registry).expect(infallible);
        }
        text::encode_eof(&mut out).expect(infallible);
        match &self.tenant_series {
            Some(series) => series.lock().limit(out),
            None => out,
        }
    }

    pub(crate) fn own(&self) -> &OwnMetrics {
        &self.own
    }
}

impl Default for Metrics {
    /// Creates a registry with the metrics that every process has.
    fn default() -> Self {
        let mut registry = Registry::default();
        let requests = Family::new_with_constructor(duration_histogram as fn() -> Histogram);
        let reloaded = "Whether the overrides file was valid when last read";
        let own = OwnMetrics {
            requests: registry.add("loki_request_duration_seconds", "Latency of requests", requests),
            inflight: registry.metric("loki_inflight_requests", "In-flight requests"),
            reload_successful: registry.metric("loki_runtime_config_last_reload_successful", reloaded),
        };
        // No reload has failed yet.
        own.reload_successful.set(1);
        let build_info: Family<[(&str, &str); 1], Gauge> =
            registry.metric("loki_build_info", "Always 1; the label says what runs");
        build_info.get_or_create(&[("version", env!("CARGO_PKG_VERSION"))]).set(1);
        registry.on_scrape(process::collect);
        Self { registry: Arc::new(Mutex::new(registry)), included: Arc::default(), own, tenant_series: None }
    }
}

/// Creates and registers a metric in one step, so that a struct of metrics mentions each one only once:
/// `lines: registry.metric("loki_distributor_lines_received", "Accepted lines")`.
pub trait MetricRegistry {
    /// Registers and returns `metric`. For metrics whose constructor takes arguments, such as histograms.
    fn add<M: Metric + Clone>(&mut self, name: &str, help: &str, metric: M) -> M;

    /// Creates and registers a metric.
    fn metric<M: Metric + Clone + Default>(&mut self, name: &str, help: &str) -> M {
        self.add(name, help, M::default())
    }

    /// Has `collect` write metrics at each scrape.
    fn on_scrape(&mut self, collect: impl Fn(&mut Scrape<'_>) -> fmt::Result + Send + Sync + 'static);
}

impl MetricRegistry for Registry {
    fn add<M: Metric + Clone>(&mut self, name: &str, help: &str, metric: M) -> M {
        self.register(name, help, metric.clone());
        metric
    }

    fn on_scrape(&mut self, collect: impl Fn(&mut Scrape<'_>) -> fmt::Result + Send + Sync + 'static) {
        self.register_collector(Box::new(FnCollector(collect)));
    }
}

/// A histogram of seconds with the buckets of `loki_request_duration_seconds`.
pub fn duration_histogram() -> Histogram {
    Histogram::new(DURATION_BUCKETS)
}

#[cfg(test)]
mod tests {
    use prometheus_client::metrics::counter::Counter;

    use super::*;

    #[test]
    fn names_are_lokis() {
        let metrics = Metrics::default();
        let lines: Counter = metrics.register(|registry| registry.metric("loki_distributor_lines_received", "Lines"));
        lines.inc_by(3);
        let labels = RequestLabels {
            method: "POST".to_owned(),
            route: "loki_api_v1_push".to_owned(),
            status_code: "204".to_owned(),
            ws: "false",
        };
        metrics.own().requests.get_or_create(&labels).observe(0.2);
        let text = metrics.encode();
        for expect in [
            "loki_distributor_lines_received_total 3",
            "loki_panic_total ",
            "loki_runtime_config_last_reload_successful 1",
            "loki_build_info{version=",
            "loki_request_duration_seconds_bucket{le=\"0.25\",method=\"POST\",route=\"loki_api_v1_push\",status_code=\"204\",ws=\"false\"} 1",
            "process_resident_memory_bytes ",
            "process_cpu_seconds_total ",
            "process_open_fds ",
        ] {
            assert!(text.contains(expect), "{expect} in\n{text}");
        }
    }
}
