//! Authentication and authorization of external clients. `skald-access` makes the decisions. Calls between services have no users.
//!
//! 1. `login` finds the user in the headers, or gives a `denial`. `passwords` and `provider` verify passwords and JWTs, and
//!    cache the `recent` ones. `source` loads users and keys, and `resource` tells assistants where to sign in.
//! 2. This file checks the user's permissions against the route, after `wildcard` has replaced `*` by tenants.
//! 3. `tenant` gives handlers the tenants that the request may access, and `lease` tells live tails when that access ends.
//! 4. `audit` logs the request, and `denied_push` tells the distributor of the pushes that end here.

mod audit;
mod denial;
mod denied_push;
mod lease;
mod login;
mod passwords;
mod provider;
mod recent;
mod resource;
mod source;
mod tenant;
#[cfg(test)]
mod tests;
mod wildcard;

use std::{net::SocketAddr, sync::Arc};

use axum::{
    extract::{ConnectInfo, MatchedPath, Request, State},
    middleware::Next,
    response::{IntoResponse, Response},
};
use http::{HeaderMap, StatusCode, request::Parts};
use serde_json::{Map, Value, json};
use skald_access::{AccessError, Requirement, Right, User};
use skald_config::LimitsHandle;
use skald_model::{ErrorCode, TenantId};

use self::login::Login;
pub use self::{
    audit::{Audit, AuditLine},
    denied_push::{DeniedPush, OnDeniedPush},
    lease::{Lease, Revoked},
    login::{Logins, RULER_TOKEN, RulerToken, Rulers},
    source::verify_auth,
    tenant::{Bounded, ORG_ID, Queryable, Tenant, Tenants},
    wildcard::{AllTenants, ListTenants},
};
pub(crate) use self::{
    denial::Denial,
    resource::Resource,
    tenant::{Grant, TenantPolicy},
};

use crate::{NO_AUTH_TENANT, api::ApiError};

const ONLY_RULERS: &str = "only the rulers of this cluster may ask this";

/// State of the auth [`middleware`].
#[derive(Clone)]
pub(crate) struct Guard {
    /// `None` if no users are configured, in which case every request passes.
    pub(crate) logins: Option<Arc<Logins>>,
    pub(crate) tenants: Arc<TenantPolicy>,
    pub(crate) limits: LimitsHandle,
    /// `server.http_path_prefix`
    pub(crate) prefix: Arc<str>,
    /// True when `/` is the web UI.
    pub(crate) has_page: bool,
    /// False for a standalone process, which no other ruler calls.
    pub(crate) has_peers: bool,
    /// `None` without an identity provider.
    pub(crate) resource: Option<Arc<Resource>>,
    /// `None` unless `*` stands for all tenants, and this process answers queries.
    pub(crate) list_tenants: Option<ListTenants>,
    /// `None` unless this process takes pushes.
    pub(crate) on_denied_push: Option<OnDeniedPush>,
}

/// Attaches a [`Grant`] to the request and passes it on, or rejects it.
pub(crate) async fn middleware(State(guard): State<Guard>, request: Request, next: Next) -> Response {
    let (mut parts, body) = request.into_parts();
    let matched = parts.extensions.get::<MatchedPath>().cloned();
    let route = matched.as_ref().map(|path| path.as_str().strip_prefix(&*guard.prefix).unwrap_or(path.as_str()));
    let Some(logins) = &guard.logins else {
        if !guard.has_peers && route.and_then(|route| Requirement::of(route, false)) == Some(Requirement::Ruler) {
            return forbidden(ONLY_RULERS).into_response();
        }
        return match guard.apply_wildcard(route, None, &mut parts).await {
            Ok(()) => next.run(Request::from_parts(parts, body)).await,
            Err(error) => error.into_response(),
        };
    };
    // An unmatched path needs only a login. Its response is 404, or 503 during startup.
    let Some(need) = route.map_or(Some(Requirement::Login), |route| Requirement::of(route, guard.has_page)) else {
        return forbidden("no right is stated for this route, so no user has it").into_response();
    };
    if need == Requirement::Nothing {
        return next.run(Request::from_parts(parts, body)).await;
    }
    let need = if parts.method.is_safe() { need.for_reading() } else { need };
    let client = parts.extensions.get::<ConnectInfo<SocketAddr>>().map(|peer| peer.0.ip().to_canonical());
    let login = match logins.log_in(&parts.headers, client).await {
        Ok(login) => login,
        Err(denial) => {
            guard.note_denial(need, DeniedPush::of_login(&denial), &parts);
            let has_credentials = denial != Denial::Missing;
            let mut response = logins.deny(denial, client).await;
            if let (Some(resource), Some(resource::ASSISTANTS)) = (&guard.resource, route) {
                resource.challenge(&parts, has_credentials, &mut response);
            }
            return response;
        }
    };
    let expanded = guard.apply_wildcard(route, Some(&login.user), &mut parts).await;
    let grant =
        expanded.and_then(|()| guard.grant(&login, need, &parts.headers).inspect_err(|_| logins.count("forbidden")));
    let line = audit::Line::begin(&login, client, need, &grant, &parts).map(audit::AuditLine::new);
    let response = match grant {
        Ok(grant) => {
            parts.extensions.insert(Arc::clone(&login.user));
            if let (Requirement::Right(Right::Query), Grant::Tenants(allowed)) = (need, &grant) {
                parts.extensions.insert(Lease::new(Arc::clone(logins), login, allowed.clone()));
            }
            parts.extensions.insert(grant);
            if let Some(line) = &line {
                parts.extensions.insert(line.audit());
                parts.extensions.insert(line.clone());
            }
            next.run(Request::from_parts(parts, body)).await
        }
        Err(refusal) => {
            guard.note_denial(need, DeniedPush::of_tenant(&refusal), &parts);
            refusal.into_response()
        }
    };
    if let Some(line) = &line {
        line.set_status(response.status());
    }
    response
}

impl Guard {
    fn note_denial(&self, need: Requirement, denied: DeniedPush, parts: &Parts) {
        if let (Requirement::Right(Right::Push), Some(note)) = (need, &self.on_denied_push) {
            note(denied, parts);
        }
    }

    async fn apply_wildcard(
        &self,
        route: Option<&str>,
        user: Option<&User>,
        parts: &mut Parts,
    ) -> Result<(), ApiError> {
        let Some(route) = route else { return Ok(()) };
        if !self.tenants.has_wildcard() {
            return Ok(());
        }
        wildcard::refuse(&self.tenants, route, parts)?;
        wildcard::expand(self.list_tenants.as_ref(), route, user, parts).await
    }

    fn grant(&self, login: &Login, need: Requirement, headers: &HeaderMap) -> Result<Grant, ApiError> {
        let granted = match need {
            Requirement::Nothing | Requirement::Login => Ok(Grant::Nothing),
            Requirement::Ruler if login.is_ruler() => Ok(Grant::Cluster),
            Requirement::Ruler => return Err(forbidden(ONLY_RULERS)),
            Requirement::Right(right) if right.is_cluster_wide() => login.user.require(right).map(|()| Grant::Cluster),
            Requirement::Right(right) => login.user.authorize(right, self.tenants.named(headers)?).map(Grant::Tenants),
        };
        if let Ok(Grant::Tenants(allowed)) = &granted {
            let bounded = allowed.iter().filter(|(_, bound)| !bound.is_open());
            for (tenant, bound) in bounded {
                if let Some(refusal) = bound.refusal(&self.limits.for_tenant(tenant).demote_labels) {
                    return Err(forbidden(format!("tenant {tenant}: {refusal}")));
                }
            }
        }
        granted.map_err(|refusal| match refusal {
            // Clients recognize a missing tenant by Loki's status code and message prefix.
            AccessError::Unnamed(_) => {
                ApiError::push(StatusCode::UNAUTHORIZED, refusal.to_string()).with_code(ErrorCode::TenantRequired)
            }
            AccessError::Tenant(..) if !self.tenants.is_multi_tenant() => forbidden(format!(
                "{refusal}; while auth_enabled is false, every request belongs to \"{NO_AUTH_TENANT}\""
            )),
            AccessError::Tenant(..) => forbidden(refusal.to_string()).with_code(ErrorCode::TenantDenied),
            _ => forbidden(refusal.to_string()),
        })
    }
}

fn forbidden(text: impl Into<String>) -> ApiError {
    ApiError::push(StatusCode::FORBIDDEN, text.into())
}

/// Describes the user of a request, and the tenants that the request stands for.
pub(crate) fn whoami(parts: &Parts) -> Value {
    let named = tenant::policy(parts).named(&parts.headers).unwrap_or_default();
    let mut meant: Vec<&str> = named.iter().map(TenantId::as_str).collect();
    let Some(user) = parts.extensions.get::<Arc<User>>() else {
        return json!({"user": null, "request_tenants": meant});
    };
    let selectors: Map<_, _> = user.selectors().map(|(id, bound)| (id.to_owned(), bound.to_string().into())).collect();
    let (tenants, rights): (Vec<_>, Vec<_>) = (user.tenants().collect(), user.rights().collect());
    if meant.is_empty() && tenants.len() == 1 {
        meant.clone_from(&tenants);
    }
    json!({"user": user.name(), "tenants": tenants, "rights": rights, "selectors": selectors, "request_tenants": meant})
}
