//! The notifier's side of the outboxes: it adds the messages of groups, and sends for the groups that it is given.

use skald_model::Labels;
use skald_rules::{Notification, Outbox, Report};

use super::{Notifier, Tenant, WireAlert};
use crate::rules::GroupKey;

impl Notifier {
    /// Lets `change` add reports to the outbox of a group, with [`Notifier::add_report`]. The messages wait there until
    /// a ruler sends for the group.
    pub(crate) fn change_outbox(&self, key: &GroupKey, change: impl FnOnce(&mut Outbox, i64)) {
        if self.table.change_outbox(key, change) {
            self.with_tenant(&key.tenant, Tenant::wake_webhook);
        }
    }

    /// Queues the message that `report` calls for, if any. `prepare` adds the external labels and the link.
    pub(crate) fn add_report(
        &self,
        key: &GroupKey,
        outbox: &mut Outbox,
        report: Report,
        now: i64,
        prepare: impl FnOnce(Notification) -> WireAlert,
    ) {
        outbox.add(report, now, |notification| {
            let (starts_at, ends_at) = (notification.starts_at, notification.ends_at);
            let limits = self.limits.for_tenant(&key.tenant);
            let alert = prepare(notification).relabeled(&key.tenant, self.config(&limits))?;
            let (labels, annotations) = (Labels::from_pairs(alert.labels), alert.annotations);
            Some((Notification { labels, annotations, starts_at, ends_at }, alert.generator_url))
        });
    }

    /// Begins to post the messages of a group. No other ruler may still do so.
    pub(crate) fn send_for(&self, key: &GroupKey) {
        self.with_tenant(&key.tenant, |state| {
            state.backlog.add_group(key);
            state.wake_webhook();
        });
    }

    /// Returns true if a message of the group may be posted, or is being posted.
    pub(crate) fn sends_for(&self, key: &GroupKey) -> bool {
        self.tenants.lock().get(&key.tenant).is_some_and(|state| state.backlog.sends_for(key))
    }

    /// Stops posting for all groups but those to `keep`, and picks up the messages that other copies have added.
    pub(crate) fn retain_groups(&self, keep: impl Fn(&GroupKey) -> bool) {
        for state in self.tenants.lock().values() {
            state.backlog.retain_groups(&keep);
            state.wake_webhook();
        }
    }

    /// Posts what the webhooks take within a timeout, and stops their senders. The rest stays in the outboxes.
    pub(crate) async fn stop_webhooks(&self) {
        self.webhook_senders.shutdown().await;
    }
}
