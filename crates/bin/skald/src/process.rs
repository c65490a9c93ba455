//! A process under construction, to which roles add themselves.

use std::sync::Arc;

use anyhow::{Context, Result, bail};
use skald_blob::BlobStore;
use skald_config::{Loaded, Role};
use skald_server::{Lifecycle, Metrics, Mount, Overrides, Server, ServerParts, ServiceState, logging};

use crate::{Part, api, banner, memory, pages, promise::Needs, shared::Shared};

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
    roles: Vec<Role>,
}

impl Process {
    /// Whether this process runs `role`, even if that role has not started yet.
    pub(crate) fn plays(&self, role: Role) -> bool {
        self.roles.contains(&role)
    }

    /// The bucket, checked for the needs of this process's roles.
    pub(crate) async fn store(&self) -> Result<Arc<dyn BlobStore>> {
        // A process that gossips may share the bucket with other writers.
        let needs = Needs::of(&self.roles, !self.shared.config.is_alone());
        self.shared.store(needs, &self.lifecycle).await
    }

    /// Adds public routes.
    pub(crate) fn route(&mut self, router: axum::Router) {
        let http = std::mem::take(&mut self.mount.http);
        self.mount.http = http.merge(router);
    }
}

/// Starts `parts`, waits for a shutdown request, and stops them.
pub(crate) async fn run(parts: &[Part], loaded: Loaded) -> Result<()> {
    let config = Arc::new(loaded.config.clone());
    let log = logging::init(&config).context("logging")?;
    for warning in &loaded.warnings {
        tracing::warn!(%warning, "configuration");
    }
    if !loaded.harmless.is_empty() {
        let keys = loaded.harmless.len();
        tracing::info!(
            keys,
            "the configuration has keys of Loki's that need no effect here, -verify-config lists them"
        );
    }
    let lifecycle = Lifecycle::new();
    lifecycle.watch_signals().context("signals")?;
    let metrics = Metrics::default();
    let budget = memory::budget(&config, &metrics);
    memory::watch(budget.clone());
    let overrides = Overrides::load(&config, metrics.clone()).await.context("limits per tenant")?;
    let limits = overrides.handle();
    let server = ServerParts {
        config: Arc::clone(&config),
        lifecycle: lifecycle.clone(),
        metrics: metrics.clone(),
        log: log.clone(),
    };
    let mut server = Server::bind(server).await?;
    let shared = Shared::new(Arc::clone(&config), limits, budget, &server, &lifecycle, &metrics).await?;
    let reloading = tokio::spawn(overrides.run(lifecycle.shutdown_token()));

    let roles = parts.iter().map(|part| part.role).collect();
    let mut process =
        Process { shared: Arc::new(shared), mount: Mount::default(), lifecycle: lifecycle.clone(), metrics, roles };
    for part in parts {
        let service = lifecycle.register(part.role.name());
        service.set(ServiceState::Starting);
        (part.assemble)(&mut process).await.with_context(|| format!("starting the {}", part.role))?;
        service.set(ServiceState::Running);
    }
    pages::add(&mut process);
    api::add(&mut process);
    let Process { shared, mount, .. } = process;
    let has_page = mount.home.is_some();
    server.mount(mount).await;
    if loaded.file.is_none() {
        banner::print(&config, server.http_addr(), server.grpc_addr(), has_page);
    }
    tracing::info!(roles = %parts.iter().map(|p| p.role.name()).collect::<Vec<_>>().join(","), "started");

    lifecycle.stop_requested().await;
    server.set_not_serving().await;
    // Processes that accept external requests close their ports first. An ingester in a process without such a role
    // keeps serving queries while it flushes.
    let entry = parts.iter().any(|p| matches!(p.role, Role::Distributor | Role::QueryFrontend));
    if entry {
        server.close().await;
    }
    lifecycle.drain().await;
    shared.gossip.leave().await;
    if !entry {
        server.close().await;
    }
    reloading.await.context("reloading of limits")?;
    tracing::info!("stopped");
    log.finish().await;
    match shared.refusal.get() {
        Some(reason) => bail!("storage_config: {reason}"),
        None => Ok(()),
    }
}
