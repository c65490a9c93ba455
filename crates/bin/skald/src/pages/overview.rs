//! The content of `/status`: the cluster's verdict, and then the disk, retention, the oldest line, refused pushes, and the rows of roles.

use std::{path::Path, sync::Arc, time::Duration};

use async_trait::async_trait;
use skald_config::{Backend, Config, LimitsTable};
use skald_health::ClusterState;
use skald_server::{Markup, Metrics};
use skald_wire::pb::TenantStored;
use tokio::time::timeout;

use super::{
    cluster::{self, Observer},
    figures::size,
    pending_retention, refusals,
};
use crate::{installation::SLOW_BUILD, process::StatusRow, shared::Shared};

/// While something fails, the verdict waits only this long for the figures, which may come from a bucket that hangs.
const FIGURES_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Overview {
    pub(super) observer: Arc<Observer>,
    pub(super) of_roles: Vec<StatusRow>,
}

#[async_trait]
impl skald_server::Overview for Overview {
    async fn json(&self) -> serde_json::Value {
        serde_json::json!(self.observer.status().await)
    }

    async fn html(&self, of_process: Markup) -> Markup {
        let Observer { shared, metrics, .. } = &*self.observer;
        let status = self.observer.status().await;
        let patience = if status.state == ClusterState::Failing { FIGURES_TIMEOUT } else { Duration::MAX };
        let figures = figures(metrics.clone(), Arc::clone(shared), self.of_roles.clone(), patience).await;
        Markup::from_iter([cluster::render(&status), of_process, figures])
    }
}

async fn figures(metrics: Metrics, shared: Arc<Shared>, of_roles: Vec<StatusRow>, patience: Duration) -> Markup {
    const LATE: &str = "no answer within a second.";
    let need = Default::default();
    let (stored, refusals, pending) = tokio::join!(
        timeout(patience, crate::all_tenants::stored(&shared, &need)),
        timeout(patience, refusals::render(Arc::clone(&shared))),
        timeout(patience, pending_retention::describe(&shared))
    );
    let stored = stored.unwrap_or_else(|_| Err(LATE.to_owned()));
    let refusals = refusals.unwrap_or_else(|_| refusals::unknown(LATE));
    let pending = pending.unwrap_or_else(|_| Some(format!("Unknown: {LATE}")));
    let rows = skald_runtime::blocking(move || {
        let (config, metrics) = (&shared.config, metrics.encode());
        let mut rows = Vec::new();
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
        rows.extend(SLOW_BUILD.map(|warning| ("Build", warning.to_owned())));
        rows
    });
    let rows = rows.await.unwrap_or_default().into_iter();
    let rows = rows.map(|(name, text)| Markup::row(None, [Markup::text(name), Markup::text(text)]));
    Markup::from_iter([Markup::table(&[], rows), refusals])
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

#[cfg(test)]
mod tests {
    use super::*;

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
