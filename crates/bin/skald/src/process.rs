//! A process under construction, to which roles add themselves.

use std::{
    any::Any,
    pin::Pin,
    sync::{Arc, OnceLock},
};

use anyhow::Result;
use skald_blob::BlobStore;
use skald_config::Role;
use skald_model::Timestamp;
use skald_monitor::Dependency;
use skald_server::{Lifecycle, Metrics, Mount};

use crate::{shared::Shared, store_check::operations_of};

type AsyncStep = Box<dyn FnOnce() -> Pin<Box<dyn Future<Output = ()> + Send>> + Send + Sync>;

/// A heading, and the function that gives its current text.
pub(crate) type StatusRow = (&'static str, Arc<dyn Fn() -> String + Send + Sync>);

/// Lists the queriers that the scheduler avoids, each with `true` if it has failed and is not merely slow.
pub(crate) type AvoidedQueriers = Arc<dyn Fn() -> Vec<(String, bool)> + Send + Sync>;

/// Returns the last error of the ingester, if its flushes keep failing.
pub(crate) type FlushFailure = Arc<dyn Fn() -> Option<String> + Send + Sync>;

/// A process under construction: the shared resources, and the routes added by roles.
pub struct Process {
    /// Resources shared by the roles.
    pub(crate) shared: Arc<Shared>,
    /// HTTP routes and gRPC services.
    pub(crate) mount: Mount,
    /// State, readiness and shutdown.
    pub(crate) lifecycle: Lifecycle,
    /// Registry of metrics.
    pub(crate) metrics: Metrics,
    /// The distributor, once a role has created it. Its type is erased, so that the programs of other roles do not link
    /// it.
    pub(crate) distributor: Option<Arc<dyn Any + Send + Sync>>,
    /// Steps that run once the routes are served.
    pub(crate) when_serving: Vec<Box<dyn FnOnce() + Send + Sync>>,
    /// Steps that run at shutdown, while the ports are still open.
    pub(crate) before_closing: Vec<AsyncStep>,
    /// The compactor's trusted time, for the distributor.
    pub(crate) trusted_time: Arc<OnceLock<Arc<dyn Fn() -> Option<Timestamp> + Send + Sync>>>,
    /// The rows that roles add to `/status`.
    pub(crate) status_rows: Vec<StatusRow>,
    /// Set by the query scheduler.
    pub(crate) avoided_queriers: Option<AvoidedQueriers>,
    /// Set by the ingester.
    pub(crate) flush_failure: Option<FlushFailure>,
    roles: Vec<Role>,
}

impl Process {
    /// A process for `roles`, none of which has been added yet.
    pub(crate) fn new(shared: Shared, lifecycle: Lifecycle, metrics: Metrics, roles: Vec<Role>) -> Self {
        Self {
            shared: Arc::new(shared),
            mount: Mount::default(),
            lifecycle,
            metrics,
            distributor: None,
            when_serving: Vec::new(),
            before_closing: Vec::new(),
            trusted_time: Arc::default(),
            status_rows: Vec::new(),
            avoided_queriers: None,
            flush_failure: None,
            roles,
        }
    }

    /// Returns true if `role` is configured for this process, even before it has started.
    pub(crate) fn runs(&self, role: Role) -> bool {
        self.roles.contains(&role)
    }

    /// The bucket, checked for the needs of this process's roles.
    pub(crate) async fn store(&self) -> Result<Arc<dyn BlobStore>> {
        // A process with peers may share the bucket with other writers.
        let needs = operations_of(&self.roles, !self.shared.config.is_standalone());
        self.shared.store(needs, &self.lifecycle).await
    }

    /// The dependencies of this process's querier.
    pub(crate) fn needs_of_tasks(&self) -> Vec<Dependency> {
        let mut needs = vec![Dependency::Gossip, Dependency::Ingesters, Dependency::BucketReads];
        needs.extend((!self.runs(Role::IndexGateway)).then_some(Dependency::IndexGateways));
        needs
    }

    /// The dependencies of this process's query frontend.
    pub(crate) fn needs_of_queries(&self) -> Vec<Dependency> {
        match self.runs(Role::QueryScheduler) && self.runs(Role::Querier) {
            true => self.needs_of_tasks(),
            false => vec![Dependency::Gossip, Dependency::Schedulers],
        }
    }

    /// Adds public routes.
    pub(crate) fn route(&mut self, router: axum::Router) {
        let http = std::mem::take(&mut self.mount.http);
        self.mount.http = http.merge(router);
    }
}
