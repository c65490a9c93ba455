//! The ingester.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use axum::{
    Router,
    extract::{Query, State},
    http::StatusCode,
    routing::post,
};
use prometheus_client::registry::Registry;
use skald_disk::RealDisk;
use skald_gossip::LifecyclerConfig;
use skald_ingester::{Ingester, IngesterParts, Settings, disk_usage_of};
use skald_ring::{INDEX_GATEWAY_RING, INGESTER_RING};
use skald_server::{ApiError, Tenant};
use skald_wire::{
    RpcError,
    api::{IngesterApi, ingester_server},
};
use tokio_util::sync::CancellationToken;

use crate::{process::Process, shared::Shared};

/// An ingester says that it is ready after so many heartbeats (15 s).
const SETTLED_HEARTBEATS: u32 = 3;

pub(super) async fn assemble(process: &mut Process) -> Result<()> {
    let shared = Arc::clone(&process.shared);
    let config = &shared.config.ingester;
    std::fs::create_dir_all(&config.wal.dir)
        .with_context(|| format!("ingester.wal.dir {}", config.wal.dir.display()))?;
    let terminate = CancellationToken::new();
    let mut registry = Registry::default();
    let parts = IngesterParts {
        settings: Settings::from_config(config, &config.wal.dir),
        disk: Arc::new(RealDisk),
        flush_disk: Arc::new(RealDisk),
        store: process.store().await?,
        limits: shared.limits.clone(),
        gossip: shared.gossip.clone(),
        lifecycler: place(&shared),
        ring: shared.ring,
        gateways: gateways(&shared),
        workers: shared.workers.clone(),
        memory: shared.memory.clone(),
        clock: shared.clock.clone(),
        entropy: Arc::new(rand::random),
        disk_usage: disk_usage_of(config.wal.dir.clone()),
        terminate: terminate.clone(),
        registry: &mut registry,
    };
    let ingester = Ingester::start(parts).await?;
    process.metrics.adopt(registry);
    let api: Arc<dyn IngesterApi> = ingester.clone();
    process.mount.grpc.add_service(ingester_server(Arc::clone(&api)));
    // Only this role sets it, and a role is added once.
    let _ = shared.peers.ingester.set(api);
    process.route(ingester.router());
    process.route(Router::new().route("/flush/tenant", post(flush_tenant)).with_state(Arc::clone(&ingester)));
    let lifecycle = process.lifecycle.clone();
    tokio::spawn(async move {
        // `/ingester/shutdown` ends the process as a signal does.
        if lifecycle.shutdown_token().run_until_cancelled(terminate.cancelled()).await.is_some() {
            lifecycle.request_stop();
        }
    });
    // Alone in the world it is nobody's successor.
    if !shared.config.memberlist.join_members.iter().all(String::is_empty) {
        settle(process, shared.heartbeat_period() * SETTLED_HEARTBEATS);
    }
    process.lifecycle.add_drain_step("ingester", move || async move { ingester.shutdown().await });
    Ok(())
}

/// Flushes one tenant's streams (`?streams={…}`, without it all) and answers when the bucket has them.
async fn flush_tenant(
    State(ingester): State<Arc<Ingester>>,
    Tenant(tenant): Tenant,
    Query(mut params): Query<HashMap<String, String>>,
) -> Result<StatusCode, ApiError> {
    let streams = params.remove("streams").unwrap_or_default();
    // A task of its own: a client that hangs up must not leave a memtable half way.
    let flushing = tokio::spawn(async move { ingester.flush_tenant(tenant.as_str(), &streams).await });
    match flushing.await {
        Ok(Ok(())) => Ok(StatusCode::NO_CONTENT),
        Ok(Err(RpcError::Invalid(text))) => Err(ApiError::push(StatusCode::BAD_REQUEST, text)),
        Ok(Err(error)) => Err(ApiError::push(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())),
        Err(error) => Err(ApiError::push(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())),
    }
}

/// Says that the process is not ready for a while after it could be: a rolling update then moves on slowly
/// enough for the others to see the ingester back.
fn settle(process: &Process, duration: Duration) {
    let since = Instant::now();
    process.lifecycle.add_ready_check(move || match since.elapsed() < duration {
        true => Err(format!("Ingester not ready: waiting for {duration:?} after being ready")),
        false => Ok(()),
    });
}

/// Its place in the ring: kept over restarts, forgotten by others only when nothing is lost by it, or when that was asked
/// for.
fn place(shared: &Shared) -> LifecyclerConfig {
    let config = &shared.config.ingester;
    let mut member = shared.member(INGESTER_RING);
    if config.autoforget_unhealthy
        && let Some(rule) = &mut member.auto_forget
    {
        // As if there were always another copy.
        rule.replication_factor = usize::MAX;
    }
    LifecyclerConfig {
        tokens_file: Some(config.wal.dir.join("tokens")),
        unregister_on_shutdown: config.lifecycler.unregister_on_shutdown,
        ..member
    }
}

/// The gateways that hear of commits: all of them, since each serves every shard.
fn gateways(shared: &Arc<Shared>) -> skald_ingester::Gateways {
    let (shared, clients) = (Arc::clone(shared), shared.peers.gateways());
    Arc::new(move || {
        let view = shared.view(INDEX_GATEWAY_RING);
        view.members().iter().filter(|m| m.takes_writes()).map(|m| clients(&m.instance.addr)).collect()
    })
}
