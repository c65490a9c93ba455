//! The compactor.

use std::{sync::Arc, time::Duration};

use anyhow::Result;
use axum::{
    extract::{Request, State},
    http::StatusCode,
    middleware::{Next, from_fn_with_state},
    response::{IntoResponse, Response},
};
use skald_catalog::FoldPolicy;
use skald_compactor::{Compactor, CompactorConfig, CompactorParts, DiskSpace, MeasureDisk, random_ids};
use skald_config::{Backend, Config, Role};
use skald_gossip::LifecyclerConfig;
use skald_monitor::{Dependency, Work};
use skald_ring::{COMPACTOR_RING, INDEX_GATEWAY_RING, INGESTER_RING};
use skald_server::{ApiError, Lifecycle};
use skald_wire::api::compactor_server;
use tokio_util::sync::CancellationToken;

use crate::{process::Process, shared::Shared};

/// Objects are folded after this many compaction intervals. A fold then takes several objects at once
/// and can remove their duplicates.
const FOLD_AFTER_INTERVALS: u32 = 5;

/// Margin on top of the memtable's flush age, for the upload, retries and a slow bucket.
const SETTLE_MARGIN: Duration = Duration::from_hours(1);

/// The catalog may take one part in this many of the memory. Beside a distributor it takes less, so that pushes go on.
const CATALOG_PART: u64 = 2;
const SHARED_CATALOG_PART: u64 = 3;

pub(super) async fn assemble(process: &mut Process) -> Result<()> {
    let shared = Arc::clone(&process.shared);
    // The bucket is checked first, so that a compactor that cannot use it never gets a share.
    let store = process.store().await?;
    let health = shared.add_work(Work::Compaction, &[Dependency::BucketReads, Dependency::BucketWrites]);
    shared.join_as(LifecyclerConfig { health, ..shared.member(COMPACTOR_RING) }, &process.lifecycle).await?;
    let settings = &shared.config.compactor;
    let interval = settings.compaction_interval.0;
    let policy = FoldPolicy { fold_age: interval * FOLD_AFTER_INTERVALS, ..FoldPolicy::default() };
    let limits = shared.limits.clone();
    let takes_pushes = process.distributor.is_some();
    let (announcing, marking) = (shared.gossip.clone(), shared.gossip.clone());
    let parts = CompactorParts {
        config: CompactorConfig {
            policy,
            interval,
            retention_enabled: settings.retention_enabled,
            field_columns: settings.field_columns,
            directory: Some(shared.config.common.path_prefix.join("compactor")),
            delete_cancel_period: settings.delete_request_cancel_period.0,
            delete_settle: shared.config.ingester.memtable_age.0 + SETTLE_MARGIN,
            disk_percent: settings.retention_disk_percent,
            refusal_percent: (shared.config.ingester.wal.disk_full_threshold * 100.0).round() as u32,
            catalog_bytes_max: shared.memory.limit() / if takes_pushes { SHARED_CATALOG_PART } else { CATALOG_PART },
            cores: cores(process),
            ..CompactorConfig::default()
        },
        instance_id: shared.identity.id.clone(),
        store,
        wall_clock: shared.clock.clone(),
        clock: shared.monotonic.clone(),
        ids: random_ids(),
        rings: shared.gossip.subscribe(),
        ring_config: shared.ring,
        limits: Arc::new(move || limits.current()),
        announce: Arc::new(move |name, generation| announcing.raise_generation(name, generation)),
        mark_sealed: Arc::new(move |id, stamp| marking.mark_sealed(INGESTER_RING, id, stamp)),
        gateways: shared.peers.gateways(),
        compactors: shared.peers.compactors(),
        measure_disk: measure_disk(&shared.config),
        memory: shared.memory.clone(),
        workers: shared.workers.clone(),
        // Never cancelled: the drain step stops the service.
        shutdown: CancellationToken::new(),
    };
    let compactor = process.metrics.register(|registry| Compactor::start(parts, registry));
    if takes_pushes {
        // Cannot fail: only this role sets it, and each role is added once.
        let _ = process.trusted_time.set(compactor.trusted_time().await);
    }
    let _ = shared.peers.compactor.set(compactor.peer_api());
    process.mount.grpc.add_service(compactor_server(compactor.peer_api()));
    shared.await_contact(&process.lifecycle);
    let readiness = (Arc::clone(&shared), process.lifecycle.clone());
    process.route(compactor.router().route_layer(from_fn_with_state(readiness, refuse_deletes_until_ready)));
    process.lifecycle.add_drain_step("compactor", move || async move { compactor.shutdown().await });
    Ok(())
}

/// A delete request or its cancellation takes effect once the index gateways have been told. A compactor with an
/// incomplete ring would tell none of them, and still report success.
async fn refuse_deletes_until_ready(
    State((shared, lifecycle)): State<(Arc<Shared>, Lifecycle)>,
    request: Request,
    next: Next,
) -> Response {
    if request.method().is_safe() || !request.uri().path().ends_with("/loki/api/v1/delete") {
        return next.run(request).await;
    }
    let knows_gateways = shared.gossip.snapshot().records(INDEX_GATEWAY_RING).next().is_some();
    let reason = match lifecycle.ready() {
        Ok(()) if knows_gateways => return next.run(request).await,
        // Compactors that are cut off together hear each other, and read the ingesters' records from the bucket.
        Ok(()) => "no index gateway in the ring yet".to_owned(),
        Err(reason) => reason,
    };
    ApiError::push(StatusCode::SERVICE_UNAVAILABLE, format!("the compactor is not ready: {}", reason.trim_end()))
        .into_response()
}

/// All cores, or half of them in a process that also serves pushes or queries.
fn cores(process: &Process) -> usize {
    let all = std::thread::available_parallelism().map_or(1, usize::from);
    if process.runs(Role::Ingester) || process.runs(Role::Querier) { all.div_ceil(2) } else { all }
}

fn measure_disk(config: &Config) -> Option<MeasureDisk> {
    if !matches!(config.storage_config.backend, Backend::Filesystem | Backend::Auto) {
        return None;
    }
    let directory = config.storage_config.filesystem.directory.clone();
    Some(Arc::new(move || {
        let stat = rustix::fs::statvfs(&directory).ok()?;
        let used = stat.f_blocks.saturating_sub(stat.f_bfree);
        let size = used.saturating_add(stat.f_bavail);
        Some(DiskSpace {
            used_bytes: used.saturating_mul(stat.f_frsize),
            size_bytes: size.saturating_mul(stat.f_frsize),
        })
    }))
}
