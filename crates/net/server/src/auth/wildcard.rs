//! `X-Scope-OrgID: *` in a query.
//!
//! The header is rewritten to name the tenants, before the request is authorized. So `*` gives a user nothing that naming
//! each tenant would not give, and the audit log and the caches see the names.

use std::{collections::BTreeSet, sync::Arc};

use futures::future::BoxFuture;
use http::{HeaderValue, StatusCode, request::Parts};
use skald_access::{AccessError, Requirement, Right, User};
use skald_model::TenantId;

use super::tenant::{ORG_ID, TENANTS_MAX};
use crate::api::ApiError;

const WILDCARD: &str = "*";

/// The routes for readers that take one tenant. There, `*` is the name of a tenant, as it is in pushes.
const OF_ONE_TENANT: [&str; 4] =
    ["/loki/api/v1/tail", "/api/prom/tail", "/loki/api/v1/searches", "/config/tenant/v1/limits"];

/// Lists every tenant that has acknowledged lines, or says why it cannot.
pub type ListTenants = Arc<dyn Fn() -> BoxFuture<'static, Result<BTreeSet<TenantId>, String>> + Send + Sync>;

/// Extension of a request whose header was `*`.
#[derive(Clone, Copy, Debug)]
pub struct AllTenants;

/// Replaces `*` in the header of a query by the tenants that `user` may read. It stays if there are none.
pub(super) async fn expand(
    list: Option<&ListTenants>,
    route: Option<&str>,
    user: Option<&User>,
    parts: &mut Parts,
) -> Result<(), ApiError> {
    let (Some(list), Some(route)) = (list, route) else { return Ok(()) };
    if parts.headers.get(ORG_ID).is_none_or(|value| value != WILDCARD)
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
