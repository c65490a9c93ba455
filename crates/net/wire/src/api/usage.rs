//! The contract for the usage of tenants, see `proto/gateway.proto`.

use std::sync::Arc;

use async_trait::async_trait;
use tonic::{Request, Response, Status};

use super::{Outgoing, OutgoingChannel, PeerChannel};
use crate::{
    MESSAGE_BYTES_MAX, RpcError,
    pb::{
        self,
        usage_client::UsageClient,
        usage_server::{Usage, UsageServer},
    },
};

/// Returns the live index gateways, in an order on which all processes agree.
pub type UsageGateways = Arc<dyn Fn() -> Vec<Arc<dyn UsageApi>> + Send + Sync>;

/// Interface of an index gateway for usage.
#[async_trait]
pub trait UsageApi: Send + Sync + 'static {
    /// Returns each tenant's usage of the bucket, sorted by tenant.
    async fn stored(&self, request: pb::StoredRequest) -> Result<Vec<pb::TenantStored>, RpcError>;

    /// Adds counts to the current hour, unless the gateway has recently added a batch with the same id.
    async fn record(&self, batch: pb::UsageBatch) -> Result<(), RpcError>;

    /// Lists the tables in the bucket and in this gateway's memory, sorted by day.
    async fn list(&self, days: pb::UsageDays) -> Result<Vec<pb::UsageObject>, RpcError>;

    /// Returns a listed table.
    async fn read(&self, object: pb::UsageObject) -> Result<pb::UsageTable, RpcError>;

    /// Returns the refusals of today and yesterday.
    async fn refusals(&self, request: pb::RefusalsRequest) -> Result<pb::RefusalTables, RpcError>;
}

/// Returns the refusals of `tenants`, or of all if there are none. The first gateway that answers also has the counts
/// that are not saved yet.
///
/// # Errors
/// The error of the last gateway, if none answers.
pub async fn read_refusals(gateways: &UsageGateways, tenants: Vec<String>) -> Result<pb::RefusalTables, RpcError> {
    let mut failure = RpcError::Unavailable("none is in the ring".into());
    for gateway in gateways() {
        match gateway.refusals(pb::RefusalsRequest { tenants: tenants.clone() }).await {
            Ok(tables) => return Ok(tables),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

/// gRPC client of a gateway's usage service.
#[derive(Clone, Debug)]
pub struct UsageGrpc(UsageClient<OutgoingChannel>);

impl UsageGrpc {
    /// Creates a client that passes every call through `outgoing`.
    pub fn with_outgoing(channel: PeerChannel, outgoing: Outgoing) -> Self {
        Self(UsageClient::with_interceptor(channel, outgoing).max_decoding_message_size(MESSAGE_BYTES_MAX))
    }
}

#[async_trait]
impl UsageApi for UsageGrpc {
    async fn stored(&self, request: pb::StoredRequest) -> Result<Vec<pb::TenantStored>, RpcError> {
        Ok(self.0.clone().stored(request).await?.into_inner().tenants)
    }

    async fn record(&self, batch: pb::UsageBatch) -> Result<(), RpcError> {
        self.0.clone().record(batch).await?;
        Ok(())
    }

    async fn list(&self, days: pb::UsageDays) -> Result<Vec<pb::UsageObject>, RpcError> {
        Ok(self.0.clone().list(days).await?.into_inner().objects)
    }

    async fn read(&self, object: pb::UsageObject) -> Result<pb::UsageTable, RpcError> {
        Ok(self.0.clone().read(object).await?.into_inner())
    }

    async fn refusals(&self, request: pb::RefusalsRequest) -> Result<pb::RefusalTables, RpcError> {
        Ok(self.0.clone().refusals(request).await?.into_inner())
    }
}

/// Serves `api` over gRPC.
pub fn usage_server(api: Arc<dyn UsageApi>) -> UsageServer<impl Usage> {
    UsageServer::new(Adapter(api)).max_decoding_message_size(MESSAGE_BYTES_MAX)
}

struct Adapter(Arc<dyn UsageApi>);

#[async_trait]
impl Usage for Adapter {
    async fn stored(&self, request: Request<pb::StoredRequest>) -> Result<Response<pb::StoredResponse>, Status> {
        Ok(Response::new(pb::StoredResponse { tenants: self.0.stored(request.into_inner()).await? }))
    }

    async fn record(&self, request: Request<pb::UsageBatch>) -> Result<Response<pb::Empty>, Status> {
        self.0.record(request.into_inner()).await?;
        Ok(Response::new(pb::Empty {}))
    }

    async fn list(&self, request: Request<pb::UsageDays>) -> Result<Response<pb::UsageObjects>, Status> {
        Ok(Response::new(pb::UsageObjects { objects: self.0.list(request.into_inner()).await? }))
    }

    async fn read(&self, request: Request<pb::UsageObject>) -> Result<Response<pb::UsageTable>, Status> {
        Ok(Response::new(self.0.read(request.into_inner()).await?))
    }

    async fn refusals(&self, request: Request<pb::RefusalsRequest>) -> Result<Response<pb::RefusalTables>, Status> {
        Ok(Response::new(self.0.refusals(request.into_inner()).await?))
    }
}
