//! Bodies that show a tenant its limits.

use serde_json::{Map, Value, json};
use skald_limits::Limits;

use crate::explore;

/// Limits exposed to Logs Drilldown, as in Loki. Every dashboard viewer can read them, so all others are withheld. The
/// ruler's limits, for example, contain URLs with passwords.
const DRILLDOWN_LIMITS: [&str; 13] = [
    "discover_log_levels",
    "discover_service_name",
    "log_level_fields",
    "max_entries_limit_per_query",
    "max_line_size_truncate",
    "max_query_bytes_read",
    "max_query_length",
    "max_query_lookback",
    "max_query_range",
    "max_query_series",
    "otlp_config",
    "query_timeout",
    "retention_period",
];

/// Further limits on `/config/tenant/v1/limits`: the numbers by which a push, a query or a rule is refused, and the
/// metadata that `skaldctl copy` must tell from labels.
const OTHER_LIMITS: [&str; 23] = [
    "creation_grace_period",
    "demote_labels",
    "ingestion_burst_size_mb",
    "ingestion_rate_mb",
    "max_concurrent_tail_requests",
    "max_global_streams_per_user",
    "max_instant_query_series",
    "max_label_name_length",
    "max_label_names_per_series",
    "max_label_value_length",
    "max_line_size",
    "max_query_parallelism",
    "max_structured_metadata_entries_count",
    "max_structured_metadata_size",
    "minimum_labels_number",
    "per_stream_rate_limit",
    "per_stream_rate_limit_burst",
    "reject_old_samples",
    "reject_old_samples_max_age",
    "required_labels",
    "retention_size",
    "ruler_max_rule_groups_per_tenant",
    "ruler_max_rules_per_rule_group",
];

/// Returns the limits of Logs Drilldown, and the `others`.
fn shown(limits: &Limits, others: &[&str]) -> Value {
    let mut limits = serde_json::to_value(limits).unwrap_or_else(|_| Value::Object(Map::new()));
    if let Some(limits) = limits.as_object_mut() {
        limits.retain(|name, _| DRILLDOWN_LIMITS.contains(&name.as_str()) || others.contains(&name.as_str()));
    }
    // These Loki limits are constant here. Without the first, Drilldown shows no volumes.
    limits["volume_enabled"] = true.into();
    limits["volume_max_series"] = explore::VOLUME_SERIES_MAX.into();
    limits
}

/// Encodes the tenant's limits and the server's features, which Logs Drilldown reads at startup.
pub(crate) fn drilldown_limits_body(limits: &Limits) -> Vec<u8> {
    // Without `pattern_ingester_enabled`, Drilldown hides the patterns tab.
    let body =
        json!({ "limits": shown(limits, &[]), "pattern_ingester_enabled": true, "version": env!("CARGO_PKG_VERSION") });
    format!("{body}\n").into_bytes()
}

/// Encodes the tenant's limits as YAML.
pub(crate) fn tenant_limits_body(limits: &Limits) -> String {
    yaml_serde::to_string(&shown(limits, &OTHER_LIMITS)).expect("JSON values always serialize")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn only_the_listed_limits_are_shown() {
        let limits: Value = serde_json::from_slice(&drilldown_limits_body(&Limits::default())).unwrap();
        assert_eq!(limits["limits"]["max_query_length"], "30d1h");
        assert_eq!(limits["limits"]["discover_log_levels"], true);
        assert_eq!(limits["limits"]["volume_enabled"], true);
        let names: BTreeSet<_> = limits["limits"].as_object().unwrap().keys().map(String::as_str).collect();
        let expect: BTreeSet<_> = DRILLDOWN_LIMITS.into_iter().chain(["volume_enabled", "volume_max_series"]).collect();
        assert_eq!(names, expect);

        let all: Map<String, Value> = yaml_serde::from_str(&tenant_limits_body(&Limits::default())).unwrap();
        assert_eq!(all["max_query_length"], "30d1h");
        assert_eq!(all.keys().map(String::as_str).collect::<BTreeSet<_>>(), &expect | &OTHER_LIMITS.into());
    }
}
