//! Contracts of the internal services.
//!
//! Each trait is implemented by the service itself, by a gRPC client and by test doubles. Callers hold an `Arc<dyn
//! Trait>` and cannot tell them apart. Dropping the future of a call leaves its outcome unknown: a push may have been
//! stored, and a task may keep running for a moment.

mod channel;
mod compactor;
mod distributor;
mod gateway;
mod ingester;
mod lookahead;
mod process;
mod scheduler;
mod usage;
mod worker_messages;

use std::pin::Pin;

use futures::Stream;
use skald_ring::Instance;
use tonic::{Request, Status, service::interceptor::InterceptedService};

pub use channel::{PeerChannel, Traffic};
pub use compactor::{CompactorApi, CompactorGrpc, compactor_server};
pub use distributor::{DistributorApi, DistributorGrpc, distributor_server};
pub use gateway::{GatewayApi, GatewayGrpc, gateway_server};
pub use ingester::{IngesterApi, IngesterGrpc, TENANT_LIST_LEASE, ingester_server};
pub use process::{ProcessApi, ProcessGrpc, process_server};
pub use scheduler::{SchedulerApi, SchedulerGrpc, scheduler_server};
pub use usage::{UsageApi, UsageGateways, UsageGrpc, read_refusals, usage_server};

use crate::RpcError;

/// Messages of a streaming call.
pub type RpcStream<T> = Pin<Box<dyn Stream<Item = Result<T, RpcError>> + Send>>;

/// Returns the client of a ring member. It reaches only the process that wrote the record, so callers take a new one
/// from the current ring for each call. Implementations keep their connections.
pub type ClientFactory<T> = std::sync::Arc<dyn Fn(&Instance) -> std::sync::Arc<T> + Send + Sync>;

/// Interceptor for a client's outgoing calls. The composition root uses it to add request and trace IDs to the metadata
/// (`skald_server::propagate_request`).
pub type Outgoing = fn(Request<()>) -> Result<Request<()>, Status>;

/// A channel with an [`Outgoing`] interceptor.
type OutgoingChannel = InterceptedService<PeerChannel, Outgoing>;
