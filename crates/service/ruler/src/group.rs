//! A rule group that this ruler evaluates: its rules and their status.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_config::RulerConfig;
use skald_rules::{AlertSet, Evaluation, GroupState, History, Origin, RuleGroup, RuleLog, Schedule, Timing};

use crate::{
    metrics::{GroupMetrics, Metrics},
    quota::{Claim, Quota},
    rules::GroupKey,
};

/// Minimum evaluation interval, so that a mistyped unit cannot overload the frontends.
const INTERVAL_MIN_NS: i64 = 1_000_000_000;

/// Maximum delay of an evaluation after its scheduled time. Each group has a fixed share of it, so that the queries of
/// a thousand groups do not arrive at once.
const JITTER_MAX: Duration = Duration::from_secs(10);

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
    /// Says that the last evaluation may have lacked lines.
    pub(crate) warning: Option<String>,
    /// Time of the last evaluation in ns since the epoch, or 0 before the first.
    pub(crate) evaluated: i64,
    pub(crate) duration: Duration,
    pub(crate) alerts: Arc<AlertSet>,
    pub(crate) log: RuleLog,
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
    /// When this ruler began to run the group.
    pub(crate) started: i64,
    pub(crate) origin: Origin,
    pub(crate) history: Mutex<History>,
    /// The evaluations on this ruler, without their alerts.
    status: Mutex<GroupStatus>,
    pub(crate) metrics: GroupMetrics,
    /// The memory of each rule's alerts or series.
    pub(crate) claims: Mutex<Vec<Claim>>,
}

/// The circumstances in which a group starts.
pub(crate) struct Start {
    pub(crate) time: i64,
    pub(crate) origin: Origin,
    /// The newest state that is known without a request.
    pub(crate) state: Arc<GroupState>,
    pub(crate) timing: Timing,
    /// The group's offset, or else that of its tenant.
    pub(crate) query_offset: i64,
}

impl Group {
    pub(crate) fn new(
        key: GroupKey,
        definition: Arc<RuleGroup>,
        start: Start,
        config: &RulerConfig,
        metrics: &Metrics,
        quota: &Quota,
    ) -> Self {
        let rules = &definition.rules;
        let claims = rules.iter().map(|_| quota.claim(&key.tenant)).collect();
        let status = GroupStatus { rules: vec![RuleStatus::default(); rules.len()], ..GroupStatus::default() };
        let interval_ns = interval_ns(&definition, config);
        let metrics = metrics.group(&key, rules.len(), interval_ns);
        let schedule = Schedule::new(Duration::from_nanos(interval_ns.unsigned_abs()), JITTER_MAX, &key.to_string());
        let mut history = History::new(Arc::clone(&definition), schedule, start.timing, start.origin, start.time)
            .with_query_offset(start.query_offset);
        history.merge_saved(&start.state, start.time);
        Self {
            key,
            definition,
            interval_ns,
            started: start.time,
            origin: start.origin,
            history: Mutex::new(history),
            status: Mutex::new(status),
            metrics,
            claims: Mutex::new(claims),
        }
    }

    /// The status for the API. It includes the evaluations of earlier rulers. If the reader `is_bounded` by a
    /// selector, it lacks what a rule found before its last edit.
    pub(crate) fn status(&self, is_bounded: bool) -> GroupStatus {
        let mut status = self.status.lock().clone();
        let history = self.history.lock();
        for (index, rule) in status.rules.iter_mut().enumerate() {
            let own = is_bounded.then(|| history.progress(index).found_by(&self.definition.rules[index]));
            let progress = own.as_ref().unwrap_or(history.progress(index));
            rule.alerts = Arc::clone(&progress.alerts);
            rule.log.clone_from(&progress.log);
            if rule.health == Health::Unknown && progress.succeeded > 0 && progress.succeeded == progress.evaluated {
                rule.health = Health::Ok;
                rule.evaluated = progress.evaluated;
            }
            status.evaluated = status.evaluated.max(rule.evaluated);
        }
        status
    }

    /// Records an evaluation in the status and the metrics.
    pub(crate) fn report(
        &self,
        evaluation: Evaluation,
        duration: Duration,
        error: Option<String>,
        warning: Option<String>,
    ) {
        self.metrics.rule(duration, error.is_none());
        let mut status = self.status.lock();
        let rule = &mut status.rules[evaluation.rule];
        rule.health = if error.is_none() { Health::Ok } else { Health::Failed };
        rule.last_error = error.unwrap_or_default();
        rule.warning = warning;
        rule.evaluated = evaluation.time;
        rule.duration = duration;
        if evaluation.time > status.evaluated {
            status.evaluated = evaluation.time;
            self.metrics.iterations.inc();
        }
        self.metrics.failing.set(status.rules.iter().filter(|rule| rule.health == Health::Failed).count() as i64);
        // The rules start together, so the group takes as long as the slowest.
        status.duration = status.rules.iter().map(|rule| rule.duration).max().unwrap_or_default();
        self.metrics.evaluated(status.evaluated, status.duration);
    }

    /// Duration of the last evaluation of a rule, or zero unless it succeeded.
    pub(crate) fn usual_duration(&self, rule: usize) -> Duration {
        let rule = &self.status.lock().rules[rule];
        if rule.health == Health::Ok { rule.duration } else { Duration::ZERO }
    }

    /// Number of rules.
    pub(crate) fn len(&self) -> usize {
        self.definition.rules.len()
    }
}

/// Evaluation interval of `group`.
pub(crate) fn interval_ns(group: &RuleGroup, config: &RulerConfig) -> i64 {
    let own = group.interval.filter(|interval| !interval.is_zero());
    own.unwrap_or(config.evaluation_interval).as_nanos().max(INTERVAL_MIN_NS)
}
