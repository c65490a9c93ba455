//! The querier.

use std::{sync::Arc, time::Duration};

use anyhow::Result;
use skald_config::Role;
use skald_monitor::{Dependency, Work};
use skald_querier::{Cluster, FetchThresholds, Laggards, Querier, QuerierParts, StoreCost, TenantLists};
use tokio_util::sync::CancellationToken;

use crate::{process::Process, schedulers};

/// Margin on top of the memtable's flush age, for the upload, retries and a slow bucket.
const LOOKBACK_MARGIN: Duration = Duration::from_hours(1);

pub(super) async fn assemble(process: &mut Process) -> Result<()> {
    let shared = Arc::clone(&process.shared);
    shared.await_quorum(&process.lifecycle);
    let config = &shared.config;
    let cluster = Cluster {
        rings: shared.gossip.subscribe(),
        ring: shared.ring,
        lookback: config.ingester.memtable_age.0 + LOOKBACK_MARGIN,
        zone: config.ingester.lifecycler.availability_zone.clone(),
        tenant_lists: TenantLists::default(),
        laggards: Laggards::default(),
        ingesters: shared.watched_ingesters(),
        gateways: shared.peers.gateways(),
        gateway_outliers: shared.gateway_outliers.clone(),
        limits: shared.limits.clone(),
        clock: shared.clock.clone(),
    };
    let (store, cache) = (process.store().await?, shared.cache(&process.lifecycle, &process.metrics).await?);
    let store_cost =
        if skald_storage::is_remote(&config.storage_config)? { StoreCost::BUCKET } else { StoreCost::DIRECTORY };
    let needs = process.needs_of_tasks();
    if !process.runs(Role::IndexGateway) {
        shared.follow_outliers(Dependency::IndexGateways, shared.gateway_outliers.clone(), &process.lifecycle);
    }
    let querier = process.metrics.register(|registry| {
        Querier::start(QuerierParts {
            id: shared.identity.id.clone(),
            health: shared.add_work(Work::Tasks, &needs),
            cluster,
            store,
            cache,
            thresholds: FetchThresholds::new(shared.memory.limit(), store_cost),
            workers: shared.workers.clone(),
            schedulers: {
                let shared = Arc::clone(&shared);
                Arc::new(move || schedulers::for_querier(&shared))
            },
            retention_enabled: config.compactor.retention_enabled,
            max_concurrent: config.querier.max_concurrent,
            memory: shared.memory.clone(),
            // Never cancelled: the drain step stops the service.
            shutdown: CancellationToken::new(),
            registry,
        })
    });
    let tailing = Arc::clone(&querier);
    // On a link that drops large packets, a tail connects again and again, and so never misses its quorum for long.
    shared.each_tick(&process.lifecycle, move |monitor| {
        if monitor.has_yielded(Work::Tasks, Dependency::Ingesters) {
            tailing.end_tails();
        }
    });
    process.route(querier.router());
    process.lifecycle.add_drain_step("querier", move || async move { querier.shutdown().await });
    Ok(())
}
