//! The tenants of a request, from the `X-Scope-OrgID` header and, if there are users, the grant from `auth`.
//!
//! [`Tenant`], [`Bounded`] and [`Tenants`] are axum extractors. They read the policy that the server adds to the
//! extensions of every request.

use std::{convert::Infallible, sync::Arc};

use axum::extract::FromRequestParts;
use http::{HeaderMap, StatusCode, request::Parts};
use skald_access::{Bound, Right, User};
use skald_config::Config;
use skald_model::{NO_AUTH_TENANT, TenantId, TenantIdError};

use crate::api::ApiError;

/// The tenant header, in lower case as HTTP/2 requires.
pub const ORG_ID: &str = "x-scope-orgid";

/// Limit on the tenants of one query. Each part of the query becomes one task per tenant.
pub(super) const TENANTS_MAX: usize = 100;

/// Loki's error message.
const MULTIPLE_IDS: &str = "multiple org IDs present";

/// Sorted tenants, each with the bound on the streams that the request may see.
type TenantBounds = Vec<(TenantId, Bound)>;

/// The tenants that an authenticated request may access.
#[derive(Clone, Debug)]
pub(crate) enum Grant {
    /// No tenant. The route needs only a login.
    Nothing,
    /// The listed tenants.
    Tenants(TenantBounds),
    /// Any tenant named in the header.
    Cluster,
}

/// The settings that determine a request's tenants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TenantPolicy {
    /// The tenant of every request, if multi-tenancy is off.
    fixed_tenant: Option<TenantId>,
    /// Whether a request needs a [`Grant`].
    has_users: bool,
    /// Whether a query may name several tenants.
    multi_tenant_queries: bool,
    /// Whether `*` stands for all tenants in a query.
    has_wildcard: bool,
}

impl TenantPolicy {
    /// A policy under which every request must name its tenant.
    fn required() -> Self {
        Self { fixed_tenant: None, has_users: false, multi_tenant_queries: false, has_wildcard: false }
    }

    /// The policy that `config` sets.
    pub(crate) fn from_config(config: &Config) -> Self {
        let fake = || TenantId::new(NO_AUTH_TENANT).expect("the name is a valid tenant ID");
        Self {
            fixed_tenant: (!config.auth_enabled).then(fake),
            has_users: config.auth.has_users(),
            multi_tenant_queries: config.querier.multi_tenant_queries_enabled
                || config.querier.multi_tenant_wildcard_enabled,
            has_wildcard: config.auth_enabled && config.querier.multi_tenant_wildcard_enabled,
        }
    }

    /// True if `*` stands for all tenants in a query.
    pub(super) fn has_wildcard(&self) -> bool {
        self.has_wildcard
    }

    /// False if every request belongs to [`NO_AUTH_TENANT`].
    pub(crate) fn is_multi_tenant(&self) -> bool {
        self.fixed_tenant.is_none()
    }

    /// The tenants named in `headers`, sorted and deduplicated. Empty if the header is missing.
    ///
    /// # Errors
    /// 401 for an empty name among others, 400 for an invalid one.
    pub(crate) fn named(&self, headers: &HeaderMap) -> Result<Vec<TenantId>, ApiError> {
        if let Some(tenant) = &self.fixed_tenant {
            return Ok(vec![tenant.clone()]);
        }
        let Some(value) = headers.get(ORG_ID).filter(|value| !value.is_empty()) else { return Ok(Vec::new()) };
        let value = value.to_str().map_err(|_| bad_request("tenant ID is not ASCII"))?;
        let mut tenants = value.split('|').map(TenantId::new).collect::<Result<Vec<_>, _>>().map_err(invalid_tenant)?;
        tenants.sort();
        tenants.dedup();
        Ok(tenants)
    }

    /// The tenants that the request may access. Never empty.
    fn allowed(&self, grant: Option<&Grant>, headers: &HeaderMap) -> Result<TenantBounds, ApiError> {
        match grant {
            Some(Grant::Tenants(allowed)) => return Ok(allowed.clone()),
            Some(Grant::Cluster) => {}
            None if !self.has_users => {}
            None | Some(Grant::Nothing) => return Err(forbidden("this route's permission gives access to no tenant")),
        }
        let allowed: TenantBounds = self.named(headers)?.into_iter().map(|tenant| (tenant, Bound::default())).collect();
        if allowed.is_empty() { Err(ApiError::no_org_id()) } else { Ok(allowed) }
    }
}

fn invalid_tenant(error: TenantIdError) -> ApiError {
    match error {
        TenantIdError::Empty => ApiError::no_org_id(),
        other => bad_request(other.to_string()),
    }
}

fn bad_request(text: impl Into<String>) -> ApiError {
    ApiError::push(StatusCode::BAD_REQUEST, text.into())
}

fn forbidden(text: &'static str) -> ApiError {
    ApiError::push(StatusCode::FORBIDDEN, text)
}

fn single(allowed: TenantBounds) -> Result<(TenantId, Bound), ApiError> {
    let [only] = <[_; 1]>::try_from(allowed).map_err(|_| bad_request(MULTIPLE_IDS))?;
    Ok(only)
}

/// The tenant of a request. Rejects users with a selector, so that a route cannot forget to apply one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tenant(pub TenantId);

/// The tenant of a request, and the bound on the streams that the route may return.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bounded(pub TenantId, pub Bound);

/// The sorted tenants of a query (at least one), each with the bound on the streams that the query may see.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tenants(pub Vec<(TenantId, Bound)>);

/// The tenants of a request if its user may query them, or else none. For routes that need only a login.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Queryable(pub Vec<TenantId>);

impl<S: Sync> FromRequestParts<S> for Queryable {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        let policy = policy(parts);
        let allowed = match parts.extensions.get::<Arc<User>>() {
            Some(user) => policy.named(&parts.headers).ok().and_then(|named| user.authorize(Right::Query, named).ok()),
            None => policy.allowed(None, &parts.headers).ok(),
        };
        Ok(Self(allowed.into_iter().flatten().map(|(tenant, _)| tenant).collect()))
    }
}

impl<S: Sync> FromRequestParts<S> for Tenant {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, ApiError> {
        let Bounded(tenant, bound) = Bounded::from_request_parts(parts, state).await?;
        if bound.is_open() { Ok(Self(tenant)) } else { Err(forbidden("this route is not for users with a selector")) }
    }
}

impl<S: Sync> FromRequestParts<S> for Bounded {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        let (tenant, bound) = single(policy(parts).allowed(parts.extensions.get(), &parts.headers)?)?;
        Ok(Self(tenant, bound))
    }
}

impl<S: Sync> FromRequestParts<S> for Tenants {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        let policy = policy(parts);
        let allowed = policy.allowed(parts.extensions.get(), &parts.headers)?;
        match allowed.len() {
            2.. if !policy.multi_tenant_queries => {
                Err(bad_request(format!("{MULTIPLE_IDS}, see querier.multi_tenant_queries_enabled")))
            }
            ..=TENANTS_MAX => Ok(Self(allowed)),
            count => Err(bad_request(format!("a query may name {TENANTS_MAX} tenants, this one names {count}"))),
        }
    }
}

/// The policy that the server attached, or the strict one if there is none.
pub(super) fn policy(parts: &Parts) -> Arc<TenantPolicy> {
    parts.extensions.get::<Arc<TenantPolicy>>().cloned().unwrap_or_else(|| Arc::new(TenantPolicy::required()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::NO_ORG_ID;

    #[test]
    fn header_rules() {
        // The expected tenant, or the status and message of the error.
        type Expect<'a> = Result<&'a str, (u16, &'a str)>;
        let cases: &[(Option<&str>, Expect<'_>)] = &[
            (None, Err((401, NO_ORG_ID))),
            (Some(""), Err((401, NO_ORG_ID))),
            (Some("a"), Ok("a")),
            (Some("a:meta=1"), Ok("a")),
            (Some("a|a"), Ok("a")),
            (Some("a|b|a"), Err((400, "multiple org IDs present"))),
            (Some("a|"), Err((401, NO_ORG_ID))),
            (Some("a/b"), Err((400, "tenant ID 'a/b' contains unsupported character '/'"))),
        ];
        for (header, expect) in cases {
            let mut headers = HeaderMap::new();
            if let Some(value) = header {
                headers.insert(ORG_ID, value.parse().unwrap());
            }
            let got = TenantPolicy::required().allowed(None, &headers).and_then(single).map(|(tenant, _)| tenant);
            let got = got.as_ref().map(TenantId::as_str).map_err(|e| (e.status().as_u16(), e.message()));
            assert_eq!(got, *expect, "{header:?}");
        }
    }
}
