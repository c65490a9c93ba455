//! Startup and shutdown of a process.

use std::sync::Arc;

use anyhow::{Context, Result, bail};
use skald_config::{Loaded, Role};
use skald_runtime::restarting;
use skald_server::{Lifecycle, Metrics, Overrides, Server, ServerParts, ServiceState, logging};

use crate::{
    RoleSpec, api, banner, failure, installation::Skaldctl, memory, notices, pages, process::Process, shared::Shared,
};

/// Starts `specs`, waits for a shutdown request, and stops them.
pub(crate) async fn run(specs: &[RoleSpec], loaded: Loaded) -> Result<()> {
    let config = Arc::new(loaded.config.clone());
    let log = logging::init(&config).context("logging")?;
    // Logging may replace the panic hook, which this wraps.
    skald_runtime::count_panics();
    for warning in &loaded.warnings {
        tracing::warn!("configuration warning: {warning}");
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
    tokio::spawn(failure::watch(lifecycle.clone()));
    let metrics = Metrics::default().with_tenant_series_max(config.server.max_tenant_series as usize);
    let budget = memory::budget(&config, &metrics);
    memory::watch(budget.clone());
    let overrides = Overrides::load(&config, metrics.clone()).await.context("limits per tenant")?;
    let limits = overrides.handle();
    let server = ServerParts {
        config: Arc::clone(&config),
        limits: limits.clone(),
        lifecycle: lifecycle.clone(),
        metrics: metrics.clone(),
        log: log.clone(),
        memory: budget.clone(),
    };
    let mut server = Server::bind(server).await?;
    let shared = Shared::new(Arc::clone(&config), limits, budget, &server, &lifecycle, &metrics).await?;
    shared.stop_beside_old_members(&lifecycle);
    let state = (overrides, lifecycle.shutdown_token());
    let reloading = tokio::spawn(restarting("overrides", state, |(it, shutdown)| Box::pin(it.run(shutdown.clone()))));

    let roles = specs.iter().map(|spec| spec.role).collect();
    let mut process = Process::new(shared, lifecycle.clone(), metrics, roles);
    for spec in specs {
        let service = lifecycle.register(spec.role.name());
        service.set(ServiceState::Starting);
        (spec.assemble)(&mut process).await.with_context(|| format!("starting the {}", spec.role))?;
        service.set(ServiceState::Running);
    }
    pages::add(&mut process);
    let skaldctl = Skaldctl::find().await;
    notices::add(&mut process, &loaded, &skaldctl).await;
    api::add(&mut process);
    let Process { shared, mut mount, when_serving, before_closing, .. } = process;
    // Internal services have no login, and only peers need them: the roles of one process call each other directly.
    if config.is_standalone() {
        mount.grpc = tonic::service::RoutesBuilder::default();
    }
    let has_page = mount.home.is_some();
    server.mount(mount).await;
    when_serving.into_iter().for_each(|step| step());
    shared.report_health(&lifecycle);
    if loaded.file.is_none() {
        banner::print(&config, &shared.limits.current(), server.http_addr(), server.grpc_addr(), has_page, &skaldctl);
    } else if loaded.defaults_to_loopback {
        // The banner says this for a server without a file.
        tracing::warn!(
            address = %server.http_addr(),
            "only this machine reaches the server, because it has no users, peers or listen address: set \
             server.http_listen_address to 0.0.0.0 to open it to other machines, or to 127.0.0.1 to end this warning"
        );
    }
    tracing::info!(roles = %specs.iter().map(|p| p.role.name()).collect::<Vec<_>>().join(","), "started");

    lifecycle.stop_requested().await;
    server.set_not_serving().await;
    for step in before_closing {
        step().await;
    }
    // Processes that accept external requests close their ports first. An ingester in a process without such a role
    // keeps serving queries while it flushes.
    let is_entry_point = specs.iter().any(|p| matches!(p.role, Role::Distributor | Role::QueryFrontend));
    if is_entry_point {
        server.close().await;
    }
    lifecycle.drain().await;
    shared.gossip.leave().await;
    if !is_entry_point {
        server.close().await;
    }
    reloading.await.context("reloading of limits")?;
    tracing::info!("stopped");
    log.finish().await;
    match shared.fatal_error.get().cloned().or_else(failure::reason) {
        Some(reason) => bail!("{reason}"),
        None => Ok(()),
    }
}
