//! The query frontend.

use std::sync::Arc;

use anyhow::Result;
use skald_cache::Cache;
use skald_config::Role;
use skald_mcp::McpParts;
use skald_monitor::{Dependency, Work};
use skald_query_frontend::{QueryFrontend, QueryFrontendParts};
use skald_server::Workers;

use crate::{all_tenants, process::Process, schedulers, usage};

/// Retries of a query part after a server-side failure. As in Loki, and enough for a rollout of queriers.
const RETRIES_MAX: u32 = 5;

pub(super) async fn assemble(process: &mut Process) -> Result<()> {
    let shared = Arc::clone(&process.shared);
    schedulers::await_one(&shared, &process.lifecycle);
    let config = &shared.config;
    let cache = match config.caches_results() {
        true => open_cache(process).await,
        false => None,
    };
    let (rings, spare_rings) = (Arc::clone(&shared), Arc::clone(&shared));
    // A separate pool, so that the frontend's short jobs do not queue behind the querier's.
    let workers = Workers::for_each_core().with_memory(shared.memory.clone());
    let frontend = process.metrics.register(|registry| {
        QueryFrontend::start(QueryFrontendParts {
            gateways: usage::gateways(Arc::clone(&shared)),
            schedulers: Arc::new(move || schedulers::discover(&rings)),
            spare_schedulers: Arc::new(move || schedulers::spares(&spare_rings)),
            limits: shared.limits.clone(),
            rulers: shared.rulers.clone(),
            cache,
            workers: workers.clone(),
            max_retries: RETRIES_MAX,
            history_age: config.querier.history_age(),
            align_queries_with_step: config.query_range.align_queries_with_step,
            log_queries_longer_than: config.frontend.log_queries_longer_than.0,
            tail_proxy_url: config.frontend.tail_proxy_url.clone(),
            dialer: shared.dialer.clone(),
            memory: shared.memory.clone(),
            clock: shared.clock.clone(),
            registry,
        })
    });
    let needs = process.needs_of_queries();
    shared.add_work(Work::Queries, &needs);
    if needs.contains(&Dependency::Schedulers) {
        shared.follow_outliers(Dependency::Schedulers, frontend.scheduler_outliers(), &process.lifecycle);
    }
    usage::report(process, frontend.meter());
    process.route(frontend.router().layer(skald_server::gzip()));
    process.route(skald_mcp::router(McpParts {
        queries: frontend.router(),
        query_bytes_max: config.frontend.mcp_max_query_bytes_read.bytes(),
        workers,
        memory: shared.memory.clone(),
        clock: shared.clock.clone(),
    }));
    if config.auth_enabled && config.querier.multi_tenant_wildcard_enabled {
        process.mount.list_tenants = Some(all_tenants::lister(Arc::clone(&shared)));
    }
    process.route(frontend.queries_router());
    process.mount.links.push(("/queries", "queries that it answers right now, each with a button to cancel it"));
    if !process.runs(Role::Querier) {
        process.route(frontend.tail_router());
    }
    process.lifecycle.add_drain_step("query frontend", move || async move { frontend.shutdown().await });
    Ok(())
}

/// A file that all roles share may name a directory that only queriers have. A frontend starts without it.
async fn open_cache(process: &Process) -> Option<Arc<dyn Cache>> {
    let opened = process.shared.cache(&process.lifecycle, &process.metrics).await;
    opened
        .inspect_err(|error| {
            tracing::warn!(
                error = format!("{error:#}"),
                "cannot open the cache; the query frontend runs without a results cache"
            )
        })
        .ok()
}
