//! One group: its rules, what became of them, and their evaluation for one instant.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_config::RulerConfig;
use skald_rules::{AlertSet, AlertingRule, RecordingRule, RuleGroup, RuleKind};

use crate::{
    metrics::{GroupMetrics, Metrics},
    rules::GroupKey,
    state::GroupState,
};

/// No group is evaluated more often, whatever it says: a mistyped unit must not keep the frontends busy.
const INTERVAL_MIN_NS: i64 = 1_000_000_000;

/// How the last evaluation of a rule went.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Health {
    #[default]
    Unknown,
    Ok,
    Failed,
}

/// What people see of a rule.
#[derive(Clone, Debug, Default)]
pub(crate) struct RuleStatus {
    pub(crate) health: Health,
    pub(crate) last_error: String,
    /// The evaluation time, in ns since 1970; 0 before the first.
    pub(crate) evaluated: i64,
    pub(crate) duration: Duration,
    pub(crate) alerts: AlertSet,
}

/// What people see of a group; its rules in their order.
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
    /// How often it is evaluated.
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
    /// # Errors
    /// A template that does not parse; such rules are not let into the store.
    pub(crate) fn new(
        key: GroupKey,
        definition: Arc<RuleGroup>,
        config: &RulerConfig,
        metrics: &Metrics,
    ) -> Result<Self, String> {
        let compile = |rule: &skald_rules::Rule| {
            Ok(match rule.kind() {
                RuleKind::Alerting => Compiled::Alerting(AlertingRule::new(&definition, rule)?),
                RuleKind::Recording => Compiled::Recording(RecordingRule::new(&definition, rule)),
            })
        };
        let rules = definition.rules.iter().map(compile).collect::<Result<Vec<_>, String>>()?;
        let status = GroupStatus { rules: vec![RuleStatus::default(); rules.len()], ..GroupStatus::default() };
        let interval_ns = interval_ns(&definition, config);
        let metrics = metrics.group(&key, rules.len(), interval_ns);
        Ok(Self { key, definition, interval_ns, status: Mutex::new(status), metrics, rules })
    }

    /// The alerts as they are, to be written down or handed on.
    pub(crate) fn state(&self) -> GroupState {
        let status = self.status.lock();
        GroupState::of(&self.definition, status.evaluated, status.rules.iter().map(|rule| rule.alerts.clone()))
    }

    /// How many rules there are.
    pub(crate) fn len(&self) -> usize {
        self.rules.len()
    }
}

/// How often a group is evaluated.
pub(crate) fn interval_ns(group: &RuleGroup, config: &RulerConfig) -> i64 {
    let own = group.interval.filter(|interval| !interval.is_zero());
    own.unwrap_or(config.evaluation_interval).as_nanos().max(INTERVAL_MIN_NS)
}
