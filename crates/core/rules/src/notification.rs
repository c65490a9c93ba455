//! Decides which alerts to send or resend to Alertmanager.

use std::collections::{BTreeMap, HashMap};

use skald_model::Labels;

use crate::{Alert, AlertSet, AlertState};

/// Number of missed resends after which Alertmanager resolves an alert by itself, in case no ruler is left to do so.
const ROUNDS_VALID: i64 = 4;

/// A notification for Alertmanager. Timestamps are in nanoseconds since the epoch.
#[derive(Clone, Debug, PartialEq)]
pub struct Notification {
    /// The alert's labels.
    pub labels: Labels,
    /// The alert's annotations.
    pub annotations: BTreeMap<String, String>,
    /// Time at which the alert began to fire.
    pub starts_at: i64,
    /// Time at which the alert was resolved, or at which it expires unless it is resent.
    pub ends_at: i64,
}

/// Tracks when each alert of one rule was last sent.
#[derive(Clone, Debug, Default)]
pub struct Notifications {
    sent: HashMap<Labels, i64>,
}

impl Notifications {
    /// Returns the notifications due at `now` and marks them as sent.
    ///
    /// An alert is due when it begins to fire, when it is resolved, and `resend` after it was last sent. `interval` is
    /// the group's evaluation interval. All arguments are in nanoseconds.
    pub fn due(&mut self, alerts: &AlertSet, interval: i64, resend: i64, now: i64) -> Vec<Notification> {
        let valid_until = now.saturating_add(interval.max(resend).saturating_mul(ROUNDS_VALID));
        let mut due = Vec::new();
        for alert in alerts.iter() {
            let Some(starts_at) = alert.fired_at else { continue };
            let last = self.sent.get(&alert.labels).copied();
            if last.is_none_or(|last| is_due(alert, last, resend, now)) {
                self.sent.insert(alert.labels.clone(), now);
                due.push(Notification {
                    labels: alert.labels.clone(),
                    annotations: alert.annotations.clone(),
                    starts_at,
                    ends_at: alert.resolved_at.unwrap_or(valid_until),
                });
            }
        }
        if self.sent.len() > alerts.iter().count() {
            self.sent.retain(|labels, _| alerts.get(labels).is_some());
        }
        due
    }
}

fn is_due(alert: &Alert, last: i64, resend: i64, now: i64) -> bool {
    let ended = alert.state == AlertState::Resolved && alert.resolved_at.is_some_and(|at| at > last);
    let began = alert.fired_at.is_some_and(|at| at > last);
    began || ended || now - last >= resend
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
            let due = notices.due(&alerts, 10, 30, now);
            assert_eq!(due.first().map(|notice| notice.ends_at), expect, "at {now}");
        }
    }
}
