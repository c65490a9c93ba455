//! Alert state in the bucket, for the ruler that evaluates a group after a restart, a failure or a ring change.
//!
//! `rules-state/<tenant>/<namespace>/<group>` is written when an alert becomes pending, fires or resolves. It is also
//! written periodically while any alert is active, so that its age shows how long the group had no ruler. Losing the
//! object loses only the time for which alerts have been pending.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use skald_blob::{BlobError, BlobStore};
use skald_rules::{AlertSet, RuleGroup, RuleKind};

use crate::rules::{GroupKey, key_of};

const ROOT: &str = "rules-state";

/// Saved state of a group.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct GroupState {
    /// Time of the last evaluation before the save, in ns since the epoch.
    pub(crate) evaluated: i64,
    /// Alerts of each alerting rule, keyed by the rule's identity. A changed rule starts without alerts.
    pub(crate) alerts: BTreeMap<String, AlertSet>,
}

/// Storage of group states.
pub(crate) struct StateStore {
    pub(crate) store: Arc<dyn BlobStore>,
}

impl GroupState {
    /// Builds the state of `group`. `alerts` has one set per rule, in definition order.
    pub(crate) fn of(group: &RuleGroup, evaluated: i64, alerts: impl Iterator<Item = AlertSet>) -> Self {
        let named = identities(group).zip(alerts).filter_map(|(identity, alerts)| Some((identity?, alerts)));
        Self { evaluated, alerts: named.filter(|(_, alerts)| alerts.iter().next().is_some()).collect() }
    }

    /// Returns one set of alerts per rule of `group`, in definition order.
    pub(crate) fn into_alerts(mut self, group: &RuleGroup) -> Vec<AlertSet> {
        let own = |identity: Option<String>| identity.and_then(|identity| self.alerts.remove(&identity));
        identities(group).map(own).map(Option::unwrap_or_default).collect()
    }
}

/// Identity of each rule in a group, or `None` for recording rules. It consists of the name, the query and the labels.
/// If two rules have the same identity, the first gets the saved alerts.
fn identities(group: &RuleGroup) -> impl Iterator<Item = Option<String>> {
    group.rules.iter().map(|rule| {
        let labels = group.labels_of(rule);
        (rule.kind() == RuleKind::Alerting).then(|| format!("{}\n{}\n{labels:?}", rule.alert, rule.expr))
    })
}

impl StateStore {
    /// Reads the saved state of a group. Returns an empty state if it is missing or unreadable.
    pub(crate) async fn read(&self, key: &GroupKey) -> GroupState {
        let body = match self.store.get(&key_of(ROOT, key)).await {
            Ok(body) => body,
            Err(BlobError::NotFound { .. }) => return GroupState::default(),
            Err(error) => {
                tracing::warn!(group = %key, %error, "the state of alerts cannot be read, they begin anew");
                return GroupState::default();
            }
        };
        serde_json::from_slice(&body).unwrap_or_else(|error| {
            tracing::warn!(group = %key, %error, "the state of alerts is damaged, they begin anew");
            GroupState::default()
        })
    }

    /// Saves the state of a group. Returns true on success.
    pub(crate) async fn write(&self, key: &GroupKey, state: &GroupState) -> bool {
        let body = serde_json::to_vec(state).expect("a state is always valid JSON");
        let written = self.store.put(&key_of(ROOT, key), Bytes::from(body)).await;
        if let Err(error) = &written {
            tracing::warn!(group = %key, %error, "the state of alerts cannot be written");
        }
        written.is_ok()
    }

    /// Deletes the state of deleted groups.
    pub(crate) async fn forget(&self, keys: &[GroupKey]) {
        let objects: Vec<String> = keys.iter().map(|key| key_of(ROOT, key)).collect();
        if let Err(error) = self.store.delete(&objects).await {
            tracing::warn!(%error, "the state of removed rule groups stays in the bucket");
        }
    }
}
