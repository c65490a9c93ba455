//! The alerts of groups in the bucket, for whoever evaluates a group next: after a restart, a failure or a
//! change of the ring.
//!
//! `rules-state/<tenant>/<namespace>/<group>` is written when an alert begins, fires or ends, and now and then
//! while any is active, so that its age says how long there was no ruler. Losing it loses nothing but the time
//! an alert has been pending.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use skald_blob::{BlobError, BlobStore};
use skald_rules::{AlertSet, RuleGroup, RuleKind};

use crate::rules::{GroupKey, key_of};

const ROOT: &str = "rules-state";

/// What is written down of a group.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct GroupState {
    /// The evaluation time after which it was written, in ns since 1970.
    pub(crate) evaluated: i64,
    /// The alerts of each alerting rule, by the rule's identity: a rule that changed begins anew.
    pub(crate) alerts: BTreeMap<String, AlertSet>,
}

/// Where states are kept.
pub(crate) struct StateStore {
    pub(crate) store: Arc<dyn BlobStore>,
}

impl GroupState {
    /// What to write of the rules of `group`, whose alerts stand in `alerts` in the same order.
    pub(crate) fn of(group: &RuleGroup, evaluated: i64, alerts: impl Iterator<Item = AlertSet>) -> Self {
        let named = identities(group).zip(alerts).filter_map(|(identity, alerts)| Some((identity?, alerts)));
        Self { evaluated, alerts: named.filter(|(_, alerts)| alerts.iter().next().is_some()).collect() }
    }

    /// The alerts of each rule of `group` in their order.
    pub(crate) fn into_alerts(mut self, group: &RuleGroup) -> Vec<AlertSet> {
        let own = |identity: Option<String>| identity.and_then(|identity| self.alerts.remove(&identity));
        identities(group).map(own).map(Option::unwrap_or_default).collect()
    }
}

/// What tells the rules of a group apart; `None` for recording rules. Another query, name or label makes
/// another rule; two equal ones share what there is, and the first takes it.
fn identities(group: &RuleGroup) -> impl Iterator<Item = Option<String>> {
    group.rules.iter().map(|rule| {
        let labels = group.labels_of(rule);
        (rule.kind() == RuleKind::Alerting).then(|| format!("{}\n{}\n{labels:?}", rule.alert, rule.expr))
    })
}

impl StateStore {
    /// What was last written of a group; nothing where there is none or it cannot be read.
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

    /// Writes a group's state; true when it is safe.
    pub(crate) async fn write(&self, key: &GroupKey, state: &GroupState) -> bool {
        let body = serde_json::to_vec(state).expect("a state holds nothing JSON cannot express");
        let written = self.store.put(&key_of(ROOT, key), Bytes::from(body)).await;
        if let Err(error) = &written {
            tracing::warn!(group = %key, %error, "the state of alerts cannot be written");
        }
        written.is_ok()
    }

    /// Removes what was written of groups that are no more.
    pub(crate) async fn forget(&self, keys: &[GroupKey]) {
        let objects: Vec<String> = keys.iter().map(|key| key_of(ROOT, key)).collect();
        if let Err(error) = self.store.delete(&objects).await {
            tracing::warn!(%error, "the state of removed rule groups stays in the bucket");
        }
    }
}
