//! Rule groups and rules as defined in a rule file.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize};
use skald_limits::Period;

use crate::texts::texts;

/// Rules that are evaluated in sequence, with the same evaluation times.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RuleGroup {
    /// Unique in its namespace.
    #[serde(default)]
    pub name: String,
    /// Evaluation interval. Defaults to the ruler's `evaluation_interval`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval: Option<Period>,
    /// Offset by which queries lag the evaluation time. Defaults to the tenant's delay.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub query_offset: Option<Period>,
    /// Maximum number of alerts or series per rule, or 0 for no limit.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "is_zero")]
    pub limit: usize,
    /// Labels for every rule of the group. A rule's own labels take precedence.
    #[serde(default, deserialize_with = "texts", skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// The rules, in evaluation order.
    #[serde(default)]
    pub rules: Vec<Rule>,
}

/// A rule. Exactly one of `record` and `alert` is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rule {
    /// The name of the series it records.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub record: String,
    /// The name of the alert it raises.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub alert: String,
    /// The LogQL metric query.
    #[serde(default)]
    pub expr: String,
    /// Time for which the query must return a series before its alert fires.
    #[serde(default, rename = "for", deserialize_with = "or_default", skip_serializing_if = "is_unset")]
    pub pending_for: Period,
    /// Time for which an alert keeps firing after the query stops returning its series.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "is_unset")]
    pub keep_firing_for: Period,
    /// Labels to add. In alerting rules the values are templates.
    #[serde(default, deserialize_with = "texts", skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Annotations of the alert. The values are templates.
    #[serde(default, deserialize_with = "texts", skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

/// Kind of a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RuleKind {
    /// Raises alerts.
    Alerting,
    /// Records series.
    Recording,
}

impl Rule {
    /// Returns the name of the alert or of the series.
    pub fn name(&self) -> &str {
        if self.alert.is_empty() { &self.record } else { &self.alert }
    }

    /// Returns whether this is an alerting or a recording rule.
    pub fn kind(&self) -> RuleKind {
        if self.alert.is_empty() { RuleKind::Recording } else { RuleKind::Alerting }
    }
}

impl RuleGroup {
    /// Returns the group's labels merged with those of `rule`, which take precedence.
    pub fn labels_of(&self, rule: &Rule) -> BTreeMap<String, String> {
        let mut labels = self.labels.clone();
        labels.extend(rule.labels.iter().map(|(name, value)| (name.clone(), value.clone())));
        labels
    }
}

/// Treats a key without a value as absent.
fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(deserializer: D) -> Result<T, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}

fn is_zero(n: &usize) -> bool {
    *n == 0
}

fn is_unset(period: &Period) -> bool {
    period.is_zero()
}
