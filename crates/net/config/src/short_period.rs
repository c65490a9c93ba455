//! Warnings about retention that removes lines earlier than its author may expect. Loki accepts such settings, so they are no
//! errors.

use skald_limits::Limits;
use skald_model::DETECTED_LEVEL;
use skald_retention::{is_short, selects_by};

/// Returns the warning if `limits` have such a period. It starts with the key.
pub fn short_period_warning(limits: &Limits) -> Option<String> {
    let period = limits.retention_period;
    is_short(period).then(|| {
        format!(
            "retention_period is {period}, less than a day (m means minutes; three months are 90d). Retention hides \
             older lines at once, and removes them once this period has held for 24 hours of running. Until then, \
             correcting it brings them back"
        )
    })
}

/// Returns the warning if a rule selects by the level, which Skald stores as structured metadata. It starts with the key.
pub(crate) fn level_rule_warning(limits: &Limits) -> Option<String> {
    let is_label = limits.demote_labels.metadata.iter().any(|name| name == DETECTED_LEVEL);
    let rule = limits.retention_stream.iter().position(|rule| !is_label && selects_by(rule, DETECTED_LEVEL))?;
    Some(format!(
        "retention_stream[{rule}] selects by {DETECTED_LEVEL}, which is structured metadata, and rules see only labels. \
         Add it to demote_labels.metadata, so that the rule applies to the lines that are pushed from then on"
    ))
}

#[cfg(test)]
mod tests {
    use crate::{load_tests::load, overrides};

    #[test]
    fn a_rule_on_the_level_gets_a_warning_unless_the_level_acts_as_a_label() {
        let rule = |selector| format!("retention_stream: [{{selector: '{selector}', period: 365d}}]");
        let (level, as_label) = (rule(r#"{detected_level="error"}"#), "demote_labels: {metadata: [detected_level]}");
        for (limits, count) in
            [(level.clone(), 1), (format!("{level}, {as_label}"), 0), (rule(r#"{a="detected_level"}"#), 0)]
        {
            let file = |limits| {
                format!("auth_enabled: true\ncompactor: {{retention_enabled: true}}\nlimits_config: {{{limits}}}")
            };
            let base = load("-config.file=c.yaml", &file("")).unwrap().config;
            let (_, of_tenant) = overrides::parse("o.yaml", &format!("overrides: {{a: {{{limits}}}}}"), &base).unwrap();
            for warnings in [load("-config.file=c.yaml", &file(&limits)).unwrap().warnings, of_tenant] {
                assert_eq!(
                    warnings.iter().filter(|it| it.to_string().contains("demote_labels.metadata")).count(),
                    count
                );
            }
        }
    }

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
