//! The index gateway.

use std::{sync::Arc, time::Duration};

use anyhow::Result;
use prometheus_client::registry::Registry;
use skald_gossip::LifecyclerConfig;
use skald_index_gateway::{GatewayConfig, GatewayParts, IndexGateway, UsageService};
use skald_monitor::{Dependency, Work};
use skald_ring::{Health, INDEX_GATEWAY_RING, SPREAD_TIME};
use skald_runtime::restarting;
use skald_wire::api::{GatewayApi, gateway_server, usage_server};
use tokio_util::sync::CancellationToken;

use crate::process::Process;

/// Each of the two catalog caches takes at most one part in this many of the process's memory.
const CACHED_PART: u64 = 16;

pub(super) async fn assemble(process: &mut Process) -> Result<()> {
    let shared = Arc::clone(&process.shared);
    let (config, cached_max) = (GatewayConfig::default(), shared.memory.limit() / CACHED_PART);
    let parts = GatewayParts {
        config: GatewayConfig {
            open_delay: if shared.config.is_standalone() { Duration::ZERO } else { SPREAD_TIME },
            entry_bytes_max: config.entry_bytes_max.min(cached_max),
            unfolded_bytes_max: config.unfolded_bytes_max.min(cached_max),
            ..config
        },
        store: process.store().await?,
        clock: shared.monotonic.clone(),
        rings: shared.gossip.subscribe(),
        // Never cancelled: the drain step stops the service, after its clients have stopped.
        shutdown: CancellationToken::new(),
    };
    // The delay must count from the ring record, which is written only after this wait for peers.
    shared.refuse_old_members().await?;
    let mut registry = Registry::default();
    let gateway = IndexGateway::start(parts, &mut registry);
    let starting = Arc::clone(&gateway);
    process.lifecycle.add_ready_check(move || starting.ready());
    process.metrics.include(registry);
    let api: Arc<dyn GatewayApi> = gateway.clone();
    process.mount.grpc.add_service(gateway_server(Arc::clone(&api)));
    let store = process.store().await?;
    let usage = process.metrics.register(|registry| {
        UsageService::new(gateway.clone(), store, shared.clock.clone(), shared.memory.limit(), registry)
    });
    process.mount.grpc.add_service(usage_server(usage.clone()));
    // Cannot fail: only this role sets them, and each role is added once.
    let _ = shared.peers.gateway.set(api);
    let _ = shared.peers.usage.set(usage.clone());
    let shutdown = CancellationToken::new();
    let state = (usage, shutdown.clone());
    let saving = tokio::spawn(restarting("usage", state, |(it, shutdown)| Box::pin(it.clone().run(shutdown.clone()))));
    process.lifecycle.add_drain_step("save usage", move || async move {
        shutdown.cancel();
        if let Err(error) = saving.await {
            tracing::error!(
                %error,
                "the task that saves usage ended abnormally; the latest counts of usage and refusals may be lost"
            );
        }
    });
    let serving = Arc::clone(&gateway);
    let when_open = shared.add_work(Work::Views, &[Dependency::BucketReads]);
    let health = Arc::new(move || if serving.ready().is_ok() { when_open() } else { Health::Sick });
    shared.join_as(LifecyclerConfig { health, ..shared.member(INDEX_GATEWAY_RING) }, &process.lifecycle).await?;
    process.lifecycle.add_drain_step("index gateway", move || async move { gateway.shutdown().await });
    Ok(())
}
