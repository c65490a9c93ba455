//! Groups, rules and alerts in the JSON format of the Prometheus API. Rulers also use it between themselves.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skald_rules::{Alert, AlertState, Failure, RuleGroup, RuleKind, StateChange};

use crate::{
    group::{GroupStatus, Health, RuleStatus},
    mutes::Mute,
    notify::rfc3339,
    rules::GroupKey,
};

/// Go's zero time, shown for events that have not happened.
const NEVER: &str = "0001-01-01T00:00:00Z";

/// A group and the result of its last evaluation.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct GroupForm {
    pub(super) name: String,
    /// The namespace.
    pub(super) file: String,
    pub(super) rules: Vec<RuleForm>,
    /// In seconds.
    interval: f64,
    limit: usize,
    pub(super) last_evaluation: String,
    /// In seconds.
    evaluation_time: f64,
}

/// A rule. Recording rules omit the fields that concern alerts.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct RuleForm {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) state: Option<String>,
    pub(super) name: String,
    query: String,
    /// `for`, in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    duration: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    keep_firing_for: Option<f64>,
    pub(super) labels: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    annotations: Option<BTreeMap<String, String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) alerts: Option<Vec<AlertForm>>,
    health: String,
    last_error: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    warning: Option<String>,
    #[serde(rename = "type")]
    pub(super) kind: String,
    last_evaluation: String,
    evaluation_time: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) mute: Option<MuteForm>,
    /// Newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    state_changes: Vec<ChangeForm>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_failure: Option<FailureForm>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct MuteForm {
    #[serde(skip_serializing_if = "Option::is_none")]
    by: Option<String>,
    until: String,
}

impl MuteForm {
    pub(super) fn new(mute: Mute) -> Self {
        Self { by: mute.by, until: rfc3339(mute.until) }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct ChangeForm {
    time: String,
    state: String,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct FailureForm {
    time: String,
    error: String,
}

/// An active alert.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct AlertForm {
    labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
    state: String,
    active_at: String,
    value: String,
}

impl GroupForm {
    /// Returns true if this has the queries and annotations of `group`.
    pub(super) fn is_of(&self, group: &RuleGroup) -> bool {
        let is_same = |(form, rule): (&RuleForm, &skald_rules::Rule)| {
            form.query == rule.expr && form.annotations.as_ref().is_none_or(|shown| *shown == rule.annotations)
        };
        self.rules.len() == group.rules.len() && self.rules.iter().zip(&group.rules).all(is_same)
    }

    /// Describes `group`. `status` comes from the ruler that evaluates it, or is the default if unknown.
    pub(super) fn new(key: &GroupKey, group: &RuleGroup, interval_ns: i64, status: &GroupStatus) -> Self {
        let unknown = RuleStatus::default();
        let rules = group
            .rules
            .iter()
            .enumerate()
            .map(|(i, rule)| RuleForm::new(group, rule, status.rules.get(i).unwrap_or(&unknown)));
        Self {
            name: key.group.clone(),
            file: key.namespace.clone(),
            rules: rules.collect(),
            interval: interval_ns as f64 / 1e9,
            limit: group.limit,
            last_evaluation: instant(status.evaluated),
            evaluation_time: status.duration.as_secs_f64(),
        }
    }
}

impl RuleForm {
    fn new(group: &RuleGroup, rule: &skald_rules::Rule, status: &RuleStatus) -> Self {
        let alerting = rule.kind() == RuleKind::Alerting;
        let keep = rule.keep_firing_for.0.as_secs_f64();
        let change =
            |change: &StateChange| ChangeForm { time: rfc3339(change.time), state: state(change.state).to_owned() };
        let failure = |failure: &Failure| FailureForm { time: rfc3339(failure.time), error: failure.error.clone() };
        Self {
            state: alerting.then(|| state(status.alerts.state()).to_owned()),
            name: rule.name().to_owned(),
            query: rule.expr.clone(),
            duration: alerting.then_some(rule.pending_for.0.as_secs_f64()),
            keep_firing_for: (alerting && keep > 0.0).then_some(keep),
            labels: group.labels_of(rule),
            annotations: alerting.then(|| rule.annotations.clone()),
            alerts: alerting.then(|| status.alerts.active().map(AlertForm::new).collect()),
            health: health(status.health).to_owned(),
            last_error: status.last_error.clone(),
            warning: status.warning.clone(),
            kind: if alerting { "alerting" } else { "recording" }.to_owned(),
            last_evaluation: instant(status.evaluated),
            evaluation_time: status.duration.as_secs_f64(),
            mute: None,
            state_changes: status.log.changes.iter().rev().map(change).collect(),
            last_failure: status.log.failure.as_ref().map(failure),
        }
    }
}

fn instant(nanos: i64) -> String {
    if nanos == 0 { NEVER.to_owned() } else { rfc3339(nanos) }
}

fn health(health: Health) -> &'static str {
    match health {
        Health::Unknown => "unknown",
        Health::Ok => "ok",
        Health::Failed => "err",
    }
}

fn state(state: Option<AlertState>) -> &'static str {
    match state {
        Some(AlertState::Firing) => "firing",
        Some(AlertState::Pending) => "pending",
        Some(AlertState::Resolved) | None => "inactive",
    }
}

impl AlertForm {
    fn new(alert: &Alert) -> Self {
        Self {
            labels: alert.labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            annotations: alert.annotations.clone(),
            state: state(Some(alert.state)).to_owned(),
            active_at: rfc3339(alert.active_at),
            value: scientific(alert.value),
        }
    }
}

/// Formats a number like Go's `e` format: `1.5e+00`.
fn scientific(value: f64) -> String {
    if !value.is_finite() {
        return if value.is_nan() {
            "NaN"
        } else if value > 0.0 {
            "+Inf"
        } else {
            "-Inf"
        }
        .to_owned();
    }
    let text = format!("{value:e}");
    let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let (sign, exponent) = exponent.strip_prefix('-').map_or(('+', exponent), |rest| ('-', rest));
    format!("{digits}e{sign}{exponent:0>2}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers() {
        for (value, expect) in [
            (1.0, "1e+00"),
            (0.0, "0e+00"),
            (-12.5, "-1.25e+01"),
            (1e-7, "1e-07"),
            (1e100, "1e+100"),
            (f64::NAN, "NaN"),
            (f64::NEG_INFINITY, "-Inf"),
        ] {
            assert_eq!(scientific(value), expect);
        }
    }
}
