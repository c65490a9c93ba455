//! The frontend put together.

use std::{sync::Arc, time::Duration};

use axum::Router;
use prometheus_client::registry::Registry;
use skald_cache::Cache;
use skald_config::LimitsHandle;
use skald_memory::Memory;
use skald_runtime::Clock;
use skald_server::Workers;

use crate::{
    engine::Engine,
    metrics::Metrics,
    routes::{self, Shared},
    running,
    tail::{self, TailProxy},
    tasks::{Schedulers, Tasks},
};

/// What a query frontend is made of.
pub struct QueryFrontendParts<'a> {
    /// Where tasks go.
    pub schedulers: Schedulers,
    /// The tenants' limits.
    pub limits: LimitsHandle,
    /// The results cache; `None`: results are not cached (`query_range.cache_results`).
    pub cache: Option<Arc<dyn Cache>>,
    /// Threads that parse queries, and merge and write answers.
    pub workers: Workers,
    /// How often a part of a query that failed on our side is tried again.
    pub max_retries: u32,
    /// `query_range.align_queries_with_step`.
    pub align_queries_with_step: bool,
    /// `frontend.log_queries_longer_than`; zero: never.
    pub log_queries_longer_than: Duration,
    /// `frontend.tail_proxy_url`: the queriers that serve live tails; empty: tails are refused.
    pub tail_proxy_url: String,
    /// The way to them.
    pub dialer: skald_server::Dialer,
    /// The memory budget of the process, from which answers take theirs.
    pub memory: Memory,
    /// The wall clock.
    pub clock: Clock,
    /// Where its metrics go.
    pub registry: &'a mut Registry,
}

/// A running query frontend. It has no background work: a query is one future, and shutting down is
/// letting the server's requests end, and ending the live tails.
pub struct QueryFrontend {
    shared: Arc<Shared>,
    tails: Arc<TailProxy>,
}

impl QueryFrontend {
    /// Puts it together.
    pub fn start(parts: QueryFrontendParts<'_>) -> Arc<Self> {
        let metrics = Arc::new(Metrics::new(parts.registry));
        let engine = Engine {
            tasks: Tasks::new(parts.schedulers, parts.max_retries, parts.workers.clone(), metrics.clone()),
            cache: parts.cache,
            workers: parts.workers,
            align_with_step: parts.align_queries_with_step,
            metrics,
        };
        let shared = Shared {
            engine: Arc::new(engine),
            limits: parts.limits,
            memory: parts.memory,
            clock: parts.clock,
            log_queries_longer_than: parts.log_queries_longer_than,
            running: Arc::default(),
        };
        Arc::new(Self {
            shared: Arc::new(shared),
            tails: Arc::new(TailProxy::new(&parts.tail_proxy_url, parts.dialer)),
        })
    }

    /// The read API without live tail.
    pub fn router(&self) -> Router {
        routes::router(self.shared.clone())
    }

    /// The page of running queries.
    pub fn queries_router(&self) -> Router {
        running::router(self.shared.running.clone())
    }

    /// Live tail, passed on to a querier; for processes without a querier of their own, which serves it itself.
    pub fn tail_router(&self) -> Router {
        tail::router(self.tails.clone())
    }

    /// Ends live tails, each with a close frame.
    pub async fn shutdown(&self) {
        self.tails.shutdown().await;
    }
}
