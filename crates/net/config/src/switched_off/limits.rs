//! The limits of a tenant.

use skald_limits::{DeletionMode, Limits};

use super::{Found, WITHOUT_RETENTION, ruler};
use crate::Config;

pub(super) fn check(found: &mut Found<'_>, path: &str, limits: &Limits, config: &Config) {
    if !config.compactor.retention_enabled {
        off!(found, path, limits, [retention_period, retention_stream, retention_size], WITHOUT_RETENTION);
        if limits.deletion_mode == DeletionMode::FilterOnly {
            found.add(path, "deletion_mode", "on new delete requests while compactor.retention_enabled is false");
        }
    }
    pushes(found, path, limits);
    if !config.ruler.enable_api || !config.ruler.storage.local.directory.as_os_str().is_empty() {
        let reason = "while ruler.enable_api is false or ruler.storage.local.directory is set";
        off!(found, path, limits, [ruler_max_rules_per_rule_group, ruler_max_rule_groups_per_tenant], reason);
    }
    if let Some(receivers) = &limits.ruler_alertmanager_config {
        ruler::alert_receivers(found, &format!("{path}ruler_alertmanager_config."), receivers);
    }
    let targets = &limits.ruler_remote_write_config;
    ruler::sample_receivers(found, &format!("{path}ruler_remote_write_config"), targets, &config.ruler);
}

fn pushes(found: &mut Found<'_>, path: &str, limits: &Limits) {
    match (limits.per_stream_rate_limit.0, limits.per_stream_rate_limit_burst.0) {
        (0, 1..) => off!(found, path, limits, [per_stream_rate_limit_burst], "while per_stream_rate_limit is 0"),
        (1.., 0) => found.add(path, "per_stream_rate_limit", "as a limit while per_stream_rate_limit_burst is 0"),
        _ => {}
    }
    if limits.max_line_size.0 == 0 {
        off!(found, path, limits, [max_line_size_truncate], "while max_line_size is 0");
    }
    if !limits.catch_up.enabled {
        off!(found, path, limits, [catch_up.min_age, catch_up.rate_factor], "while catch_up.enabled is false");
    }
    if limits.max_label_names_per_series == 0 && limits.max_label_value_length == 0 {
        let reason = "while max_label_names_per_series and max_label_value_length are 0";
        off!(found, path, limits, [demote_labels.over_limit], reason);
    }
    if !limits.reject_old_samples && !limits.reject_old_samples_max_age.is_zero() {
        off!(found, path, limits, [reject_old_samples_max_age], "while reject_old_samples is false");
    }
    for (list, reason) in limits.otlp_config.overruled() {
        found.add(path, &format!("otlp_config.{list}"), &reason);
    }
    if !limits.discover_log_levels {
        off!(found, path, limits, [log_level_fields], "while discover_log_levels is false");
    }
}
