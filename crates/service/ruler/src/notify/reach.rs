//! Requests to receivers that pass through no queue: probes, and the alerts of other rulers.

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use reqwest::{Method, Url, header::CONTENT_TYPE};
use skald_limits::AlertmanagerConfig;
use skald_model::{NO_AUTH_TENANT, TenantId};
use skald_monitor::{Dependency, PROBE_BYTES};

use super::{
    Notifier, Tenant, WireAlert,
    delivery::Attempt,
    discovery::{Endpoint, service_url},
    receiver::{AlertQueueParts, RESPONSE_TIMEOUT},
    relay::{Refusal, Relay, Relayed},
};
use crate::client::{ClientAuth, ClientError, Connection, padded};

impl Notifier {
    /// Probes the cluster's receivers after suspicions. Runs until it is dropped.
    pub(crate) async fn watch(&self) {
        let Some(relay) = &self.relay else { return };
        relay.monitor.record(Dependency::Receivers, Ok(()));
        loop {
            tokio::select! {
                () = relay.monitor.probe_due(Dependency::Receivers) => {}
                () = relay.monitor.probe_due(Dependency::Relay) => {}
            }
            let (direct, relayed) = self.check(relay).await;
            relay.monitor.record(Dependency::Receivers, direct);
            relay.monitor.record(Dependency::Relay, relayed);
        }
    }

    /// Checks that one Alertmanager and the webhook answer, and otherwise that another ruler would relay their alerts.
    /// A receiver that passes its probe but refuses alerts fails too, and needs no relay.
    async fn check(&self, relay: &Relay) -> (Result<(), String>, Result<(), String>) {
        let tenant = nobody();
        let alertmanagers = self.discover(&tenant, &self.defaults).await;
        if alertmanagers.is_empty() && !self.alertmanager_parts(&tenant, &self.defaults).is_empty() {
            // Without an address, alerts cannot be relayed either.
            let error = Err("the DNS lookup of ruler.alertmanager_url failed, or found no Alertmanager".to_owned());
            return (error.clone(), error);
        }
        let (mut direct, mut relayed) = (Ok(()), Ok(()));
        for replicas in [alertmanagers, Vec::from_iter(self.webhook_parts(&tenant, &self.defaults))] {
            let Some(first) = replicas.first() else { continue };
            let setting = if first.receiver.is_webhook() { "webhook_url" } else { "alertmanager_url" };
            if let Some(refusals) = replicas.iter().map(|it| self.refusal(it.key())).collect::<Option<Vec<_>>>() {
                direct = direct.and(Err(format!("ruler.{setting}: the last alerts were {}", refusals[0])));
            }
            let probes: Vec<_> = replicas.iter().map(|it| probe(it, relay.monitor.timing().probe_timeout)).collect();
            if let Some(Err(error)) = join_all(probes).await.into_iter().reduce(Result::or) {
                direct = direct.and(Err(format!("ruler.{setting}: {error}")));
                if relayed.is_ok() {
                    relayed = relay.check(first.key()).await;
                }
            }
        }
        (direct, relayed)
    }

    /// The refusal, if the cluster's receiver with this `key` has refused the last alerts of all tenants that have
    /// recently sent some. One tenant's alerts may be to blame otherwise.
    fn refusal(&self, key: u64) -> Option<String> {
        let tenants = self.tenants.lock();
        let sharing = tenants.values().filter(|state| state.config.as_ref() == Some(&self.defaults));
        let attempts = sharing.flat_map(Tenant::receivers).filter_map(|(_, own, last)| last.filter(|_| own == key));
        let refusals = attempts.filter(Attempt::is_recent).map(|attempt| attempt.is_refusal.then_some(attempt.result));
        refusals.collect::<Option<Vec<_>>>()?.pop()
    }

    /// Makes one attempt for another ruler. Returns `None` if this ruler has no such receiver.
    pub(crate) async fn serve(&self, request: Relayed) -> Option<Result<(), Refusal>> {
        let tenant = request.tenant.as_deref().map(TenantId::new).transpose().ok()?;
        let limits = tenant.as_ref().map(|tenant| self.limits.for_tenant(tenant));
        let config = limits.as_ref().map_or(&self.defaults, |limits| self.config(limits));
        let tenant = tenant.unwrap_or_else(nobody);
        let parts = match self.webhook_parts(&tenant, config).filter(|parts| parts.key() == request.receiver) {
            Some(webhook) => webhook,
            None => self.discover(&tenant, config).await.into_iter().find(|parts| parts.key() == request.receiver)?,
        };
        let alerts: Vec<_> = (request.alerts.into_iter())
            .map(|(alert, is_resolved)| Arc::new(WireAlert { is_resolved, ..Arc::unwrap_or_clone(alert) }))
            .collect();
        let result = match alerts.is_empty() {
            true => probe(&parts, self.relay.as_ref()?.monitor.timing().probe_timeout).await,
            false => parts.post(&mut Connection::new(parts.auth.clone(), RESPONSE_TIMEOUT), &alerts).await,
        };
        Some(result.map_err(Refusal::from))
    }

    /// The Alertmanagers behind the URLs of `config`.
    async fn discover(&self, tenant: &TenantId, config: &AlertmanagerConfig) -> Vec<AlertQueueParts> {
        let mut found = Vec::new();
        for parts in self.alertmanager_parts(tenant, config) {
            let endpoints = match service_url(&parts.url) {
                Some(service) => self.discovery.endpoints(&service).await,
                None => [Endpoint(parts.url.clone())].into(),
            };
            found.extend(endpoints.iter().map(|it| AlertQueueParts { url: it.alerts_url(), ..parts.clone() }));
        }
        found
    }
}

/// Stands for the tenant in probes, which send none.
fn nobody() -> TenantId {
    TenantId::new(NO_AUTH_TENANT).expect("a valid name")
}

/// Calls a receiver without paging anyone.
async fn probe(parts: &AlertQueueParts, timeout: Duration) -> Result<(), ClientError> {
    let result = if parts.receiver.is_webhook() {
        // Any request for a webhook's own path may trigger it. One at the root may own all paths, so it is not probed.
        let Some(url) = Url::parse(&parts.url).ok().filter(|url| url.path() != "/") else { return Ok(()) };
        let server = url.origin().ascii_serialization();
        let mut connection = Connection::new(ClientAuth::default(), timeout);
        connection.send(|client| padded(client.request(Method::OPTIONS, &server))).await
    } else {
        let no_alerts = format!("[{}]", " ".repeat(PROBE_BYTES));
        let mut connection = Connection::new(parts.auth.clone(), timeout);
        connection
            .send(|client| client.post(&parts.url).header(CONTENT_TYPE, "application/json").body(no_alerts.clone()))
            .await
    };
    match result {
        Err(ClientError::Rejected(_)) if parts.receiver.is_webhook() => Ok(()),
        Err(error) if error.may_be_local() => Err(error.without_url()),
        _ => Ok(()),
    }
}
