//! Assembly and lifecycle of the frontend.

use std::{sync::Arc, time::Duration};

use axum::Router;
use prometheus_client::registry::Registry;
use skald_cache::Cache;
use skald_config::LimitsHandle;
use skald_memory::Memory;
use skald_outliers::Outliers;
use skald_runtime::Clock;
use skald_server::{Rulers, Workers};
use skald_usage::Meter;
use skald_wire::api::UsageGateways;

use crate::{
    dispatch::{Dispatcher, Schedulers},
    engine::Engine,
    http::{self, RouteState, TailProxy},
    metrics::Metrics,
    refusal_record::RefusalRecord,
    results_cache::ResultsCache,
};

/// Settings and dependencies of a query frontend.
pub struct QueryFrontendParts<'a> {
    /// Schedulers to send tasks to.
    pub schedulers: Schedulers,
    /// Schedulers for retries, and for all tasks while `schedulers` fail. They lead to the queriers of other processes.
    pub spare_schedulers: Schedulers,
    /// Index gateways to ask for usage and refusals.
    pub gateways: UsageGateways,
    /// The rulers, whose queries have room of their own.
    pub rulers: Rulers,
    /// The tenants' limits.
    pub limits: LimitsHandle,
    /// The results cache; `None`: results are not cached (`query_range.cache_results`).
    pub cache: Option<Arc<dyn Cache>>,
    /// Thread pool that parses queries, merges results and encodes responses.
    pub workers: Workers,
    /// Maximum number of retries of a task after a server error.
    pub max_retries: u32,
    /// The age from which a time range may be answered without the ingesters, if any may.
    pub history_age: Option<Duration>,
    /// `query_range.align_queries_with_step`.
    pub align_queries_with_step: bool,
    /// `frontend.log_queries_longer_than`; zero: never.
    pub log_queries_longer_than: Duration,
    /// `frontend.tail_proxy_url`: the queriers that serve live tails; empty: tails are rejected.
    pub tail_proxy_url: String,
    /// Connector for those queriers.
    pub dialer: skald_server::Dialer,
    /// Memory budget of the process, which responses draw from.
    pub memory: Memory,
    /// The wall clock.
    pub clock: Clock,
    /// Registry for the frontend's metrics.
    pub registry: &'a mut Registry,
}

/// A running query frontend. Each query is one future, so shutdown consists of draining
/// the server's requests and ending the live tails.
pub struct QueryFrontend {
    shared: Arc<RouteState>,
    tails: Arc<TailProxy>,
}

impl QueryFrontend {
    /// Assembles a frontend, and starts its task on the current runtime.
    pub fn start(parts: QueryFrontendParts<'_>) -> Arc<Self> {
        let metrics = Arc::new(Metrics::new(parts.registry));
        let tails = TailProxy::new(
            &parts.tail_proxy_url,
            parts.limits.clone(),
            parts.dialer,
            parts.workers.clone(),
            parts.memory.clone(),
        );
        let meter = Arc::new(Meter::new(parts.memory.limit()));
        let dispatcher = Arc::new(Dispatcher::new(
            parts.schedulers,
            parts.spare_schedulers,
            parts.max_retries,
            parts.workers,
            metrics,
            meter,
        ));
        let cache = ResultsCache { store: parts.cache, dispatcher: dispatcher.clone(), clock: parts.clock.clone() };
        let refusals = RefusalRecord::start(parts.gateways.clone(), dispatcher.clone(), parts.memory.clone());
        let align_with_step = parts.align_queries_with_step;
        let engine = Engine { dispatcher, cache, gateways: parts.gateways, refusals, align_with_step };
        let shared = RouteState {
            engine: Arc::new(engine),
            limits: parts.limits,
            rulers: parts.rulers,
            memory: parts.memory,
            clock: parts.clock,
            log_queries_longer_than: parts.log_queries_longer_than,
            metadata_bounds: Default::default(),
            history_age: parts.history_age,
            running: Arc::default(),
        };
        Arc::new(Self { shared: Arc::new(shared), tails: Arc::new(tails) })
    }

    /// Returns the meter of read bytes.
    pub fn meter(&self) -> Arc<Meter> {
        Arc::clone(&self.shared.engine.dispatcher.meter)
    }

    /// Returns the schedulers that have failed this frontend, including the spare ones.
    pub fn scheduler_outliers(&self) -> Outliers {
        self.shared.engine.dispatcher.balancer.outliers.clone()
    }

    /// Returns the routes of the read API, without live tail.
    pub fn router(&self) -> Router {
        http::router(self.shared.clone())
    }

    /// Returns the routes of the page of running queries.
    pub fn queries_router(&self) -> Router {
        http::queries_router(self.shared.running.clone())
    }

    /// Returns the routes that proxy live tail to a querier. A process with its own querier does not need them.
    pub fn tail_router(&self) -> Router {
        http::tail_router(self.tails.clone())
    }

    /// Ends all live tails, so that their clients reconnect.
    pub async fn shutdown(&self) {
        self.tails.shutdown().await;
    }
}
