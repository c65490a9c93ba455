//! The ingester.

use std::{
    collections::HashMap,
    path::Path,
    sync::Arc,
    time::{Duration, Instant, UNIX_EPOCH},
};

use anyhow::{Context, Result};
use axum::{
    Router,
    extract::{Query, State},
    http::StatusCode,
    routing::post,
};
use prometheus_client::{
    metrics::{family::Family, gauge::Gauge},
    registry::Registry,
};
use skald_config::{Backend, StorageConfig};
use skald_disk::RealDisk;
use skald_gossip::LifecyclerConfig;
use skald_ingester::{BucketKind, Ingester, IngesterParts, Origin, Settings, disk_size_of, disk_usage_of};
use skald_monitor::{Dependency, Work};
use skald_ring::{INDEX_GATEWAY_RING, INGESTER_RING};
use skald_server::{ApiError, Lifecycle, Tenant};
use skald_wire::{
    RpcError,
    api::{IngesterApi, ingester_server},
};
use tokio_util::sync::CancellationToken;

use super::instance_name;
use crate::{process::Process, shared::Shared, stateful_set};

/// Heartbeats after which an ingester reports ready (15 s).
const SETTLED_HEARTBEATS: u32 = 3;

pub(super) async fn assemble(process: &mut Process) -> Result<()> {
    let shared = Arc::clone(&process.shared);
    let config = &shared.config.ingester;
    std::fs::create_dir_all(&config.wal.dir)
        .with_context(|| format!("ingester.wal.dir {}", config.wal.dir.display()))?;
    let store = process.store().await?;
    shared.add_work(Work::Flushes, &[Dependency::BucketWrites]);
    shared.refuse_old_members().await?;
    let lifecycler = membership(&shared);
    instance_name::check_free(&shared, &lifecycler).await?;
    let displaced = lifecycler.displaced.clone();
    let terminate = CancellationToken::new();
    let mut registry = Registry::default();
    register_name(&mut registry, &lifecycler);
    let parts = IngesterParts {
        settings: Settings {
            cluster_label: shared.config.memberlist.cluster_label.clone(),
            field_columns: shared.config.compactor.field_columns,
            bucket: bucket_kind(&shared.config.storage_config),
            origin: Origin {
                created_ms: created_ms(&config.wal.dir),
                bucket: skald_storage::address(&shared.config.storage_config)?,
            },
            ..Settings::from_config(config, &config.wal.dir)
        }
        .fitted_to_disk(disk_size_of(&config.wal.dir)),
        disk: Arc::new(RealDisk),
        flush_disk: Arc::new(RealDisk),
        store,
        limits: shared.limits.clone(),
        gossip: shared.gossip.clone(),
        lifecycler,
        ring: shared.ring,
        gateways: gateways(&shared),
        ingesters: shared.peers.ingesters(),
        workers: shared.workers.clone(),
        memory: shared.memory.clone(),
        clock: shared.clock.clone(),
        monotonic: shared.monotonic.clone(),
        entropy: Arc::new(rand::random),
        disk_usage: disk_usage_of(config.wal.dir.clone()),
        terminate: terminate.clone(),
        registry: &mut registry,
    };
    let ingester = Ingester::start_pending(parts).await?;
    instance_name::stop_when_displaced(process, Arc::clone(&ingester), displaced);
    process.metrics.include(registry);
    let checked = Arc::clone(&ingester);
    shared.follow_check(Dependency::WalDisk, &process.lifecycle, move || checked.disk_health());
    let asked = Arc::clone(&ingester);
    process.flush_failure = Some(Arc::new(move || asked.flush_failure()));
    let api: Arc<dyn IngesterApi> = ingester.clone();
    process.mount.grpc.add_service(ingester_server(Arc::clone(&api)));
    // Cannot fail: only this role sets it, and each role is added once.
    let _ = shared.peers.ingester.set(api);
    process.route(ingester.router());
    process.route(Router::new().route("/flush/tenant", post(flush_tenant)).with_state(Arc::clone(&ingester)));
    let lifecycle = process.lifecycle.clone();
    tokio::spawn(async move {
        // `/ingester/shutdown` stops the process like a signal.
        if lifecycle.shutdown_token().run_until_cancelled(terminate.cancelled()).await.is_some() {
            lifecycle.request_stop();
        }
    });
    match shared.config.is_standalone() {
        // A lone ingester has no peers that call it, or need to see it return.
        true => ingester.activate(),
        false => join_when_serving(process, Arc::clone(&ingester)),
    }
    leave_if_surplus(process, Arc::clone(&ingester));
    process.lifecycle.add_drain_step("ingester", move || async move { ingester.shutdown().await });
    Ok(())
}

/// Distributors report an ingester by its gRPC address. This metric gives `SkaldIngesterAppendsFail` the name for it.
fn register_name(registry: &mut Registry, member: &LifecyclerConfig) {
    let info: Family<[(&str, String); 2], Gauge> = Family::default();
    info.get_or_create(&[("ingester", member.addr.clone()), ("member", member.id.clone())]).set(1);
    registry.register(
        "skald_ingester_info",
        "Always 1; the labels have the gRPC address and the name in the ring",
        info,
    );
}

/// All surplus pods stop at once, which is more than a quorum can miss. So each serves until its rows are in the bucket.
fn leave_if_surplus(process: &mut Process, ingester: Arc<Ingester>) {
    let notice = process.shared.heartbeat_period();
    process.before_closing.push(Box::new(move || {
        Box::pin(async move {
            if stateful_set::is_surplus().await {
                tracing::info!("this pod is scaled down, so it flushes every copy and leaves the ring");
                ingester.leave(notice).await;
            }
        })
    }));
}

fn bucket_kind(storage: &StorageConfig) -> BucketKind {
    match storage.backend {
        Backend::InMemory => BucketKind::Memory,
        Backend::Filesystem | Backend::Auto => {
            BucketKind::Directory { created_ms: created_ms(&storage.filesystem.directory) }
        }
        _ => BucketKind::Remote,
    }
}

/// Creation time of `directory`, or 0 if its file system keeps none.
fn created_ms(directory: &Path) -> i64 {
    let created = std::fs::metadata(directory).and_then(|found| found.created());
    let since_epoch = created.unwrap_or(UNIX_EPOCH).duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since_epoch.as_millis()).unwrap_or(0)
}

/// Flushes a tenant's streams (those of `?streams={…}`, or all) and responds once they are in the bucket.
async fn flush_tenant(
    State(ingester): State<Arc<Ingester>>,
    Tenant(tenant): Tenant,
    Query(mut params): Query<HashMap<String, String>>,
) -> Result<StatusCode, ApiError> {
    let streams = params.remove("streams").unwrap_or_default();
    // Spawned, so that a disconnecting client cannot cancel the flush of a memtable halfway.
    let flushing = tokio::spawn(async move { ingester.flush_tenant(tenant.as_str(), &streams).await });
    match flushing.await {
        Ok(Ok(())) => Ok(StatusCode::NO_CONTENT),
        Ok(Err(RpcError::Invalid(text))) => Err(ApiError::push(StatusCode::BAD_REQUEST, text)),
        Ok(Err(error)) => Err(ApiError::push(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())),
        Err(error) => Err(ApiError::push(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())),
    }
}

/// Activates the ingester once the process takes calls, because peers count on it from then on.
fn join_when_serving(process: &mut Process, ingester: Arc<Ingester>) {
    let lifecycle = process.lifecycle.clone();
    let delay = process.shared.heartbeat_period() * SETTLED_HEARTBEATS;
    let checked = Arc::clone(&ingester);
    lifecycle.add_ready_check(move || checked.readiness());
    process.when_serving.push(Box::new(move || {
        delay_readiness(&lifecycle, delay);
        ingester.activate();
    }));
}

/// Delays readiness by `duration`, so that a rolling update waits until the other processes see this ingester again.
fn delay_readiness(lifecycle: &Lifecycle, duration: Duration) {
    let since = Instant::now();
    lifecycle.add_ready_check(move || match since.elapsed() < duration {
        true => Err(format!("Ingester not ready: waiting for {duration:?} after being ready")),
        false => Ok(()),
    });
}

/// The ingester's ring membership, which survives restarts. Others forget the ingester only if that loses no rows, or
/// if `autoforget_unhealthy` is set.
fn membership(shared: &Shared) -> LifecyclerConfig {
    let config = &shared.config.ingester;
    let mut member = shared.member(INGESTER_RING);
    if config.autoforget_unhealthy
        && let Some(rule) = &mut member.auto_forget
    {
        // Assume that another replica always has the rows.
        rule.replication_factor = usize::MAX;
    }
    LifecyclerConfig {
        tokens_file: Some(config.wal.dir.join("tokens")),
        unregister_on_shutdown: config.lifecycler.unregister_on_shutdown,
        roster: shared.roster.get().cloned(),
        ..member
    }
}

/// The gateways to notify of commits: all of them, since each serves every shard.
fn gateways(shared: &Arc<Shared>) -> skald_ingester::Gateways {
    let (shared, clients) = (Arc::clone(shared), shared.peers.gateways());
    Arc::new(move || {
        let view = shared.view(INDEX_GATEWAY_RING);
        view.members().iter().filter(|m| m.takes_writes()).map(|m| clients(&m.instance)).collect()
    })
}
