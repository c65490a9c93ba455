//! Resources shared by the consumer's threads and tasks.

use std::sync::{Arc, atomic::AtomicBool};

use async_trait::async_trait;
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_config::KafkaConfig;
use skald_http_formats::push::{IngestError, Records};
use skald_model::TenantId;
use skald_runtime::Clock;
use tokio::runtime::Handle;

use crate::{error_log::ErrorLog, mapping::Skip, metrics::Metrics};

/// The destination of records.
#[async_trait]
pub trait Sink: Send + Sync + 'static {
    /// Stores `records`, which come from `topic`. Success means that each line is durable or was rejected permanently.
    /// After an error or a cancellation, any of the lines may have been stored.
    async fn ingest(&self, tenant: &TenantId, topic: &str, records: Arc<dyn Records>) -> Result<(), IngestError>;

    /// Notes a record that can never be stored, with its `tenant` if that is known.
    fn skipped(&self, tenant: Option<&TenantId>, reason: &Skip);
}

/// Dependencies of a consumer.
pub struct KafkaParts<'r> {
    /// The brokers and topics.
    pub config: KafkaConfig,
    /// The tenant of all records, if multi-tenancy is off.
    pub fixed_tenant: Option<TenantId>,
    /// Maximum size of a push body in a record, after decompression (`distributor.max_recv_msg_size`).
    pub body_bytes_max: usize,
    /// Destination of the records.
    pub sink: Arc<dyn Sink>,
    /// The wall clock, for records without any timestamp.
    pub clock: Clock,
    /// Registry for the consumer's metrics.
    pub registry: &'r mut Registry,
}

/// Resources of one consumer. [`KafkaParts`] describes those that are passed in.
pub(crate) struct Shared {
    pub(crate) config: KafkaConfig,
    pub(crate) fixed_tenant: Option<TenantId>,
    pub(crate) body_bytes_max: usize,
    pub(crate) sink: Arc<dyn Sink>,
    pub(crate) clock: Clock,
    /// Runs the pushes.
    pub(crate) runtime: Handle,
    pub(crate) metrics: Metrics,
    pub(crate) errors: ErrorLog,
    /// Result of the monitor's most recent round.
    pub(crate) health: Mutex<Result<(), String>>,
    pub(crate) is_stopping: AtomicBool,
}

impl Shared {
    /// Must be called within a runtime.
    pub(crate) fn new(parts: KafkaParts<'_>) -> Self {
        Self {
            config: parts.config,
            fixed_tenant: parts.fixed_tenant,
            body_bytes_max: parts.body_bytes_max,
            sink: parts.sink,
            clock: parts.clock,
            runtime: Handle::current(),
            metrics: Metrics::register(parts.registry),
            errors: ErrorLog::default(),
            health: Mutex::new(Err("not connected yet".to_owned())),
            is_stopping: AtomicBool::new(false),
        }
    }
}
