//! State shared by the API, the manager and the evaluation tasks. It depends on none of them.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_config::{LimitsHandle, RulerConfig};
use skald_memory::Memory;
use skald_model::{TenantId, Timestamp};
use skald_monitor::Monitor;
use skald_rules::{Ingesters, Notification, RuleGroup, Timing};
use skald_runtime::Clock;
use skald_server::Workers;
use tokio::sync::Notify;
use tokio_util::task::TaskTracker;

use crate::{
    checkpoint::Checkpoints,
    frontend::Frontend,
    group::Group,
    links::Links,
    metrics::Metrics,
    mutes::Mutes,
    notify::{Notifier, WireAlert},
    quota::Quota,
    remote::RemoteWriter,
    render::Renderer,
    rulers::Rulers,
    rules::{GroupKey, RuleSet, RuleStore},
    saved_alerts::AlertStore,
    searches::SearchStore,
};

/// State shared by the parts of a ruler.
pub(crate) struct Shared {
    pub(crate) rulers: Rulers,
    pub(crate) ingesters: Arc<dyn Fn() -> Option<Ingesters> + Send + Sync>,
    pub(crate) config: Arc<RulerConfig>,
    pub(crate) renewal: Duration,
    pub(crate) timing: Timing,
    pub(crate) limits: LimitsHandle,
    pub(crate) clock: Clock,
    pub(crate) monitor: Monitor,
    pub(crate) memory: Memory,
    /// For all work whose cost depends on a user's rules.
    pub(crate) workers: Workers,
    pub(crate) renderer: Renderer,
    /// The quota for the groups in the bucket.
    pub(crate) groups: Quota,
    /// The quota for alerts and recorded series.
    pub(crate) results: Quota,
    pub(crate) rules: RuleStore,
    pub(crate) checkpoints: Checkpoints,
    pub(crate) saved_alerts: AlertStore,
    pub(crate) searches: SearchStore,
    pub(crate) mutes: Arc<Mutes>,
    pub(crate) frontend: Frontend,
    pub(crate) links: Links,
    pub(crate) notifier: Notifier,
    pub(crate) remote: RemoteWriter,
    pub(crate) metrics: Metrics,
    /// The groups that all rulers evaluate, as far as this one knows.
    pub(crate) in_effect: Mutex<RuleSet>,
    /// The groups that this ruler evaluates.
    pub(crate) running: Mutex<BTreeMap<GroupKey, Arc<Group>>>,
    /// Each request that changes a group holds one of these, chosen by the group's token.
    pub(crate) writing: [tokio::sync::Mutex<()>; 32],
    /// The tasks of those groups, and of the ones that are stopping.
    pub(crate) group_tasks: TaskTracker,
    /// Notified when this process changes the rules.
    pub(crate) changed: Notify,
}

impl Shared {
    /// Returns the alert to send. If it fires, it lasts by the fastest clock of the cluster, which Alertmanager may share.
    pub(crate) fn wire_alert(&self, mut notification: Notification, link: String) -> WireAlert {
        if notification.ends_at > self.clock.now_ns() {
            let ahead = self.monitor.clock_spread(self.clock.now_ms()).ahead;
            notification.ends_at = Timestamp(notification.ends_at).later_by(ahead).as_nanos();
        }
        WireAlert::new(notification, &self.config.external_labels, link)
    }

    /// The nanoseconds by which the queries of `group` lag their evaluation time.
    pub(crate) fn query_offset(&self, tenant: &TenantId, group: &RuleGroup) -> i64 {
        group.query_offset.unwrap_or_else(|| self.limits.for_tenant(tenant).ruler_evaluation_delay_duration).as_nanos()
    }

    /// Ends the history of deleted groups.
    pub(crate) async fn forget(&self, keys: &[GroupKey]) {
        for key in keys {
            self.checkpoints.table.delete(key);
        }
        self.saved_alerts.forget(keys).await;
    }
}
