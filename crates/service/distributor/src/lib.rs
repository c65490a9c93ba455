//! The distributor: accepts pushes in every format, validates and rate-limits them, encodes each stream once, and sends
//! the same bytes to all replicas. It responds when every stream has reached its quorum.
//!
//! Modules, in the order in which a push passes through them:
//!
//! - `http`: the endpoints, and the statuses of errors. `otlp_grpc`: OTLP over gRPC.
//! - `elasticsearch`: the bulk API. `syslog`: listeners for syslog.
//! - `ingest`: the entry point for sources without responses. `sender`: the tenant and the client.
//! - `push`: the steps of a push. `prepare`: those between parsing and replication.
//! - `rules`: the tenant's ingestion rules. `tenants`: compiled rules and other state by tenant.
//! - `admission`: validation and encoding, with `labels`, `timestamps`, `rates`, `entries`, `level` and `numbering`.
//! - `catch_up`: the wait of pushes with old lines.
//! - `replicate`: requests to ingesters, and quorums.
//! - `rejection`, `rejection_log`, `excerpt`: reasons for rejected lines, for the client and for the log.
//!
//! `skald_http_formats::push` decodes bodies, and `skald_ring` places streams on ingesters.
//!
//! The distributor stores no data. A restart loses only its measurements of rates and label values.

mod admission;
mod catch_up;
mod elasticsearch;
mod entries;
mod excerpt;
#[cfg(test)]
mod fakes;
mod http;
mod ingest;
mod labels;
mod level;
mod metrics;
mod numbering;
mod otlp_grpc;
mod prepare;
mod push;
mod rates;
mod rejection;
mod rejection_log;
mod replicate;
mod rules;
mod sender;
pub mod syslog;
mod tenants;
#[cfg(test)]
mod tests;
mod timestamps;

use std::{sync::Arc, time::Duration};

use skald_config::LimitsHandle;
use skald_ingestion::{Cardinality, Throttle};
use skald_limits::Limits;
use skald_memory::Memory;
use skald_model::TenantId;
use skald_ring::RingView;
use skald_runtime::Clock;
use skald_wire::api::{ClientFactory, IngesterApi};
use tokio::sync::Semaphore;

pub use crate::sender::Sender;
use crate::{
    catch_up::CatchUp,
    metrics::Metrics,
    numbering::Numbering,
    push::INFLIGHT_PUSHES_MAX,
    rates::{StreamRates, TenantRates},
    rejection_log::RejectionLog,
    replicate::Replicator,
    tenants::{PerTenant, RuleCache},
};

/// Timeout at shutdown for ingester requests that have outlived their push.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// Dependencies of a distributor.
pub struct DistributorParts<'r> {
    /// Instance id, which becomes part of the id of each push.
    pub id: String,
    /// Limits of all tenants.
    pub limits: LimitsHandle,
    /// Returns the current ingester ring.
    pub ingester_ring: Arc<dyn Fn() -> Arc<RingView> + Send + Sync>,
    /// Returns the number of distributors that currently share a global rate limit.
    pub healthy_distributors: Arc<dyn Fn() -> usize + Send + Sync>,
    /// Clients of ingesters by address.
    pub ingesters: ClientFactory<dyn IngesterApi>,
    /// Timeout for a request to an ingester.
    pub remote_timeout: Duration,
    /// Maximum size of a body, before and after decompression (`distributor.max_recv_msg_size`).
    pub body_bytes_max: usize,
    /// Fields of Elasticsearch documents that become labels (`distributor.elasticsearch_labels`).
    pub elasticsearch_labels: Vec<String>,
    /// Replication factor, used only for the metric of that name.
    pub replication_factor: usize,
    /// Memory budget of the process, which pushes count against.
    pub memory: Memory,
    /// The wall clock.
    pub clock: Clock,
    /// Registry for the distributor's metrics.
    pub registry: &'r mut prometheus_client::registry::Registry,
}

/// A running distributor.
pub struct Distributor {
    limits: LimitsHandle,
    ingester_ring: Arc<dyn Fn() -> Arc<RingView> + Send + Sync>,
    healthy_distributors: Arc<dyn Fn() -> usize + Send + Sync>,
    body_bytes_max: usize,
    elasticsearch_labels: Vec<String>,
    memory: Memory,
    clock: Clock,
    numbering: Numbering,
    tenant_rates: TenantRates,
    stream_rates: StreamRates,
    rules: RuleCache,
    throttles: PerTenant<Throttle>,
    cardinalities: PerTenant<Cardinality>,
    catch_up: CatchUp,
    replicator: Replicator,
    inflight: Semaphore,
    metrics: Arc<Metrics>,
    rejection_log: RejectionLog,
}

impl Distributor {
    /// Creates a distributor, which is ready immediately.
    pub fn new(parts: DistributorParts<'_>) -> Arc<Self> {
        let metrics = Arc::new(Metrics::register(parts.registry, parts.replication_factor));
        // Ingesters skip a push whose id they have seen. Push numbers follow the clock, so only this random suffix
        // keeps ids unique if the clock is set back or two distributors have the same instance id.
        let name = format!("{}-{:016x}", parts.id, rand::random::<u64>());
        // Half of the pushes in flight are left for fresh lines.
        let catch_up = CatchUp::new(INFLIGHT_PUSHES_MAX / 2, &parts.memory, parts.clock.clone(), Arc::clone(&metrics));
        Arc::new(Self {
            limits: parts.limits,
            ingester_ring: parts.ingester_ring,
            healthy_distributors: parts.healthy_distributors,
            body_bytes_max: parts.body_bytes_max,
            elasticsearch_labels: parts.elasticsearch_labels,
            memory: parts.memory,
            clock: parts.clock,
            numbering: Numbering::default(),
            tenant_rates: TenantRates::default(),
            stream_rates: StreamRates::default(),
            rules: RuleCache::default(),
            throttles: PerTenant::default(),
            cardinalities: PerTenant::default(),
            catch_up,
            replicator: Replicator::new(parts.ingesters, parts.remote_timeout, name, Arc::clone(&metrics)),
            inflight: Semaphore::new(INFLIGHT_PUSHES_MAX),
            metrics,
            rejection_log: RejectionLog::default(),
        })
    }

    /// The public HTTP routes.
    pub fn router(self: &Arc<Self>) -> axum::Router {
        http::router(Arc::clone(self)).merge(self.grpc_router()).merge(elasticsearch::router(Arc::clone(self)))
    }

    /// The gRPC calls of external clients. [`Distributor::router`] includes them.
    pub fn grpc_router(self: &Arc<Self>) -> axum::Router {
        otlp_grpc::router(Arc::clone(self))
    }

    /// Waits for the ingester requests in flight. Call it after the server has stopped accepting pushes.
    pub async fn shutdown(&self) {
        self.replicator.drain(DRAIN_TIMEOUT).await;
        self.rejection_log.finish();
    }

    /// The tenant's shard of the ingester ring.
    fn ingesters(&self, tenant: &TenantId, limits: &Limits) -> Arc<RingView> {
        let view = (self.ingester_ring)();
        let size = limits.ingestion_tenant_shard_size as usize;
        if size == 0 || view.members().len() <= size {
            return view;
        }
        Arc::new(view.shuffle_shard(tenant.as_str(), size))
    }

    fn healthy_distributors(&self) -> usize {
        (self.healthy_distributors)()
    }
}
