//! The rules API: lists, reads, writes and deletes groups. A write returns 202, because it takes effect only when each
//! ruler next reloads the store.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use axum::{
    Json, Router,
    extract::{Path, Query, State, rejection::StringRejection},
    http::{StatusCode, header},
    response::{IntoResponse, Response},
    routing::get,
};
use serde::Serialize;
use serde_json::{Value, json};
use skald_access::Bound;
use skald_job::Reservation;
use skald_model::{ErrorCode, TenantId};
use skald_rules::{GROUP_BYTES_MAX, RuleFileError, RuleGroup, check_namespace};
use skald_server::{ApiError, Audit, Bounded, FORM_BYTES_MAX, query_text};

use super::{
    bound::{confine, visible, within},
    error::{api_error, job_error, store_error},
    mute,
    prometheus::Envelope,
    version::{self, WRITING_COPIES},
};
use crate::{
    rules::{GroupKey, RuleSet, RuleStore, RuleStoreError},
    shared::Shared,
};

type App = State<Arc<Shared>>;

const _: () = assert!(GROUP_BYTES_MAX <= FORM_BYTES_MAX, "every valid group fits in a request");

/// The two paths at which Loki serves this API.
const ROOTS: [&str; 2] = ["/loki/api/v1/rules", "/api/prom/rules"];

pub(super) fn routes() -> Router<Arc<Shared>> {
    ROOTS.into_iter().fold(Router::new(), |router, root| {
        router
            .route(root, get(list))
            .route(&format!("{root}/{{namespace}}"), get(list_namespace).post(put).delete(delete_namespace))
            .route(&format!("{root}/{{namespace}}/{{group}}"), get(read).delete(delete))
    })
}

fn yaml(text: String) -> Response {
    ([(header::CONTENT_TYPE, "application/yaml")], text).into_response()
}

fn accepted(data: Value) -> Response {
    (StatusCode::ACCEPTED, Json(Envelope::success(data))).into_response()
}

async fn list(
    State(shared): App,
    Bounded(tenant, bound): Bounded,
    Query(params): Query<BTreeMap<String, String>>,
) -> Result<Response, ApiError> {
    let labels = params.get("labels").cloned().unwrap_or_default();
    let rules = visible(&shared, &tenant, &bound).await.map_err(store_error)?;
    shared.workers.run(move |_| write_listing(rules, &labels, Format::Yaml)).await.map_err(job_error)?
}

async fn list_namespace(
    State(shared): App,
    Bounded(tenant, bound): Bounded,
    Path(namespace): Path<String>,
    Query(params): Query<BTreeMap<String, String>>,
) -> Result<Response, ApiError> {
    let format = match params.get("format").map(String::as_str) {
        Some("json") => Format::Json { has_versions: params.get("versions").is_some_and(|value| value == "true") },
        _ => Format::Yaml,
    };
    let mut rules = visible(&shared, &tenant, &bound).await.map_err(store_error)?;
    rules.retain(|key, _| key.namespace == namespace);
    shared.workers.run(move |_| write_listing(rules, "", format)).await.map_err(job_error)?
}

#[derive(Clone, Copy)]
enum Format {
    Yaml,
    Json { has_versions: bool },
}

#[derive(Serialize)]
struct Versioned<'g> {
    #[serde(flatten)]
    group: &'g RuleGroup,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<String>,
}

/// Lists groups by namespace. If `labels` is given as `name:value,name:value`, only rules with those labels are listed.
fn write_listing(rules: RuleSet, labels: &str, format: Format) -> Result<Response, ApiError> {
    let _copies = Reservation::of(rules.values().map(|group| WRITING_COPIES * group.bytes()).sum());
    let required: Vec<(&str, &str)> = labels.split(',').filter_map(|pair| pair.split_once(':')).collect();
    let mut groups: BTreeMap<String, Vec<RuleGroup>> = BTreeMap::new();
    for (key, group) in rules {
        let mut group = Arc::unwrap_or_clone(group);
        if !required.is_empty() {
            let all = std::mem::take(&mut group.rules);
            let has = |labels: &BTreeMap<String, String>| {
                required.iter().all(|(name, value)| labels.get(*name).is_some_and(|own| own == value))
            };
            group.rules = all.into_iter().filter(|rule| has(&group.labels_of(rule))).collect();
            if group.rules.is_empty() {
                continue;
            }
        }
        groups.entry(key.namespace).or_default().push(group);
    }
    if groups.is_empty() {
        return Err(api_error(StatusCode::NOT_FOUND, "no rule groups found").with_code(ErrorCode::NoRuleGroups));
    }
    let Format::Json { has_versions } = format else { return Ok(yaml(skald_rules::listing_to_yaml(&groups))) };
    let versioned = |group| Versioned { group, version: has_versions.then(|| version::of(group)) };
    let listing = groups.iter().map(|(namespace, groups)| (namespace, Vec::from_iter(groups.iter().map(versioned))));
    Ok(Json(BTreeMap::from_iter(listing)).into_response())
}

async fn read(
    State(shared): App,
    Bounded(tenant, bound): Bounded,
    Path((namespace, group)): Path<(String, String)>,
) -> Result<Response, ApiError> {
    let mut rules = visible(&shared, &tenant, &bound).await.map_err(store_error)?;
    let found = rules.remove(&GroupKey { tenant, namespace, group });
    match (found, &shared.rules) {
        (Some(group), _) => {
            let text = shared.workers.run(move |_| {
                let _copies = Reservation::of(WRITING_COPIES * group.bytes());
                group.to_yaml()
            });
            text.await.map(yaml).map_err(job_error)
        }
        (None, RuleStore::Bucket { .. }) => Err(api_error(StatusCode::NOT_FOUND, "group does not exist")),
        // Grafana requests an arbitrary group, and concludes from this text of Loki's that rules are read-only.
        (None, RuleStore::Local(_)) => {
            Err(api_error(StatusCode::BAD_REQUEST, "GetRuleGroup unsupported in rule local store"))
        }
    }
}

async fn put(
    State(shared): App,
    Bounded(tenant, bound): Bounded,
    Path(namespace): Path<String>,
    Query(params): Query<BTreeMap<String, String>>,
    audit: Audit,
    body: Result<String, StringRejection>,
) -> Result<Response, ApiError> {
    check_namespace(&namespace).map_err(|reason| api_error(StatusCode::BAD_REQUEST, reason))?;
    let body = body.map_err(|error| {
        let text = format!("cannot read the group, which may have {FORM_BYTES_MAX} bytes: {}", error.body_text());
        api_error(error.status(), text)
    })?;
    // Parsing thousands of rules is slow.
    let parsed = shared.workers.run(move |_| {
        let group = RuleGroup::parse(&body)?;
        let copies = Reservation::of(WRITING_COPIES * group.bytes());
        let audited = serde_json::to_string(&group.rules).unwrap_or_default();
        Ok::<_, RuleFileError>((group, audited, copies))
    });
    let parsed = parsed.await.map_err(job_error)?;
    let (group, audited, _copies) = parsed.map_err(|error| {
        let text = match error {
            RuleFileError::Syntax(reason) => format!("unable to decoded rule group: {reason}"),
            RuleFileError::Invalid(problems) => problems.join(", "),
        };
        api_error(StatusCode::BAD_REQUEST, text)
    })?;
    audit.detail("group", &group.name);
    audit.detail("rules", &query_text(&audited));
    let key = GroupKey { tenant, namespace, group: group.name.clone() };
    let _turn = version::turn(&shared, &key).await;
    let mut group = confine(&shared, &key, group, &bound).await?;
    let mut data = Value::Null;
    if let Some(expected) = params.get("version") {
        let new;
        (new, group) = shared.workers.run(move |_| (version::of(&group), group)).await.map_err(job_error)?;
        // A request that is repeated after a lost response overwrites nothing.
        version::check(&shared, &key, &[expected, &new]).await?;
        data = json!({"version": new});
    }
    check_limits(&shared, &key, &group).await?;
    shared.rules.put(&key, &group).await.map_err(store_error)?;
    shared.changed.notify_one();
    Ok(accepted(data))
}

/// Enforces the tenant's limits. The existing groups are loaded only if their number is limited.
async fn check_limits(shared: &Shared, key: &GroupKey, group: &RuleGroup) -> Result<(), ApiError> {
    let limits = shared.limits.for_tenant(&key.tenant);
    check_limit(
        "rules per rule group",
        "ruler_max_rules_per_rule_group",
        limits.ruler_max_rules_per_rule_group,
        group.rules.len(),
    )?;
    if limits.ruler_max_rule_groups_per_tenant > 0 {
        let loaded = shared.rules.load(Some(&key.tenant)).await.map_err(store_error)?;
        let others = loaded.rules.keys().filter(|other| *other != key && !loaded.in_files.contains_key(other));
        let actual = others.count() + 1;
        check_limit(
            "rule groups",
            "ruler_max_rule_groups_per_tenant",
            limits.ruler_max_rule_groups_per_tenant,
            actual,
        )?;
    }
    Ok(())
}

/// Fails if `actual` exceeds `limit`. A limit of 0 means unlimited.
fn check_limit(kind: &str, setting: &str, limit: u32, actual: usize) -> Result<(), ApiError> {
    if limit == 0 || actual <= limit as usize {
        return Ok(());
    }
    let text = format!("per-user {kind} limit (limit: {limit} actual: {actual}) exceeded, see limits_config.{setting}");
    Err(api_error(StatusCode::BAD_REQUEST, text))
}

async fn delete(
    State(shared): App,
    Bounded(tenant, bound): Bounded,
    Path((namespace, group)): Path<(String, String)>,
    Query(mut params): Query<BTreeMap<String, String>>,
) -> Result<Response, ApiError> {
    // Clients resolve `.` and `..` in a path, even if they are escaped.
    let key = GroupKey { tenant, namespace, group: params.remove("group").unwrap_or(group) };
    let _turn = version::turn(&shared, &key).await;
    // A conflict would reveal a group outside of the user's selector.
    if let Some(expected) = params.get("version")
        && visible(&shared, &key.tenant, &bound).await.map_err(store_error)?.contains_key(&key)
    {
        version::check(&shared, &key, &[expected]).await?;
    }
    let removed = remove(&shared, &key.tenant, &bound, |other| *other == key).await?;
    if removed { Ok(accepted(Value::Null)) } else { Err(api_error(StatusCode::NOT_FOUND, "group does not exist")) }
}

async fn delete_namespace(
    State(shared): App,
    Bounded(tenant, bound): Bounded,
    Path(namespace): Path<String>,
) -> Result<Response, ApiError> {
    let removed = remove(&shared, &tenant, &bound, |key| key.namespace == namespace).await?;
    if removed {
        Ok(accepted(Value::Null))
    } else {
        Err(api_error(StatusCode::NOT_FOUND, "group namespace does not exist"))
    }
}

/// Deletes the groups that match `predicate`, with their saved alert state and their mutes. Returns false if there are none.
async fn remove(
    shared: &Shared,
    tenant: &TenantId,
    bound: &Bound,
    predicate: impl Fn(&GroupKey) -> bool,
) -> Result<bool, ApiError> {
    let loaded = shared.rules.load(Some(tenant)).await.map_err(store_error)?;
    let mut existing: BTreeSet<GroupKey> =
        within(shared, loaded.rules, bound).await.map_err(store_error)?.into_keys().collect();
    // Nobody can tell whether an unreadable group is within a selector.
    if bound.is_open() {
        existing.extend(loaded.broken_groups);
    }
    let keys: Vec<GroupKey> = existing.into_iter().filter(predicate).collect();
    if keys.is_empty() {
        return Ok(false);
    }
    let keys: Vec<GroupKey> = keys.into_iter().filter(|key| !loaded.in_files.contains_key(key)).collect();
    if keys.is_empty() && matches!(shared.rules, RuleStore::Bucket { .. }) {
        return Err(store_error(RuleStoreError::InFiles));
    }
    shared.rules.delete(&keys).await.map_err(store_error)?;
    shared.forget(&keys).await;
    shared.changed.notify_one();
    mute::forget(shared, &keys).await;
    Ok(true)
}
