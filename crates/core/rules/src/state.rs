//! The state of a group that rulers save and exchange. Any two copies can be merged, and the newer evaluation of each
//! rule wins, so a copy that arrives late does no harm. `docs/format/rules.md` specifies the fields.

mod outage;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::{AlertSet, Rule, RuleGroup, RuleLog, cost};
pub use outage::Ingesters;
pub(crate) use outage::{Outage, WAIT_MAX_NS};

/// A time that lies further in the future comes from a wrong clock. Waiting for it would stop all evaluations.
const CLOCK_SKEW_MAX_NS: i64 = 60 * 1_000_000_000;

/// Maximum memory of a group's removed rules. Each edit of a rule's labels adds one, with its alerts.
const REMOVED_BYTES_MAX: usize = 4 << 20;

/// The state of a group's rules. Times are in nanoseconds since the epoch, and 0 means never.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct GroupState {
    /// Time at which this copy was taken. The later copy decides which rules the group has.
    pub updated: i64,
    /// The rules in definition order, followed by recently removed ones.
    pub rules: Vec<RuleState>,
    #[serde(default)]
    pub(crate) outage: Outage,
}

/// What a rule is known by. The query is not part of it, so an edited rule keeps its alerts.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct RuleId {
    pub(crate) alert: String,
    record: String,
    pub(crate) labels: BTreeMap<String, String>,
}

/// The state of one rule.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RuleState {
    pub(crate) id: RuleId,
    /// Tells rules with the same name and labels apart.
    pub(crate) query: String,
    /// Time at which the rule disappeared. It may return, as when its file was read half-written.
    pub(crate) removed: Option<i64>,
    /// The result of its evaluations.
    pub progress: Progress,
}

/// The result of a rule's evaluations so far.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Progress {
    /// The last evaluation time that is done with.
    pub evaluated: i64,
    /// The last evaluation time that had a result.
    pub succeeded: i64,
    /// The group's interval at the last evaluation.
    pub(crate) interval: i64,
    /// The first evaluation time. It is set before that evaluation, so that every ruler begins there.
    pub(crate) began: i64,
    /// The last evaluation time of an earlier history, which was found only after this one began.
    pub(crate) preceded: i64,
    /// The hash of the query and annotations that had the last result, or 0 if they are unknown.
    #[serde(default)]
    pub(crate) source: u64,
    /// The first evaluation time at which they had a result.
    #[serde(default)]
    pub(crate) source_since: i64,
    /// The alerts after the last evaluation.
    pub alerts: Arc<AlertSet>,
    /// The last changes of state, and the last failure.
    #[serde(default, skip_serializing_if = "RuleLog::is_empty")]
    pub log: RuleLog,
}

/// Returns `time`, or the earliest possible time if it comes from a clock that is far ahead of `now`.
pub fn plausible(time: i64, now: i64) -> i64 {
    if time > now.saturating_add(CLOCK_SKEW_MAX_NS) { 1 } else { time }
}

impl GroupState {
    /// The state of a group that was never evaluated.
    pub fn new(group: &RuleGroup) -> Self {
        Self { rules: group.rules.iter().map(|rule| RuleState::new(group, rule)).collect(), ..Self::default() }
    }

    /// A state without rules that has what `states` know of outages. A new group has seen none itself.
    pub fn outages_of<'s>(states: impl Iterator<Item = &'s Self>, now: i64) -> Self {
        let outage = states.fold(Outage::default(), |outage, state| outage.merged(state.outage, now));
        Self { outage, ..Self::default() }
    }

    /// The last evaluation time of any rule.
    pub fn evaluated(&self) -> i64 {
        self.rules.iter().map(|rule| rule.progress.evaluated).max().unwrap_or(0)
    }

    /// Returns true if this history includes the evaluation at `time`.
    pub fn covers(&self, time: i64) -> bool {
        self.rules.iter().any(|rule| (rule.progress.began..=rule.progress.evaluated).contains(&time))
    }

    /// Resets the rules without alerts that `earlier` has never evaluated. They may have been added since.
    pub fn reset_rules_missing_in(&mut self, earlier: &Self) {
        for rule in self.rules.iter_mut().filter(|rule| rule.progress.alerts.iter().next().is_none()) {
            if !earlier.rules.iter().any(|known| known.id == rule.id && known.progress.evaluated > 0) {
                rule.progress = Progress::default();
            }
        }
    }

    /// Merges two copies. Removed rules are kept for `grace` nanoseconds.
    #[must_use]
    pub fn merged(&self, other: &Self, now: i64, grace: i64) -> Self {
        let is_later = plausible(self.updated, now) > plausible(other.updated, now);
        let mut merged = if is_later { self.clone() } else { other.clone() };
        merged.absorb(if is_later { other } else { self }, now, grace);
        merged
    }

    /// Takes over what `other` knows. Rules that only `other` has count as removed.
    pub(crate) fn absorb(&mut self, other: &Self, now: i64, grace: i64) {
        self.outage = self.outage.merged(other.outage, now);
        let mut others: BTreeMap<&RuleId, VecDeque<&RuleState>> = BTreeMap::new();
        for rule in other.rules.iter().filter(|rule| rule.is_kept(now, grace)) {
            others.entry(&rule.id).or_default().push_back(rule);
        }
        // Rules with the same name and labels are paired by their queries first, and then in order.
        let mut edited = Vec::new();
        for rule in &mut self.rules {
            match take(others.get_mut(&rule.id), |other| other.query == rule.query) {
                Some(other) => rule.progress.merge(&other.progress, now),
                None => edited.push(rule),
            }
        }
        for rule in edited {
            if let Some(other) = take(others.get_mut(&rule.id), |_| true) {
                let mut progress = other.progress.clone();
                // The error of another query misleads, and may quote streams that readers of this one must not see.
                progress.log.failure = None;
                rule.progress.merge(&progress, now);
            }
        }
        for rule in others.into_values().flatten() {
            let last_seen = other.updated.saturating_add(rule.progress.interval).min(now);
            self.rules.push(RuleState { removed: rule.removed.or(Some(last_seen)), ..rule.clone() });
        }
        self.rules.retain(|rule| rule.is_kept(now, grace));
        let mut removed_bytes = 0;
        self.rules.retain(|rule| {
            removed_bytes += rule.removed.map_or(0, |_| rule.bytes());
            rule.removed.is_none() || removed_bytes <= REMOVED_BYTES_MAX
        });
    }
}

/// Removes and returns the first rule that matches.
fn take<'r>(
    rules: Option<&mut VecDeque<&'r RuleState>>,
    matches: impl Fn(&RuleState) -> bool,
) -> Option<&'r RuleState> {
    let rules = rules?;
    let index = rules.iter().position(|rule| matches(rule))?;
    rules.remove(index)
}

impl RuleState {
    fn new(group: &RuleGroup, rule: &Rule) -> Self {
        let id = RuleId { alert: rule.alert.clone(), record: rule.record.clone(), labels: group.labels_of(rule) };
        Self { id, query: rule.expr.clone(), removed: None, progress: Progress::default() }
    }

    fn bytes(&self) -> usize {
        let RuleId { alert, record, labels } = &self.id;
        let alerts = self.progress.alerts.iter().map(|alert| cost::alert_bytes(&alert.labels, &alert.annotations));
        size_of::<Self>()
            + alert.len()
            + record.len()
            + cost::texts_bytes(labels)
            + self.query.len()
            + alerts.sum::<usize>()
    }

    fn is_kept(&self, now: i64, grace: i64) -> bool {
        self.removed.is_none_or(|removed| now.saturating_sub(removed) <= grace)
    }
}

/// Hashes the parts of `rule` that read streams and that an edit can change without ending its alerts.
fn source_of(rule: &Rule) -> u64 {
    let annotations = rule.annotations.iter().flat_map(|(name, text)| [name, text]);
    let texts = std::iter::once(&rule.expr).chain(annotations);
    xxh3_64(&Vec::from_iter(texts.flat_map(|text| text.bytes().chain([0xff]))))
}

impl Progress {
    /// Notes that `rule` has had a result at `time`.
    pub(crate) fn note_result(&mut self, rule: &Rule, time: i64) {
        self.succeeded = time;
        let source = source_of(rule);
        if source != self.source {
            (self.source, self.source_since) = (source, time);
        }
    }

    /// Returns only what `rule` itself has found. Before an edit, it may have read streams that its readers must not see.
    #[must_use]
    pub fn found_by(&self, rule: &Rule) -> Self {
        let mut own = self.clone();
        if self.source != source_of(rule) {
            (own.succeeded, own.source_since) = (0, i64::MAX);
        }
        let since = own.source_since;
        let alerts = self.alerts.iter().filter(|alert| own.succeeded > 0 && alert.was_found_from(since));
        own.alerts = Arc::new(AlertSet::from(Vec::from_iter(alerts.cloned())));
        // The end of an earlier query's alerts would show that it had any.
        let changes = self.log.changes.iter().skip_while(|change| change.time < since || change.state.is_none());
        own.log.changes = changes.copied().collect();
        own
    }

    /// Keeps the newer of the two, and fills in what only the older one saw.
    fn merge(&mut self, other: &Self, now: i64) {
        let mut older = other.clone();
        if plausible(other.evaluated, now) > plausible(self.evaluated, now) {
            std::mem::swap(self, &mut older);
        }
        if self.evaluated == 0 && older.began > 0 && (self.began == 0 || older.began < self.began) {
            self.began = older.began;
        }
        let preceded = if older.began < self.began { older.evaluated } else { older.preceded };
        self.preceded = self.preceded.max(preceded);
        self.log.merge(std::mem::take(&mut older.log), self.began);
        for alert in self.alerts.continued_from(&older.alerts) {
            Arc::make_mut(&mut self.alerts).insert(alert);
        }
    }
}
