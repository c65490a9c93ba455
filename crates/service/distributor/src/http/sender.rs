//! Finds the sender of an HTTP push, and reports a push without a valid tenant.

use axum::{
    extract::{FromRef, FromRequestParts},
    http::request::Parts,
};
use skald_server::{ApiError, DeniedPush, Tenant};

use crate::{
    push::{Sender, client_and_agent},
    report::Reporter,
};

impl<S: Send + Sync> FromRequestParts<S> for Sender
where
    Reporter: FromRef<S>,
{
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, ApiError> {
        let tenant = Tenant::from_request_parts(parts, state).await;
        let Tenant(tenant) =
            tenant.inspect_err(|error| Reporter::from_ref(state).denied(DeniedPush::of_tenant(error), parts))?;
        let (client, user_agent) = client_and_agent(parts);
        Ok(Self { tenant, client, user_agent })
    }
}
