//! The top of `/status`: health, disk, retention, the oldest line, refused pushes, and the rows of roles.

use std::{path::Path, sync::Arc};

use skald_config::{Backend, Config, LimitsTable, Role};
use skald_server::{Markup, Metrics};
use skald_wire::pb::TenantStored;

use super::{
    figures::{size, sums_by},
    pending_retention, refusals,
};
use crate::{installation::SLOW_BUILD, process::StatusRow, shared::Shared};

pub(super) async fn render(metrics: Metrics, shared: Arc<Shared>, of_roles: Vec<StatusRow>) -> Markup {
    let need = Default::default();
    let (stored, refusals, pending) = tokio::join!(
        crate::all_tenants::stored(&shared, &need),
        refusals::render(Arc::clone(&shared)),
        pending_retention::describe(&shared)
    );
    let rows = skald_runtime::blocking(move || {
        let (config, metrics) = (&shared.config, metrics.encode());
        let mut rows = vec![("Health", health(&shared))];
        rows.extend(rejected(&metrics).map(|files| ("Rejected files", files)));
        rows.extend(shared.monitor.zone_problem().map(|problem| ("Zones", problem)));
        rows.extend(of_roles.iter().map(|(heading, text)| (*heading, text())));
        rows.push(("Disk", disk(&config.common.path_prefix)));
        let directory = &config.storage_config.filesystem.directory;
        if config.storage_config.backend == Backend::Filesystem && !directory.starts_with(&config.common.path_prefix) {
            rows.push(("Disk of the store", disk(directory)));
        }
        rows.push(("Retention", retention(config, &shared.limits.current(), &metrics)));
        rows.extend(pending.map(|text| ("Pending removal", text)));
        rows.push(("Oldest line", stored.map_or_else(|reason| format!("Unknown: {reason}"), |all| oldest(&all))));
        rows.push(("Refused here", refused(config, &metrics)));
        rows.extend(SLOW_BUILD.map(|warning| ("Build", warning.to_owned())));
        rows
    });
    let rows = rows.await.unwrap_or_default().into_iter();
    let rows = rows.map(|(name, text)| Markup::row(None, [Markup::text(name), Markup::text(text)]));
    Markup::from_iter([Markup::table(&[], rows), refusals])
}

fn health(shared: &Shared) -> String {
    let dependencies = shared.monitor.dependencies().into_iter().rev();
    let failures: Vec<_> = dependencies.filter_map(|(it, cause)| Some(format!("{} ({})", it.name(), cause?))).collect();
    if failures.is_empty() { "No dependency fails.".to_owned() } else { format!("Failing: {}.", failures.join("; ")) }
}

/// Names the files whose last change could not be loaded.
fn rejected(metrics: &str) -> Option<String> {
    let failed = |metric, label| {
        let values = sums_by(metrics, metric, label).into_iter();
        values.filter(|(_, is_loaded)| *is_loaded == 0.0).map(|(name, _)| name.to_owned())
    };
    let mut files = Vec::from_iter(failed("skald_auth_last_reload_successful", "setting"));
    files.extend(failed("skald_tls_last_reload_successful", "setting"));
    files.extend(failed("loki_ruler_config_last_reload_successful", "user").map(|it| format!("the rules of {it}")));
    if metrics.lines().any(|line| line == "loki_runtime_config_last_reload_successful 0") {
        files.push("runtime_config.file".to_owned());
    }
    let advice = "The last valid version stays in effect. The log of this process has the reason.";
    (!files.is_empty()).then(|| format!("{}. {advice}", files.join(", ")))
}

fn disk(path: &Path) -> String {
    match rustix::fs::statvfs(path) {
        Ok(stat) => {
            let usable = stat.f_blocks.saturating_sub(stat.f_bfree) + stat.f_bavail;
            let [free, all] = [stat.f_bavail, usable].map(|blocks| size(blocks as f64 * stat.f_frsize as f64));
            format!("{free} of {all} are free for {}.", path.display())
        }
        Err(error) => format!("Unknown for {}: {error}.", path.display()),
    }
}

fn retention(config: &Config, limits: &LimitsTable, metrics: &str) -> String {
    if !config.compactor.retention_enabled {
        return "Off: lines are kept for ever (compactor.retention_enabled).".to_owned();
    }
    let limits = limits.defaults();
    let period =
        if limits.retention_period.is_zero() { "ever".to_owned() } else { limits.retention_period.to_string() };
    let mut text = format!("Lines are kept for {period}, unless their tenant or stream has a period of its own.");
    if limits.retention_size.0 > 0 {
        text += &format!(" The oldest go early when a tenant has {}.", limits.retention_size);
    }
    if let percent @ 1.. = config.compactor.retention_disk_percent {
        text += &format!(" The oldest go early when the disk is {percent} % full.");
        if metrics.lines().any(|line| line == "skald_compactor_store_disk_limit_suspended 1") {
            text += " That is suspended, because other files have filled it. Pushes fail once the disk is full: \
                     remove other files, or enlarge the disk.";
        }
    }
    text
}

fn oldest(tenants: &[TenantStored]) -> String {
    let Some(nanos) = tenants.iter().filter_map(|tenant| tenant.oldest_ns).min() else {
        return "No line is flushed to the store yet.".to_owned();
    };
    let time = jiff::Timestamp::from_nanosecond(nanos.into()).unwrap_or_default();
    let bytes = size(tenants.iter().map(|tenant| tenant.bytes as f64).sum());
    format!("{time:.0}, among the flushed ones. They take {bytes}.")
}

fn refused(config: &Config, metrics: &str) -> String {
    if !config.roles().contains(&Role::Distributor) {
        return "This process takes no pushes. Each distributor shows its own.".to_owned();
    }
    let counts = ["loki_discarded_samples_total", "skald_distributor_denied_pushes_total"].into_iter();
    let counts = counts.flat_map(|metric| sums_by(metrics, metric, "reason")).filter(|(_, count)| *count > 0.0);
    let counts: Vec<String> = counts.map(|(reason, count)| format!("{reason}: {count}")).collect();
    match counts.is_empty() {
        true => "None at this process.".to_owned(),
        false => format!("{}. The log of this process names the senders.", counts.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejected_files_are_named() {
        let metrics = "skald_auth_last_reload_successful{setting=\"auth.users_file\"} N\n\
                       skald_tls_last_reload_successful{setting=\"cluster_tls\"} N\n\
                       loki_ruler_config_last_reload_successful{user=\"shop\"} N\n\
                       loki_runtime_config_last_reload_successful N\n";
        assert_eq!(rejected(&metrics.replace('N', "1")), None);
        let text = rejected(&metrics.replace('N', "0")).unwrap();
        assert!(text.starts_with("auth.users_file, cluster_tls, the rules of shop, runtime_config.file. "), "{text}");
    }

    #[test]
    fn retention_follows_the_defaults_of_the_overrides_file() {
        let mut config = Config::default();
        config.compactor.retention_enabled = true;
        let (limits, _) = skald_config::overrides::parse("", "defaults: {retention_period: 90d}", &config).unwrap();
        let text = retention(&config, &limits, "");
        assert!(text.starts_with("Lines are kept for 90d, "), "{text}");
    }

    #[test]
    fn retention_says_when_other_files_suspend_the_limit_of_the_disk() {
        let mut config = Config::default();
        config.compactor.retention_enabled = true;
        config.compactor.retention_disk_percent = 80;
        for value in [0, 1] {
            let text = retention(
                &config,
                &LimitsTable::default(),
                &format!("up 1\nskald_compactor_store_disk_limit_suspended {value}\n"),
            );
            assert_eq!(text.contains("other files have filled"), value == 1, "{text}");
        }
    }
}
