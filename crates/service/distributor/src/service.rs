//! The service: wires the parts together, and shuts them down.

use std::{sync::Arc, time::Duration};

use skald_config::LimitsHandle;
use skald_http_formats::push::{IngestError, Records};
use skald_ingestion::RingPosition;
use skald_memory::Memory;
use skald_ring::RingView;
use skald_runtime::Clock;
use skald_server::{OnDeniedPush, Workers};
use skald_usage::{Kind, Meter};
use skald_wire::api::{ClientFactory, IngesterApi};

use crate::{
    delivery::{AtStreamLimit, Delivery, Replicator},
    http::{self, Documents, INFLIGHT_PUSHES_MAX, Receiver},
    pipeline::{ClockReadings, Expiry, Pipeline, Preparer, TenantRules, TimeWitness, ingest},
    push::Sender,
    quota::{CatchUp, Quota, Shares},
    report::{Metrics, Reporter},
};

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
    /// Returns the position of this distributor in its ring.
    pub ring_position: Arc<dyn Fn() -> RingPosition + Send + Sync>,
    /// Clients of ingesters by address.
    pub ingesters: ClientFactory<dyn IngesterApi>,
    /// Timeout for a request to an ingester.
    pub remote_timeout: Duration,
    /// The distributor's zone, if it has one and `distributor.send_quorum_only` is set.
    pub quorum_only_zone: Option<String>,
    /// Maximum size of a body, before and after decompression (`distributor.max_recv_msg_size`).
    pub body_bytes_max: usize,
    /// Fields of Elasticsearch documents that become labels (`distributor.elasticsearch_labels`).
    pub elasticsearch_labels: Vec<String>,
    /// Whether queries hide lines that are past their retention period (`compactor.retention_enabled`).
    pub retention_enabled: bool,
    /// Replication factor, used only for the metric of that name.
    pub replication_factor: usize,
    /// Memory budget of the process, which pushes count against.
    pub memory: Memory,
    /// The process's workers, whose background work gives way to pushes.
    pub workers: Workers,
    /// The wall clock.
    pub clock: Clock,
    /// Registry for the distributor's metrics.
    pub registry: &'r mut prometheus_client::registry::Registry,
}

/// A running distributor.
pub struct Distributor {
    pub(crate) receiver: Arc<Receiver>,
    pub(crate) pipeline: Arc<Pipeline>,
    documents: Arc<Documents>,
    meter: Arc<Meter>,
    shares: Arc<Shares>,
}

impl Distributor {
    /// Creates a distributor, which is ready immediately.
    pub fn new(parts: DistributorParts<'_>) -> Arc<Self> {
        let metrics = Arc::new(Metrics::register(parts.registry, &parts.limits, parts.replication_factor));
        let reporter = Reporter::new(Arc::clone(&metrics), Arc::new(Meter::of(Kind::Refusals, parts.memory.limit())));
        // Half of the pushes in flight are left for fresh lines.
        let catch_up = CatchUp::new(INFLIGHT_PUSHES_MAX / 2, &parts.memory, parts.clock.clone(), Arc::clone(&metrics));
        let catch_up = Arc::new(catch_up);

        // A replaced line is reserved only once it is written.
        let growth_bytes_max = parts.body_bytes_max.min((parts.memory.limit() / 16) as usize);
        let rules = TenantRules::new(growth_bytes_max);
        let shares = Arc::new(Shares::new(parts.clock.clone()));
        let quota =
            Quota::new(parts.clock.clone(), Arc::clone(&shares), Arc::clone(&catch_up), parts.healthy_distributors);
        let expiry = parts.retention_enabled.then(Expiry::default);
        let preparer = Preparer::new(rules, quota, expiry, Arc::clone(&metrics), reporter.clone());

        // Ingesters skip a push whose id they have seen. Push numbers follow the clock, so only this random suffix
        // keeps ids unique if the clock is set back or two distributors have the same instance id.
        let name = format!("{}-{:016x}", parts.id, rand::random::<u64>());
        let replicator = Replicator::new(parts.ingesters, parts.remote_timeout, name, Arc::clone(&metrics))
            .with_quorum_only(parts.quorum_only_zone.as_deref());
        let meter = Arc::new(Meter::new(parts.memory.limit()));
        let delivery = Delivery::new(parts.ingester_ring, catch_up, replicator, Arc::clone(&meter));

        let pipeline =
            Pipeline::new(parts.limits, parts.memory, parts.workers, parts.clock, preparer, delivery, reporter);
        let pipeline = Arc::new(pipeline);
        let inflight = metrics.inflight.clone();
        let receiver = Arc::new(Receiver::new(parts.body_bytes_max, inflight, Arc::clone(&pipeline)));
        let documents =
            Arc::new(Documents::new(Arc::clone(&receiver), parts.elasticsearch_labels, parts.ring_position));
        Arc::new(Self { receiver, pipeline, documents, meter, shares })
    }

    /// Accepts the lines that are not too old by the time of `witness`, if that is far behind the wall clock.
    pub fn add_time_witness(&self, witness: TimeWitness) {
        self.pipeline.age_clock.add_witness(witness);
    }

    /// Accepts the timestamps that any clock of the cluster allows. Only the first call has an effect.
    pub fn set_clock_readings(&self, readings: ClockReadings) {
        self.pipeline.clock_readings.get_or_init(|| readings);
    }

    /// The meter of received bytes.
    pub fn meter(&self) -> Arc<Meter> {
        Arc::clone(&self.meter)
    }

    /// The meter of refused and dropped lines.
    pub fn refusals(&self) -> Arc<Meter> {
        Arc::clone(&self.pipeline.reporter.refusals)
    }

    /// Returns the function that reports the pushes which the server does not pass on.
    pub fn on_denied_push(&self) -> OnDeniedPush {
        let reporter = self.pipeline.reporter.clone();
        Arc::new(move |denied, parts| reporter.denied(denied, parts))
    }

    /// The shares of global rate limits. They stay even unless [`Shares::run`] runs, and the peers can call them.
    pub fn shares(&self) -> Arc<Shares> {
        Arc::clone(&self.shares)
    }

    /// The public HTTP routes.
    pub fn router(&self) -> axum::Router {
        http::router(&self.receiver, &self.documents, &self.pipeline)
    }

    /// The gRPC calls of external clients. [`Distributor::router`] includes them.
    pub fn grpc_router(&self) -> axum::Router {
        http::grpc_router(Arc::clone(&self.receiver))
    }

    /// Stores `records` with the same checks, limits and quorum as any push. On success each line has either reached
    /// its quorum or was rejected permanently, which is counted and logged.
    pub async fn ingest(&self, sender: Arc<Sender>, records: Arc<dyn Records>) -> Result<(), IngestError> {
        ingest(&self.pipeline, sender, records, AtStreamLimit::Fail).await
    }

    /// Waits for the ingester requests in flight. Call it after the server has stopped accepting pushes.
    pub async fn shutdown(&self) {
        self.pipeline.drain().await;
        self.pipeline.reporter.finish();
    }
}
