//! The distributor's metrics. They have Loki's names and labels where they have the same meaning.

use std::{sync::atomic::AtomicU64, time::Duration};

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};
use skald_config::LimitsHandle;
use skald_model::TenantId;
use skald_server::{ExpiringFamily, MetricRegistry, SubjectLabels, Subjects};
use skald_wire::RpcError;

use super::limit_metrics;
use crate::{admission::Admitted, rules::Effect};

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct TenantLabels {
    tenant: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct DiscardedLabels {
    reason: String,
    tenant: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RuleLabels {
    rule: String,
    tenant: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct IngesterLabels {
    ingester: String,
}

impl SubjectLabels for TenantLabels {
    fn subject(&self) -> &str {
        &self.tenant
    }
}

impl SubjectLabels for DiscardedLabels {
    fn subject(&self) -> &str {
        &self.tenant
    }
}

impl SubjectLabels for RuleLabels {
    fn subject(&self) -> &str {
        &self.tenant
    }
}

impl SubjectLabels for IngesterLabels {
    fn subject(&self) -> &str {
        &self.ingester
    }
}

/// Counters of one distributor.
#[derive(Debug)]
pub(crate) struct Metrics {
    bytes: ExpiringFamily<TenantLabels, Counter>,
    metadata_bytes: ExpiringFamily<TenantLabels, Counter>,
    lines: ExpiringFamily<TenantLabels, Counter>,
    discarded_samples: ExpiringFamily<DiscardedLabels, Counter>,
    discarded_bytes: ExpiringFamily<DiscardedLabels, Counter>,
    denied_pushes: Family<[(&'static str, &'static str); 1], Counter>,
    rule_dropped_lines: ExpiringFamily<RuleLabels, Counter>,
    rule_dropped_bytes: ExpiringFamily<RuleLabels, Counter>,
    rule_changed_lines: ExpiringFamily<RuleLabels, Counter>,
    truncated_lines: ExpiringFamily<TenantLabels, Counter>,
    undated_records: ExpiringFamily<TenantLabels, Counter>,
    demoted_lines: ExpiringFamily<TenantLabels, Counter>,
    backlog_bytes: ExpiringFamily<TenantLabels, Counter>,
    backlog_wait: ExpiringFamily<TenantLabels, Counter<f64, AtomicU64>>,
    backlog_deferrals: ExpiringFamily<TenantLabels, Counter>,
    /// Pushes of backlog that wait for their turn.
    pub(crate) backlog_waiting: Gauge,
    /// Frames, each counted once for all its replicas.
    pub(crate) frames: Counter,
    /// Calls that `distributor.send_quorum_only` could not save.
    pub(crate) spare_calls: Counter,
    appends: ExpiringFamily<IngesterLabels, Counter>,
    append_failures: ExpiringFamily<IngesterLabels, Counter>,
    append_timeouts: ExpiringFamily<IngesterLabels, Counter>,
    /// Pushes in flight.
    pub(crate) inflight: Gauge,
}

impl Metrics {
    pub(crate) fn register(registry: &mut Registry, limits: &LimitsHandle, replication_factor: usize) -> Self {
        let metadata_bytes = "loki_distributor_structured_metadata_bytes_received";
        let replicas: Gauge = registry.metric("loki_distributor_replication_factor", "Replicas of each stream");
        replicas.set(replication_factor as i64);
        let (tenants, ingesters) = (Subjects::default(), Subjects::default());
        limit_metrics::register(registry, limits, &tenants);
        Self {
            bytes: registry.add(
                "loki_distributor_bytes_received",
                "Bytes of accepted lines and metadata",
                tenants.family(),
            ),
            metadata_bytes: registry.add(metadata_bytes, "Bytes of accepted structured metadata", tenants.family()),
            lines: registry.add("loki_distributor_lines_received", "Accepted lines", tenants.family()),
            discarded_samples: registry.add("loki_discarded_samples", "Lines that were refused", tenants.family()),
            discarded_bytes: registry.add("loki_discarded_bytes", "Bytes of lines that were refused", tenants.family()),
            denied_pushes: registry.metric(
                "skald_distributor_denied_pushes",
                "Pushes that were refused for their origin, credentials or tenant",
            ),
            rule_dropped_lines: registry.add(
                "skald_distributor_rule_dropped_lines",
                "Lines that a rule dropped",
                tenants.family(),
            ),
            rule_dropped_bytes: registry.add(
                "skald_distributor_rule_dropped_bytes",
                "Bytes of lines that a rule dropped",
                tenants.family(),
            ),
            rule_changed_lines: registry.add(
                "skald_distributor_rule_changed_lines",
                "Lines that a rule changed",
                tenants.family(),
            ),
            truncated_lines: registry.add(
                "skald_distributor_truncated_lines",
                "Lines truncated to fit the limits",
                tenants.family(),
            ),
            undated_records: registry.add(
                "skald_distributor_undated_records",
                "Records in which no usable time was found",
                tenants.family(),
            ),
            demoted_lines: registry.add(
                "skald_distributor_demoted_lines",
                "Accepted lines with a demoted label",
                tenants.family(),
            ),
            backlog_bytes: registry.add(
                "skald_distributor_backlog_bytes",
                "Bytes of backlog sent to ingesters",
                tenants.family(),
            ),
            backlog_wait: registry.add(
                "skald_distributor_backlog_wait_seconds",
                "Time that pushes of backlog waited",
                tenants.family(),
            ),
            backlog_deferrals: registry.add(
                "skald_distributor_backlog_deferred_pushes",
                "Pushes of backlog that must be retried",
                tenants.family(),
            ),
            backlog_waiting: registry
                .metric("skald_distributor_backlog_waiting_pushes", "Pushes of backlog that are waiting"),
            frames: registry.metric("skald_distributor_frames", "Frames that were compressed for ingesters"),
            spare_calls: registry.metric(
                "skald_distributor_spare_calls",
                "Calls to replicas beyond the quorum that distributor.send_quorum_only could not save",
            ),
            appends: registry.add("loki_distributor_ingester_appends", "Calls to ingesters", ingesters.family()),
            append_failures: registry.add(
                "loki_distributor_ingester_append_failures",
                "Calls to ingesters that failed",
                ingesters.family(),
            ),
            append_timeouts: registry.add(
                "loki_distributor_ingester_append_timeouts",
                "Calls to ingesters that got no answer in time",
                ingesters.family(),
            ),
            inflight: registry.metric("skald_distributor_inflight_pushes", "In-flight pushes"),
        }
    }

    /// Counts the accepted part of a push.
    pub(crate) fn admitted(&self, tenant: &TenantId, admitted: &Admitted) {
        let labels = TenantLabels { tenant: tenant.to_string() };
        self.bytes.get_or_create(&labels).inc_by(admitted.received_bytes);
        self.metadata_bytes.get_or_create(&labels).inc_by(admitted.metadata_bytes);
        self.lines.get_or_create(&labels).inc_by(admitted.lines);
        if admitted.demoted_lines > 0 {
            self.demoted_lines.get_or_create(&labels).inc_by(admitted.demoted_lines);
        }
    }

    /// Counts lines whose text or metadata was cut.
    pub(crate) fn truncated(&self, tenant: &TenantId, lines: u64) {
        if lines > 0 {
            self.truncated_lines.get_or_create(&TenantLabels { tenant: tenant.to_string() }).inc_by(lines);
        }
    }

    /// Counts records in which no time was found.
    pub(crate) fn undated(&self, tenant: &TenantId, records: u64) {
        self.undated_records.get_or_create(&TenantLabels { tenant: tenant.to_string() }).inc_by(records);
    }

    /// Counts the effect of an ingestion rule on a push.
    pub(crate) fn rule(&self, tenant: &TenantId, rule: &str, effect: &Effect) {
        let labels = || RuleLabels { rule: rule.to_owned(), tenant: tenant.to_string() };
        if effect.dropped_lines > 0 {
            let labels = labels();
            self.rule_dropped_lines.get_or_create(&labels).inc_by(effect.dropped_lines);
            self.rule_dropped_bytes.get_or_create(&labels).inc_by(effect.dropped_bytes);
        }
        if effect.changed_lines > 0 {
            self.rule_changed_lines.get_or_create(&labels()).inc_by(effect.changed_lines);
        }
    }

    /// Counts backlog that is sent after waiting for `wait`.
    pub(crate) fn backlog_sent(&self, tenant: &TenantId, bytes: u64, wait: Duration) {
        let labels = TenantLabels { tenant: tenant.to_string() };
        self.backlog_bytes.get_or_create(&labels).inc_by(bytes);
        self.backlog_wait.get_or_create(&labels).inc_by(wait.as_secs_f64());
    }

    /// Counts a push of backlog that could not wait for its turn.
    pub(crate) fn backlog_deferred(&self, tenant: &TenantId) {
        self.backlog_deferrals.get_or_create(&TenantLabels { tenant: tenant.to_string() }).inc();
    }

    /// Counts lines rejected for `reason`.
    pub(crate) fn discarded(&self, tenant: &TenantId, reason: &str, entries: u64, bytes: u64) {
        let labels = DiscardedLabels { reason: reason.to_owned(), tenant: tenant.to_string() };
        self.discarded_samples.get_or_create(&labels).inc_by(entries);
        self.discarded_bytes.get_or_create(&labels).inc_by(bytes);
    }

    /// Counts a push that has no tenant to trust.
    pub(crate) fn denied(&self, reason: &'static str) {
        self.denied_pushes.get_or_create(&[("reason", reason)]).inc();
    }

    /// Counts a request to the ingester at `addr`.
    pub(crate) fn append(&self, addr: &str, error: Option<&RpcError>) {
        let labels = IngesterLabels { ingester: addr.to_owned() };
        self.appends.get_or_create(&labels).inc();
        if let Some(error) = error {
            self.append_failures.get_or_create(&labels).inc();
            if matches!(error, RpcError::Deadline(_)) {
                self.append_timeouts.get_or_create(&labels).inc();
            }
        }
    }
}
