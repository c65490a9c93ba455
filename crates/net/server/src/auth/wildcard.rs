//! `X-Scope-OrgID: *`, where it stands for all tenants.
//!
//! In a query, the header is rewritten to name the tenants, before the request is authorized. So `*` gives a user nothing that naming
//! each tenant would not give, and the audit log and the caches see the names.

use std::{collections::BTreeSet, sync::Arc};

use futures::future::BoxFuture;
use http::{HeaderValue, Method, StatusCode, request::Parts};
use skald_access::{AccessError, Requirement, Right, User};
use skald_model::TenantId;

use super::{
    login::RULER_TOKEN,
    tenant::{ORG_ID, TENANTS_MAX, TenantPolicy},
};
use crate::api::ApiError;

const WILDCARD: &str = "*";

/// The routes for readers that take one tenant. There, `*` is the name of a tenant, as it is in pushes.
const OF_ONE_TENANT: [&str; 2] = ["/loki/api/v1/searches", "/config/tenant/v1/limits"];

/// Lists every tenant that has acknowledged lines, or says why it cannot.
pub type ListTenants = Arc<dyn Fn() -> BoxFuture<'static, Result<BTreeSet<TenantId>, String>> + Send + Sync>;

/// Extension of a request whose header was `*`.
#[derive(Clone, Copy, Debug)]
pub struct AllTenants;

/// Refuses `*` where its sender would expect all tenants, and get only the tenant of that name.
pub(super) fn refuse(policy: &TenantPolicy, route: &str, parts: &Parts) -> Result<(), ApiError> {
    let what = match route {
        "/loki/api/v1/tail" | "/api/prom/tail" => "a live tail",
        "/loki/api/v1/delete" => "a delete request",
        "/loki/api/v1/rules/{namespace}" | "/api/prom/rules/{namespace}" if parts.method == Method::POST => "a rule",
        _ => return Ok(()),
    };
    // `*:x` and `*|*` name that tenant too.
    if policy.named(&parts.headers).is_ok_and(|named| matches!(&named[..], [only] if only.as_str() == WILDCARD)) {
        let text = format!("X-Scope-OrgID: * stands for all tenants, but {what} has only one; name it");
        return Err(ApiError::query(StatusCode::BAD_REQUEST, text));
    }
    Ok(())
}

/// Replaces `*` in the header of a query by the tenants that `user` may read. It stays if there are none.
pub(super) async fn expand(
    list: Option<&ListTenants>,
    route: &str,
    user: Option<&User>,
    parts: &mut Parts,
) -> Result<(), ApiError> {
    let Some(list) = list else { return Ok(()) };
    if parts.headers.get(ORG_ID).is_none_or(|value| value != WILDCARD)
        // A ruler may read every tenant, but a rule of the tenant `*` must read only that one.
        || parts.headers.contains_key(RULER_TOKEN)
        || Requirement::of(route, false) != Some(Requirement::Right(Right::Query))
        || OF_ONE_TENANT.contains(&route)
        || user.is_some_and(|user| user.require(Right::Query).is_err())
    {
        return Ok(());
    }
    let mut tenants = match user {
        Some(user) if user.tenants().all(|name| name != WILDCARD) => {
            user.tenants().filter_map(|name| TenantId::new(name).ok()).collect()
        }
        _ => list().await.map_err(|reason| {
            ApiError::query(StatusCode::SERVICE_UNAVAILABLE, format!("cannot list all tenants: {reason}"))
        })?,
    };
    if let Some(user) = user {
        // Selectors that contradict each other are a mistake in the users file. They fail the query, so that it is seen.
        let may_read = |id: &TenantId| {
            matches!(user.authorize(Right::Query, vec![id.clone()]), Ok(_) | Err(AccessError::Ambiguous(..)))
        };
        tenants.retain(may_read);
    }
    if tenants.len() > TENANTS_MAX {
        let count = tenants.len();
        let text = format!(
            "X-Scope-OrgID: * stands for {count} tenants, but a query may read only {TENANTS_MAX}; name them, as in a|b"
        );
        return Err(ApiError::query(StatusCode::BAD_REQUEST, text));
    }
    if !tenants.is_empty() {
        let names: Vec<_> = tenants.iter().map(TenantId::as_str).collect();
        parts.headers.insert(ORG_ID, HeaderValue::from_str(&names.join("|")).expect("tenant IDs are ASCII"));
    }
    parts.extensions.insert(AllTenants);
    Ok(())
}
