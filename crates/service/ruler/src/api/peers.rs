//! Each ruler knows the state of its own groups; whoever is asked asks the others.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use axum::{Json, extract::State};
use futures::future::join_all;
use skald_access::Bound;
use skald_model::TenantId;
use skald_server::Tenant;

use super::{bound, form::GroupForm};
use crate::{group::interval_ns, response::error_chain, rules::RuleStoreError, shared::Shared};

/// Where a ruler shows the groups it evaluates itself.
pub(super) const PATH: &str = "/ruler/groups";

/// How long another ruler may take; its groups are shown without state then.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The groups that are evaluated here.
pub(super) async fn own_groups(State(shared): State<Arc<Shared>>, Tenant(tenant): Tenant) -> Json<Vec<GroupForm>> {
    Json(own(&shared, &tenant))
}

fn own(shared: &Shared, tenant: &TenantId) -> Vec<GroupForm> {
    let running = shared.running.lock();
    let groups = running.values().filter(|group| group.key.tenant == *tenant);
    groups.map(|group| GroupForm::new(&group.key, &group.definition, group.interval_ns, &group.status.lock())).collect()
}

/// Every group of `tenant` within `bound`, by namespace and name, with what the ruler says that evaluates it.
///
/// # Errors
/// When the rules themselves cannot be read.
pub(super) async fn all_groups(
    shared: &Shared,
    tenant: &TenantId,
    bound: &Bound,
) -> Result<Vec<GroupForm>, RuleStoreError> {
    let view = (shared.ring)();
    let others = view.members().iter().filter(|member| member.healthy && member.instance.id != shared.id);
    let requests = others.map(|member| fetch_groups(shared, tenant, member.instance.http_addr.clone()));
    let (loaded, responses) = tokio::join!(bound::visible(shared, tenant, bound), join_all(requests));
    let mut latest: BTreeMap<(String, String), GroupForm> = BTreeMap::new();
    for group in responses.into_iter().flatten().chain(own(shared, tenant)) {
        let key = (group.file.clone(), group.name.clone());
        // During a hand-over two rulers have a group: the one that evaluated it last knows more.
        if latest.get(&key).is_none_or(|other| other.last_evaluation <= group.last_evaluation) {
            latest.insert(key, group);
        }
    }
    let all = loaded?.into_iter().map(|(key, group)| {
        let found = latest.remove(&(key.namespace.clone(), key.group.clone()));
        // A ruler may still evaluate the group's earlier definition, which need not be within the bound.
        let found = found.filter(|form| bound.is_open() || form.is_of(&group));
        found.unwrap_or_else(|| GroupForm::new(&key, &group, interval_ns(&group, &shared.config), &Default::default()))
    });
    Ok(all.collect())
}

/// The groups of another ruler; none when it does not answer.
async fn fetch_groups(shared: &Shared, tenant: &TenantId, address: String) -> Vec<GroupForm> {
    let url = format!("{}://{address}{}{PATH}", shared.scheme, shared.path_prefix);
    let request = shared.client.get(url).header(skald_server::ORG_ID, tenant.as_str()).timeout(TIMEOUT);
    let request = request.header(skald_server::RULER_TOKEN, &shared.token);
    let response = async { request.send().await?.error_for_status()?.json::<Vec<GroupForm>>().await };
    response.await.unwrap_or_else(|error| {
        tracing::warn!(ruler = address, error = error_chain(&error), "another ruler does not say how its groups are");
        Vec::new()
    })
}
