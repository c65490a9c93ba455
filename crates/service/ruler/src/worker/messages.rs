//! Passes a group's alerts to the notifier: all notifications for Alertmanager, and the news for a webhook.

use std::time::Duration;

use skald_rules::{AlertState, Notification, Report};
use tokio::time::timeout;

use crate::{
    group::Group,
    notify::{RESPONSE_TIMEOUT, WireAlert},
    rules::GroupKey,
    shared::Shared,
};

/// Longest wait for the previous ruler, which has to notice the change of the ring and end its request.
const RELEASE_WAIT: Duration = RESPONSE_TIMEOUT.saturating_add(Duration::from_secs(2));

/// Begins to send the group's messages to its webhook, once that can repeat or overtake none of another ruler.
pub(super) async fn take_over(group: &Group, shared: &Shared) {
    if !shared.notifier.sends_for(&group.key) {
        let _ = timeout(RELEASE_WAIT, shared.checkpoints.until_released(&group.key)).await;
    }
    // With the lock held, other rulers never see a group as released that this one goes on to send for.
    let running = shared.running.lock();
    if running.contains_key(&group.key) {
        shared.notifier.send_for(&group.key);
    }
}

/// Like [`take_over`], for a removed group whose messages still wait.
pub(crate) async fn take_over_removed(key: &GroupKey, shared: &Shared) {
    let _ = timeout(RELEASE_WAIT, shared.checkpoints.until_released(key)).await;
    shared.notifier.send_for(key);
}

/// Sends the due `notifications` to Alertmanager. A webhook gets those that are due for it too.
pub(super) fn notify(group: &Group, shared: &Shared, notifications: Vec<(usize, Notification)>) {
    if notifications.is_empty() {
        return;
    }
    let alerts = notifications.iter().map(|(rule, it)| wire_alert(group, shared, *rule, it.clone())).collect();
    shared.notifier.send(&group.key.tenant, alerts);
    report(group, shared, notifications, false);
}

/// Reports the changes of the last evaluation of `rule`. In a catch-up, Alertmanager hears of only some.
pub(super) fn report_changes(group: &Group, shared: &Shared, rule: usize) {
    let changes = group.history.lock().changes(rule);
    report(group, shared, changes.into_iter().map(|change| (rule, change)).collect(), true);
}

/// Reports the firing alerts of the rules whose mute has begun or ended. `muted` has the last answer for each rule.
pub(super) fn follow_mutes(group: &Group, shared: &Shared, muted: &mut [bool], now: i64) {
    for (rule, was_muted) in muted.iter_mut().enumerate() {
        let is_muted = shared.mutes.is_muted(&group.key, &group.definition.rules[rule].alert, now);
        if std::mem::replace(was_muted, is_muted) != is_muted {
            let alerts = group.history.lock().progress(rule).alerts.clone();
            let firing = alerts.active().filter_map(Notification::of).map(|alert| (rule, alert));
            report(group, shared, firing.collect(), false);
        }
    }
}

/// Drops the old records of the group's outbox, or all if its tenant has no webhook.
pub(super) fn expire(group: &Group, shared: &Shared) {
    if shared.checkpoints.table.get(&group.key).outbox.is_empty() {
        return;
    }
    let rules = Vec::from_iter((0..group.len()).map(|rule| group.history.lock().progress(rule).alerts.clone()));
    let firing = rules.iter().flat_map(|alerts| alerts.iter()).filter(|alert| alert.state == AlertState::Firing);
    shared.notifier.change_outbox(&group.key, |outbox, now| {
        if shared.notifier.has_webhook(&group.key.tenant) {
            outbox.expire(firing.map(|alert| &alert.labels), now);
        } else {
            outbox.clear(now);
        }
    });
}

fn report(group: &Group, shared: &Shared, notifications: Vec<(usize, Notification)>, is_change: bool) {
    if notifications.is_empty() || !shared.notifier.has_webhook(&group.key.tenant) {
        return;
    }
    shared.notifier.change_outbox(&group.key, |outbox, now| {
        for (rule, notification) in notifications {
            let time = group.history.lock().progress(rule).succeeded;
            // A catch-up may find an incident from before the mute.
            let since = if is_change { time } else { i64::MAX };
            let is_muted = shared.mutes.is_muted_since(&group.key, &group.definition.rules[rule].alert, since, now);
            let report = Report { notification, time, is_change, is_muted };
            shared.notifier.add_report(&group.key, outbox, report, now, |it| wire_alert(group, shared, rule, it));
        }
    });
}

fn wire_alert(group: &Group, shared: &Shared, rule: usize, mut notification: Notification) -> WireAlert {
    let rule = &group.definition.rules[rule];
    let link = shared.links.of_alert(&group.key.tenant, rule, &mut notification, shared.clock.now_ms());
    shared.wire_alert(notification, link)
}
