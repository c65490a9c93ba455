//! The ruler's metrics, under the names that Loki's dashboards use.

use std::time::Duration;

use prometheus_client::{
    metrics::{
        counter::Counter,
        family::Family,
        gauge::Gauge,
        histogram::{Histogram, exponential_buckets},
    },
    registry::Registry,
};
use skald_model::TenantId;
use skald_server::{ExpiringFamily, MetricRegistry, Subjects};

use crate::rules::GroupKey;

/// Time for which an idle tenant keeps its receivers. It far exceeds the delay between retries.
const RECEIVERS_KEPT: Duration = Duration::from_hours(1);

type PerGroup<M> = Family<[(&'static str, String); 2], M>;
type PerUser<M> = ExpiringFamily<[(&'static str, String); 1], M>;
type Seconds = Gauge<f64, std::sync::atomic::AtomicU64>;

/// The ruler's metrics.
#[derive(Clone)]
pub(crate) struct Metrics {
    evaluations: PerGroup<Counter>,
    evaluation_failures: PerGroup<Counter>,
    iterations: PerGroup<Counter>,
    iterations_missed: PerGroup<Counter>,
    last_evaluation: PerGroup<Seconds>,
    last_duration: PerGroup<Seconds>,
    interval: PerGroup<Seconds>,
    rules: PerGroup<Gauge>,
    failing: PerGroup<Gauge>,
    rule_seconds: Histogram,
    /// Whether all of the tenant's rules could be read.
    pub(crate) reload_successful: Family<[(&'static str, String); 1], Gauge>,
    /// Failed loads of all rules. Unlike the gauge, it needs no known tenant.
    pub(crate) load_failures: Counter,
    /// Failed reads and writes of checkpoints.
    pub(crate) checkpoint_failures: Counter,
    /// Alerts accepted by an Alertmanager.
    pub(crate) sent: PerUser<Counter>,
    /// Alerts that were not delivered to an Alertmanager.
    pub(crate) dropped: PerUser<Counter>,
    /// Failed requests to Alertmanagers.
    pub(crate) errors: PerUser<Counter>,
    /// Alerts waiting to be sent.
    pub(crate) queued: PerUser<Gauge>,
    /// Number of Alertmanagers.
    pub(crate) alertmanagers: PerUser<Gauge>,
    /// Samples queued on disk.
    pub(crate) samples_appended: PerUser<Counter>,
    /// Samples accepted by receivers.
    pub(crate) samples_sent: PerUser<Counter>,
    /// Samples rejected permanently or dropped from a full queue.
    pub(crate) samples_failed: PerUser<Counter>,
    /// Retried requests to receivers.
    pub(crate) samples_retried: PerUser<Counter>,
    /// Size of the queues on disk, in bytes.
    pub(crate) disk_size: PerUser<Gauge>,
    /// The tenants of the series about receivers.
    pub(crate) tenants: Subjects,
}

/// Loki's label for per-tenant metrics.
pub(crate) fn user(tenant: &TenantId) -> [(&'static str, String); 1] {
    [("user", tenant.to_string())]
}

impl Metrics {
    pub(crate) fn new(registry: &mut Registry) -> Self {
        // 1 ms to about a minute.
        let rule_seconds = Histogram::new(exponential_buckets(0.001, 4.0, 9));
        let tenants = Subjects::default();
        Self {
            evaluations: registry.metric("loki_prometheus_rule_evaluations", "Rules evaluated"),
            evaluation_failures: registry
                .metric("loki_prometheus_rule_evaluation_failures", "Rules whose evaluation failed"),
            iterations: registry.metric("loki_prometheus_rule_group_iterations", "Evaluations of a group"),
            iterations_missed: registry.metric(
                "loki_prometheus_rule_group_iterations_missed",
                "Missed evaluations that were not caught up on",
            ),
            last_evaluation: registry.metric(
                "loki_prometheus_rule_group_last_evaluation_timestamp_seconds",
                "The instant a group was last evaluated for",
            ),
            last_duration: registry
                .metric("loki_prometheus_rule_group_last_duration_seconds", "How long a group's last evaluation took"),
            interval: registry.metric("loki_prometheus_rule_group_interval_seconds", "How often a group is evaluated"),
            rules: registry.metric("loki_prometheus_rule_group_rules", "Rules in a group"),
            failing: registry.metric("skald_ruler_failing_rules", "Rules in a group whose last evaluation failed"),
            rule_seconds: registry.add(
                "loki_prometheus_rule_evaluation_duration_seconds",
                "Duration of rule evaluations",
                rule_seconds,
            ),
            reload_successful: registry
                .metric("loki_ruler_config_last_reload_successful", "Whether the tenant's rules could all be read"),
            load_failures: registry
                .metric("skald_ruler_load_failures", "Attempts to load the rules that failed as a whole"),
            checkpoint_failures: registry
                .metric("skald_ruler_checkpoint_failures", "Checkpoints of rules that could not be read or written"),
            sent: registry.add(
                "loki_prometheus_notifications_sent",
                "Alerts that an Alertmanager accepted",
                tenants.family(),
            ),
            dropped: registry.add(
                "loki_prometheus_notifications_dropped",
                "Alerts that an Alertmanager did not get",
                tenants.family(),
            ),
            errors: registry.add(
                "loki_prometheus_notifications_errors",
                "Requests to Alertmanagers that failed",
                tenants.family(),
            ),
            queued: registry.add(
                "loki_prometheus_notifications_queue_length",
                "Alerts that wait to be sent",
                tenants.family(),
            ),
            alertmanagers: registry.add(
                "loki_prometheus_notifications_alertmanagers_discovered",
                "Configured or discovered Alertmanagers",
                tenants.family(),
            ),
            samples_appended: registry.add(
                "loki_ruler_wal_samples_appended",
                "Recorded samples written to disk",
                tenants.family(),
            ),
            samples_sent: registry.add(
                "loki_ruler_wal_prometheus_remote_storage_samples",
                "Recorded samples that receivers accepted",
                tenants.family(),
            ),
            samples_failed: registry.add(
                "loki_ruler_wal_prometheus_remote_storage_samples_failed",
                "Recorded samples that are lost",
                tenants.family(),
            ),
            samples_retried: registry.add(
                "loki_ruler_wal_prometheus_remote_storage_samples_retried",
                "Retried remote write requests",
                tenants.family(),
            ),
            disk_size: registry.add("loki_ruler_wal_disk_size", "Bytes of recorded samples on disk", tenants.family()),
            tenants,
        }
    }

    /// Creates the metrics of one group.
    pub(crate) fn group(&self, key: &GroupKey, rules: usize, interval_ns: i64) -> GroupMetrics {
        let labels = [("rule_group", key.label()), ("user", key.tenant.to_string())];
        self.rules.get_or_create(&labels).set(rules as i64);
        self.failing.get_or_create(&labels).set(0);
        self.interval.get_or_create(&labels).set(interval_ns as f64 / 1e9);
        GroupMetrics {
            evaluations: self.evaluations.get_or_create_owned(&labels),
            evaluation_failures: self.evaluation_failures.get_or_create_owned(&labels),
            iterations: self.iterations.get_or_create_owned(&labels),
            failing: self.failing.get_or_create_owned(&labels),
            missed: self.iterations_missed.get_or_create_owned(&labels),
            last_evaluation: self.last_evaluation.get_or_create_owned(&labels),
            last_duration: self.last_duration.get_or_create_owned(&labels),
            rule_seconds: self.rule_seconds.clone(),
        }
    }

    /// Whether `tenant` has had no group here and has sent nothing for so long that its receivers can be closed.
    pub(crate) fn is_idle(&self, tenant: &TenantId) -> bool {
        !self.tenants.is_used_within(tenant.as_str(), RECEIVERS_KEPT)
    }

    /// Removes the metrics of a group that this ruler no longer evaluates.
    pub(crate) fn forget(&self, key: &GroupKey) {
        let labels = [("rule_group", key.label()), ("user", key.tenant.to_string())];
        self.evaluations.remove(&labels);
        self.evaluation_failures.remove(&labels);
        self.iterations.remove(&labels);
        self.iterations_missed.remove(&labels);
        self.last_evaluation.remove(&labels);
        self.last_duration.remove(&labels);
        self.interval.remove(&labels);
        self.failing.remove(&labels);
        self.rules.remove(&labels);
    }
}

/// Metrics of one group.
pub(crate) struct GroupMetrics {
    evaluations: Counter,
    evaluation_failures: Counter,
    pub(crate) iterations: Counter,
    pub(crate) failing: Gauge,
    pub(crate) missed: Counter,
    last_evaluation: Seconds,
    last_duration: Seconds,
    rule_seconds: Histogram,
}

impl GroupMetrics {
    /// Records the group's last evaluation time (ns).
    pub(crate) fn evaluated(&self, time: i64, duration: Duration) {
        self.last_evaluation.set(time as f64 / 1e9);
        self.last_duration.set(duration.as_secs_f64());
    }

    /// Counts an evaluation of one rule.
    pub(crate) fn rule(&self, duration: Duration, ok: bool) {
        self.evaluations.inc();
        if !ok {
            self.evaluation_failures.inc();
        }
        self.rule_seconds.observe(duration.as_secs_f64());
    }
}
