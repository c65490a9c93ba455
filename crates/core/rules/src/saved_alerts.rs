//! The alerts of one group, without the rest of its state. Backups have these, but no checkpoints.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};

use crate::{
    AlertSet, RuleGroup,
    state::{GroupState, Progress, RuleId, RuleState},
};

/// The alerts of a group.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SavedAlerts {
    /// Time of the last evaluation before the save, in nanoseconds since the epoch.
    pub evaluated: i64,
    /// Alerts by the name, query and labels of their rule.
    pub alerts: BTreeMap<String, Arc<AlertSet>>,
    /// True if the writer also saves the full [`GroupState`].
    #[serde(default)]
    pub checkpointed: bool,
}

impl SavedAlerts {
    /// Extracts the alerts of `state`.
    pub fn of(state: &GroupState) -> Self {
        let mut alerts = BTreeMap::new();
        for rule in state.rules.iter().filter(|rule| rule.removed.is_none()) {
            if rule.progress.alerts.iter().next().is_some() {
                let key = format!("{}\n{}\n{:?}", rule.id.alert, rule.query, rule.id.labels);
                alerts.insert(key, Arc::clone(&rule.progress.alerts));
            }
        }
        Self { evaluated: state.evaluated(), alerts, checkpointed: true }
    }

    /// Returns the state of `group`, which is evaluated every `interval` nanoseconds. Its queries may have been edited.
    pub fn into_state(mut self, group: &RuleGroup, interval: i64) -> GroupState {
        let mut state = GroupState::new(group);
        let evaluated = self.evaluated;
        let mut edited = Vec::new();
        for rule in &mut state.rules {
            rule.progress = Progress { evaluated, succeeded: evaluated, interval, ..Progress::default() };
            let key = self.alerts.keys().find(|key| query_in(key, &rule.id) == Some(&rule.query));
            match key.cloned() {
                Some(key) => self.move_alerts(&key, rule),
                None => edited.push(rule),
            }
        }
        for rule in edited {
            if let Some(key) = self.alerts.keys().find(|key| query_in(key, &rule.id).is_some()).cloned() {
                self.move_alerts(&key, rule);
            }
        }
        state
    }

    fn move_alerts(&mut self, key: &str, rule: &mut RuleState) {
        rule.progress.alerts = self.alerts.remove(key).unwrap_or_default();
    }
}

/// Returns the query in `key` if that is the key of a rule with this name and these labels.
fn query_in<'k>(key: &'k str, id: &RuleId) -> Option<&'k str> {
    key.strip_prefix(&id.alert)?.strip_prefix('\n')?.strip_suffix(&format!("\n{:?}", id.labels))
}
