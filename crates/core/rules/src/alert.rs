//! The state machine of one rule's alerts, advanced by each evaluation.
//!
//! ```text
//!            found                  for is over                 not found, keep_firing_for is over
//! (nothing) ───────▶ pending ───────────────────▶ firing ─────────────────────────────────────────▶ resolved
//!     ▲                 │ not found                  ▲ │ found again                                   │
//!     └─────────────────┘                            └─┘                             after a while ▶ (nothing)
//! ```
//!
//! A resolved alert is kept for a while, so that Alertmanagers that were unreachable still receive it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};
use skald_model::Labels;
use skald_template::Sample;

/// Time for which a resolved alert is kept and reported.
pub const RESOLVED_KEPT_NS: i64 = 15 * 60 * 1_000_000_000;

/// State of an alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AlertState {
    /// The condition holds, but `for` has not elapsed.
    Pending,
    /// The condition has held for the duration of `for`.
    Firing,
    /// The alert has stopped firing.
    Resolved,
}

/// An alert produced by one sample of an alerting rule's result.
#[derive(Clone, Debug, PartialEq)]
pub struct AlertSample {
    /// The sample's labels, the rule's labels and the alert's name.
    pub labels: Labels,
    /// Rendered annotations.
    pub annotations: BTreeMap<String, String>,
    /// The sample's value.
    pub value: f64,
}

/// An alert. Timestamps are evaluation times in nanoseconds since the epoch.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Alert {
    /// Labels that identify the alert.
    #[serde(serialize_with = "write_labels", deserialize_with = "read_labels")]
    pub labels: Labels,
    /// Rendered annotations.
    pub annotations: BTreeMap<String, String>,
    /// Most recent value.
    #[serde(serialize_with = "write_number", deserialize_with = "read_number")]
    pub value: f64,
    /// Current state.
    pub state: AlertState,
    /// Time since which every evaluation has found it.
    pub active_at: i64,
    /// Time at which it began to fire.
    pub fired_at: Option<i64>,
    /// Time at which it was resolved.
    pub resolved_at: Option<i64>,
    /// Time since which it fires only because of `keep_firing_for`.
    missing_since: Option<i64>,
    /// The last evaluation before `active_at`, or 0 if there was none. The alert may have begun at any later time.
    #[serde(default)]
    absent_at: Option<i64>,
}

/// The alerts of one rule. Serialization preserves their full state.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "Vec<Alert>", into = "Vec<Alert>")]
pub struct AlertSet {
    alerts: BTreeMap<Labels, Alert>,
}

impl AlertSet {
    /// Applies the result of the evaluation at `now`. Returns whether anything but values and annotations changed.
    ///
    /// `pending_for` is the rule's `for`. Both durations are in nanoseconds.
    ///
    /// # Errors
    /// Two alerts have the same labels. The set is then unchanged.
    pub fn step(
        &mut self,
        found: Vec<AlertSample>,
        pending_for: i64,
        keep_firing_for: i64,
        now: i64,
    ) -> Result<bool, String> {
        let present: BTreeSet<Labels> = found.iter().map(|found| found.labels.clone()).collect();
        if present.len() != found.len() {
            return Err("vector contains metrics with the same labelset after applying alert labels".to_owned());
        }
        let mut changed = false;
        for AlertSample { labels, annotations, value } in found {
            match self.alerts.get_mut(&labels) {
                Some(alert) if alert.state != AlertState::Resolved => {
                    (alert.annotations, alert.value) = (annotations, value);
                    changed |= alert.missing_since.take().is_some();
                }
                _ => {
                    changed = true;
                    let alert = Alert {
                        labels: labels.clone(),
                        annotations,
                        value,
                        state: AlertState::Pending,
                        active_at: now,
                        fired_at: None,
                        resolved_at: None,
                        missing_since: None,
                        absent_at: None,
                    };
                    self.alerts.insert(labels, alert);
                }
            }
        }
        self.alerts.retain(|labels, alert| {
            let before = (alert.state, alert.missing_since);
            let kept = if present.contains(labels) {
                if alert.state == AlertState::Pending && now - alert.active_at >= pending_for {
                    (alert.state, alert.fired_at) = (AlertState::Firing, Some(now));
                }
                true
            } else {
                alert.miss(keep_firing_for, now)
            };
            changed |= !kept || before != (alert.state, alert.missing_since);
            kept
        });
        Ok(changed)
    }

    /// Returns all alerts, including resolved ones, ordered by labels.
    pub fn iter(&self) -> impl Iterator<Item = &Alert> {
        self.alerts.values()
    }

    /// Returns the alert with these labels.
    pub fn get(&self, labels: &Labels) -> Option<&Alert> {
        self.alerts.get(labels)
    }

    /// Returns the pending and firing alerts.
    pub fn active(&self) -> impl Iterator<Item = &Alert> {
        self.iter().filter(|alert| alert.state != AlertState::Resolved)
    }

    /// Returns the rule's state: firing if any alert fires, else pending, or `None` if no alert is active.
    pub fn state(&self) -> Option<AlertState> {
        let any = |state| self.active().any(|alert| alert.state == state);
        [AlertState::Firing, AlertState::Pending].into_iter().find(|state| any(*state))
    }

    /// Returns Prometheus' series for the active alerts: `ALERTS`, and `ALERTS_FOR_STATE`, whose value is the
    /// activation time in seconds.
    pub fn series(&self) -> Vec<Sample> {
        let mut series = Vec::new();
        for alert in self.active() {
            let state = if alert.state == AlertState::Firing { "firing" } else { "pending" };
            let named = |name: &str, more: &[(&str, &str)]| {
                Labels::from_pairs(alert.labels.iter().chain([("__name__", name)]).chain(more.iter().copied()))
            };
            series.push(Sample { labels: named("ALERTS", &[("alertstate", state)]), value: 1.0 });
            let since = alert.active_at.div_euclid(1_000_000_000) as f64;
            series.push(Sample { labels: named("ALERTS_FOR_STATE", &[]), value: since });
        }
        series
    }

    /// Notes that the evaluation at `previous` did not find the alerts that became active at `time`.
    pub(crate) fn set_absent_at(&mut self, time: i64, previous: i64) {
        for alert in self.alerts.values_mut().filter(|alert| alert.active_at == time) {
            alert.absent_at = Some(previous);
        }
    }

    /// Returns the active alerts that `older` saw begin in evaluations that this set lacks, with their true start.
    pub(crate) fn continued_from(&self, older: &Self) -> Vec<Alert> {
        self.active().filter_map(|alert| alert.continued_from(older.get(&alert.labels)?)).collect()
    }

    pub(crate) fn insert(&mut self, alert: Alert) {
        self.alerts.insert(alert.labels.clone(), alert);
    }
}

impl Alert {
    /// Returns true if the evaluation at `time`, which must have had a result, or a later one has found the alert.
    pub(crate) fn was_found_from(&self, time: i64) -> bool {
        self.missing_since.is_none_or(|missing| missing > time)
    }

    fn continued_from(&self, older: &Self) -> Option<Self> {
        let began_unseen = self.absent_at? < older.active_at && older.active_at < self.active_at;
        (began_unseen && older.state != AlertState::Resolved).then(|| Self {
            state: if older.state == AlertState::Firing { older.state } else { self.state },
            active_at: older.active_at,
            fired_at: older.fired_at.or(self.fired_at),
            absent_at: older.absent_at.max(self.absent_at),
            ..self.clone()
        })
    }

    /// Handles an evaluation that did not find the alert. Returns false if the alert should be removed.
    fn miss(&mut self, keep_firing_for: i64, now: i64) -> bool {
        match self.state {
            AlertState::Pending => false,
            AlertState::Firing => {
                if now - *self.missing_since.get_or_insert(now) >= keep_firing_for {
                    (self.state, self.resolved_at) = (AlertState::Resolved, Some(now));
                }
                true
            }
            AlertState::Resolved => self.resolved_at.is_some_and(|at| now - at <= RESOLVED_KEPT_NS),
        }
    }
}

impl From<Vec<Alert>> for AlertSet {
    fn from(alerts: Vec<Alert>) -> Self {
        Self { alerts: alerts.into_iter().map(|alert| (alert.labels.clone(), alert)).collect() }
    }
}

impl From<AlertSet> for Vec<Alert> {
    fn from(set: AlertSet) -> Self {
        set.alerts.into_values().collect()
    }
}

pub(crate) fn write_labels<S: Serializer>(labels: &Labels, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(labels.iter())
}

pub(crate) fn read_labels<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Labels, D::Error> {
    BTreeMap::<String, String>::deserialize(deserializer).map(Labels::from_pairs)
}

/// Serializes as a string, because JSON has neither infinities nor NaN.
fn write_number<S: Serializer>(number: &f64, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(number)
}

fn read_number<'de, D: Deserializer<'de>>(deserializer: D) -> Result<f64, D::Error> {
    String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn found(names: &str) -> Vec<AlertSample> {
        let one = |name: char| AlertSample {
            labels: Labels::from_pairs([("name", name.to_string())]),
            annotations: BTreeMap::new(),
            value: 1.0,
        };
        names.chars().map(one).collect()
    }

    /// `a` pending, `A` firing, `.` resolved.
    fn show(set: &AlertSet) -> String {
        let letter = |alert: &Alert| {
            let name = alert.labels.get("name").unwrap().to_owned();
            match alert.state {
                AlertState::Pending => name,
                AlertState::Firing => name.to_uppercase(),
                AlertState::Resolved => ".".to_owned(),
            }
        };
        set.iter().map(letter).collect()
    }

    #[test]
    fn state_transitions() {
        // Each case has `for`, `keep_firing_for`, and the alerts found and expected at times 0, 1, 2 …
        for (pending_for, keep_firing_for, steps) in [
            (0, 0, &[("a", "A"), ("a", "A"), ("", "."), ("", "."), ("a", "A")][..]),
            (2, 0, &[("a", "a"), ("ab", "ab"), ("ab", "Ab"), ("b", ".B"), ("b", ".B"), ("", "..")]),
            (2, 0, &[("a", "a"), ("a", "a"), ("", ""), ("a", "a"), ("a", "a"), ("a", "A")]),
            (0, 2, &[("a", "A"), ("", "A"), ("", "A"), ("", "."), ("a", "A"), ("", "A"), ("a", "A"), ("", "A")]),
        ] {
            let mut set = AlertSet::default();
            for (now, (names, expect)) in steps.iter().enumerate() {
                set.step(found(names), pending_for, keep_firing_for, now as i64).unwrap();
                assert_eq!(
                    show(&set),
                    *expect,
                    "for {pending_for}, keep_firing_for {keep_firing_for}, at {now} of {steps:?}"
                );
            }
        }
    }

    #[test]
    fn timestamps() {
        let mut set = AlertSet::default();
        for (now, names) in [(10, "a"), (20, "a"), (30, "a"), (40, "")] {
            set.step(found(names), 15, 0, now).unwrap();
        }
        let alert = set.iter().next().unwrap();
        assert_eq!((alert.active_at, alert.fired_at, alert.resolved_at), (10, Some(30), Some(40)));
        assert!(set.series().is_empty(), "resolved alerts have no series");
        set.step(Vec::new(), 15, 0, 40 + RESOLVED_KEPT_NS).unwrap();
        assert_eq!(set.iter().count(), 1);
        set.step(Vec::new(), 15, 0, 41 + RESOLVED_KEPT_NS).unwrap();
        assert_eq!(set.iter().count(), 0);
    }

    #[test]
    fn duplicate_alerts_are_rejected() {
        let mut set = AlertSet::default();
        set.step(found("a"), 0, 0, 1).unwrap();
        assert!(set.step(found("bb"), 0, 0, 2).unwrap_err().contains("same labelset"));
        assert_eq!(show(&set), "A");
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(skald_effort::cases(256)))]

        /// Handover relies on this: the new ruler reads the state that the previous one saved at the last change.
        #[test]
        fn saved_state_is_complete(
            history in prop::collection::vec("a?b?", 1..40), pending_for in 0_i64..6, keep_firing_for in 0_i64..6,
        ) {
            let (mut set, mut written) = (AlertSet::default(), String::new());
            for (now, names) in history.iter().enumerate() {
                let before = set.clone();
                let changed = set.step(found(names), pending_for, keep_firing_for, now as i64).unwrap();
                prop_assert_eq!(changed, set != before, "at {}", now);
                if changed {
                    written = yaml_serde::to_string(&set).unwrap();
                }
                if !written.is_empty() {
                    prop_assert_eq!(&yaml_serde::from_str::<AlertSet>(&written).unwrap(), &set, "at {}", now);
                }
            }
        }
    }
}
