//! A rule group that this ruler evaluates: its compiled rules and their status.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_config::RulerConfig;
use skald_rules::{AlertSet, AlertingRule, RecordingRule, RuleGroup, RuleKind};

use crate::{
    metrics::{GroupMetrics, Metrics},
    rules::GroupKey,
    state::GroupState,
};

/// Minimum evaluation interval, so that a mistyped unit cannot overload the frontends.
const INTERVAL_MIN_NS: i64 = 1_000_000_000;

/// Result of a rule's last evaluation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Health {
    #[default]
    Unknown,
    Ok,
    Failed,
}

/// Status of a rule, as the API shows it.
#[derive(Clone, Debug, Default)]
pub(crate) struct RuleStatus {
    pub(crate) health: Health,
    pub(crate) last_error: String,
    /// Time of the last evaluation in ns since the epoch, or 0 before the first.
    pub(crate) evaluated: i64,
    pub(crate) duration: Duration,
    pub(crate) alerts: AlertSet,
}

/// Status of a group and of its rules, in definition order.
#[derive(Clone, Debug, Default)]
pub(crate) struct GroupStatus {
    pub(crate) evaluated: i64,
    pub(crate) duration: Duration,
    pub(crate) rules: Vec<RuleStatus>,
}

/// A group that this ruler evaluates.
pub(crate) struct Group {
    pub(crate) key: GroupKey,
    pub(crate) definition: Arc<RuleGroup>,
    /// Evaluation interval.
    pub(crate) interval_ns: i64,
    pub(crate) status: Mutex<GroupStatus>,
    pub(crate) metrics: GroupMetrics,
    pub(crate) rules: Vec<Compiled>,
}

/// A rule with its templates parsed.
pub(crate) enum Compiled {
    Alerting(AlertingRule),
    Recording(RecordingRule),
}

impl Group {
    /// Compiles the rules of `definition`.
    ///
    /// # Errors
    /// If a template does not parse. The rules API rejects such groups.
    pub(crate) fn new(
        key: GroupKey,
        definition: Arc<RuleGroup>,
        config: &RulerConfig,
        metrics: &Metrics,
    ) -> Result<Self, String> {
        let mut rules = Vec::with_capacity(definition.rules.len());
        for rule in &definition.rules {
            rules.push(match rule.kind() {
                RuleKind::Alerting => Compiled::Alerting(AlertingRule::new(&definition, rule)?),
                RuleKind::Recording => Compiled::Recording(RecordingRule::new(&definition, rule)),
            });
        }
        let status = GroupStatus { rules: vec![RuleStatus::default(); rules.len()], ..GroupStatus::default() };
        let interval_ns = interval_ns(&definition, config);
        let metrics = metrics.group(&key, rules.len(), interval_ns);
        Ok(Self { key, definition, interval_ns, status: Mutex::new(status), metrics, rules })
    }

    /// Snapshot of the alerts, to save or to pass to a new definition of the group.
    pub(crate) fn state(&self) -> GroupState {
        let status = self.status.lock();
        GroupState::of(&self.definition, status.evaluated, status.rules.iter().map(|rule| rule.alerts.clone()))
    }

    /// Number of rules.
    pub(crate) fn len(&self) -> usize {
        self.rules.len()
    }
}

/// Evaluation interval of `group`.
pub(crate) fn interval_ns(group: &RuleGroup, config: &RulerConfig) -> i64 {
    let own = group.interval.filter(|interval| !interval.is_zero());
    own.unwrap_or(config.evaluation_interval).as_nanos().max(INTERVAL_MIN_NS)
}
