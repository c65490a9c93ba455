//! Decides which alerts to send or resend to Alertmanager.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skald_model::Labels;

use crate::{Alert, AlertSet, AlertState};

/// Number of missed resends after which Alertmanager resolves an alert by itself, in case no ruler is left to do so.
const ROUNDS_VALID: i64 = 4;

/// Time between an alert and its resolution if a catch-up finds both. Alertmanager would page nobody for an alert that
/// is resolved on arrival.
const FIRING_MIN_NS: i64 = 5_000_000_000;

/// Periods that all groups share, in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// Time after which an alert is sent again.
    pub resend: i64,
    /// Time after which the groups of a silent ruler go to others.
    pub failover: i64,
}

impl Timing {
    /// Time for which the state of a removed rule is kept: as long as Alertmanager usually keeps its alerts.
    pub fn removal_grace(self) -> i64 {
        self.lifetime(0)
    }

    /// Time for which Alertmanager keeps a firing alert. It outlasts a failover.
    fn lifetime(self, interval: i64) -> i64 {
        let failover = self.failover.saturating_add(self.resend * (ROUNDS_VALID - 1));
        interval.max(self.resend).saturating_mul(ROUNDS_VALID).max(failover)
    }
}

/// An alert for a receiver. Timestamps are in nanoseconds since the epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notification {
    /// The alert's labels.
    #[serde(serialize_with = "crate::alert::write_labels", deserialize_with = "crate::alert::read_labels")]
    pub labels: Labels,
    /// The alert's annotations.
    pub annotations: BTreeMap<String, String>,
    /// Time at which the alert began to fire.
    pub starts_at: i64,
    /// Time at which the alert was resolved, or at which it expires unless it is resent.
    pub ends_at: i64,
}

impl Notification {
    /// Describes `alert`, unless it is pending. A firing one never expires.
    pub fn of(alert: &Alert) -> Option<Self> {
        let (starts_at, ends_at) = (alert.fired_at?, alert.resolved_at.unwrap_or(i64::MAX));
        Some(Self { labels: alert.labels.clone(), annotations: alert.annotations.clone(), starts_at, ends_at })
    }
}

/// The alerts that may be sent. A rule that is behind must not contradict what a later evaluation has sent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scope {
    /// If set, firing alerts are sent only if they began to fire after this time.
    pub(crate) fired_after: Option<i64>,
    /// Whether resolved alerts are sent.
    pub(crate) resolved: bool,
}

/// Tracks what was last sent about each alert of one rule.
#[derive(Clone, Debug, Default)]
pub(crate) struct Notifications {
    sent: BTreeMap<Labels, Sent>,
}

#[derive(Clone, Debug)]
struct Sent {
    notification: Notification,
    state: AlertState,
    /// When the alert was first and last sent in this state.
    first: i64,
    last: i64,
}

impl Notifications {
    /// Returns the notifications due at `now` and marks them as sent.
    ///
    /// An alert is due when it begins to fire, when it is resolved, and [`Timing::resend`] after it was last sent,
    /// whether or not its rule has been evaluated since. `interval` is the group's evaluation interval.
    pub(crate) fn due(
        &mut self,
        alerts: &AlertSet,
        scope: Scope,
        timing: Timing,
        interval: i64,
        now: i64,
    ) -> Vec<Notification> {
        let paged_by = now - FIRING_MIN_NS.min(interval / 2);
        let mut due = Vec::new();
        for alert in alerts.iter() {
            let Some(starts_at) = alert.fired_at else { continue };
            let sent = self.sent.get(&alert.labels);
            let is_in_scope = match alert.state {
                AlertState::Resolved => scope.resolved && sent.is_none_or(|sent| sent.first <= paged_by),
                _ => scope.fired_after.is_none_or(|time| starts_at > time),
            };
            let same = sent.filter(|sent| sent.state == alert.state && sent.notification.starts_at == starts_at);
            if !is_in_scope || same.is_some_and(|sent| (0..timing.resend).contains(&(now - sent.last))) {
                continue;
            }
            let notification = Notification {
                labels: alert.labels.clone(),
                annotations: alert.annotations.clone(),
                starts_at,
                ends_at: alert.resolved_at.unwrap_or(now.saturating_add(timing.lifetime(interval))),
            };
            due.push(notification.clone());
            let first = same.map_or(now, |sent| sent.first.min(now));
            self.sent.insert(alert.labels.clone(), Sent { notification, state: alert.state, first, last: now });
        }
        if scope.resolved {
            self.sent.retain(|labels, sent| {
                let is_kept = sent.first > paged_by || alerts.get(labels).is_some_and(|alert| alert.fired_at.is_some());
                // The alert ended during a catch-up, and has since been dropped or become pending again.
                if !is_kept && sent.state == AlertState::Firing {
                    due.push(Notification { ends_at: now, ..sent.notification.clone() });
                }
                is_kept
            });
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::AlertSample;

    #[test]
    fn sent_on_firing_resend_and_resolution() {
        let found =
            || AlertSample { labels: Labels::from_pairs([("a", "b")]), annotations: BTreeMap::new(), value: 1.0 };
        let (mut alerts, mut notices) = (AlertSet::default(), Notifications::default());
        // For the times 0, 10, 20 …: whether the alert is found, and `ends_at` of the notification, if any.
        for (i, (present, expect)) in [
            (true, None),
            (true, Some(130)),
            (true, None),
            (true, None),
            (true, Some(160)),
            (false, Some(50)),
            (false, None),
            (false, None),
            (false, Some(50)),
            (true, None),
            (true, Some(220)),
        ]
        .into_iter()
        .enumerate()
        {
            let now = i as i64 * 10;
            alerts.step(if present { vec![found()] } else { Vec::new() }, 10, 0, now).unwrap();
            let scope = Scope { fired_after: None, resolved: true };
            let due = notices.due(&alerts, scope, Timing { resend: 30, failover: 30 }, 10, now);
            assert_eq!(due.first().map(|notice| notice.ends_at), expect, "at {now}");
        }
    }
}
