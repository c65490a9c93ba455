//! Collects the state of groups and deliveries from all rulers. Each ruler has only its own, so the one that receives a
//! request queries the others.

use std::{collections::BTreeMap, io, sync::Arc, time::Duration};

use axum::{
    Json,
    extract::{Query, State},
};
use futures::future::join_all;
use serde::{Deserialize, de::DeserializeOwned};
use skald_access::Bound;
use skald_model::TenantId;
use skald_ring::Instance;
use skald_rules::RuleGroup;
use skald_server::Tenant;

use super::{
    bound,
    form::{GroupForm, MuteForm},
};
use crate::{
    group::{GroupStatus, interval_ns},
    notify::Delivery,
    response::error_chain,
    rules::{GroupKey, RuleSet, RuleStoreError},
    shared::Shared,
};

/// Path at which a ruler lists the groups that it evaluates.
pub(super) const PATH: &str = "/ruler/groups";

/// Path at which a ruler lists its last deliveries.
pub(super) const DELIVERIES_PATH: &str = "/ruler/deliveries";

/// Longest wait for the rule store, if the tenant's groups are known without it.
const STORE_WAIT: Duration = Duration::from_secs(2);

#[derive(Deserialize)]
pub(super) struct Params {
    /// True if the listing is for a user with a selector.
    #[serde(default)]
    bounded: bool,
}

/// Lists the groups that this ruler evaluates.
pub(super) async fn own_groups(
    State(shared): State<Arc<Shared>>,
    Tenant(tenant): Tenant,
    Query(params): Query<Params>,
) -> Json<Vec<GroupForm>> {
    Json(own(&shared, &tenant, params.bounded))
}

fn own(shared: &Shared, tenant: &TenantId, is_bounded: bool) -> Vec<GroupForm> {
    let running = shared.running.lock();
    let groups = running.values().filter(|group| group.key.tenant == *tenant);
    groups.map(|group| form(shared, &group.key, &group.definition, &group.status(is_bounded))).collect()
}

/// Describes a group with the mutes that this ruler knows. Only those of the group's own ruler have an effect.
fn form(shared: &Shared, key: &GroupKey, group: &RuleGroup, status: &GroupStatus) -> GroupForm {
    let mut form = GroupForm::new(key, group, interval_ns(group, &shared.config), status);
    let now = shared.clock.now_ns();
    for (shown, rule) in form.rules.iter_mut().zip(&group.rules) {
        shown.mute = shared.mutes.get(key, &rule.alert, now).map(MuteForm::new);
    }
    form
}

/// All groups of `tenant` within `bound`, sorted by namespace and name, each with the state reported by its ruler.
///
/// # Errors
/// If the rule store cannot be read, and no group of the tenant is known.
pub(super) async fn all_groups(
    shared: &Shared,
    tenant: &TenantId,
    bound: &Bound,
) -> Result<Vec<GroupForm>, RuleStoreError> {
    let is_bounded = !bound.is_open();
    let requests = others(shared).into_iter().map(|ruler| fetch_groups(shared, tenant, ruler, is_bounded));
    let (loaded, responses) = tokio::join!(definitions(shared, tenant), join_all(requests));
    let mut latest: BTreeMap<(String, String), GroupForm> = BTreeMap::new();
    for group in responses.into_iter().flatten().chain(own(shared, tenant, is_bounded)) {
        let key = (group.file.clone(), group.name.clone());
        // During a handover two rulers have the group. The later evaluation wins.
        if latest.get(&key).is_none_or(|other| other.last_evaluation <= group.last_evaluation) {
            latest.insert(key, group);
        }
    }
    let all = bound::within(shared, loaded?, bound).await?.into_iter().map(|(key, group)| {
        let found = latest.remove(&(key.namespace.clone(), key.group.clone()));
        // A ruler may still be evaluating an earlier definition, which may be outside the bound.
        let found = found.filter(|form| bound.is_open() || form.is_of(&group));
        found.unwrap_or_else(|| form(shared, &key, &group, &GroupStatus::default()))
    });
    Ok(all.collect())
}

/// The stored groups of `tenant`. Where the store is unreadable, those in effect: their alerts go on firing.
pub(super) async fn definitions(shared: &Shared, tenant: &TenantId) -> Result<RuleSet, RuleStoreError> {
    let mut in_effect = shared.in_effect.lock().clone();
    in_effect.retain(|key, _| key.tenant == *tenant);
    let load = shared.rules.load(Some(tenant));
    if in_effect.is_empty() {
        return Ok(load.await?.rules);
    }
    let Ok(Ok(mut loaded)) = tokio::time::timeout(STORE_WAIT, load).await else { return Ok(in_effect) };
    in_effect.retain(|key, _| loaded.is_unreadable(key));
    loaded.rules.extend(in_effect);
    Ok(loaded.rules)
}

/// Fetches the groups of another ruler. Returns none if the request fails.
async fn fetch_groups(shared: &Shared, tenant: &TenantId, ruler: Arc<Instance>, is_bounded: bool) -> Vec<GroupForm> {
    let path = format!("{PATH}{}", if is_bounded { "?bounded=true" } else { "" });
    fetch(shared, tenant, Arc::clone(&ruler), &path).await.unwrap_or_else(|error| {
        tracing::warn!(
            ruler = ruler.id,
            error = error_chain(&error),
            "cannot fetch rule status from another ruler; the response lacks the state of its groups"
        );
        Vec::new()
    })
}

pub(super) async fn own_deliveries(State(shared): State<Arc<Shared>>, Tenant(tenant): Tenant) -> Json<Vec<Delivery>> {
    Json(shared.notifier.deliveries(&tenant))
}

/// The last delivery of any ruler to each receiver of `tenant`, with the backlogs of all rulers.
pub(super) async fn all_deliveries(shared: &Shared, tenant: &TenantId) -> Vec<Delivery> {
    let requests = others(shared).into_iter().map(|ruler| fetch::<Delivery>(shared, tenant, ruler, DELIVERIES_PATH));
    // The request for groups logs the failure of a ruler.
    let mut all: Vec<Delivery> = join_all(requests).await.into_iter().flatten().flatten().collect();
    all.extend(shared.notifier.deliveries(tenant));
    all.sort_by(|a, b| a.receiver.cmp(&b.receiver).then(b.time.cmp(&a.time)));
    all.dedup_by(|older, latest| {
        let is_same = older.receiver == latest.receiver;
        if is_same {
            latest.waiting += older.waiting;
            latest.given_up.append(&mut older.given_up);
        }
        is_same
    });
    all
}

pub(super) fn others(shared: &Shared) -> Vec<Arc<Instance>> {
    let view = (shared.rulers.ring)();
    let others = view.members().iter().filter(|member| member.healthy && member.instance.id != shared.rulers.id);
    others.map(|member| Arc::clone(&member.instance)).collect()
}

async fn fetch<T: DeserializeOwned>(
    shared: &Shared,
    tenant: &TenantId,
    ruler: Arc<Instance>,
    path: &str,
) -> io::Result<Vec<T>> {
    shared.rulers.get(&ruler, path, Some(tenant)).await?.json().await.map_err(io::Error::other)
}
