//! Pushes that fail for their origin, credentials or tenant. They reach no handler, so the distributor is told of them.

use std::sync::Arc;

use http::{StatusCode, request::Parts};

use super::denial::Denial;
use crate::api::ApiError;

/// Counts and logs a request to a route for pushes. Its body is unread, and its tenant is not to be trusted.
pub type OnDeniedPush = Arc<dyn Fn(DeniedPush, &Parts) + Send + Sync>;

/// The reason why a push has no tenant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeniedPush {
    /// The server has users, and the push has no credentials.
    NoCredentials,
    /// Its credentials are wrong or have expired.
    WrongCredentials,
    /// They cannot be checked at the moment.
    Unchecked,
    /// The user lacks the permission or the tenant.
    Forbidden,
    /// A page of another site may have sent the push.
    CrossSite,
    /// The push names no tenant.
    NoTenant,
    /// It names an invalid tenant, or several.
    InvalidTenant,
}

impl DeniedPush {
    pub(super) fn of_login(denial: &Denial) -> Self {
        match denial {
            Denial::Missing => Self::NoCredentials,
            Denial::Malformed | Denial::Password | Denial::Token | Denial::Jwt(_) => Self::WrongCredentials,
            Denial::CrossSite => Self::CrossSite,
            Denial::Busy | Denial::NoKeys => Self::Unchecked,
        }
    }

    /// The reason for an `error` in finding the tenant of a push.
    pub fn of_tenant(error: &ApiError) -> Self {
        match error.status() {
            StatusCode::UNAUTHORIZED => Self::NoTenant,
            StatusCode::FORBIDDEN => Self::Forbidden,
            _ => Self::InvalidTenant,
        }
    }
}
