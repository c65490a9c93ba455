//! Asks the servers whether the target is the source.
//!
//! The options cannot tell: a cluster has several addresses, and a login, a proxy or `auth_enabled: false` may choose the
//! tenant. Nor can a count, since the source has every line.

use anyhow::{Context, bail};
use reqwest::StatusCode;
use serde::Deserialize;

use crate::{
    client::{Client, ServerError},
    error::Usage,
};

/// A part of the response of `whoami`.
#[derive(Deserialize)]
pub(super) struct Identity {
    request_tenants: Vec<String>,
    ingester_ids: Vec<String>,
}

impl Identity {
    /// Returns `None` if the server is not Skald, or too old to tell.
    pub(super) async fn of(client: &Client) -> anyhow::Result<Option<Self>> {
        let error = match client.get_bytes("loki/api/v1/whoami", Vec::new()).await {
            Ok(body) => return Ok(serde_json::from_slice(&body).ok()),
            Err(error) => error,
        };
        match error.downcast_ref::<ServerError>().map(|error| error.status) {
            Some(StatusCode::NOT_IMPLEMENTED) => Ok(None),
            Some(StatusCode::UNAUTHORIZED | StatusCode::TOO_MANY_REQUESTS) | None => Err(error),
            Some(status) if status.is_server_error() => Err(error),
            Some(_) => Ok(None),
        }
    }

    /// Like [`Identity::of`], for the server that must be Skald.
    pub(super) async fn of_source(client: &Client) -> anyhow::Result<Self> {
        let identity = Self::of(client).await.context("cannot read from the source")?;
        identity.context("the source must be Skald, and newer than 1.3. For Loki, see `skaldctl import loki`")
    }

    /// Refuses a `target` whose tenant this source reads.
    pub(super) fn check_target(&self, target: &Self, has_same_address: bool) -> anyhow::Result<()> {
        let is_same_cluster = has_same_address || self.ingester_ids.iter().any(|id| target.ingester_ids.contains(id));
        let is_read = |tenant: &&String| self.request_tenants.iter().any(|read| read == *tenant || read == "*");
        match target.request_tenants.iter().find(is_read) {
            Some(tenant) if is_same_cluster => bail!(Usage(format!(
                "the target is the source: both are the tenant {tenant} of the same cluster. With auth_enabled: \
                 false, a cluster has no other tenant"
            ))),
            _ => Ok(()),
        }
    }
}
