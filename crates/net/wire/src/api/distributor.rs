//! The contract between distributors, see `proto/distributor.proto`.

use std::sync::Arc;

use async_trait::async_trait;
use tonic::{Request, Response, Status};

use super::{Outgoing, OutgoingChannel, PeerChannel};
use crate::{
    RpcError,
    pb::{
        self,
        distributor_client::DistributorClient,
        distributor_server::{Distributor, DistributorServer},
    },
};

/// Interface of a distributor for the others.
#[async_trait]
pub trait DistributorApi: Send + Sync + 'static {
    /// Returns the rates at which tenants push to it.
    async fn demand(&self, request: pb::DemandRequest) -> Result<pb::DemandResponse, RpcError>;
}

/// gRPC client of a distributor.
#[derive(Clone, Debug)]
pub struct DistributorGrpc(DistributorClient<OutgoingChannel>);

impl DistributorGrpc {
    /// Creates a client that passes every call through `outgoing`.
    pub fn with_outgoing(channel: PeerChannel, outgoing: Outgoing) -> Self {
        Self(DistributorClient::with_interceptor(channel, outgoing))
    }
}

#[async_trait]
impl DistributorApi for DistributorGrpc {
    async fn demand(&self, request: pb::DemandRequest) -> Result<pb::DemandResponse, RpcError> {
        Ok(self.0.clone().demand(request).await?.into_inner())
    }
}

/// Serves `api` over gRPC.
pub fn distributor_server(api: Arc<dyn DistributorApi>) -> DistributorServer<impl Distributor> {
    DistributorServer::new(Adapter(api))
}

struct Adapter(Arc<dyn DistributorApi>);

#[async_trait]
impl Distributor for Adapter {
    async fn demand(&self, request: Request<pb::DemandRequest>) -> Result<Response<pb::DemandResponse>, Status> {
        Ok(Response::new(self.0.demand(request.into_inner()).await?))
    }
}
