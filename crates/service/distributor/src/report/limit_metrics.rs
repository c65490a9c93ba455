//! The limits of tenants as metrics, for alerts that compare a tenant's use with them.
//!
//! They are read at each scrape, so they follow a reload even while a tenant sends nothing.

use std::{collections::BTreeSet, fmt};

use prometheus_client::{
    encoding::{EncodeMetric, MetricEncoder},
    metrics::MetricType,
    registry::Registry,
};
use skald_config::LimitsHandle;
use skald_limits::Limits;
use skald_model::TenantId;
use skald_server::Subjects;

/// If the overrides file has more tenants, only those that push get series. The idle ones would otherwise take the
/// places that `server.max_tenant_series` allows.
const LISTED_TENANTS_MAX: usize = 1000;

/// Registers the limits of the `active` tenants, and of those in the overrides file.
pub(super) fn register(registry: &mut Registry, limits: &LimitsHandle, active: &Subjects) {
    let gauge = |value: fn(&Limits) -> f64| LimitGauge { limits: limits.clone(), active: active.clone(), value };
    registry.register(
        "skald_distributor_ingestion_rate_limit_bytes",
        "Bytes that a tenant may push per second (ingestion_rate_mb)",
        gauge(Limits::ingestion_rate_bytes),
    );
    registry.register(
        "skald_distributor_stream_limit",
        "Active streams that a tenant may have (max_global_streams_per_user); absent without a limit",
        gauge(|limits| limits.max_global_streams_per_user as f64),
    );
}

#[derive(Debug)]
struct LimitGauge {
    limits: LimitsHandle,
    active: Subjects,
    value: fn(&Limits) -> f64,
}

impl EncodeMetric for LimitGauge {
    fn encode(&self, mut encoder: MetricEncoder) -> fmt::Result {
        let table = self.limits.current();
        let mut tenants = BTreeSet::from_iter(self.active.present().iter().filter_map(|name| TenantId::new(name).ok()));
        if table.tenants().count() <= LISTED_TENANTS_MAX {
            tenants.extend(table.tenants().map(|(tenant, _)| tenant.clone()));
        }
        for tenant in &tenants {
            let value = (self.value)(table.for_tenant(tenant));
            // 0 means no limit, and any use would exceed it in an alert.
            if value > 0.0 {
                encoder.encode_family(&[("tenant", tenant.as_str())])?.encode_gauge(&value)?;
            }
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Gauge
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use skald_config::{Config, overrides};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn series_follow_reloads_and_end_with_their_tenants() {
        let (mut registry, limits, active) = (Registry::default(), LimitsHandle::default(), Subjects::default());
        register(&mut registry, &limits, &active);
        let series_with = |file: &str| {
            limits.replace(overrides::parse("", file, &Config::default()).unwrap().0);
            let mut text = String::new();
            prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
            Vec::from_iter(text.lines().filter_map(|line| line.strip_prefix("skald_distributor_")).map(str::to_owned))
        };
        active.touch("a");
        let usual = [r#"ingestion_rate_limit_bytes{tenant="a"} 4194304.0"#, r#"stream_limit{tenant="a"} 5000.0"#];
        assert_eq!(series_with(""), usual);
        assert_eq!(
            series_with("defaults: {ingestion_rate_mb: 1}\noverrides: {idle: {max_global_streams_per_user: 0}}"),
            [
                r#"ingestion_rate_limit_bytes{tenant="a"} 1048576.0"#,
                r#"ingestion_rate_limit_bytes{tenant="idle"} 1048576.0"#,
                r#"stream_limit{tenant="a"} 5000.0"#,
            ]
        );
        let many: String = (0..=LISTED_TENANTS_MAX).map(|number| format!("  t{number}:\n")).collect();
        assert_eq!(series_with(&format!("overrides:\n{many}")), usual);
        tokio::time::advance(Duration::from_hours(26)).await;
        assert!(series_with("").is_empty());
    }
}
