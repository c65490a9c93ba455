//! The warning about a retention period below a day. Loki accepts such a period, so it is no error.

use skald_limits::{Limits, Period};

/// Returns the warning if `limits` have such a period. It starts with the key.
pub fn short_period_warning(limits: &Limits) -> Option<String> {
    let period = limits.retention_period;
    (!period.is_zero() && period < Period::days(1)).then(|| {
        format!(
            "retention_period is {period}, less than a day (m means minutes; three months are 90d). Retention hides \
             older lines at once, and removes them 24 hours after the change. Until then, correcting it brings them back"
        )
    })
}

#[cfg(test)]
mod tests {
    use crate::{load_tests::load, overrides};

    #[test]
    fn a_period_below_a_day_is_reported_where_it_is_written() {
        for (period, is_short) in [("3m", true), ("23h", true), ("24h", false), ("0s", false)] {
            let file = format!("compactor: {{retention_enabled: true}}\nlimits_config: {{retention_period: {period}}}");
            let loaded = load("-config.file=c.yaml", &file).unwrap();
            let text = format!("overrides:\n  a:\n    retention_period: {period}\n  b: {{query_timeout: 3m}}");
            let (_, of_tenants) = overrides::parse("o.yaml", &text, &loaded.config).unwrap();
            for (warnings, place) in
                [(loaded.warnings, "c.yaml line 2: limits_config"), (of_tenants, "o.yaml line 3: overrides.a")]
            {
                let start = format!("{place}.retention_period is {period}, less than a day");
                assert_eq!(warnings.len(), usize::from(is_short), "{warnings:?}");
                assert!(warnings.iter().all(|warning| warning.to_string().starts_with(&start)), "{warnings:?}");
            }
        }
    }
}
